//! Style as a test: allowed imports, the length of files and lines, and a header in every file.

use std::fs;
use std::path::{Path, PathBuf};

/// Blank lines and comments do not count, so that the limit is no reason to leave them out.
const CODE_LINES_MAX: usize = 1_000;
/// The width of rustfmt, which does not wrap comments.
const COMMENT_COLUMNS_MAX: usize = 100;
/// The limit for the code that rustfmt leaves alone: attributes, macros and long literals.
const COLUMNS_MAX: usize = 160;

/// The folders of `src`. The crates of each depend only on each other, and on earlier folders.
const FOLDERS: [&str; 9] =
    ["foundation", "interface", "clients", "tui", "engine", "storage", "cluster", "tools", "cli"];

/// The folders of the command line. Each imports only those before it.
const CLI_MODULES: [&str; 11] = [
    "exit", "common", "syntax", "remote", "hosting", "operate", "records", "learn", "run",
    "inspect", "manual",
];

/// The modules of the simulator. Each imports only those before it, except in tests.
const SIM_MODULES: [&str; 9] = [
    "clients",
    "world",
    "faults",
    "user_actions",
    "check",
    "run",
    "assessment",
    "interactive",
    "backend",
];

/// Crates and modules that the pure core must not name.
const IMPURE: &[&str] = &[
    "tokio",
    "redb",
    "ratatui",
    "crossterm",
    "clap",
    "std::fs",
    "std::net",
    "std::thread",
    "std::env",
    "std::process",
];

pub fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

fn rust_files(folder: &str) -> Vec<(PathBuf, String)> {
    fn walk(folder: &Path, found: &mut Vec<PathBuf>) {
        let Ok(entries) = fs::read_dir(folder) else { return };
        for entry in entries {
            let path = entry.expect("a folder that can be read").path();
            if path.is_dir() {
                walk(&path, found);
            } else if path.extension().is_some_and(|ending| ending == "rs") {
                found.push(path);
            }
        }
    }
    let mut found = Vec::new();
    walk(&root().join(folder), &mut found);
    found.sort();
    let read = |path: PathBuf| {
        let text = fs::read_to_string(&path).expect("a source file that can be read");
        (path.strip_prefix(root()).expect("below the root").to_owned(), text)
    };
    found.into_iter().map(read).collect()
}

pub fn all_rust_files() -> Vec<(PathBuf, String)> {
    ["src", "tests", "benches", "examples"].into_iter().flat_map(rust_files).collect()
}

pub fn assert_none(kind: &str, found: &[String]) {
    assert!(found.is_empty(), "{kind}:\n{}", found.join("\n"));
}

/// Generated tables of facts are exempt from the limits of length.
fn is_generated(text: &str) -> bool {
    text.lines().take(12).any(|line| line.contains("@generated"))
}

/// The imports in a folder that go against the order of its `modules`. `prefix` is the folder's
/// path in its crate.
fn imports_against_order(folder: &str, prefix: &str, modules: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    for (path, text) in rust_files(folder) {
        let relative = path.strip_prefix(folder).expect("below it");
        let name = relative
            .iter()
            .next()
            .and_then(|part| part.to_str())
            .expect("a name")
            .trim_end_matches(".rs");
        if name == "lib" || name == "mod" || path.ends_with("tests.rs") {
            continue;
        }

        let at = modules.iter().position(|module| *module == name);
        let at = at.unwrap_or_else(|| panic!("{}: `{name}` is not in the list", path.display()));
        let code = text.lines().take_while(|line| *line != "mod tests {").enumerate();
        for (number, line) in code.filter(|(_, line)| !line.trim_start().starts_with("//")) {
            let later = modules[at + 1..]
                .iter()
                .filter(|later| line.contains(&format!("{prefix}::{later}")));
            found.extend(later.map(|later| {
                format!("{}:{}: `{name}` imports `{later}`", path.display(), number + 1)
            }));
        }
    }
    found
}

#[test]
fn modules_import_only_earlier_ones() {
    let mut found = imports_against_order("src/cluster/sim", "crate", &SIM_MODULES);
    found.extend(imports_against_order("src/cli", "crate::cli", &CLI_MODULES));
    assert_none("imports against the order of the modules", &found);
}

