//! Saves a finished buffer as an SVG picture, as text with colours, or as plain text.
//!
//! Invariants: the picture needs no special font: blocks and lines are drawn as shapes. Each run of
//! text is stretched to its cells, so columns stay aligned in any monospaced font.
//!
//! Not here: the path of the file.

use super::pen::{SvgLargeText, width};
use super::theme::{Theme, ThemeBackgroundRole};
use ratatui::buffer::{Buffer, Cell};
use ratatui::style::{Color, Modifier};
use std::fmt::Write;

/// The width of a cell in the picture, in pixels.
const CELL_WIDTH: u32 = 9;
const CELL_HEIGHT: u32 = 19;
/// The blank pixels around the cells.
const MARGIN: u32 = 8;
/// The pixels from the top of a cell to the baseline of its text.
const BASELINE: u32 = 14;

/// The cells that a letter of [`SvgLargeText`] takes in each direction.
pub(crate) const SVG_TEXT_SCALE: u16 = 2;

/// A screen, and the large texts whose cells it has left empty.
#[derive(Debug, Clone)]
pub struct Frame {
    pub(crate) buffer: Buffer,
    pub(crate) large_texts: Vec<SvgLargeText>,
}

impl Frame {
    /// The frame in the format that the name of the file has.
    pub(crate) fn render_by_extension(&self, theme: &Theme, file_name: &str) -> String {
        match file_name.rsplit_once('.').map(|(_, ending)| ending) {
            Some("svg") => join_svg_parts(self.svg_parts(theme)),
            Some("ans") => to_ansi(&self.buffer),
            _ => to_text(&self.buffer),
        }
    }

    /// The start of the picture, and the backgrounds and foregrounds of each row, with one element
    /// a line.
    pub(crate) fn svg_parts(&self, theme: &Theme) -> (String, Vec<[String; 2]>) {
        let (start, mut rows) = svg_parts(&self.buffer, theme);
        rows.extend(self.large_texts.iter().map(|text| [String::new(), text.to_svg()]));
        (start, rows)
    }
}

impl SvgLargeText {
    fn to_svg(&self) -> String {
        let scale = u32::from(SVG_TEXT_SCALE);
        let x = MARGIN + u32::from(self.at.x) * CELL_WIDTH;
        let y = MARGIN + u32::from(self.at.y) * CELL_HEIGHT + BASELINE * scale;
        let color = color_to_hex(self.style.fg.unwrap_or(Color::Reset), false);
        let weight = if self.style.add_modifier.contains(Modifier::BOLD) {
            " font-weight=\"700\""
        } else {
            ""
        };
        let size = 15 * scale;
        format!(
            "<text x=\"{x}\" y=\"{y}\" font-size=\"{size}\" fill=\"{color}\"{weight}>{}</text>\n",
            escape_xml(&self.text)
        )
    }
}

/// The cells of a row. One that a wide letter covers has no symbol, and the style of that letter.
fn resolve_wide_letters(row: &[Cell]) -> Vec<Cell> {
    let mut cells = row.to_vec();
    for index in 1..cells.len() {
        if width(cells[index - 1].symbol()) > 1 {
            cells[index] = cells[index - 1].clone();
            cells[index].set_symbol("");
        }
    }
    cells
}

/// The symbols alone, without blanks at the end of rows.
pub fn to_text(buffer: &Buffer) -> String {
    let mut out = String::new();
    for row in buffer.content.chunks(usize::from(buffer.area.width).max(1)) {
        let line: String = resolve_wide_letters(row).iter().map(Cell::symbol).collect();
        out.push_str(line.trim_end());
        out.push('\n');
    }
    out
}

/// Text with the escape sequences of its colours and attributes.
pub(crate) fn to_ansi(buffer: &Buffer) -> String {
    let rows = buffer.content.chunks(usize::from(buffer.area.width).max(1));
    rows.map(|row| row_to_ansi(row) + "\n").collect()
}

/// The same for one row.
pub fn row_to_ansi(row: &[Cell]) -> String {
    let mut out = String::new();
    let mut last = None;
    let mut column = 0;
    while let Some(cell) = row.get(column) {
        let style = (cell.fg, cell.bg, cell.modifier);
        if last.replace(style) != Some(style) {
            write_ansi_style(&mut out, cell);
        }

        out.push_str(cell.symbol());
        // A wide character covers the next cell.
        column += usize::from(width(cell.symbol()).max(1));
    }
    out + "\x1b[0m"
}

