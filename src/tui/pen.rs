//! All writes of the console to a buffer, clipped.
//!
//! Invariants: nothing is written outside the buffer. Text that is too long ends after a whole word
//! or number, with `…`. Only a name or a value that is one long word is shortened within that word,
//! which `…` marks too.
//!
//! Not here: layout.

use super::glyphs::{ENTER, SELECTED};
use super::key_names::key_event_for_name;
use super::regions::{Regions, Target};
use super::scene::LinkDots;
use super::theme::{ColorRole, Theme, ThemeBackgroundRole};
use ratatui::buffer::{Buffer, Cell, CellWidth};
use ratatui::layout::{Position, Rect};
use ratatui::style::Style;
use std::borrow::Cow;
use textwrap::core::Word;
use textwrap::wrap_algorithms::wrap_first_fit;
use unicode_segmentation::UnicodeSegmentation;

/// Text and its style.
pub type StyledText<'t> = (Cow<'t, str>, Style);

/// Text that an SVG shows in a font of `SVG_TEXT_SCALE` times the usual size.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SvgLargeText {
    /// Its top left cell.
    pub at: Position,
    pub text: String,
    pub style: Style,
}

/// Writes to a buffer with a theme.
pub struct Pen<'a> {
    pub buffer: &'a mut Buffer,
    pub theme: &'a Theme,
    /// The regions so far, if the frame is drawn for an input and not for the screen.
    pub(crate) regions: Option<Regions>,
    /// The large texts so far, if the frame is drawn for an SVG, which needs no letters of blocks.
    pub(crate) svg_texts: Option<Vec<SvgLargeText>>,
    /// The dots of the scene so far, if they are left out of the frame for an animation to draw.
    pub(crate) animated_dots: Option<Vec<LinkDots>>,
}

/// The names of one or more keys, such as `h l`, and what they do.
pub(crate) type KeyLabel<'t> = (&'t str, &'t str);

/// The blank cells between two keys with their labels.
pub(crate) const KEY_GAP: u16 = 2;

pub fn styled<'t>(text: impl Into<Cow<'t, str>>, style: Style) -> StyledText<'t> {
    (text.into(), style)
}

/// The width of a text in cells.
pub fn width(text: &str) -> u16 {
    let is_plain = text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic());
    let cells = if is_plain { text.len() } else { graphemes(text).map(grapheme_width).sum() };
    u16::try_from(cells).unwrap_or(u16::MAX)
}

/// The graphemes of a text, which ratatui measures and draws one by one. The width of one is not
/// the sum of its characters: the sign U+26A0 has one cell, and two with U+FE0F after it.
pub(crate) fn graphemes(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        // Most texts are ASCII, which needs no search. Each byte of CR LF then stands alone.
        let length = match text.as_bytes() {
            [first, second, ..] if first.is_ascii() && second.is_ascii() => 1,
            _ => text.graphemes(true).next()?.len(),
        };
        let (grapheme, rest) = text.split_at(length);
        text = rest;
        Some(grapheme)
    })
}

/// The cells of one grapheme. ratatui leaves out control characters.
pub(crate) fn grapheme_width(grapheme: &str) -> usize {
    if grapheme.contains(char::is_control) { 0 } else { grapheme.cell_width().into() }
}

/// The first of some texts, the longest first, that fits in `cells`; else the last one.
pub(crate) fn longest_fitting<'t>(texts: &[&'t str], cells: u16) -> &'t str {
    texts.iter().find(|text| width(text) <= cells).or(texts.last()).copied().unwrap_or_default()
}

/// The width of pieces side by side.
pub(crate) fn styled_width(pieces: &[StyledText<'_>]) -> u16 {
    pieces.iter().fold(0, |sum: u16, (text, _)| sum.saturating_add(width(text)))
}

/// A name in at most `cells` cells, cut in the middle with `…`. A text of three words or more is no
/// name, and loses its last words.
pub(crate) fn truncate_middle(text: &str, cells: u16) -> Cow<'_, str> {
    if text.split_whitespace().nth(2).is_some() {
        return truncate_end(text, cells);
    }
    truncate_keeping_suffix(text, cells, cells.saturating_sub(1) / 3)
}

/// As much of the beginning of a key or value as fits.
pub(crate) fn truncate_data(text: &str, cells: u16) -> Cow<'_, str> {
    truncate_keeping_suffix(text, cells, 0)
}

