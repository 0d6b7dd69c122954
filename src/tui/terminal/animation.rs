//! [`Animation`]: joins frames into an asciicast or an animated SVG, on the caller's clock.
//!
//! Invariants: a frame adds only what has changed. The SVG has no script, so it plays as an image
//! in a README.
//!
//! Not here: the recording of a terminal (`recording`), and when frames are drawn.

use super::asciicast::{AsciicastHeader, AsciicastWriter};
use super::formats::AsciicastVersion;
use crate::screenshot::{Frame, to_ansi};
use crate::theme::Theme;
use std::collections::BTreeMap;
use std::fmt::Write;
use std::io;

/// The longest animation, in milliseconds. It limits the memory too.
const DURATION_MAX_MS: u64 = 3_600_000;

/// The times in which an element is visible: start and end in milliseconds, in rising order.
type Intervals = Vec<(u64, u64)>;

enum Encoder {
    Asciicast {
        writer: AsciicastWriter<Vec<u8>>,
        /// The previous frame, with its escape sequences.
        shown: String,
    },
    Svg {
        start: String,
        /// Each element after its layer: backgrounds come first.
        elements: BTreeMap<(usize, String), Intervals>,
    },
}

/// Frames of one size, each with its duration.
pub struct Animation {
    encoder: Encoder,
    now_ms: u64,
}

impl Animation {
    /// An empty animated SVG.
    pub fn svg() -> Animation {
        Animation {
            encoder: Encoder::Svg { start: String::new(), elements: BTreeMap::new() },
            now_ms: 0,
        }
    }

    /// An empty asciicast. It has no date, so the same script gives the same file.
    pub fn asciicast(
        title: &str,
        version: AsciicastVersion,
        (columns, rows): (u16, u16),
    ) -> Animation {
        let header =
            AsciicastHeader { version, columns, rows, timestamp_s: 0, title: title.to_owned() };
        let writer = AsciicastWriter::start(Vec::new(), &header, 0).expect("memory takes it");
        Animation { encoder: Encoder::Asciicast { writer, shown: String::new() }, now_ms: 0 }
    }

    /// Shows a frame for a time.
    ///
    /// # Errors
    /// If the animation gets too long.
    pub fn add_frame(&mut self, frame: &Frame, theme: &Theme, duration_ms: u64) -> io::Result<()> {
        let end_ms = self.now_ms + duration_ms;
        if end_ms > DURATION_MAX_MS {
            return Err(io::Error::other(
                "a recording takes at most one hour: shorten the lesson, or raise its `pace`",
            ));
        }

        match &mut self.encoder {
            Encoder::Asciicast { writer, shown } => {
                let text = to_ansi(&frame.buffer);
                let mut output = String::from(if shown.is_empty() { "\x1b[?25l" } else { "" });

                // Only the rows that differ from the previous frame are written.
                let mut earlier = shown.lines();
                for (row, number) in text.lines().zip(1..) {
                    if earlier.next() != Some(row) {
                        let _ = write!(output, "\x1b[{number};1H{row}");
                    }
                }

                writer.write_output(self.now_ms, &output)?;
                *shown = text;
            }
            Encoder::Svg { start, elements } => {
                let rows;
                (*start, rows) = frame.svg_parts(theme);

                // An element that the previous frame has too stays visible for longer.
                for (layer, lines) in rows.iter().flat_map(|layers| layers.iter().enumerate()) {
                    for element in lines.lines() {
                        let intervals = elements.entry((layer, element.to_owned())).or_default();
                        match intervals.last_mut() {
                            Some((_, last_end_ms)) if *last_end_ms >= self.now_ms => {
                                *last_end_ms = end_ms
                            }
                            _ => intervals.push((self.now_ms, end_ms)),
                        }
                    }
                }
            }
        }

        self.now_ms = end_ms;
        Ok(())
    }

    /// Marks the present time in an asciicast.
    ///
    /// # Errors
    /// If the asciicast is full.
    pub fn add_marker(&mut self, label: &str) -> io::Result<()> {
        match &mut self.encoder {
            Encoder::Asciicast { writer, .. } => writer.write_marker(self.now_ms, label),
            Encoder::Svg { .. } => Ok(()),
        }
    }

    /// The content of the file.
    pub fn finish(self) -> Vec<u8> {
        match self.encoder {
            Encoder::Asciicast { mut writer, .. } => {
                // A line feed in the last row would scroll the frame that players keep showing.
                let ended = writer.write_last_output(self.now_ms, "\x1b[0m\x1b[999;1H\x1b[?25h");
                ended.and_then(|()| writer.finish(self.now_ms, 0)).expect("memory takes it")
            }
            Encoder::Svg { start, elements } => {
                (start + &animate_elements(elements, self.now_ms) + "</svg>\n").into_bytes()
            }
        }
    }
}

/// Groups the elements that are visible at the same times, and gives each group its key frames.
fn animate_elements(elements: BTreeMap<(usize, String), Intervals>, duration_ms: u64) -> String {
    let mut groups: BTreeMap<(usize, Intervals), String> = BTreeMap::new();
    for ((layer, element), intervals) in elements {
        groups.entry((layer, intervals)).or_default().push_str(&element);
    }

    let mut style = format!(
        "g{{animation:{duration_ms}ms step-end \
         infinite}}@media(prefers-reduced-motion){{g{{animation:none!important}}}}\n"
    );
    let mut body = String::new();
    for (index, ((_, intervals), elements)) in groups.iter().enumerate() {
        let changes = intervals.iter().flat_map(|&(start_ms, end_ms)| [(start_ms, 1), (end_ms, 0)]);
        let _ = write!(style, "@keyframes k{index}{{");
        for (at_ms, opacity) in BTreeMap::from_iter([(0, 0)].into_iter().chain(changes)) {
            let _ = write!(
                style,
                "{:.3}%{{opacity:{opacity}}}",
                100.0 * at_ms as f64 / duration_ms as f64
            );
        }
        style.push_str("}\n");

        // A viewer without animations shows the frame in the middle.
        let opacity = u8::from(
            intervals
                .iter()
                .any(|&(start_ms, end_ms)| (start_ms..end_ms).contains(&(duration_ms / 2))),
        );
        let _ = writeln!(
            body,
            "<g opacity=\"{opacity}\" style=\"animation-name:k{index}\">{elements}</g>"
        );
    }

    format!("<style>{style}</style>\n{body}")
}