/// Writes the SGR sequence that resets the style, and sets that of a cell.
fn write_ansi_style(out: &mut String, cell: &Cell) {
    const FOREGROUND: u8 = 38;
    const BACKGROUND: u8 = 48;

    out.push_str("\x1b[0");
    for (_, code) in ATTRIBUTES.iter().filter(|(modifier, _)| cell.modifier.contains(*modifier)) {
        let _ = write!(out, ";{code}");
    }

    for (color, layer) in [(cell.fg, FOREGROUND), (cell.bg, BACKGROUND)] {
        let _ = match color {
            Color::Reset => Ok(()),
            Color::Indexed(index) => write!(out, ";{layer};5;{index}"),
            other => {
                let (red, green, blue) = color_to_rgb(other, layer == BACKGROUND);
                write!(out, ";{layer};2;{red};{green};{blue}")
            }
        };
    }
    out.push('m');
}

const ATTRIBUTES: [(Modifier, u8); 4] =
    [(Modifier::BOLD, 1), (Modifier::DIM, 2), (Modifier::UNDERLINED, 4), (Modifier::REVERSED, 7)];

/// A colour as numbers. The terminal's own colours are those of a dark terminal.
fn color_to_rgb(color: Color, background: bool) -> (u8, u8, u8) {
    match color {
        Color::Rgb(red, green, blue) => (red, green, blue),
        Color::Reset if background => (16, 16, 16),
        Color::Reset => (208, 208, 208),
        Color::Black => (0, 0, 0),
        Color::Red => (190, 70, 50),
        Color::Green => (40, 150, 70),
        Color::Yellow => (190, 150, 40),
        Color::Blue => (30, 70, 160),
        Color::Magenta => (150, 70, 150),
        Color::Cyan => (50, 150, 170),
        Color::Gray => (190, 190, 190),
        Color::DarkGray => (110, 110, 110),
        Color::LightRed => (255, 110, 90),
        Color::LightGreen => (90, 220, 120),
        Color::LightYellow => (245, 220, 80),
        Color::LightBlue => (100, 150, 255),
        Color::LightMagenta => (245, 140, 245),
        Color::LightCyan => (90, 220, 240),
        Color::White => (255, 255, 255),
        Color::Indexed(index) => indexed_to_rgb(index),
    }
}

fn indexed_to_rgb(index: u8) -> (u8, u8, u8) {
    const LEVELS: [u8; 6] = [0, 95, 135, 175, 215, 255];
    match index {
        232.. => {
            let grey = 8 + 10 * (index - 232);
            (grey, grey, grey)
        }
        16..=231 => {
            let index = usize::from(index - 16);
            (LEVELS[index / 36], LEVELS[index / 6 % 6], LEVELS[index % 6])
        }
        _ => (128, 128, 128),
    }
}

pub(crate) fn color_to_hex(color: Color, background: bool) -> String {
    let (red, green, blue) = color_to_rgb(color, background);
    format!("#{red:02x}{green:02x}{blue:02x}")
}

/// Foreground and background of a cell with `REVERSED` resolved.
fn cell_colors(cell: &Cell) -> (String, String) {
    let fg = color_to_hex(cell.fg, false);
    let bg = color_to_hex(cell.bg, true);
    if cell.modifier.contains(Modifier::REVERSED) { (bg, fg) } else { (fg, bg) }
}

/// Removes the rows at the end that have no text.
pub(crate) fn without_blank_last_rows(mut buffer: Buffer) -> Buffer {
    let last =
        buffer.content.iter().rposition(|cell| !cell.symbol().trim().is_empty()).unwrap_or(0);
    let height = buffer.pos_of(last).1 - buffer.area.y + 1;
    buffer.resize(ratatui::layout::Rect { height, ..buffer.area });
    buffer
}

/// The background of a theme, in the colours that its terminal has.
fn canvas_color(theme: &Theme) -> Color {
    let mut sample = Buffer::empty(ratatui::layout::Rect::new(0, 0, 1, 1));
    sample.set_style(sample.area, theme.bg(ThemeBackgroundRole::Canvas));
    theme.reduce_colors(&mut sample);
    sample.content[0].bg
}