/// A partition's name, cut like a text, but with more of its end: topics often have the same
/// prefix.
pub(crate) fn truncate_partition_name(name: &str, cells: u16) -> Cow<'_, str> {
    truncate_keeping_suffix(name, cells, cells.saturating_sub(1) * 2 / 3)
}

/// Keeps the last `tail_cells` cells, and as much of the beginning as fits.
fn truncate_keeping_suffix(text: &str, cells: u16, tail_cells: u16) -> Cow<'_, str> {
    if width(text) <= cells {
        return Cow::Borrowed(text);
    }
    if cells < 4 {
        return truncate_end(text, cells);
    }

    let tail = &text[text.len() - fitting_byte_len(text.graphemes(true).rev(), tail_cells)..];
    let head = &text[..fitting_byte_len(graphemes(text), cells - 1 - width(tail))];
    Cow::Owned(format!("{head}…{tail}"))
}

/// The length of the first graphemes that fit into some cells, in bytes.
fn fitting_byte_len<'t>(graphemes: impl Iterator<Item = &'t str>, cells: u16) -> usize {
    let mut used = 0;
    let fits = |grapheme: &&str| {
        used += grapheme_width(grapheme);
        used <= usize::from(cells)
    };
    graphemes.take_while(fits).map(str::len).sum()
}

/// The units that stay with the number before them.
const UNITS: [&str; 11] = ["%", "ms", "s", "m", "min", "h", "d", "B", "kB", "MB", "GB"];
/// A longer run of letters or digits is no word but a value, in bytes.
const WORD_BYTES_MAX: usize = 24;

/// How many bytes of a text stay before `…` in `cells` cells; `None` if it fits, or if only blanks
/// and lines do not.
fn kept_byte_len(text: &str, cells: u16) -> Option<usize> {
    // No character has more cells than bytes.
    if text.len() <= usize::from(cells) {
        return None;
    }
    let overflow = &text[fitting_byte_len(graphemes(text), cells)..];
    if !overflow.contains(|one: char| one.is_alphanumeric() || one == '%') || width(text) <= cells {
        return None;
    }

    let room = fitting_byte_len(graphemes(text), cells.saturating_sub(1));
    let (start, word) =
        text.split_word_bound_indices().find(|(start, word)| start + word.len() > room)?;
    let is_number = |word: &str| word.starts_with(|first: char| first.is_ascii_digit());
    let is_first_word = !text[..start].contains(char::is_alphanumeric);
    if !word.trim().is_empty()
        && (word.len() > WORD_BYTES_MAX || (is_first_word && !is_number(word)))
    {
        return Some(room);
    }

    // A word with a hyphen is one word too, and so is `acks=all`.
    let mut kept = text[..start].trim_end();
    let is_inside_word = kept.ends_with(['-', '=']) || text[kept.len()..].starts_with(['-', '=']);
    if is_inside_word
        && let Some((before, _)) = kept.rsplit_once(' ')
        && before.contains(char::is_alphanumeric)
    {
        kept = before.trim_end();
    }

    // A number without its unit would mislead.
    let next = text[kept.len()..].trim_start().split_word_bounds().next().unwrap_or_default();
    match kept.split_word_bound_indices().next_back() {
        Some((number_start, last)) if is_number(last) && UNITS.contains(&next) => {
            Some(kept[..number_start].trim_end().len())
        }
        _ => Some(kept.len()),
    }
}

/// `text` in at most `cells` cells: as many whole words and numbers as fit, and `…`.
pub(crate) fn truncate_end(text: &str, cells: u16) -> Cow<'_, str> {
    match kept_byte_len(text, cells) {
        _ if cells == 0 => "".into(),
        Some(kept) => format!("{}…", &text[..kept]).into(),
        None if width(text) <= cells => text.into(),
        None => text[..fitting_byte_len(graphemes(text), cells)].into(),
    }
}

/// The beginning of a sentence: as many words as fit.
pub(crate) fn truncate_at_word_boundary(text: &str, cells: u16) -> Cow<'_, str> {
    if width(text) <= cells {
        return text.into();
    }
    let first = wrap(text, cells.saturating_sub(2)).into_iter().next().unwrap_or_default();
    format!("{first} …").into()
}

