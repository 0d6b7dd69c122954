//! Lets the shell's options follow the commands that take all remaining words.
//!
//! `clock skew 2 -5s` and `undo link delay 1 2 1s --jitter 5ms` have arguments that start with a
//! dash, so clap would read a `--socket` after them as a further argument.

use std::ffi::OsString;

/// The commands that take all remaining words.
const GREEDY_COMMANDS: [&str; 3] = ["clock", "clocks", "undo"];
/// The options of the shell that take a value, and those that take none.
const VALUE_OPTIONS: [&str; 9] = [
    "-b",
    "-c",
    "-o",
    "--bootstrap-server",
    "--cluster",
    "--socket",
    "--data",
    "--command-config",
    "--output",
];
const FLAGS: [&str; 1] = ["--insecure"];

/// Moves the shell's options in such a line directly behind the command's name. `args` starts with
/// the program's name.
pub(crate) fn move_before_arguments(args: &[OsString]) -> Vec<OsString> {
    let mut options = Vec::new();
    let mut others = Vec::new();
    let mut words = args.iter().cloned();
    while let Some(word) = words.next() {
        let text = word.to_string_lossy().into_owned();
        if VALUE_OPTIONS.contains(&text.as_str()) {
            // clap reports a missing value.
            let Some(value) = words.next() else { return args.to_vec() };
            options.extend([word, value]);
        } else if text == "--json" {
            options.push("--output=json".into());
        } else if FLAGS.contains(&text.as_str()) || has_attached_value(&text) {
            options.push(word);
        } else {
            others.push(word);
        }
    }

    let at = if others.get(1).is_some_and(|word| word == "ctl") { 2 } else { 1 };
    if !others.get(at).is_some_and(|word| GREEDY_COMMANDS.iter().any(|name| word == *name)) {
        return args.to_vec();
    }
    let arguments = others.split_off(at + 1);
    [others, options, arguments].concat()
}

/// Whether a word is an option together with its value: `--socket=control` or `-ojson`.
fn has_attached_value(word: &str) -> bool {
    VALUE_OPTIONS.iter().any(|option| {
        word.strip_prefix(option)
            .is_some_and(|rest| !option.starts_with("--") || rest.starts_with('='))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_options_of_the_shell_move() {
        let words = |line: &str| Vec::from_iter(line.split(' ').map(OsString::from));
        for (line, expected) in [
            ("k clock skew 2 -5s -b a:1", "k clock -b a:1 skew 2 -5s"),
            ("k ctl undo drop next --count 2 --data=d", "k ctl undo --data=d drop next --count 2"),
            ("k --socket s undo fault --json", "k undo --socket s --output=json fault"),
            ("k produce undo --value -b -b a:1", "k produce undo --value -b -b a:1"),
        ] {
            assert_eq!(move_before_arguments(&words(line)), words(expected));
        }
    }
}
