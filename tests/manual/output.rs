//! Compares what a command prints with the output that its page shows.
//!
//! In the expected output `…` stands for any text, and a line `…` for any number of lines. The
//! width of columns does not matter.

/// Whether `printed` is the `expected` output. With `varies`, numbers and ids may differ.
pub(crate) fn is_expected(expected: &[String], printed: &str, varies: bool) -> bool {
    let expected: Vec<String> = expected.iter().map(|line| normalize(line, varies)).collect();
    // On a busy machine any command may report that it waits.
    let printed: Vec<String> = printed
        .lines()
        .filter(|line| !line.starts_with("Waiting: "))
        .map(|line| normalize(line, varies))
        .collect();
    lines_match(&as_strs(&expected), &as_strs(&printed))
}

fn as_strs(lines: &[String]) -> Vec<&str> {
    lines.iter().map(String::as_str).collect()
}

/// What of a line is compared: its words, with `#` for each number and id if they vary.
fn normalize(line: &str, varies: bool) -> String {
    // A dash means a number that is not known yet.
    let is_id = |word: &str| {
        matches!(word, "–" | "-") || word.split('-').map(str::len).eq([8, 4, 4, 4, 12])
    };
    let is_digit = |letter: Option<char>| letter.is_some_and(|letter| letter.is_ascii_digit());
    let word = |word: &str| {
        let letters: Vec<char> =
            if varies && is_id(word) { vec!['0'] } else { word.chars().collect() };
        let mut normalized = String::new();
        for (at, letter) in letters.iter().copied().enumerate() {
            // A point or a comma between two digits is part of the number.
            let is_inside = matches!(letter, '.' | ',')
                && normalized.ends_with('#')
                && is_digit(letters.get(at + 1).copied());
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
        (["…", rest @ ..], _) => {
            (0..=lines.len()).any(|skipped| lines_match(rest, &lines[skipped..]))
        }
        ([first, rest @ ..], [line, lines @ ..]) => {
            line_matches(first, line) && lines_match(rest, lines)
        }
        _ => false,
    }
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
    assert!(
        line_matches("orders-0 3 ms", "orders-0 3 ms")
            && !line_matches("orders-0 3 ms", "orders-0 4 ms")
    );
    assert!(
        line_matches("orders-0 … ms", "orders-0 4 ms")
            && !line_matches("orders-0 … ms", "orders-1 4 ms")
    );
    assert!(
        line_matches("…: … records", "in all: 12 records") && !line_matches("a … b … c", "a b d")
    );
    assert!(
        lines_match(&["a", "…", "z"], &["a", "b", "c", "z"]) && lines_match(&["a", "…"], &["a"])
    );
    assert!(!lines_match(&["a", "…", "z"], &["a", "b"]) && !lines_match(&["a"], &["a", "b"]));
}