/// Breaks `text` into parts of at most `cells` cells, with all blanks: after the last blank that
/// fits, or within a longer word.
pub(crate) fn split_to_width(text: &str, cells: u16) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut begin = 0;
    let mut used = 0;
    // After the last blank of the part, and the cells up to there.
    let mut blank = None;

    let mut at = 0;
    for grapheme in graphemes(text) {
        let wide = grapheme_width(grapheme);
        // What is left after a break at a blank may still be too long with a wide grapheme.
        while used + wide > usize::from(cells) && at > begin {
            let (end, filled) = blank.take().unwrap_or((at, used));
            parts.push(&text[begin..end]);
            begin = end;
            used -= filled;
        }

        used += wide;
        at += grapheme.len();
        if grapheme == " " {
            blank = Some((at, used));
        }
    }

    parts.push(&text[begin..]);
    parts
}

/// `text` broken into lines of at most `cells` cells at spaces; a word that is too long is broken
/// too. The words are measured and broken here, because `textwrap` does not know graphemes.
pub(crate) fn wrap(text: &str, cells: u16) -> Vec<String> {
    let mut lines = Vec::new();
    for paragraph in text.split('\n') {
        let words: Vec<Word<'_>> = paragraph
            .split_whitespace()
            .flat_map(|word| split_to_width(word, cells))
            .map(|word| Word { word, whitespace: " ", penalty: "", width: width(word).into() })
            .collect();
        for line in wrap_first_fit(&words, &[cells.into()]) {
            lines.push(line.iter().map(|word| word.word).collect::<Vec<_>>().join(" "));
        }
    }
    lines
}