#[test]
fn the_core_is_pure() {
    let mut found = Vec::new();
    for (path, text) in [
        "src/foundation/protocol",
        "src/foundation/base",
        "src/engine",
        "src/foundation/client",
        "src/interface/faults",
    ]
    .into_iter()
    .flat_map(rust_files)
    {
        for (number, line) in
            text.lines().enumerate().filter(|(_, line)| !line.trim_start().starts_with("//"))
        {
            for impure in IMPURE {
                if line.contains(&format!("{impure}::")) || line.contains(&format!("use {impure};"))
                {
                    found.push(format!("{}:{}: names `{impure}`", path.display(), number + 1));
                }
            }
        }
    }
    assert_none("impurities in the core", &found);
}

/// Such a closure hides an `if`: its condition is not about the value that it gets.
#[test]
fn no_filter_ignores_its_argument() {
    let mut found = Vec::new();
    for (path, text) in rust_files("src") {
        let lines = text.lines().enumerate().filter(|(_, line)| line.contains(".filter(|_|"));
        found.extend(lines.map(|(number, _)| format!("{}:{}", path.display(), number + 1)));
    }
    assert_none("conditions that should be an `if`", &found);
}

/// The `Cargo.toml` of a crate below `src`.
struct Manifest {
    /// The folder of `src` that has the crate.
    folder: String,
    /// Without `kafkarium-`, like the names of its dependencies.
    name: String,
    /// The project's crates that it or its tests use.
    dependencies: Vec<String>,
}

fn manifests() -> Vec<Manifest> {
    let mut manifests = Vec::new();
    for (path, _) in rust_files("src").iter().filter(|(path, _)| path.ends_with("lib.rs")) {
        let Ok(text) = fs::read_to_string(root().join(path).with_file_name("Cargo.toml")) else {
            continue;
        };
        let names_after = |prefix| {
            let rests = text.lines().filter_map(move |line| line.strip_prefix(prefix));
            rests.filter_map(|rest| rest.split(['.', ' ', '"']).next()).map(str::to_owned)
        };
        manifests.push(Manifest {
            folder: path.iter().nth(1).expect("a folder").to_string_lossy().into_owned(),
            name: names_after("name = \"kafkarium-").next().expect("a name"),
            dependencies: names_after("kafkarium-").collect(),
        });
    }
    assert!(manifests.len() > FOLDERS.len(), "the crates were not found");
    manifests
}

#[test]
fn folders_depend_only_on_earlier_ones() {
    let manifests = manifests();
    let position = |name: &str| {
        let folder = &manifests.iter().find(|one| one.name == name).expect("a crate").folder;
        let position = FOLDERS.iter().position(|known| known == folder);
        position.unwrap_or_else(|| panic!("`src/{folder}` is not in the list"))
    };

    let mut found = Vec::new();
    for Manifest { name, dependencies, .. } in &manifests {
        let own = position(name);
        let later = dependencies.iter().filter(|used| position(used) > own);
        found.extend(later.map(|used| format!("{name} depends on {used}")));
    }
    assert_none("dependencies against the order of the folders", &found);
}

/// The order of the folders ensures the same for the console and the clients.
#[test]
fn http_and_sql_do_not_depend_on_the_engine() {
    let before_engine = Vec::from_iter(FOLDERS.into_iter().take_while(|one| *one != "engine"));
    let mut independent = manifests();
    independent.retain(|one| {
        before_engine.contains(&&*one.folder) || ["http", "sql"].contains(&&*one.name)
    });

    let mut found = Vec::new();
    for Manifest { name, dependencies, .. } in &independent {
        let others =
            dependencies.iter().filter(|used| independent.iter().all(|one| one.name != **used));
        found.extend(others.map(|used| format!("{name} depends on {used}")));
    }
    assert_none("dependencies on the engine or a host", &found);
}

