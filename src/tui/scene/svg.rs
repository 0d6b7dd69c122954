//! Paints a scene as an SVG drawing, with shapes and text.
//!
//! Invariant: the drawing loads nothing, and looks the same with any monospaced font.

use super::{Scene, SceneShape, SceneSymbol};
use crate::glyphs::EPOCH_DIGITS;
use crate::pen::width;
use crate::screenshot::{color_to_hex, escape_xml};
use crate::theme::{ColorRole, Theme, ThemeBackgroundRole};
use kafkarium_view::RecordTrafficKind;
use ratatui::layout::{Position, Rect};

/// The size of a cell in the drawing.
const CELL_WIDTH: i32 = 9;
const CELL_HEIGHT: i32 = 22;
const MARGIN: i32 = 12;

/// The centre of a cell.
fn centre(at: Position) -> (i32, i32) {
    (i32::from(at.x) * CELL_WIDTH + CELL_WIDTH / 2, i32::from(at.y) * CELL_HEIGHT + CELL_HEIGHT / 2)
}

impl SceneSymbol {
    /// Its outline from the centre of its cell, as the data of a path, and whether it is filled.
    fn outline(self) -> (&'static str, bool) {
        const SQUARE: &str = "m-6-6h12v12h-12z";
        match self {
            SceneSymbol::Committed => (SQUARE, true),
            SceneSymbol::Uncommitted => (SQUARE, false),
            SceneSymbol::Diverged => ("m-6-6h12v12h-12zm0 12 12-12", false),
            SceneSymbol::Missing => ("m-1-1h2v2h-2z", true),
            SceneSymbol::Cross => ("m-5-5 10 10m0-10-10 10", false),
            SceneSymbol::Gap => ("m-4 0h8m-4-4v8", false),
            SceneSymbol::Leader => ("m0-6 6 6-6 6-6-6z", true),
            SceneSymbol::HighWatermark => ("m0-10v20", false),
            SceneSymbol::Message(RecordTrafficKind::Records) => {
                ("m-5 0a5 5 0 0 0 10 0a5 5 0 0 0-10 0z", true)
            }
            SceneSymbol::Message(RecordTrafficKind::Fetch) => {
                ("m-4 0a4 4 0 0 0 8 0a4 4 0 0 0-8 0z", false)
            }
            SceneSymbol::Message(RecordTrafficKind::Acknowledgement) => ("m-5 0 4 5 7-10", false),
            SceneSymbol::ArrowLeft => ("m-6 0 8-4v8z", true),
            SceneSymbol::ArrowRight => ("m6 0-8-4v8z", true),
        }
    }
}

impl Scene {
    /// The place of some cells in the drawing: left, top, width and height in thousandths of its
    /// size.
    pub fn svg_bounds_permille(&self, cells: Rect) -> [i32; 4] {
        let share = |cells: i32, margin: i32, all: u16, size: i32| {
            1_000 * (cells * size + margin) / (i32::from(all) * size + 2 * MARGIN)
        };
        let left = i32::from(cells.x) - i32::from(self.area.x);
        let top = i32::from(cells.y) - i32::from(self.area.y);
        [
            share(left, MARGIN, self.area.width, CELL_WIDTH),
            share(top, MARGIN, self.area.height, CELL_HEIGHT),
            share(i32::from(cells.width), 0, self.area.width, CELL_WIDTH),
            share(i32::from(cells.height), 0, self.area.height, CELL_HEIGHT),
        ]
    }

    /// The scene as an `svg` element, in the colours of a theme.
    pub fn to_svg(&self, theme: &Theme) -> String {
        let canvas =
            color_to_hex(theme.bg(ThemeBackgroundRole::Canvas).bg.unwrap_or_default(), true);
        let x = i32::from(self.area.x) * CELL_WIDTH - MARGIN;
        let y = i32::from(self.area.y) * CELL_HEIGHT - MARGIN;
        let box_width = i32::from(self.area.width) * CELL_WIDTH + 2 * MARGIN;
        let box_height = i32::from(self.area.height) * CELL_HEIGHT + 2 * MARGIN;

        let shapes: Vec<String> =
            self.shapes.iter().map(|shape| shape_to_svg(shape, theme, &canvas)).collect();
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"{x} {y} {box_width} \
             {box_height}\" width=\"{box_width}\" height=\"{box_height}\" \
             font-family=\"ui-monospace,Menlo,Consolas,'DejaVu Sans Mono',monospace\" \
             font-size=\"15\" stroke-width=\"1.5\" stroke-linejoin=\"round\">\n<rect x=\"{x}\" \
             y=\"{y}\" width=\"{box_width}\" height=\"{box_height}\" \
             fill=\"{canvas}\"/>\n{}\n</svg>\n",
            shapes.join("\n")
        )
    }
}

