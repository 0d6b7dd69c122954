//! The documentation: generated parts are fresh, links lead somewhere, and commands parse, also
//! those that are marked with `needs=`.
//!
//! Not here: whether the commands work (`tests/manual`), and whether a lesson's text is true
//! (`play --check`).

use clap::error::ErrorKind;
use kafkarium::cli::{self, manual};
use kafkarium_command::parse_line;
use kafkarium_lessons::BUILTIN_LESSONS;
use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

/// Lines of a lesson's block that are about its telling, and not the cluster's.
const LESSON_DIRECTIVES: [&str; 2] = ["focus", "pace"];

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Every page that people read, with its text.
fn pages() -> Vec<(PathBuf, String)> {
    let is_page = |path: &PathBuf| path.extension().is_some_and(|ending| ending == "md");
    let files = |folder: &Path| -> Vec<PathBuf> {
        let entries = fs::read_dir(folder).expect("a folder");
        entries.map(|entry| entry.expect("an entry").path()).filter(is_page).collect()
    };
    let folders = [
        "",
        "docs",
        "docs/reference",
        "docs/contributing",
        "tests/clients",
        "kits/go",
        "kits/java",
        "kits/node",
        "kits/python",
    ];
    let mut paths = folders.map(|folder| files(&root().join(folder))).concat();
    paths.sort();
    assert!(paths.len() > 10, "{paths:?}");
    paths
        .into_iter()
        .map(|path| (path.clone(), fs::read_to_string(path).expect("a page")))
        .collect()
}

fn page_name(page: &Path) -> String {
    page.strip_prefix(root()).expect("below the root").display().to_string()
}

#[test]
fn generated_pages_are_fresh() {
    let pages = manual::generate_pages(&root().join("docs"))
        .unwrap_or_else(|failure| panic!("{}", failure.reason));
    let is_stale =
        |(path, text): &(PathBuf, String)| fs::read_to_string(path).ok().as_ref() != Some(text);
    let stale: Vec<String> =
        pages.iter().filter(|page| is_stale(page)).map(|(path, _)| page_name(path)).collect();
    assert!(stale.is_empty(), "`cargo run -- man --docs docs` writes them anew: {stale:?}");
}

/// The anchors of a page, as GitHub makes them from its headings.
fn anchors(text: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    let mut heading: Option<String> = None;
    for event in Parser::new(text) {
        match event {
            Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
            Event::Text(part) | Event::Code(part) => {
                if let Some(heading) = &mut heading {
                    heading.push_str(&part);
                }
            }
            Event::End(TagEnd::Heading(_)) => {
                let heading = heading.take().unwrap_or_default().to_lowercase().replace(' ', "-");
                anchors.push(
                    heading
                        .chars()
                        .filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_'))
                        .collect(),
                );
            }
            _ => {}
        }
    }
    anchors
}