/// The rest of the console compiles for a browser, where files, threads and clocks fail only when
/// they are used.
#[test]
fn only_the_terminal_module_of_the_console_is_impure() {
    let impure = [
        "crossterm::",
        "tokio::",
        "fs::",
        "env::",
        "thread::",
        "process::",
        "Instant",
        "SystemTime",
    ];
    let mut found = Vec::new();
    for (path, text) in
        rust_files("src/tui").iter().filter(|(path, _)| !path.starts_with("src/tui/terminal"))
    {
        let used = impure.iter().filter(|name| text.contains(*name));
        found.extend(used.map(|name| format!("{}: names `{name}`", path.display())));
    }
    assert_none("impurities in the console", &found);
}

/// Otherwise the tests of crash points would miss the change.
#[test]
fn one_module_changes_the_files_of_a_data_folder() {
    let users = [
        "src/storage",
        "src/cluster/config/security",
        "src/cluster/config/data_dir.rs",
        "src/cluster/live/roster.rs",
    ];
    let calls = [
        "fs::write",
        "fs::rename",
        "fs::remove",
        "fs::create",
        "fs::copy",
        "File::create",
        "OpenOptions",
    ];
    let mut found = Vec::new();
    for (path, text) in rust_files("src") {
        let is_exempt = path.ends_with("storage/files.rs") || path.ends_with("tests.rs");
        if users.iter().any(|user| path.starts_with(user)) && !is_exempt {
            let code =
                text.split("#[cfg(test)]").next().unwrap_or_default().replace("DataFile", "");
            let used = calls.iter().filter(|call| code.contains(*call));
            found.extend(used.map(|call| format!("{}: {call}", path.display())));
        }
    }
    assert_none("calls that belong to storage/files.rs", &found);
}

/// A file that is truncated first is empty after an error.
#[test]
fn one_function_replaces_the_files_of_users() {
    let mut found = Vec::new();
    for (path, text) in rust_files("src") {
        if !path.ends_with("replace_file.rs") && !path.ends_with("tests.rs") {
            let code =
                text.split("#[cfg(test)]").next().unwrap_or_default().replace("DataFile", "");
            let used = ["fs::write(", "File::create(", ".truncate(true)"]
                .into_iter()
                .filter(|call| code.contains(call));
            found.extend(used.map(|call| format!("{}: {call}", path.display())));
        }
    }
    assert_none("calls in place of kafkarium_text::replace_file", &found);
}

/// A database that other code has changed does not match its checksums, and counts as damaged.
#[test]
fn only_storage_opens_the_files_of_a_store() {
    let names = ["redb::", ".redb", "store.sums", "\"journal-"];
    let mut found = Vec::new();
    for (path, text) in
        rust_files("src").iter().filter(|(path, _)| !path.starts_with("src/storage"))
    {
        found.extend(
            names
                .iter()
                .filter(|name| text.contains(*name))
                .map(|name| format!("{}: {name}", path.display())),
        );
    }
    assert_none("uses of a store's files outside `storage`", &found);
}

#[test]
fn all_output_is_escaped_for_terminals() {
    // The console draws its own sequences. A test's runner captures only what the kit prints with
    // the macros.
    let may =
        ["src/foundation/text/escape.rs", "src/tui/terminal/output.rs", "src/tools/kit/lib.rs"];
    let is_exempt = |path: &Path| {
        may.iter().any(|file| path.ends_with(file)) || path.to_string_lossy().contains("tests")
    };
    let allowed = [
        "escape::sanitized_stdout()",
        "escape::sanitized_stderr()",
        "().is_terminal()",
        "use_stderr()",
    ];
    let mut found = Vec::new();
    for (path, text) in rust_files("src").iter().filter(|(path, _)| !is_exempt(path)) {
        for (number, line) in
            text.lines().enumerate().filter(|(_, line)| !line.trim_start().starts_with("//"))
        {
            let code =
                allowed.iter().fold(line.to_owned(), |code, allowed| code.replace(allowed, ""));
            if ["stdout()", "stderr()", "print!(", "println!("].iter().any(|raw| code.contains(raw))
            {
                found.push(format!("{}:{}: {}", path.display(), number + 1, line.trim()));
            }
        }
    }
    assert_none("output that bypasses `kafkarium_text::escape`", &found);
}

