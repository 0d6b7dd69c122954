//! The examples of the manual: the commands in a `console` block run, and have to print the output below them.
//!
//! The commands of a page run in order, on a cluster of three brokers with the shop of `docs/start.md`. The pages in [`EMPTY_CLUSTER_PAGES`] start
//! with an empty cluster. In the expected output `…` stands for any text, and a line `…` for any number of lines; the width of columns does not
//! matter. A block with the tag `console varies` accepts other numbers and ids.
//!
//! `KAFKARIUM_WRITE_EXAMPLES=1 cargo test --test it docs::examples` writes the present output into the pages: read the difference.

use super::{page_name, pages, root};
use crate::support::{ServerProcess, kafkarium_command};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Pages that create the shop themselves.
const EMPTY_CLUSTER_PAGES: [&str; 2] = ["README.md", "docs/start.md"];
/// The heading below which `docs/start.md` creates the shop.
const SHOP_HEADING: &str = "## The shop";
/// The ports of the clusters in the manual: of three brokers, and of the target of a copy.
const PORTS: [u16; 3] = [9092, 9093, 9094];
const TARGET_PORT: u16 = 19092;

/// A command with the output that its page shows.
#[derive(Debug)]
struct Example {
    command: String,
    /// The numbers of the lines with the output.
    output: std::ops::Range<usize>,
    /// Numbers and ids differ from run to run.
    varies: bool,
}

/// The commands in the `console` blocks of a page.
fn parse_examples(lines: &[&str]) -> Vec<Example> {
    let (mut found, mut is_inside, mut varies, mut at) = (Vec::<Example>::new(), false, false, 0);
    while at < lines.len() {
        let line = lines[at];
        match line.strip_prefix("$ ") {
            _ if line.starts_with("```") => {
                (is_inside, varies) = (line.starts_with("```console"), line == "```console varies");
            }
            Some(command) if is_inside => {
                let mut command = command.to_owned();
                while let Some(head) = command.strip_suffix('\\') {
                    at += 1;
                    command = format!("{head}{}", lines[at].trim_start());
                }
                found.push(Example { command, output: at + 1..at + 1, varies });
            }
            _ if is_inside => found.last_mut().expect("a block begins with a command").output.end = at + 1,
            _ => {}
        }
        at += 1;
    }
    found
}

/// What of a line is compared: its words, with `#` for each number and id if they vary.
fn normalize(line: &str, varies: bool) -> String {
    // A dash means a number that is not known yet.
    let is_id = |word: &str| matches!(word, "–" | "-") || word.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    let is_digit = |letter: Option<char>| letter.is_some_and(|letter| letter.is_ascii_digit());
    let word = |word: &str| {
        let letters: Vec<char> = if varies && is_id(word) { vec!['0'] } else { word.chars().collect() };
        let mut normalized = String::new();
        for (at, letter) in letters.iter().copied().enumerate() {
            // A point or a comma between two digits is part of the number.
            let is_inside =
                matches!(letter, '.' | ',') && normalized.ends_with('#') && is_digit(letters.get(at + 1).copied());
            match varies && (is_inside || letter.is_ascii_digit()) {
                true if normalized.ends_with('#') => {}
                true => normalized.push('#'),
                false => normalized.push(letter),
            }
        }
        normalized
    };
    // A dash has no unit.
    let is_unit = |word: &&str| varies && matches!(*word, "ms" | "s");
    line.split_whitespace().filter(|word| !is_unit(word)).map(word).collect::<Vec<_>>().join(" ")
}

/// Whether a line has the expected form, in which `…` matches any text.
fn line_matches(expected: &str, line: &str) -> bool {
    let parts: Vec<&str> = expected.split('…').collect();
    let [first, middle @ .., last] = parts.as_slice() else { return expected == line };
    let Some(mut rest) = line.strip_prefix(first) else { return false };
    for part in middle {
        let Some((_, after)) = rest.split_once(part) else { return false };
        rest = after;
    }
    rest.ends_with(last)
}

/// The same for several lines, where a line `…` matches any number of them.
fn lines_match(expected: &[&str], lines: &[&str]) -> bool {
    match (expected, lines) {
        ([], lines) => lines.is_empty(),
        (["…", rest @ ..], _) => (0..=lines.len()).any(|skipped| lines_match(rest, &lines[skipped..])),
        ([first, rest @ ..], [line, lines @ ..]) => line_matches(first, line) && lines_match(rest, lines),
        _ => false,
    }
}

/// A shell beside a cluster, in which `kafkarium` is the program under test.
struct Shell {
    cluster: ServerProcess,
    target: Option<ServerProcess>,
    folder: PathBuf,
}

impl Shell {
    fn open(with_target: bool) -> Shell {
        let cluster = ServerProcess::start(&["--ephemeral"]);
        let target = with_target.then(|| ServerProcess::start_on(1, &["--ephemeral"], |_| ()));
        let folder = cluster.folder().join("shell");
        fs::create_dir_all(folder.join("bin")).expect("a folder");
        std::os::unix::fs::symlink(kafkarium_command(&folder).get_program(), folder.join("bin/kafkarium"))
            .expect("a link");
        Shell { cluster, target, folder }
    }

    /// The ports in the manual and those of the clusters here.
    fn ports(&self) -> Vec<(String, String)> {
        let brokers =
            PORTS.iter().zip(1..).map(|(port, broker)| (port.to_string(), self.cluster.port(broker).to_string()));
        let target = self.target.as_ref().map(|target| (TARGET_PORT.to_string(), target.port(1).to_string()));
        target.into_iter().chain(brokers).collect()
    }

