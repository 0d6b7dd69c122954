//! Runs the manual as a reader does: `cargo test --test manual`. It uses the default ports, so no
//! other cluster may run.
//!
//! `README.md` and then `docs/start.md` run in one home folder, where `cargo run` stands for the
//! program. Every other page below `docs` runs from its top in a new home folder. If a page has the
//! line `<!-- test: shop -->`, the cluster and the shop of `docs/start.md` start first. The info
//! string of a block selects what happens with it (`Action`).
//!
//! | variable | effect |
//! |---|---|
//! | `MANUAL_PAGES=start,copy` | runs only these pages |
//! | `KAFKARIUM=PATH` | tests this program instead of the built one |
//! | `KAFKARIUM_WRITE_EXAMPLES=1` | writes the present output into `console` blocks that differ: read the difference |
//!
//! Not here: links, generated pages, and whether marked blocks parse (`tests/slow/docs.rs`).
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod blocks;
mod consoles;
mod home;
mod output;
mod shell;
mod terminal;

use blocks::{Action, Block, Example, parse_blocks};
use home::{Home, wait_for};
use shell::Shell;
use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::net::TcpListener;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Instant;
use terminal::{CommandLine, Terminal};

const README: &str = "README.md";
const START: &str = "docs/start.md";
const SHOP_MARKER: &str = "<!-- test: shop -->";
/// The section of `docs/start.md` that creates the shop. The cluster starts above the first
/// section.
const SHOP_SECTION: &str = "The shop";
const DEFAULT_PORTS: [u16; 3] = [9092, 9093, 9094];

/// The checkout, from Cargo's variable at run time.
fn root() -> PathBuf {
    std::env::var_os("CARGO_MANIFEST_DIR")
        .unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into())
        .into()
}

struct Page {
    /// The path from the root.
    name: String,
    text: String,
    blocks: Vec<Block>,
}

impl Page {
    fn read(name: &str) -> Page {
        let text = fs::read_to_string(root().join(name)).expect("a page");
        let commands =
            if name == README { text.replace("\ncargo run", "\nkafkarium") } else { text.clone() };
        Page { name: name.to_owned(), blocks: parse_blocks(&commands), text }
    }

    /// Replaces lines of the page's file. The ranges are in order, and count from 1.
    fn rewrite(&self, outputs: &[(Range<usize>, String)]) {
        let mut lines: Vec<String> = self.text.lines().map(str::to_owned).collect();
        for (range, output) in outputs.iter().rev() {
            let new_lines = output.lines().map(|line| line.trim_end().to_owned());
            lines.splice(range.start - 1..range.end - 1, new_lines);
        }
        fs::write(root().join(&self.name), lines.join("\n") + "\n").expect("the page is written");
    }
}

/// The selected pages, in groups that share a home folder.
fn selected_pages() -> Vec<Vec<String>> {
    let names = ["docs", "docs/reference", "docs/contributing"].into_iter().flat_map(|folder| {
        let entries = fs::read_dir(root().join(folder)).expect("a folder");
        entries.map(move |entry| {
            format!("{folder}/{}", entry.expect("an entry").file_name().display())
        })
    });
    let mut groups: Vec<_> = names
        .filter(|name| name.ends_with(".md") && name != START)
        .map(|name| vec![name])
        .collect();
    groups.sort();
    groups.insert(0, vec![README.to_owned(), START.to_owned()]);
    let selection = std::env::var("MANUAL_PAGES").unwrap_or_default();
    let wanted: Vec<&str> = selection.split([',', ' ']).filter(|name| !name.is_empty()).collect();
    let has = |group: &[String], page: &str| {
        group.iter().any(|name| Path::new(name).file_stem() == Path::new(page).file_stem())
    };
    for page in &wanted {
        assert!(
            groups.iter().any(|group| has(group, page)),
            "MANUAL_PAGES: the manual has no page {page}"
        );
    }
    groups.retain(|group| wanted.is_empty() || wanted.iter().any(|page| has(group, page)));
    groups
}

/// The results of all pages.
#[derive(Default)]
struct Report {
    ran: usize,
    saved: usize,
    /// The number of blocks by what they need.
    marked: BTreeMap<String, usize>,
    failures: Vec<String>,
}

impl Report {
    fn count(&mut self, block: &Block) {
        match &block.action {
            Action::Needs(word) => *self.marked.entry(word.clone()).or_default() += 1,
            Action::Save(_) => self.saved += 1,
            _ => self.ran += 1,
        }
    }

    fn summary(&self) -> String {
        let Report { ran, saved, marked, .. } = self;
        let needs: Vec<String> =
            marked.iter().map(|(word, count)| format!("{word} {count}")).collect();
        let marked: usize = marked.values().sum();
        format!(
            "blocks that ran: {ran}; saved as files: {saved}; marked: {marked} ({})",
            needs.join(", ")
        )
    }
}

fn format_failure(page: &Page, line: usize, command: &str, output: &str) -> String {
    format!("{}:{line}\n{}\n--- output:\n{output}", page.name, command.trim_end())
}

/// A reader's shell and terminals. The processes end before the folder is deleted.
struct Reader {
    shell: Shell,
    /// Each with the start of the message if it fails.
    terminals: Vec<(Terminal, String)>,
    home: Home,
    /// Commands with other output than their page shows, which do not end the page.
    differences: Vec<String>,
    /// Their lines in the page, and the present output.
    outputs: Vec<(Range<usize>, String)>,
}

impl Reader {
    fn new() -> Reader {
        let home = Home::new();
        Reader {
            shell: Shell::open(&home),
            terminals: Vec::new(),
            home,
            differences: Vec::new(),
            outputs: Vec::new(),
        }
    }

