//! Text in large letters: each is four cells wide and four high, from a font of eight by eight
//! points.
//!
//! Not here: how many letters fit, and the text (`screens/learn/page`).

use crate::pen::{Pen, SvgLargeText};
use font8x8::{
    BASIC_FONTS, BLOCK_FONTS, BOX_FONTS, GREEK_FONTS, LATIN_FONTS, MISC_FONTS, UnicodeFonts,
};
use ratatui::layout::Rect;
use ratatui::style::Style;

/// The width and height of a large letter in cells: each cell shows two by two points.
pub(crate) const LARGE_LETTER_CELLS: u16 = 4;

/// What a cell shows, by its points: top left 1, top right 2, bottom left 4, bottom right 8.
const QUADRANTS: [char; 16] =
    [' ', '▘', '▝', '▀', '▖', '▌', '▞', '▛', '▗', '▚', '▐', '▜', '▄', '▙', '▟', '█'];

/// The points of a letter, a byte for each row with the leftmost point lowest; `None` if there are
/// none.
fn glyph_bitmap(letter: char) -> Option<[u8; 8]> {
    let letter = match letter {
        '“' | '”' => '"',
        '’' => '\'',
        other => other,
    };
    let fonts: [&dyn UnicodeFonts; 6] =
        [&BASIC_FONTS, &LATIN_FONTS, &GREEK_FONTS, &BLOCK_FONTS, &BOX_FONTS, &MISC_FONTS];
    fonts.iter().find_map(|font| font.get(letter))
}

/// Whether the font has every letter of a text.
pub(crate) fn has_large_letters(text: &str) -> bool {
    text.chars().all(|letter| glyph_bitmap(letter).is_some())
}

/// Draws a line in letters of blocks, or for an SVG as large text. What does not fit in the area is
/// cut off.
pub(crate) fn draw_enlarged_line(pen: &mut Pen<'_>, area: Rect, line: &str, style: Style) {
    if let Some(texts) = &mut pen.svg_texts {
        texts.push(SvgLargeText { at: area.as_position(), text: line.to_owned(), style });
        return;
    }

    let area = area.intersection(pen.buffer.area);
    let lefts = (area.x..area.right()).step_by(usize::from(LARGE_LETTER_CELLS));
    for (letter, left) in line.chars().zip(lefts) {
        let Some(bitmap) = glyph_bitmap(letter) else { continue };
        let place =
            Rect::new(left, area.y, LARGE_LETTER_CELLS, LARGE_LETTER_CELLS).intersection(area);
        for cell in place.positions() {
            let pair = |row: u8| usize::from(row >> (2 * (cell.x - left)) & 3);
            let row = usize::from(2 * (cell.y - area.y));
            let quadrant = pair(bitmap[row]) | pair(bitmap[row + 1]) << 2;
            pen.buffer[cell].set_char(QUADRANTS[quadrant]).set_style(style);
        }
    }
}