    /// What a command prints, errors included, with the ports of the manual.
    fn run(&self, command: &str) -> String {
        let ports = self.ports();
        let command = ports.iter().fold(command.to_owned(), |line, (manual, here)| line.replace(manual, here));
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{{ {command}\n}} 2>&1")]).env_clear().current_dir(&self.folder);
        shell.env("PATH", format!("{}:/usr/local/bin:/usr/bin:/bin", self.folder.join("bin").display()));
        // What runs for the same user is found there.
        shell.env("HOME", &self.folder).env("XDG_RUNTIME_DIR", self.cluster.folder());
        shell.env("KAFKARIUM_SOCKET", self.cluster.folder().join("control"));
        shell.env("KAFKARIUM_BOOTSTRAP", format!("localhost:{}", self.cluster.port(1)));
        let output = shell.stdin(std::process::Stdio::null()).output().expect("a shell");
        let text = String::from_utf8(output.stdout).expect("UTF-8");
        ports.iter().fold(text, |text, (manual, here)| text.replace(here, manual))
    }

    /// Creates the shop.
    fn create_shop(&self) {
        let page = fs::read_to_string(root().join("docs/start.md")).expect("the page");
        let (_, shop) = page.split_once(SHOP_HEADING).expect("the heading");
        let shop = shop.split("\n## ").next().unwrap_or_default();
        for example in parse_examples(&shop.lines().collect::<Vec<_>>()) {
            self.run(&example.command);
        }
    }
}

fn as_strs(lines: &[String]) -> Vec<&str> {
    lines.iter().map(String::as_str).collect()
}

/// Runs the examples of a page, and returns those that print something else, and the page with the present output.
fn check_page(page: &Path, text: &str) -> (Vec<String>, String) {
    let lines: Vec<&str> = text.lines().collect();
    let examples = parse_examples(&lines);
    if examples.is_empty() {
        return (Vec::new(), text.to_owned());
    }
    let needs_target = examples.iter().any(|example| example.command.contains(&TARGET_PORT.to_string()));
    let shell = Shell::open(needs_target);
    if !EMPTY_CLUSTER_PAGES.contains(&page_name(page).as_str()) {
        shell.create_shop();
    }
    let (mut wrong, mut written, mut at) = (Vec::new(), Vec::<String>::new(), 0);
    for Example { command, output, varies } in examples {
        let expected = &lines[output.clone()];
        let printed = shell.run(&command);
        let printed: Vec<&str> = printed.trim_end().lines().map(str::trim_end).collect();
        written.extend(lines[at..output.start].iter().map(|line| (*line).to_owned()));
        at = output.end;
        let shapes = |lines: &[&str]| lines.iter().map(|line| normalize(line, varies)).collect::<Vec<_>>();
        let (expected_shapes, found) = (shapes(expected), shapes(&printed));
        if lines_match(&as_strs(&expected_shapes), &as_strs(&found)) {
            written.extend(expected.iter().map(|line| (*line).to_owned()));
        } else {
            wrong.push(format!("{}: $ {command}\n{}", page_name(page), printed.join("\n")));
            written.extend(printed.iter().map(|line| (*line).to_owned()));
        }
    }
    written.extend(lines[at..].iter().map(|line| (*line).to_owned()));
    (wrong, written.join("\n") + "\n")
}

#[test]
fn every_example_prints_what_its_page_shows() {
    let is_writing = std::env::var_os("KAFKARIUM_WRITE_EXAMPLES").is_some();
    let mut wrong = Vec::new();
    for (page, text) in pages() {
        let (found, present) = check_page(&page, &text);
        if is_writing && present != text {
            fs::write(&page, present).expect("written");
        }
        wrong.extend(found);
    }
    let how = "KAFKARIUM_WRITE_EXAMPLES=1 writes the present output into the pages";
    assert!(wrong.is_empty(), "{how}:\n{}", wrong.join("\n\n"));
}

#[test]
fn numbers_and_ids_can_vary() {
    assert_eq!(normalize("orders-0   1,234.5 ms", false), "orders-0 1,234.5 ms");
    assert_eq!(normalize("orders-0   1,234.5 ms, 7.", true), "orders-# # ms, #.");
    assert_eq!(normalize("lag 3  21 ms", true), normalize("lag 3  -", true));
    assert_eq!(normalize("id 30e12fc1-4acf-478e-9799-f3e065ec4040 lag –", true), "id # lag #");
}

#[test]
fn an_ellipsis_stands_for_any_text() {
    assert!(line_matches("orders-0 3 ms", "orders-0 3 ms") && !line_matches("orders-0 3 ms", "orders-0 4 ms"));
    assert!(line_matches("orders-0 … ms", "orders-0 4 ms") && !line_matches("orders-0 … ms", "orders-1 4 ms"));
    assert!(line_matches("…: … records", "in all: 12 records") && !line_matches("a … b … c", "a b d"));
    assert!(lines_match(&["a", "…", "z"], &["a", "b", "c", "z"]) && lines_match(&["a", "…"], &["a"]));
    assert!(!lines_match(&["a", "…", "z"], &["a", "b"]) && !lines_match(&["a"], &["a", "b"]));
}

#[test]
fn commands_are_found_with_their_output() {
    let page = "```console\n$ kafkarium one \\\n  two\nout\n\nput\n$ three\n```\n$ none\n";
    let lines: Vec<&str> = page.lines().collect();
    let found: Vec<_> = parse_examples(&lines).into_iter().map(|one| (one.command, one.output)).collect();
    assert_eq!(found, [("kafkarium one two".to_owned(), 3..6), ("three".to_owned(), 7..7)]);
}
