//! The formats in which the screen is saved, and the file names that promise another one.

use std::io;
use std::path::Path;

/// The endings of pictures, videos and documents that we cannot write. Any other name is the user's
/// choice.
const FOREIGN_ENDINGS: [&str; 20] = [
    "apng", "avi", "avif", "bmp", "gif", "heic", "htm", "html", "jpeg", "jpg", "m4v", "mkv", "mov",
    "mp4", "pdf", "png", "pptx", "tiff", "webm", "webp",
];

/// The version of the asciicast format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum AsciicastVersion {
    /// For asciinema 2 and svg-term. It has no event for the exit.
    V2,
    /// For asciinema 3.
    #[default]
    V3,
}

fn has_ending(path: &Path, ending: &str) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case(ending))
}

fn foreign_ending(path: &Path) -> Option<&'static str> {
    FOREIGN_ENDINGS.into_iter().find(|ending| has_ending(path, ending))
}

/// Whether a recording with this name is an animated SVG.
pub fn is_svg(path: &Path) -> bool {
    has_ending(path, "svg")
}

/// Checks that the name of a recording promises no other format.
///
/// # Errors
/// If it does. The message names a converter.
pub fn check_recording_name(path: &Path) -> io::Result<()> {
    let Some(ending) = foreign_ending(path) else { return Ok(()) };

    let reason = format!(
        "a recording is an asciicast (.cast) or an animated SVG (.svg), not a .{ending} file. \
         `agg talk.cast talk.gif` converts an asciicast to a GIF, and ffmpeg converts that to a \
         video"
    );
    Err(io::Error::new(io::ErrorKind::InvalidInput, reason))
}

/// Checks that the name of a screenshot promises no other format.
///
/// # Errors
/// If it does. The message names a converter.
pub(crate) fn check_screenshot_name(path: &Path) -> io::Result<()> {
    let Some(ending) = foreign_ending(path) else { return Ok(()) };

    let reason = format!(
        "a screenshot is an .svg, .txt or .ans file, not a .{ending} file. `rsvg-convert` \
         converts an SVG to PNG or PDF"
    );
    Err(io::Error::new(io::ErrorKind::InvalidInput, reason))
}