/// The SVG elements of a shape. `canvas` is the colour of the background.
fn shape_to_svg(shape: &SceneShape, theme: &Theme, canvas: &str) -> String {
    let color = |role: ColorRole| color_to_hex(theme.fg(role).fg.unwrap_or_default(), false);
    let stroke = |role: ColorRole, is_dashed: bool| {
        format!(
            "stroke=\"{}\"{}",
            color(role),
            if is_dashed { " stroke-dasharray=\"5 4\"" } else { "" }
        )
    };
    let rect = |(x, y): (i32, i32), box_width: i32, box_height: i32, paint: &str| {
        format!(
            "<rect x=\"{x}\" y=\"{y}\" width=\"{box_width}\" height=\"{box_height}\" rx=\"5\" \
             {paint}/>"
        )
    };

    match shape {
        SceneShape::Frame { area, role, is_dashed, .. } => {
            let (x, y) = centre(area.as_position());
            let (y, box_height) = if area.height == 1 {
                (y - 10, 20)
            } else {
                (y, i32::from(area.height - 1) * CELL_HEIGHT)
            };
            let paint = format!("fill=\"none\" {}", stroke(*role, *is_dashed));
            rect((x, y), i32::from(area.width - 1) * CELL_WIDTH, box_height, &paint)
        }
        SceneShape::Link { cells, role, is_dashed, .. } => {
            // It begins at the border of the box beside its first cell.
            let start = cells.first().map(|first| match cells.get(1) {
                Some(second) if second.x < first.x => Position { x: first.x + 1, ..*first },
                _ => Position { x: first.x.saturating_sub(1), ..*first },
            });
            let points =
                start.iter().chain(cells).map(|at| centre(*at)).map(|(x, y)| format!("{x},{y}"));
            let points = points.collect::<Vec<_>>().join(" ");
            format!("<polyline points=\"{points}\" fill=\"none\" {}/>", stroke(*role, *is_dashed))
        }
        // A record's square is wider than its cell, so its epoch stands below it.
        SceneShape::Text { at, text, role, .. } if EPOCH_DIGITS.contains(&&**text) => {
            let (x, y) = centre(*at);
            format!(
                "<text x=\"{}\" y=\"{}\" text-anchor=\"middle\" fill=\"{}\">{text}</text>",
                x - CELL_WIDTH,
                y + 20,
                color(*role)
            )
        }
        SceneShape::Text { at, text, role, is_bold } => {
            let (x, y) = centre(*at);
            let shown = text.trim();
            let left = x - CELL_WIDTH / 2;
            // It covers the border that it stands on.
            let ground = rect(
                (left, y - 7),
                i32::from(width(text)) * CELL_WIDTH,
                14,
                &format!("fill=\"{canvas}\""),
            );
            format!(
                "{}<text x=\"{}\" y=\"{}\" textLength=\"{}\" fill=\"{}\"{}>{}</text>",
                if shown.len() < text.len() { ground.as_str() } else { "" },
                left + i32::from(text.starts_with(' ')) * CELL_WIDTH,
                y + 5,
                i32::from(width(shown)) * CELL_WIDTH,
                color(*role),
                if *is_bold { " font-weight=\"700\"" } else { "" },
                escape_xml(shown)
            )
        }
        SceneShape::Symbol { at, symbol, role, .. } => {
            let (x, y) = centre(*at);
            let (outline, is_filled) = symbol.outline();
            let fill = if is_filled { color(*role) } else { canvas.to_owned() };
            format!("<path d=\"M{x} {y}{outline}\" fill=\"{fill}\" {}/>", stroke(*role, false))
        }
        SceneShape::Timer { area, elapsed_permille } => {
            let (x, y) = centre(area.as_position());
            let box_width = i32::from(area.width - 1) * CELL_WIDTH;
            let done = box_width * i32::from(*elapsed_permille) / 1_000;
            rect(
                (x, y - 5),
                box_width,
                10,
                &format!("fill=\"{canvas}\" {}", stroke(ColorRole::Lag, false)),
            ) + &rect((x, y - 5), done, 10, &format!("fill=\"{}\"", color(ColorRole::Lag)))
        }
    }
}