/// The buffer as a picture, on the background of the theme that it was drawn in.
pub fn to_svg(buffer: &Buffer, theme: &Theme) -> String {
    join_svg_parts(svg_parts(buffer, theme))
}

fn join_svg_parts((start, rows): (String, Vec<[String; 2]>)) -> String {
    start + &rows.concat().concat() + "</svg>\n"
}

/// The start of the picture, and the backgrounds and foregrounds of each row.
fn svg_parts(buffer: &Buffer, theme: &Theme) -> (String, Vec<[String; 2]>) {
    let columns = u32::from(buffer.area.width);
    let rows = u32::from(buffer.area.height);
    let wide = columns * CELL_WIDTH + 2 * MARGIN;
    let high = rows * CELL_HEIGHT + 2 * MARGIN;
    let canvas = color_to_hex(canvas_color(theme), true);
    let start = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {wide} {high}\" width=\"{wide}\" \
         height=\"{high}\" font-family=\"ui-monospace,SFMono-Regular,Menlo,Consolas,'DejaVu Sans \
         Mono',monospace\" font-size=\"15\">\n<rect width=\"{wide}\" height=\"{high}\" rx=\"8\" \
         fill=\"{canvas}\"/>\n"
    );

    let mut rows = Vec::new();
    for (row, y) in
        buffer.content.chunks(columns.max(1) as usize).zip((MARGIN..).step_by(CELL_HEIGHT as usize))
    {
        let cells = resolve_wide_letters(row);
        let mut layers = [String::new(), String::new()];
        write_backgrounds(&mut layers[0], &cells, y, &canvas);
        write_foregrounds(&mut layers[1], &cells, y);
        rows.push(layers);
    }
    (start, rows)
}

fn write_backgrounds(out: &mut String, cells: &[Cell], y: u32, canvas: &str) {
    let mut at = 0;
    while at < cells.len() {
        let background = cell_colors(&cells[at]).1;
        let run = cells[at..].iter().take_while(|cell| cell_colors(cell).1 == background).count();
        if background != canvas {
            let x = MARGIN + at as u32 * CELL_WIDTH;
            let wide = run as u32 * CELL_WIDTH;
            let _ = writeln!(
                out,
                "<rect x=\"{x}\" y=\"{y}\" width=\"{wide}\" height=\"{}\" fill=\"{background}\"/>",
                CELL_HEIGHT
            );
        }
        at += run;
    }
}

/// Writes the symbols of a row. Neighbouring cells of one style become one text or one shape.
fn write_foregrounds(out: &mut String, cells: &[Cell], y: u32) {
    let mut at = 0;
    while at < cells.len() {
        let cell = &cells[at];
        let style = |cell: &Cell| {
            (cell_colors(cell).0, cell.modifier & !(Modifier::REVERSED | Modifier::DIM))
        };
        let kind = shape_of_symbol(cell.symbol());
        let continues_run = |next: &&Cell| {
            let is_same_kind = match kind {
                Some(_) => next.symbol() == cell.symbol() && is_mergeable(cell.symbol()),
                None => shape_of_symbol(next.symbol()).is_none(),
            };
            is_same_kind && style(next) == style(cell)
        };
        let run = cells[at..].iter().take_while(continues_run).count().max(1);

        let x = MARGIN + at as u32 * CELL_WIDTH;
        let (color, modifier) = style(cell);
        match kind {
            Some(shape) => write_shape(out, shape, x, y, run as u32, &color),
            None => {
                let text: String = cells[at..at + run].iter().map(Cell::symbol).collect();
                write_text(out, &text, x, y, &color, modifier);
            }
        }
        at += run;
    }
}

/// Whether neighbouring cells with this symbol are one shape.
fn is_mergeable(symbol: &str) -> bool {
    matches!(symbol, "─" | "▁" | "▂" | "▃" | "▄" | "▅" | "▆" | "▇" | " ")
}

fn write_text(out: &mut String, text: &str, x: u32, y: u32, color: &str, modifier: Modifier) {
    let trimmed = text.trim_end();
    let lead = trimmed.len() - trimmed.trim_start().len();
    let shown = trimmed.trim_start();
    if shown.is_empty() {
        return;
    }

    let x = x + u32::from(width(&trimmed[..lead])) * CELL_WIDTH;
    let wide = u32::from(width(shown)) * CELL_WIDTH;
    let weight = if modifier.contains(Modifier::BOLD) { " font-weight=\"700\"" } else { "" };
    let line =
        if modifier.contains(Modifier::UNDERLINED) { " text-decoration=\"underline\"" } else { "" };
    let escaped = escape_xml(shown);
    let _ = writeln!(
        out,
        "<text x=\"{x}\" y=\"{}\" textLength=\"{wide}\" lengthAdjust=\"spacingAndGlyphs\" \
         xml:space=\"preserve\" fill=\"{color}\"{weight}{line}>{escaped}</text>",
        y + BASELINE
    );
}