    fn run_page(&mut self, page: &Page, report: &mut Report) -> Result<(), String> {
        if page.text.lines().any(|line| line == SHOP_MARKER) {
            let start = Page::read(START);
            let mut shop = start
                .blocks
                .iter()
                .filter(|block| ["", SHOP_SECTION].contains(&block.section.as_str()));
            shop.try_for_each(|block| self.run_block(&start, block))?;
        }
        self.outputs.clear();
        let result = page.blocks.iter().try_for_each(|block| {
            report.count(block);
            self.run_block(page, block)
        });
        if !self.outputs.is_empty() && std::env::var_os("KAFKARIUM_WRITE_EXAMPLES").is_some() {
            page.rewrite(&self.outputs);
        }
        result
    }

    fn run_block(&mut self, page: &Page, block: &Block) -> Result<(), String> {
        let fail = |output: &str| format_failure(page, block.line, &block.text, output);
        match &block.action {
            Action::Script => self
                .shell
                .run(&block.text, block.line, false)
                .map(drop)
                .map_err(|output| fail(&output)),
            Action::Examples { varies } => {
                let examples =
                    block.examples().ok_or_else(|| fail("A console block begins with `$ `."))?;
                examples.iter().try_for_each(|example| self.run_example(page, example, *varies))
            }
            Action::Terminal => {
                let command = CommandLine::parse(&block.text)
                    .ok_or_else(|| fail("A terminal runs one command."))?;
                if command.starts_cluster() {
                    self.end_terminals()?;
                }
                let terminal =
                    Terminal::start(&self.home, &command).map_err(|output| fail(&output))?;
                self.terminals.push((terminal, fail("")));
                if command.starts_demo_workload() {
                    // A reader is slower than the workload's start.
                    let wait = "kafkarium wait 'acked > 0' --within 90s";
                    self.shell.run(wait, block.line, false).map_err(|output| fail(&output))?;
                }
                Ok(())
            }
            Action::Save(name) => {
                let file = self.home.inside(name);
                fs::create_dir_all(file.parent().expect("a folder"))
                    .expect("the folder is created");
                fs::write(file, &block.text).map_err(|error| fail(&error.to_string()))
            }
            Action::Needs(_) => Ok(()),
            Action::Unknown(info) => Err(fail(&format!("The info string `{info}` is unknown."))),
        }
    }

    fn run_example(&mut self, page: &Page, example: &Example, varies: bool) -> Result<(), String> {
        let fail = |output: &str| format_failure(page, example.line, &example.command, output);
        // A page may show an error, but not hide one.
        let may_fail = example.output.iter().any(|line| line != "…");
        let printed = self
            .shell
            .run(&example.command, example.line, may_fail)
            .map_err(|output| fail(&output))?;
        // A job in the background prints before or after the next prompt.
        if !example.command.ends_with(" &")
            && !output::is_expected(&example.output, &printed, varies)
        {
            self.differences.push(fail(&format!(
                "{printed}\n--- the page shows:\n{}",
                example.output.join("\n")
            )));
            self.outputs.push((example.output_lines.clone(), printed));
        }
        Ok(())
    }

    /// Ends the newest first, so that a console does not lose its cluster.
    fn end_terminals(&mut self) -> Result<(), String> {
        while let Some((terminal, message)) = self.terminals.pop() {
            terminal.end().map_err(|output| message + &output)?;
        }
        Ok(())
    }
}

fn taken_port() -> Option<u16> {
    DEFAULT_PORTS.into_iter().find(|port| TcpListener::bind(("127.0.0.1", *port)).is_err())
}

/// Prints a line that the test harness does not capture.
fn print_progress(line: &str) {
    let _ = writeln!(std::io::stderr(), "{line}");
}

#[test]
fn every_page_works_from_its_top() {
    if let Some(port) = taken_port() {
        panic!(
            "port {port} is taken: the manual uses the default ports, so stop the program that listens there"
        );
    }
    let mut report = Report::default();
    for names in selected_pages() {
        let pages: Vec<Page> = names.iter().map(|name| Page::read(name)).collect();
        if pages.iter().all(|page| page.blocks.is_empty()) {
            continue;
        }
        let name = names.join(" and ");
        let started = Instant::now();
        let mut reader = Reader::new();
        let result = pages.iter().try_for_each(|page| reader.run_page(page, &mut report));
        let errors = [result.err(), reader.end_terminals().err()].into_iter().flatten();
        let mut failures: Vec<String> = reader.differences.drain(..).chain(errors).collect();
        if names[0] == README {
            let text: String = pages.iter().map(|page| page.text.as_str()).collect();
            failures.extend(consoles::check_consoles(&reader.home, &text).err());
        }
        drop(reader);
        let is_free = wait_for(|| taken_port().is_none().then_some(())).is_some();
        failures.extend(
            (!is_free)
                .then(|| "A default port is still taken, so no further page runs.".to_owned()),
        );
        let verdict = if failures.is_empty() { "ok" } else { "FAILED" };
        print_progress(&format!("{name}: {verdict} in {} s", started.elapsed().as_secs()));
        report.failures.extend(failures.iter().map(|failure| format!("=== {name}: {failure}")));
        if !is_free {
            break;
        }
    }
    print_progress(&report.summary());
    let how = "KAFKARIUM_WRITE_EXAMPLES=1 writes the present output into the pages.";
    assert!(report.failures.is_empty(), "{}\n\n{how}", report.failures.join("\n\n"));
}
