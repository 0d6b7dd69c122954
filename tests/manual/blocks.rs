//! The fenced blocks of a page, and what their info strings ask the test to do.

use pulldown_cmark::{CodeBlockKind, Event, Parser, Tag};
use std::ops::Range;

/// What the test does with a block.
#[derive(Debug, PartialEq)]
pub(crate) enum Action {
    /// `sh`: every command has to exit with 0.
    Script,
    /// `console`: every command has to print the lines below it. With the tag `varies`, numbers and
    /// ids may differ.
    Examples { varies: bool },
    /// `sh terminal`: one command keeps running in a terminal of its own.
    Terminal,
    /// `file=NAME`: the block is saved under this name.
    Save(String),
    /// `needs=WORD`: the block needs something from outside, and is only counted.
    Needs(String),
    /// `sh` or `console` with other tags, which fails the page.
    Unknown(String),
}

impl Action {
    /// `None` for a block that is only read, such as one of JSON.
    fn parse(info: &str) -> Option<Action> {
        let words: Vec<&str> = info.split_whitespace().collect();
        let value =
            |key: &str| words.iter().find_map(|word| word.strip_prefix(key)).map(str::to_owned);
        value("needs=").map(Action::Needs).or(value("file=").map(Action::Save)).or(
            match words[..] {
                ["sh"] => Some(Action::Script),
                ["sh", "terminal"] => Some(Action::Terminal),
                ["console"] => Some(Action::Examples { varies: false }),
                ["console", "varies"] => Some(Action::Examples { varies: true }),
                ["sh" | "console" | "bash" | "shell", ..] => Some(Action::Unknown(info.to_owned())),
                _ => None,
            },
        )
    }
}

#[derive(Debug)]
pub(crate) struct Block {
    pub(crate) action: Action,
    /// The number of the first line inside the fence, from 1.
    pub(crate) line: usize,
    pub(crate) text: String,
    /// The last heading of the second level above the block.
    pub(crate) section: String,
}

/// A command of a `console` block.
#[derive(Debug)]
pub(crate) struct Example {
    pub(crate) command: String,
    pub(crate) line: usize,
    pub(crate) output: Vec<String>,
    /// The numbers of the lines with the output.
    pub(crate) output_lines: Range<usize>,
}

/// The blocks of a page that the test runs, saves or counts.
pub(crate) fn parse_blocks(page: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut section = "";
    let mut events = Parser::new(page).into_offset_iter();
    while let Some((event, span)) = events.next() {
        match event {
            Event::Start(Tag::Heading { .. }) => {
                section = page[span].strip_prefix("## ").unwrap_or(section).trim()
            }
            Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(info))) => {
                let Some(action) = Action::parse(&info) else { continue };
                let mut text = String::new();
                while let Some((Event::Text(part), _)) = events.next() {
                    text.push_str(&part);
                }
                let line = page[..span.start].matches('\n').count() + 2;
                blocks.push(Block { action, line, text, section: section.to_owned() });
            }
            _ => {}
        }
    }
    blocks
}

impl Block {
    /// The commands of a `console` block; `None` if it does not begin with one.
    pub(crate) fn examples(&self) -> Option<Vec<Example>> {
        let mut found = Vec::<Example>::new();
        for (text, line) in self.text.lines().zip(self.line..) {
            let below = line + 1..line + 1;
            if let Some(command) = text.strip_prefix("$ ") {
                found.push(Example {
                    command: command.to_owned(),
                    line,
                    output: Vec::new(),
                    output_lines: below,
                });
                continue;
            }
            let example = found.last_mut()?;
            if example.command.ends_with('\\') {
                example.command = format!("{}\n{text}", example.command);
                example.output_lines = below;
            } else {
                example.output.push(text.to_owned());
                example.output_lines.end = line + 1;
            }
        }
        Some(found)
    }
}

#[test]
fn commands_are_found_with_their_output() {
    let page = "```console\n$ kafkarium one \\\n  two\nout\n\nput\n$ three\n```\n$ none\n";
    let examples = parse_blocks(page)[0].examples().expect("commands");
    let found: Vec<_> = examples
        .iter()
        .map(|one| (one.command.as_str(), one.line, one.output_lines.clone()))
        .collect();
    assert_eq!(found, [("kafkarium one \\\n  two", 2, 4..7), ("three", 7, 8..8)]);
    assert_eq!(examples[0].output, ["out", "", "put"]);
}

#[test]
fn tags_select_the_action() {
    let page = "## One\n```json\n{}\n```\n````markdown file=a.md\n```sh\nno\n```\n````\n### Two\n\
                - item\n  ```sh terminal needs=docker\n  up\n  ```\n```sh termnial\n```\n";
    let blocks = parse_blocks(page);
    let found: Vec<_> =
        blocks.iter().map(|block| (&block.action, block.line, block.text.as_str())).collect();
    let expected = [
        (&Action::Save("a.md".to_owned()), 6, "```sh\nno\n```\n"),
        (&Action::Needs("docker".to_owned()), 13, "up\n"),
        (&Action::Unknown("sh termnial".to_owned()), 16, ""),
    ];
    assert_eq!(found, expected);
    assert!(blocks.iter().all(|block| block.section == "One"));
}