/// Escapes a text for XML. Characters that XML forbids, even escaped, become the replacement
/// character.
pub fn escape_xml(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            // The production `Char` of XML 1.0.
            '\t' | '\n' | '\r' | ' '..='\u{FFFD}' | '\u{10000}'.. => out.push(character),
            _ => out.push('\u{FFFD}'),
        }
    }
    out
}

/// Symbols that are drawn as shapes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SvgShape {
    /// A block from the bottom, in eighths of the cell.
    Block(u32),
    /// Quarters of the cell, one bit each: top left, top right, bottom left, bottom right. Large
    /// letters consist of them.
    Quadrants(u8),
    /// Lines from the middle to left, right, top, bottom.
    Lines(bool, bool, bool, bool),
    HorizontalDashes,
    VerticalDashes,
    /// A thick vertical line.
    Thick,
    /// A thick line at the left edge.
    Edge,
    /// A slanted line.
    Slash,
    /// Nothing.
    Blank,
}

/// The symbols of [`SvgShape::Quadrants`], from the bits 1 to 15.
const QUADRANTS: [&str; 15] =
    ["▘", "▝", "▀", "▖", "▌", "▞", "▛", "▗", "▚", "▐", "▜", "▄", "▙", "▟", "█"];

fn shape_of_symbol(symbol: &str) -> Option<SvgShape> {
    Some(match symbol {
        " " => SvgShape::Blank,
        "▁" => SvgShape::Block(1),
        "▂" => SvgShape::Block(2),
        "▃" => SvgShape::Block(3),
        "▄" => SvgShape::Block(4),
        "▅" => SvgShape::Block(5),
        "▆" => SvgShape::Block(6),
        "▇" => SvgShape::Block(7),
        "─" => SvgShape::Lines(true, true, false, false),
        "│" => SvgShape::Lines(false, false, true, true),
        "╌" => SvgShape::HorizontalDashes,
        "╎" => SvgShape::VerticalDashes,
        "╭" => SvgShape::Lines(false, true, false, true),
        "╮" => SvgShape::Lines(true, false, false, true),
        "╰" => SvgShape::Lines(false, true, true, false),
        "╯" => SvgShape::Lines(true, false, true, false),
        "┃" => SvgShape::Thick,
        "▍" => SvgShape::Edge,
        "╱" => SvgShape::Slash,
        _ => {
            SvgShape::Quadrants((1..).zip(QUADRANTS).find(|(_, quadrants)| *quadrants == symbol)?.0)
        }
    })
}