/// Any other way to start it would pass on the variables of the user, such as `KAFKARIUM_DATA`.
#[test]
fn only_the_harness_names_the_program() {
    let variable = ["CARGO_BIN", "_EXE_"].concat();
    let files = ["tests/it", "tests/slow"].into_iter().flat_map(rust_files);
    let found: Vec<String> = files
        .filter(|(_, text)| text.contains(&variable))
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert_none("tests that start the program without `kafkarium_command`", &found);
}

/// A program that hangs would block `cargo test` for ever.
#[test]
fn quick_tests_wait_for_a_program_with_a_limit() {
    let files = ["tests/it", "tests/support"].into_iter().flat_map(rust_files);
    let found: Vec<String> = files
        .filter(|(_, text)| text.contains(".output()") || text.contains(".wait_with_output()"))
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert_none("tests that need `run_to_end`", &found);
}

#[test]
fn only_a_simulated_world_plants_bugs() {
    // The command language has their names; live hosts refuse the verb.
    let may = [
        "src/foundation/base/config.rs",
        "src/foundation/base/mutant.rs",
        "src/engine",
        "src/cluster/sim",
        "src/interface/command/values.rs",
        "src/cli/learn/sim.rs",
        "src/cli/learn/mutant_search.rs",
        "src/cli/learn/world.rs",
    ];
    let found: Vec<String> = rust_files("src")
        .into_iter()
        .filter(|(path, text)| {
            let names_it = text.contains("with_mutant") || text.contains("::mutant::");
            names_it && !may.iter().any(|folder| path.starts_with(folder))
        })
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert_none("files that name planted bugs", &found);
}

#[test]
fn files_and_lines_stay_short() {
    let mut found = Vec::new();
    for (path, text) in all_rust_files() {
        if is_generated(&text) {
            continue;
        }

        let count = count_code_lines(&text);
        if count > CODE_LINES_MAX {
            found.push(format!(
                "{}: {count} lines of code, {CODE_LINES_MAX} at most",
                path.display()
            ));
        }

        for (number, line) in text.lines().enumerate() {
            if line.chars().count() > COLUMNS_MAX && !line.contains("://") {
                found.push(format!(
                    "{}:{}: longer than {COLUMNS_MAX} columns",
                    path.display(),
                    number + 1
                ));
            }
        }
    }
    assert_none("too long", &found);
}

/// The numbers of the comment lines that are too wide. Tables, code blocks and addresses cannot be
/// wrapped.
fn wide_comment_lines(text: &str) -> Vec<usize> {
    let mut found = Vec::new();
    let mut is_in_code_block = false;
    for (number, line) in (1..).zip(text.lines()) {
        let Some(comment) = line.trim_start().strip_prefix("//") else { continue };
        let comment = comment.trim_start_matches(['/', '!', ' ']);
        is_in_code_block ^= comment.starts_with("```");

        let is_exempt = is_in_code_block || comment.starts_with('|') || comment.contains("://");
        if line.chars().count() > COMMENT_COLUMNS_MAX && !is_exempt {
            found.push(number);
        }
    }
    found
}

#[test]
fn comments_are_wrapped() {
    let wide = "word ".repeat(20);
    let sample = format!("/// ```\n/// {wide}\n/// ```\n/// | {wide}\n// {wide}\n");
    assert_eq!(wide_comment_lines(&sample), [5]);

    let mut found = Vec::new();
    for (path, text) in all_rust_files().iter().filter(|(_, text)| !is_generated(text)) {
        let lines = wide_comment_lines(text);
        found.extend(lines.iter().map(|number| format!("{}:{number}", path.display())));
    }
    assert_none("comments that are wider than 100 columns", &found);
}

fn count_code_lines(text: &str) -> usize {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with("//")).count()
}

#[test]
fn blank_lines_and_comments_are_not_code() {
    assert_eq!(
        count_code_lines("//! A header.\n\nfn f() {\n    // A reason.\n    g(); // Another.\n}\n"),
        3
    );
}

#[test]
fn every_file_has_a_module_comment() {
    let missing: Vec<String> = all_rust_files()
        .into_iter()
        .filter(|(_, text)| !text.trim_start().starts_with("//!"))
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert_none("files that do not begin with `//!`", &missing);
}

