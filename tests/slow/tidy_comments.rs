//! Names in backticks in comments exist: identifiers, paths of items, and files.
//!
//! The check compares words and does not resolve imports. Names from Kafka and other systems are
//! listed in `tests/foreign_names.txt`. Settings, commands, and Java's methods (`makeFollower`,
//! `Replica.isCaughtUp`) do not have the form of a Rust name, and need no entry.

use crate::tidy::{all_rust_files, assert_none, root};
use std::collections::HashSet;
use std::fs;
use std::path::Path;

/// What a comment can name of one file.
struct SourceFile<'a> {
    /// From the project's root, with a leading `/`.
    path: String,
    /// The folders and the name of its module: `["src", "engine", "log"]`.
    modules: Vec<&'a str>,
    /// Its crate's name, and the position of the crate's folder in `modules`.
    package: Option<(String, usize)>,
    code: String,
    words: HashSet<&'a str>,
}

impl<'a> SourceFile<'a> {
    fn new(path: &'a Path, text: &'a str) -> SourceFile<'a> {
        let relative = path.to_str().expect("UTF-8");
        let parts = relative.trim_end_matches(".rs").split('/');
        let modules: Vec<&str> = parts.filter(|part| !["mod", "lib"].contains(part)).collect();
        let lines: Vec<&str> = text.lines().map(|line| split_comment(line).0).collect();
        let words =
            lines.iter().flat_map(|line| line.split(|character| !is_word_character(character)));
        let words = words.chain(modules.iter().copied()).collect();
        SourceFile {
            path: format!("/{relative}"),
            modules,
            package: package_of(path),
            code: lines.join("\n"),
            words,
        }
    }

    /// Whether this file shows that the type, module or crate `parent` has an item `child`.
    fn has_member(&self, parent: &str, child: &str) -> bool {
        if !self.words.contains(child) {
            return false;
        }
        if parent.starts_with(char::is_uppercase) {
            return self.words.contains(parent);
        }
        let as_crate =
            self.package.as_ref().filter(|(name, _)| name == parent).map(|(_, position)| *position);
        let position =
            as_crate.or_else(|| self.modules.iter().position(|module| *module == parent));
        // The file is the parent itself, or lies in the child.
        let is_inside = position.is_some_and(|position| {
            self.modules.get(position + 1).is_none_or(|next| *next == child)
        });
        is_inside || self.code.contains(&format!("{parent}::{child}"))
    }
}

fn package_of(path: &Path) -> Option<(String, usize)> {
    path.ancestors().find_map(|folder| {
        let manifest = fs::read_to_string(root().join(folder).join("Cargo.toml")).ok()?;
        let name = manifest.lines().find_map(|line| line.strip_prefix("name = "))?;
        Some((name.trim_matches('"').replace('-', "_"), folder.iter().count().saturating_sub(1)))
    })
}

fn is_word_character(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// The code and the comment of a line.
fn split_comment(line: &str) -> (&str, &str) {
    if line.trim_start().starts_with("//") {
        ("", line)
    } else {
        line.split_once(" // ").unwrap_or((line, ""))
    }
}

fn is_rust_identifier(word: &str) -> bool {
    let is_java_method = word.starts_with(char::is_lowercase) && word.contains(char::is_uppercase);
    word.starts_with(char::is_alphabetic) && word.chars().all(is_word_character) && !is_java_method
}

fn is_file_path(name: &str) -> bool {
    name.starts_with(char::is_lowercase)
        && (name.ends_with(".rs") || name.trim_end_matches('/').contains('/'))
        && name.chars().all(|character| is_word_character(character) || "/.".contains(character))
}

/// Whether `name` has the form of a file or an item, and the project has no such thing.
fn is_missing(name: &str, files: &[SourceFile]) -> bool {
    if is_file_path(name) {
        let below = format!("/{name}");
        return !root().join(name).exists() && !files.iter().any(|file| file.path.contains(&below));
    }
    let segments = name.trim_end_matches("()").split("::");
    let segments: Vec<&str> =
        segments.filter(|segment| !["crate", "super", "self", "Self"].contains(segment)).collect();
    match segments[..] {
        _ if !segments.iter().all(|segment| is_rust_identifier(segment)) => false,
        [word] => !files.iter().any(|file| file.words.contains(word)),
        _ => segments
            .array_windows()
            .any(|[parent, child]| !files.iter().any(|file| file.has_member(parent, child))),
    }
}

#[test]
fn names_in_comments_exist() {
    let foreign = include_str!("../foreign_names.txt").lines();
    let sources = all_rust_files();
    let files: Vec<SourceFile> =
        sources.iter().map(|(path, text)| SourceFile::new(path, text)).collect();
    // Most names are single words, and need no search through the files.
    let known: HashSet<&str> =
        files.iter().flat_map(|file| &file.words).copied().chain(foreign).collect();
    let mut found = Vec::new();
    for (path, text) in &sources {
        for (number, line) in (1..).zip(text.lines()) {
            let names = split_comment(line).1.split('`').skip(1).step_by(2);
            let missing = names.filter(|name| !known.contains(name) && is_missing(name, &files));
            found.extend(missing.map(|name| format!("{}:{number}: {name}", path.display())));
        }
    }
    assert_none(
        "names that the code does not have (those of other systems belong in tests/foreign_names.txt)",
        &found,
    );
}

#[test]
fn a_removed_or_moved_name_is_missing() {
    let files = [
        SourceFile::new(Path::new("src/shop/cart.rs"), "// old_total\nstruct Cart { total: u64 }"),
        SourceFile::new(Path::new("src/bank/mod.rs"), "fn pay() {}"),
    ];
    for name in [
        "total",
        "shop::cart::Cart::total",
        "crate::bank::pay()",
        "shop/cart.rs",
        "makeFollower",
        "linger.ms",
    ] {
        assert!(!is_missing(name, &files), "{name}");
    }
    for name in
        ["old_total", "Basket", "Cart::pay", "bank::cart", "shop::total", "bank/cart", "basket.rs"]
    {
        assert!(is_missing(name, &files), "{name}");
    }
}