#[test]
fn every_link_and_image_has_a_target() {
    let mut dead = Vec::new();
    for (page, text) in pages() {
        for event in Parser::new(&text) {
            let (Event::Start(Tag::Link { dest_url, .. })
            | Event::Start(Tag::Image { dest_url, .. })) = event
            else {
                continue;
            };
            if dest_url.contains("://") {
                continue;
            }
            let (file, anchor) = dest_url.split_once('#').unwrap_or((&dest_url, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let has_anchor = || {
                anchors(&fs::read_to_string(&target).unwrap_or_default())
                    .iter()
                    .any(|a| a == anchor)
            };
            if !target.exists() || (!anchor.is_empty() && !has_anchor()) {
                dead.push(format!("{}: {dest_url}", page_name(&page)));
            }
        }
    }
    assert!(dead.is_empty(), "links to nothing:\n{}", dead.join("\n"));
}

/// Folders in which a page may name a file, from the root or from `src`.
const SOURCE_FOLDERS: [&str; 15] = [
    "benches",
    "demos",
    "docs",
    "examples",
    "src",
    "tests",
    "cli",
    "clients",
    "cluster",
    "engine",
    "foundation",
    "interface",
    "storage",
    "tools",
    "tui",
];

#[test]
fn every_file_that_a_page_names_exists() {
    let is_name = |part: &&str| {
        part.chars().any(|c| c.is_ascii_lowercase()) || !part.chars().any(char::is_alphabetic)
    };
    let mut missing = Vec::new();
    for (page, text) in pages() {
        for event in Parser::new_ext(&text, Options::ENABLE_TABLES) {
            let Event::Code(span) = event else { continue };
            let mut parts = span.split('/');
            if !span.contains('/')
                || span.contains(' ')
                || !parts.next().is_some_and(|top| SOURCE_FOLDERS.contains(&top))
            {
                continue;
            }
            // A name in capitals is a placeholder: its folder has to exist.
            let is_placeholder =
                |part: &&str| !is_name(&part.trim_end_matches(".rs").trim_end_matches(".md"));
            let known: Vec<&str> =
                span.split('/').take_while(|part| !is_placeholder(part)).collect();
            let path = known.join("/");
            if ![root().join(&path), root().join("src").join(&path)]
                .iter()
                .any(|path| path.exists())
            {
                missing.push(format!("{}: {span}", page_name(&page)));
            }
        }
    }
    assert!(missing.is_empty(), "no such files:\n{}", missing.join("\n"));
}

#[test]
fn every_lesson_that_ships_is_in_the_list() {
    let page = fs::read_to_string(root().join("docs/reference/lesson-list.md")).expect("a page");
    let missing = BUILTIN_LESSONS
        .iter()
        .map(|(name, _)| *name)
        .filter(|name| !page.contains(&format!("(../../demos/{name}.md)")));
    assert_eq!(missing.collect::<Vec<_>>(), Vec::<&str>::new(), "the list lacks lessons");
}

/// The names of the files in a folder of `docs`.
fn file_names(folder: &str) -> Vec<String> {
    let entries = fs::read_dir(root().join("docs").join(folder)).expect("a folder");
    entries.map(|entry| entry.expect("an entry").file_name().display().to_string()).collect()
}

#[test]
fn the_index_has_every_page_of_the_reference() {
    let index = fs::read_to_string(root().join("docs/reference/README.md")).expect("a page");
    let mut missing = file_names("reference");
    missing.retain(|name| name != "README.md" && !index.contains(&format!("({name})")));
    assert_eq!(missing, Vec::<String>::new());
}

#[test]
fn every_picture_is_on_a_page() {
    let pages = pages();
    let mut unused = file_names("pictures");
    unused
        .retain(|name| !pages.iter().any(|(_, text)| text.contains(&format!("pictures/{name})"))));
    assert_eq!(unused, Vec::<String>::new());
}

/// The command lines of the program in a line of shell, each as its words.
fn find_commands(line: &str) -> Vec<Vec<String>> {
    // What a substitution gives is a value like any other.
    let mut plain = line.to_owned();
    while let Some((before, rest)) = plain.split_once("$(") {
        plain = format!("{before}value{}", rest.split_once(')').map_or("", |(_, after)| after));
    }
    let args = shlex::split(&plain).unwrap_or_default();
    let is_end = |word: &String| {
        matches!(word.as_str(), "|" | "||" | "&" | "&&" | ";" | ">" | ">>" | "2>" | "<")
    };
    let ours = |args: &[String]| {
        let built = args.windows(2).any(|pair| pair == ["cargo", "run"]);
        if args.iter().any(|word| word == "--example") {
            return None;
        }
        let from =
            args.iter().position(|word| if built { word == "--" } else { word == "kafkarium" })?;
        Some(
            std::iter::once("kafkarium".to_owned())
                .chain(args[from + 1..].iter().cloned())
                .collect(),
        )
    };
    args.split(is_end).filter_map(ours).collect()
}

/// Why a command line is none; `None` if it is one. A mention may lack arguments, and have names in
/// capitals for them.
fn command_error(args: &[String], is_mention: bool) -> Option<String> {
    let is_placeholder = |word: &String| {
        word.contains('…')
            || (word.len() > 1
                && word.chars().all(|c| c.is_ascii_uppercase() || matches!(c, '-' | '_')))
    };
    if is_mention && args.iter().any(|word| is_placeholder(word) || word == "N" || word == "S") {
        return None;
    }
    let error = cli::parse(&args.iter().map(OsString::from).collect::<Vec<_>>()).err()?;
    let lacks = matches!(
        error.kind(),
        ErrorKind::MissingRequiredArgument
            | ErrorKind::MissingSubcommand
            | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
    );
    let is_help = matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion);
    (!(is_help || (is_mention && lacks))).then(|| format!("{}\n  {error}", args.join(" ")))
}

/// The mistakes in a block of code. Its info string has the language, and then tags.
fn errors_in_block(block: &str, info: &str) -> Vec<String> {
    let language = info.split(' ').next().unwrap_or_default();
    match language {
        // A complete lesson, as a user writes it.
        "markdown" if block.starts_with("---") => {
            kafkarium_lessons::parse_lesson("a lesson", block)
                .err()
                .map(|error| error.to_string())
                .into_iter()
                .collect()
        }
        // With a tag it is a part of an incident, which has lines of its own.
        "kafkarium" if info == language || info.contains(" file=") => {
            let lines = block
                .lines()
                .take_while(|line| *line != "----")
                .map(|line| line.trim_start_matches("! "));
            let is_command = |line: &&str| {
                !line.starts_with('#')
                    && !LESSON_DIRECTIVES.iter().any(|word| line.starts_with(&format!("{word} ")))
            };
            lines
                .filter(is_command)
                .filter_map(|line| Some(format!("{line}: {}", parse_line(line).err()?)))
                .collect()
        }
        "" | "sh" | "yaml" | "console" => {
            let joined = block.replace("\\\n", " ");
            let is_typed = |line: &&str| language != "console" || line.starts_with("$ ");
            let found = joined.lines().filter(is_typed).flat_map(find_commands);
            found.filter_map(|args| command_error(&args, false)).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn every_command_that_a_page_shows_parses() {
    let mut found = Vec::new();
    let mut count = 0;
    for (page, text) in pages() {
        let mut block: Option<(String, String)> = None;
        for event in Parser::new_ext(&text, Options::ENABLE_TABLES) {
            let errors = match event {
                Event::Start(Tag::CodeBlock(kind)) => {
                    let info =
                        if let CodeBlockKind::Fenced(info) = &kind { info.as_ref() } else { "" };
                    block = Some((info.to_owned(), String::new()));
                    continue;
                }
                Event::Text(part) => {
                    block.iter_mut().for_each(|(_, text)| text.push_str(&part));
                    continue;
                }
                Event::End(TagEnd::CodeBlock) => {
                    let (info, text) = block.take().expect("it has begun");
                    errors_in_block(&text, &info)
                }
                Event::Code(span)
                    if span.starts_with("kafkarium ") || span.starts_with("cargo run ") =>
                {
                    find_commands(&span)
                        .iter()
                        .filter_map(|args| command_error(args, true))
                        .collect()
                }
                _ => continue,
            };
            count += 1;
            found.extend(errors.into_iter().map(|error| format!("{}: {error}", page_name(&page))));
        }
    }
    assert!(count > 50, "only {count} were found");
    assert!(found.is_empty(), "no such command:\n{}", found.join("\n"));
}

#[test]
fn command_lines_are_found_in_shell() {
    let line = "FOO=1 kafkarium topics -b $(cat ready) list | wc -l && cargo run --release -- sim --seeds 3 > out # done";
    let expected: [&[&str]; 2] =
        [&["kafkarium", "topics", "-b", "value", "list"], &["kafkarium", "sim", "--seeds", "3"]];
    assert_eq!(find_commands(line), expected);
    let args = |line: &str| line.split(' ').map(str::to_owned).collect::<Vec<_>>();
    assert!(
        command_error(&args("kafkarium ctl explode 2"), false).is_some(),
        "an unknown verb is found"
    );
    assert!(
        command_error(&args("kafkarium ctl wait nonsense orders-0 = 1"), false).is_some(),
        "so is a wrong predicate"
    );
    assert!(command_error(&args("kafkarium ctl kill leader of orders-0"), false).is_none());
}