/// Words that add nothing to a name: "The group." over `group`.
const FILLERS: [&str; 16] = [
    "a", "all", "an", "are", "how", "is", "it", "its", "of", "one", "the", "what", "where",
    "which", "who", "whom",
];

/// Whether a comment says only what the line below it names.
fn repeats_the_name(comment: &str, below: &str) -> bool {
    let code = if below.starts_with("pub(") {
        below.split_once(") ").map_or("", |(_, code)| code)
    } else {
        below
    };
    let mut words = code
        .split(|character: char| !character.is_alphanumeric() && character != '_')
        .filter(|word| !word.is_empty());
    let is_keyword = |word: &&str| {
        ["pub", "async", "const", "fn", "struct", "enum", "type", "trait", "static"].contains(word)
    };
    let name =
        words.find(|word| !is_keyword(word)).unwrap_or_default().replace('_', "").to_lowercase();
    let text = comment.trim_end_matches('.').to_lowercase();
    let text: String = text.split(' ').filter(|word| !FILLERS.contains(word)).collect();
    text.is_empty() || text.trim_end_matches('s') == name.trim_end_matches('s')
}

#[test]
fn comments_say_more_than_the_name_below_them() {
    assert!(repeats_the_name("The log ends.", "pub(super) log_end: i64,"));
    assert!(!repeats_the_name("The log ends, exclusive.", "log_end: i64,"));
    let mut found = Vec::new();
    for (path, text) in rust_files("src") {
        let mut lines = text.lines().map(str::trim).enumerate().peekable();
        let mut before = "";
        while let Some((number, line)) = lines.next() {
            let below = lines.peek().map_or("", |(_, below)| *below);
            // The help of the command line is written without a full stop.
            let comment = line.strip_prefix("/// ").filter(|comment| comment.ends_with('.'));
            let is_alone =
                !before.starts_with("///") && !below.starts_with("///") && !below.starts_with('#');
            if comment.is_some_and(|comment| is_alone && repeats_the_name(comment, below)) {
                found.push(format!("{}:{}: {line}", path.display(), number + 1));
            }
            before = line;
        }
    }
    assert_none("comments that repeat the name below them", &found);
}

#[test]
fn nothing_is_left_over() {
    // Written in two parts, so that this file does not find itself.
    let marks =
        [["FIX", "ME"], ["XX", "X:"], ["dbg", "!("], ["todo", "!("], ["unimplemented", "!("]];
    let mut found = Vec::new();
    for (path, text) in all_rust_files() {
        for (number, line) in text.lines().enumerate() {
            for [a, b] in marks {
                if line.contains(&format!("{a}{b}")) {
                    found.push(format!("{}:{}: {a}{b}", path.display(), number + 1));
                }
            }
        }
    }
    assert_none("left-overs", &found);
}

/// `.ci/run` runs the ignored unit tests as slow ones. An ignored test anywhere else would never
/// run.
#[test]
fn only_slow_unit_tests_are_ignored() {
    let attribute = ["#[ign", "ore"].concat();
    let slow = format!("{attribute} = \"slow\"]");
    let mut found = Vec::new();
    for (path, text) in all_rust_files() {
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            if line.starts_with(&attribute) && !(line == slow && path.starts_with("src")) {
                found.push(format!("{}:{number}: {line}", path.display()));
            }
        }
    }
    assert_none("ignored tests", &found);
}

#[test]
fn no_test_file_is_forgotten() {
    let mut forgotten = Vec::new();
    for (path, _) in ["tests/it", "tests/slow", "tests/support"].into_iter().flat_map(rust_files) {
        let module = if path.ends_with("mod.rs") {
            path.with_file_name("")
        } else {
            path.with_extension("")
        };
        let name = module.file_name().expect("a name").to_string_lossy();
        if name == "main" || name == "support" {
            continue;
        }

        let parents =
            ["mod.rs", "main.rs"].map(|parent| root().join(module.with_file_name(parent)));
        let parent =
            parents.iter().find_map(|parent| fs::read_to_string(parent).ok()).unwrap_or_default();
        if !parent.contains(&format!("mod {name};")) {
            forgotten.push(path.display().to_string());
        }
    }
    assert_none("test files that no target includes", &forgotten);
}