impl<'a> Pen<'a> {
    pub fn new(buffer: &'a mut Buffer, theme: &'a Theme) -> Pen<'a> {
        Pen { buffer, theme, regions: None, svg_texts: None, animated_dots: None }
    }

    pub(crate) fn is_recording(&self) -> bool {
        self.regions.is_some()
    }

    /// Records what a click on an area means.
    pub(crate) fn record(&mut self, area: Rect, target: impl FnOnce() -> Target) {
        if let Some(regions) = &mut self.regions {
            regions.0.push((area, target()));
        }
    }

    /// Lets a click on an area press a key.
    pub(crate) fn record_key(&mut self, area: Rect, name: &str) {
        if let (Some(regions), Some(key)) = (&mut self.regions, key_event_for_name(name)) {
            regions.0.push((area, Target::Key(key)));
        }
    }

    /// The width of keys with their labels, side by side.
    pub(crate) fn keys_width(&self, keys: &[KeyLabel<'_>]) -> u16 {
        let one = |(keys, label): &KeyLabel<'_>| {
            self.text_width(keys) + width(label) + u16::from(!label.is_empty())
        };
        keys.iter().map(|key| one(key) + KEY_GAP).sum::<u16>().saturating_sub(KEY_GAP)
    }

    /// Draws keys with their labels, as many as fit in `cells` cells. A click on a key presses it,
    /// and one on its label the first key before it. Returns the column after them.
    pub(crate) fn draw_keys(&mut self, x: u16, y: u16, cells: u16, keys: &[KeyLabel<'_>]) -> u16 {
        let mut end = x;
        for (index, (names, label)) in keys.iter().enumerate() {
            let start = if index == 0 { x } else { end + KEY_GAP };
            let needed = self.keys_width(&keys[index..=index]);
            if start + needed > x.saturating_add(cells) {
                break;
            }

            end = start + needed;
            let after_names =
                self.draw_text(start, y, needed, names, self.theme.bold(ColorRole::Focus));
            self.draw_text(after_names + 1, y, width(label), label, self.theme.fg(ColorRole::Dim));
            if self.is_recording() {
                self.record_key_names(Rect { x: start, y, width: needed, height: 1 }, names);
            }
        }
        end
    }

    fn record_key_names(&mut self, entry: Rect, names: &str) {
        let mut x = entry.x;
        for (index, name) in names.split([' ', '–']).enumerate() {
            let cells = self.text_width(name);
            self.record_key(
                if index == 0 { entry } else { Rect { x, width: cells, ..entry } },
                name,
            );
            x += cells + 1;
        }
    }

    /// Draws keys so that they end before column `end`; nothing if they do not fit after `start`.
    /// Returns where they begin.
    pub(crate) fn draw_keys_right(
        &mut self,
        start: u16,
        end: u16,
        y: u16,
        keys: &[KeyLabel<'_>],
    ) -> u16 {
        let cells = self.keys_width(keys);
        if start + cells > end {
            return end;
        }
        self.draw_keys(end - cells, y, cells, keys);
        end - cells
    }

    /// The text for this terminal: ASCII has no character for the key ↵.
    fn text_for_terminal<'t>(&self, text: &'t str) -> Cow<'t, str> {
        if self.theme.ascii && text.contains(ENTER) {
            text.replace(ENTER, "Enter").into()
        } else {
            text.into()
        }
    }

    /// The width of a text on this terminal, in cells.
    pub(crate) fn text_width(&self, text: &str) -> u16 {
        width(&self.text_for_terminal(text))
    }

    fn styled_width(&self, pieces: &[StyledText<'_>]) -> u16 {
        pieces.iter().fold(0, |sum: u16, (text, _)| sum.saturating_add(self.text_width(text)))
    }

    /// Writes `text` at (`x`, `y`), shortened to `cells` cells as by [`truncate_end`]. Returns the
    /// column after it.
    pub(crate) fn draw_text(
        &mut self,
        x: u16,
        y: u16,
        cells: u16,
        text: &str,
        style: Style,
    ) -> u16 {
        let cells = cells.min(self.buffer.area.right().saturating_sub(x));
        let text = self.text_for_terminal(text);
        match kept_byte_len(&text, cells) {
            Some(kept) => self.draw_clipped(x, y, cells, &format!("{}…", &text[..kept]), style),
            None => self.draw_clipped(x, y, cells, &text, style),
        }
    }

    /// Writes the characters that fit into `cells` cells, for a text that the user scrolls. Returns
    /// the column after them.
    pub(crate) fn draw_clipped(
        &mut self,
        x: u16,
        y: u16,
        cells: u16,
        text: &str,
        style: Style,
    ) -> u16 {
        if !self.buffer.area.contains((x, y).into()) {
            return x;
        }
        if !text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) {
            return self.buffer.set_stringn(x, y, text, cells.into(), style).0;
        }

        // Most texts are ASCII, which needs no search for graphemes and their widths.
        let mut end = x;
        for (cell, character) in self.row_cells(x, y, cells).iter_mut().zip(text.chars()) {
            cell.set_char(character).set_style(style);
            end += 1;
        }
        end
    }

    /// Up to `count` cells from (`x`, `y`) to the right. There are none outside the buffer.
    fn row_cells(&mut self, x: u16, y: u16, count: u16) -> &mut [Cell] {
        if !self.buffer.area.contains((x, y).into()) {
            return &mut [];
        }

        let start = self.buffer.index_of(x, y);
        let count = count.min(self.buffer.area.right() - x);
        &mut self.buffer.content[start..][..count.into()]
    }

    /// Writes pieces side by side, shortened like one text to `cells` cells. Returns the column
    /// after them.
    pub(crate) fn draw_styled(
        &mut self,
        x: u16,
        y: u16,
        cells: u16,
        pieces: &[StyledText<'_>],
    ) -> u16 {
        let cells = cells.min(self.buffer.area.right().saturating_sub(x));
        let mut remaining_bytes = None;
        if self.styled_width(pieces) > cells {
            let whole: String =
                pieces.iter().map(|(text, _)| self.text_for_terminal(text)).collect();
            remaining_bytes = kept_byte_len(&whole, cells);
        }

        let end = x + cells;
        let mut at = x;
        for (text, style) in pieces {
            let text = self.text_for_terminal(text);
            if let Some(last_bytes) = remaining_bytes.filter(|bytes| *bytes <= text.len()) {
                return self.draw_clipped(
                    at,
                    y,
                    end - at,
                    &format!("{}…", &text[..last_bytes]),
                    *style,
                );
            }
            remaining_bytes = remaining_bytes.map(|bytes| bytes - text.len());
            at = self.draw_clipped(at, y, end - at, &text, *style);
        }
        at
    }

    /// Writes `text` so that it ends before column `end`, not starting before `start`. Returns
    /// where it began.
    pub(crate) fn draw_text_right(
        &mut self,
        start: u16,
        end: u16,
        y: u16,
        text: &str,
        style: Style,
    ) -> u16 {
        let at = end.saturating_sub(width(text)).max(start);
        self.draw_text(at, y, end.saturating_sub(at), text, style);
        at
    }

    /// Writes pieces so that they end before column `end`; nothing if they do not fit after
    /// `start`.
    pub(crate) fn draw_styled_right(
        &mut self,
        start: u16,
        end: u16,
        y: u16,
        pieces: &[StyledText<'_>],
    ) -> u16 {
        let cells = self.styled_width(pieces);
        let at = end.saturating_sub(cells);
        if at < start || cells > end {
            return end;
        }
        self.draw_styled(at, y, cells, pieces);
        at
    }

    /// Writes pieces in the middle of an area's width.
    pub(crate) fn draw_styled_centered(&mut self, area: Rect, y: u16, pieces: &[StyledText<'_>]) {
        let cells = styled_width(pieces).min(area.width);
        self.draw_styled(area.x + (area.width - cells) / 2, y, cells, pieces);
    }

    /// Writes lines in the middle of an area, with a blank row between them.
    pub(crate) fn draw_centered_lines<const N: usize>(
        &mut self,
        area: Rect,
        lines: [(&str, Style); N],
    ) {
        for ((text, style), y) in
            lines.into_iter().zip((area.y + area.height.saturating_sub(5) / 2..).step_by(2))
        {
            self.draw_text(
                area.x + area.width.saturating_sub(width(text)) / 2,
                y,
                area.width,
                text,
                style,
            );
        }
    }

    /// Writes a text in the width of an area, from row `y` to the area's end at most. Returns the
    /// row after it.
    pub(crate) fn draw_paragraph(
        &mut self,
        area: Rect,
        mut y: u16,
        text: &str,
        style: Style,
    ) -> u16 {
        let rows = usize::from(area.bottom().saturating_sub(y));
        let mut lines = wrap(text, area.width);
        if lines.len() > rows && rows > 0 {
            // The last row gets the rest, and so ends with `…`.
            let rest = lines.split_off(rows - 1).join(" ");
            lines.push(rest);
        }

        for line in lines.iter().take(rows) {
            self.draw_text(area.x, y, area.width, line, style);
            y += 1;
        }
        y
    }

    /// Highlights row `y` of a list, with the mark of the selection in column `x`.
    pub(crate) fn draw_selection(
        &mut self,
        list: Rect,
        x: u16,
        y: u16,
        background: ThemeBackgroundRole,
    ) {
        self.set_background(Rect { y, height: 1, ..list }, background);
        self.draw_text(x, y, 1, SELECTED, self.theme.fg(ColorRole::Focus));
    }

    /// Repeats a glyph of one cell over `cells` cells.
    pub(crate) fn draw_repeated_glyph(
        &mut self,
        x: u16,
        y: u16,
        cells: u16,
        glyph: &str,
        style: Style,
    ) -> u16 {
        let end = x.saturating_add(cells).min(self.buffer.area.right());
        for column in x..end {
            if let Some(cell) = self.buffer.cell_mut((column, y)) {
                cell.set_symbol(glyph).set_style(style);
            }
        }
        end.max(x)
    }

    /// Sets the background of an area, and keeps its text.
    pub(crate) fn set_background(&mut self, area: Rect, background: ThemeBackgroundRole) {
        let style = self.theme.bg(background);
        self.buffer.set_style(area.intersection(self.buffer.area), style);
    }

    /// Empties an area and sets its background. Under a dialog no old attribute stays visible.
    pub fn clear(&mut self, area: Rect, background: ThemeBackgroundRole) {
        let mut blank = Cell::EMPTY;
        blank.set_style(self.theme.bg(background).patch(self.theme.fg(ColorRole::Text)));

        for row in area.intersection(self.buffer.area).rows() {
            self.row_cells(row.x, row.y, row.width).fill(blank.clone());
        }
    }

    /// Draws a border with rounded corners around `area`, with a title at the left and details at
    /// the right. The details are left out when both do not fit. Returns the inside.
    pub(crate) fn draw_border(
        &mut self,
        area: Rect,
        border: Style,
        dashed: bool,
        title: &[StyledText<'_>],
        details: &[StyledText<'_>],
    ) -> Rect {
        let inside = Rect {
            x: area.x.saturating_add(1),
            y: area.y.saturating_add(1),
            width: area.width.saturating_sub(2),
            height: area.height.saturating_sub(2),
        };
        if area.width < 2 || area.height < 2 {
            return Rect { width: 0, height: 0, ..inside };
        }

        let right = area.right() - 1;
        let bottom = area.bottom() - 1;
        let (horizontal, vertical) = if dashed { ("╌", "╎") } else { ("─", "│") };
        for y in [area.y, bottom] {
            self.draw_repeated_glyph(area.x + 1, y, area.width - 2, horizontal, border);
        }
        for y in area.y + 1..bottom {
            self.draw_text(area.x, y, 1, vertical, border);
            self.draw_text(right, y, 1, vertical, border);
        }
        for (x, y, corner) in [
            (area.x, area.y, "╭"),
            (right, area.y, "╮"),
            (area.x, bottom, "╰"),
            (right, bottom, "╯"),
        ] {
            self.draw_text(x, y, 1, corner, border);
        }

        let available = area.width.saturating_sub(4);
        let title_cells = styled_width(title);
        if title_cells > 0 {
            let x = self.draw_text(area.x + 1, area.y, 1, " ", border);
            let x = self.draw_styled(x, area.y, available, title);
            self.draw_text(x, area.y, right.saturating_sub(x), " ", border);
        }

        let details_cells = self.styled_width(details);
        if details_cells > 0 && title_cells + details_cells + 4 <= available {
            let x = right - 2 - details_cells;
            self.draw_text(x, area.y, 1, " ", border);
            self.draw_styled(x + 1, area.y, details_cells, details);
            self.draw_text(x + 1 + details_cells, area.y, 1, " ", border);
        }

        inside
    }

    /// Draws a rule with a bold title in row `y` of an area.
    pub(crate) fn draw_heading<'t>(
        &mut self,
        area: Rect,
        y: u16,
        title: impl Into<Cow<'t, str>>,
        details: &[StyledText<'_>],
    ) {
        self.draw_titled_rule(
            area.x,
            area.right(),
            y,
            &[styled(title, self.theme.bold(ColorRole::Text))],
            details,
        );
    }

    /// Draws `Title ──────── details` from column `x` to `end`.
    pub(crate) fn draw_titled_rule(
        &mut self,
        x: u16,
        end: u16,
        y: u16,
        title: &[StyledText<'_>],
        details: &[StyledText<'_>],
    ) {
        let style = self.theme.fg(ColorRole::Line);
        let mut from = self.draw_styled(x, y, end.saturating_sub(x), title);
        if from > x {
            from += 1;
        }
        let details_at = self.draw_styled_right(from, end, y, details);
        let until = if details_at < end { details_at.saturating_sub(1) } else { end };
        self.draw_repeated_glyph(from, y, until.saturating_sub(from), "─", style);
    }
}

/// Text on one line, with unprintable characters as escapes.
pub(crate) fn to_single_line(text: &str) -> String {
    let start = text.char_indices().nth(400).map_or(text, |(end, _)| &text[..end]);
    escape_unprintable(start).replace('\n', r"\n")
}

/// Text in which every character but the line feed is visible: `\x00`, `\t`, `\u{200b}`.
pub(crate) fn escape_unprintable(text: &str) -> String {
    let mut visible = String::with_capacity(text.len());
    for character in text.chars() {
        let is_invisible = matches!(
            character,
            '\u{ad}' | '\u{200b}' | '\u{2028}' | '\u{2029}' | '\u{2060}' | '\u{feff}'
        );
        match character {
            '\t' | '\r' => visible.extend(character.escape_default()),
            _ if !is_invisible && !kafkarium_text::escape::is_control(character) => {
                visible.push(character)
            }
            '\0'..='\x7f' => visible.push_str(&format!(r"\x{:02x}", u32::from(character))),
            _ => visible.extend(character.escape_unicode()),
        }
    }
    visible
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_measured_and_broken_as_ratatui_draws_it() {
        let area = Rect::new(0, 0, 80, 1);
        let drawn = |text: &str| {
            Buffer::empty(area).set_stringn(0, 0, text, usize::MAX, Style::default()).0
        };
        // A sign with an emoji's selector, a family, a keycap, a flag, an Arabic ligature, and
        // halfwidth katakana.
        let signs = ["⚠\u{fe0f}", "👨\u{200d}👩\u{200d}👧", "1\u{fe0f}\u{20e3}", "🇨🇭", "لا", "ｶﾞ"];

        for sign in signs {
            let text = format!(" {sign}{sign} w1 {sign} abcd{sign}");
            assert_eq!(width(&text), drawn(&text), "{sign}");
            for cells in 4..12 {
                let parts = split_to_width(&text, cells);
                assert_eq!(parts.concat(), text);
                assert!(parts.iter().all(|part| drawn(part) <= cells), "{parts:?}");
                assert!(wrap(&text, cells).iter().all(|line| drawn(line) <= cells), "{sign}");
                assert!(drawn(&truncate_end(&text, cells)) <= cells, "{sign}");
                assert!(drawn(&truncate_partition_name(&text, cells)) <= cells, "{sign}");
            }
        }
    }

    #[test]
    fn names_keep_their_end() {
        assert_eq!(truncate_middle("inventory-1", 10), "invent…y-1");
        assert_eq!(truncate_middle("orders-0", 8), "orders-0");
        assert_eq!(truncate_middle("orders-0", 2), "o…");
        assert!(width(&truncate_middle("données-客户-17", 9)) <= 9);
    }

    #[test]
    fn text_ends_after_a_whole_word_or_number() {
        for (text, cells, expected) in [
            ("another leads its partition", 19, "another leads its…"),
            ("lag 12,345 records", 9, "lag…"),
            ("12,345", 5, "…"),
            ("is under-replicated", 12, "is…"),
            ("loses 50 %", 9, "loses…"),
            ("takes 300 ms now", 11, "takes…"),
            ("takes 300 ms now", 13, "takes 300 ms…"),
            ("inventory", 6, "inven…"),
            ("id aaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", 8, "id aaaa…"),
            ("now ────", 5, "now ─"),
            ("客户 客户", 6, "客户…"),
            ("fits", 4, "fits"),
        ] {
            assert_eq!(truncate_end(text, cells), expected);

            // Pieces are shortened like one text, wherever they are split.
            let draw = |first: &str, second: &str| {
                let mut buffer = Buffer::empty(Rect::new(0, 0, cells, 1));
                let theme = Theme::default();
                let mut pen = Pen::new(&mut buffer, &theme);
                pen.draw_styled(
                    0,
                    0,
                    99,
                    &[styled(first, Style::new()), styled(second, Style::new())],
                );
                crate::screenshot::to_text(&buffer)
            };
            for (split, _) in text.char_indices() {
                assert_eq!(
                    draw(&text[..split], &text[split..]),
                    draw(expected, ""),
                    "split at {split}"
                );
            }
        }
    }

    #[test]
    fn text_wraps_at_spaces_and_breaks_long_words() {
        assert_eq!(wrap("one two three", 7), ["one two", "three"]);
        assert_eq!(wrap("abcdefgh", 3), ["abc", "def", "gh"]);
        assert_eq!(wrap("a  bcdefgh i\n\nj", 3), ["a", "bcd", "efg", "h i", "", "j"]);
        // Each sign has two characters and two cells.
        let signs = "\u{26A0}\u{FE0F}".repeat(2);
        assert_eq!(wrap(&format!("a {signs}{signs}"), 5), ["a", &signs, &signs]);
        // Wider than a terminal can be.
        let long = format!("a {}", "b".repeat(70_000));
        assert_eq!(wrap(&long, 100).len(), 701);
    }

    #[test]
    fn split_text_keeps_every_character() {
        assert_eq!(split_to_width("ab  cd", 3), ["ab ", " cd"]);
        assert_eq!(split_to_width("客户-17", 3), ["客", "户-", "17"]);
        assert_eq!(split_to_width("客户", 1), ["客", "户"]);
        assert_eq!(split_to_width("0 to 1234", 8), ["0 to ", "1234"], "numbers stay whole");
        assert_eq!(split_to_width("", 3), [""]);
    }

    #[test]
    fn writes_outside_are_dropped() {
        use crate::theme::ThemeName;
        let mut buffer = Buffer::empty(Rect::new(0, 0, 4, 2));
        let theme = Theme::new(ThemeName::Dark);
        let mut pen = Pen::new(&mut buffer, &theme);
        pen.draw_text(3, 1, 10, "abc", Style::new());
        pen.draw_text(4, 0, 10, "abc", Style::new());
        pen.draw_text(0, 2, 10, "abc", Style::new());
        pen.draw_border(
            Rect::new(2, 1, 40, 40),
            Style::new(),
            false,
            &[styled("t", Style::new())],
            &[],
        );
        assert_eq!(pen.buffer[(2, 1)].symbol(), "╭");
    }
}