/// Writes a shape that is `run` cells wide. `x` and `y` are its top left corner, in pixels.
fn write_shape(out: &mut String, shape: SvgShape, x: u32, y: u32, run: u32, color: &str) {
    let wide = run * CELL_WIDTH;
    let high = CELL_HEIGHT;
    let mut rect = |x: u32, y: u32, wide: u32, high: u32| {
        let _ = writeln!(
            out,
            "<rect x=\"{x}\" y=\"{y}\" width=\"{wide}\" height=\"{high}\" fill=\"{color}\"/>"
        );
    };

    match shape {
        SvgShape::Blank => {}
        SvgShape::Block(eighths) => {
            let tall = (high * eighths + 4) / 8;
            rect(x, y + high - tall, wide, tall);
        }
        SvgShape::Quadrants(bits) => {
            for (top, tall, row_bits) in
                [(y, high / 2, bits & 3), (y + high / 2, high - high / 2, bits >> 2)]
            {
                match row_bits {
                    1 => rect(x, top, wide / 2, tall),
                    2 => rect(x + wide / 2, top, wide - wide / 2, tall),
                    3 => rect(x, top, wide, tall),
                    _ => {}
                }
            }
        }
        SvgShape::HorizontalDashes => {
            rect(x + 1, y + high / 2, 3, 1);
            rect(x + 6, y + high / 2, 3, 1);
        }
        SvgShape::VerticalDashes => {
            rect(x + CELL_WIDTH / 2, y + 2, 1, 6);
            rect(x + CELL_WIDTH / 2, y + 11, 1, 6);
        }
        SvgShape::Thick => rect(x + 3, y, 3, high),
        SvgShape::Edge => rect(x, y, 3, high),
        SvgShape::Slash => {
            let _ = writeln!(
                out,
                "<path d=\"M{x} {} L{} {y}\" stroke=\"{color}\" stroke-width=\"1\"/>",
                y + high,
                x + wide
            );
        }
        SvgShape::Lines(left, right, top, bottom) => {
            let middle_x = x + CELL_WIDTH / 2;
            let middle_y = y + high / 2;
            if left && right {
                rect(x, middle_y, wide, 1);
            } else if left {
                rect(x, middle_y, CELL_WIDTH / 2 + 1, 1);
            } else if right {
                rect(middle_x, middle_y, CELL_WIDTH - CELL_WIDTH / 2, 1);
            }

            if top && bottom {
                rect(middle_x, y, 1, high);
            } else if top {
                rect(middle_x, y, 1, high / 2 + 1);
            } else if bottom {
                rect(middle_x, middle_y, 1, high - high / 2);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::theme::ThemeName;
    use ratatui::layout::Rect;
    use ratatui::style::Style;

    const DARK: Theme = Theme::new(ThemeName::Dark);

    #[test]
    fn the_frame_of_an_svg_has_the_background_of_the_theme() {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 3, 1));
        buffer.set_string(0, 0, "tab", Style::new().bg(Color::Blue));
        let svg = to_svg(&buffer, &DARK);
        assert!(svg.contains("rx=\"8\" fill=\"#0e131b\""), "{svg}");
    }

    #[test]
    fn an_svg_escapes_its_text_and_draws_its_blocks() {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 12, 1));
        buffer.set_string(0, 0, "a<b&c ▆▆▆▂│", Style::new().fg(Color::Rgb(1, 2, 3)));
        let svg = to_svg(&buffer, &DARK);
        assert!(svg.contains("a&lt;b&amp;c"), "{svg}");
        // Three cells of one block are one rectangle.
        assert!(svg.contains("width=\"27\""), "{svg}");
        assert_eq!(svg.matches("<text").count(), 1);
    }

    #[test]
    fn an_svg_holds_no_character_that_xml_forbids() {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 12, 1));
        buffer.set_string(0, 0, "a\u{FFFE}b\u{FFFF}c\u{1F600}", Style::new());
        // No text contains these, but code that writes to a cell can.
        buffer[(8, 0)].set_symbol("\u{0}");
        buffer[(9, 0)].set_symbol("\u{1b}");
        let svg = to_svg(&buffer, &DARK);
        let is_forbidden = |character: char| {
            matches!(character, '\u{FFFE}' | '\u{FFFF}') || (character < ' ' && character != '\n')
        };
        assert!(
            !svg.contains(is_forbidden) && svg.contains('\u{1F600}') && svg.contains('\u{FFFD}'),
            "{svg:?}"
        );
    }

    #[test]
    fn a_wide_letter_has_one_background_and_no_blank_after_it() {
        let light = Theme::new(ThemeName::Light);
        let mut buffer = Buffer::empty(Rect::new(0, 0, 7, 1));
        buffer.set_style(buffer.area, light.bg(ThemeBackgroundRole::Canvas));
        buffer.set_string(0, 0, "注文ab", Style::new());
        let svg = to_svg(&buffer, &light);
        assert_eq!(
            (svg.matches("<rect").count(), svg.matches("textLength=\"54\"").count()),
            (1, 1),
            "{svg}"
        );
        assert_eq!(to_text(&buffer), "注文ab\n");
    }

    #[test]
    fn the_file_extension_selects_the_format() {
        let mut buffer = Buffer::empty(Rect::new(0, 0, 3, 1));
        buffer.set_string(0, 0, "ab", Style::new());
        let frame = Frame { buffer, large_texts: Vec::new() };
        assert_eq!(frame.render_by_extension(&DARK, "x.txt"), "ab\n");
        assert!(frame.render_by_extension(&DARK, "x.ans").starts_with("\x1b[0m"));
        assert!(frame.render_by_extension(&DARK, "x.svg").starts_with("<svg"));
    }
}
