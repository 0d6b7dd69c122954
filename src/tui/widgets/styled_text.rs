//! Wraps text with several styles.
//!
//! Not here: text in one style ([`pen::wrap`](crate::pen::wrap)).

use crate::pen::{StyledText, styled, width};
use ratatui::style::Style;
use std::borrow::Cow;

pub(crate) type StyledLine = Vec<StyledText<'static>>;

/// An unbreakable part: characters between two spaces, in any styles.
#[derive(Default)]
struct StyledWord {
    parts: StyledLine,
    cells: u16,
}

impl StyledWord {
    fn push(&mut self, character: char, style: Style) {
        let mut bytes = [0; 4];
        self.cells += width(character.encode_utf8(&mut bytes));
        append(&mut self.parts, character.encode_utf8(&mut bytes), style);
    }
}

/// Adds text to a row, or to its last piece if the style is the same.
fn append(row: &mut StyledLine, text: &str, style: Style) {
    match row.last_mut() {
        Some((last, same)) if *same == style => last.to_mut().push_str(text),
        _ => row.push(styled(text.to_owned(), style)),
    }
}

/// `pieces` in rows of at most `cells` cells; a word that is too long is broken too.
pub(crate) fn wrap(pieces: &[(Cow<'_, str>, Style)], cells: u16) -> Vec<StyledLine> {
    let cells = cells.max(1);
    let mut rows: Vec<StyledLine> = vec![StyledLine::new()];
    let mut used: u16 = 0;
    let mut space = None;
    let mut word = StyledWord::default();

    // Moves the finished word to the rows. The space before it is dropped at the start of a row.
    let mut put = |word: &mut StyledWord, space: &mut Option<Style>| {
        let word = std::mem::take(word);
        if word.cells == 0 {
            return;
        }

        let before = space.take();
        if used > 0 && used + u16::from(before.is_some()) + word.cells > cells {
            rows.push(StyledLine::new());
            used = 0;
        } else if used > 0
            && let Some(style) = before
        {
            append(rows.last_mut().expect("a row"), " ", style);
            used += 1;
        }

        let row = rows.last_mut().expect("a row");
        for (text, style) in &word.parts {
            append(row, text, *style);
        }
        used += word.cells;
    };

    for (text, style) in pieces {
        for character in text.chars() {
            if character.is_whitespace() {
                put(&mut word, &mut space);
                space = Some(*style);
                continue;
            }
            if word.cells + width(character.encode_utf8(&mut [0; 4])).max(1) > cells {
                put(&mut word, &mut space);
            }
            word.push(character, *style);
        }
    }
    put(&mut word, &mut space);
    rows
}

/// Like [`wrap`], but a line feed starts a row, and the spaces after it indent that line.
pub(crate) fn wrap_lines(pieces: &[StyledText<'_>], cells: u16) -> Vec<StyledLine> {
    let mut lines = vec![Vec::new()];
    for (text, style) in pieces {
        for (index, part) in text.split('\n').enumerate() {
            if index > 0 {
                lines.push(Vec::new());
            }
            lines.last_mut().expect("a line").push(styled(part, *style));
        }
    }

    let mut rows = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let spaces = line
            .iter()
            .flat_map(|(text, _)| text.chars())
            .take_while(|character| *character == ' ');
        let indent: String =
            spaces.take(if index == 0 { 0 } else { usize::from(cells / 2) }).collect();
        for mut row in wrap(line, cells - width(&indent)) {
            if !indent.is_empty() {
                row.insert(0, styled(indent.clone(), Style::new()));
            }
            rows.push(row);
        }
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;
    use ratatui::style::Modifier;

    fn plain_text(rows: &[StyledLine]) -> Vec<String> {
        rows.iter().map(|row| row.iter().map(|(text, _)| &**text).collect()).collect()
    }

    #[test]
    fn a_word_with_several_styles_is_not_split() {
        let strong = Style::new().add_modifier(Modifier::BOLD);
        let text = [
            styled("It is the ", Style::new()),
            styled("leader", strong),
            styled(", and no other.", Style::new()),
        ];
        let rows = wrap(&text, 12);
        assert_eq!(plain_text(&rows), ["It is the", "leader, and", "no other."]);
        assert_eq!(rows[1][0], styled("leader".to_owned(), strong));
    }

    #[test]
    fn long_words_are_broken_and_empty_text_is_one_row() {
        assert_eq!(
            plain_text(&wrap(&[styled("a bcdefgh", Style::new())], 3)),
            ["a", "bcd", "efg", "h"]
        );
        assert_eq!(plain_text(&wrap(&[], 3)), [""]);
    }
}
