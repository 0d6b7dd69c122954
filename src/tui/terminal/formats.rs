//! The formats in which the screen is saved, the file names that promise another one, and the
//! files that may be replaced.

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

/// Checks that a file is missing, is a pipe or a device, or has one of the `endings` of what
/// replaces it. For a link, the name of its target counts.
fn check_replaceable(path: &Path, what: &str, endings: &[&str]) -> io::Result<()> {
    let Some(file) = kafkarium_text::regular_file_path(path) else { return Ok(()) };
    if !file.exists() || endings.iter().any(|ending| has_ending(&file, ending)) {
        return Ok(());
    }

    let endings = endings.join(" or .");
    let reason = format!("the file exists, and {what} replaces only one that ends in .{endings}");
    Err(io::Error::new(io::ErrorKind::AlreadyExists, reason))
}

/// Checks that the name of a recording promises no other format, and is not that of an existing
/// file of another kind.
///
/// # Errors
/// Which of these it is. For another format, the message names a converter.
pub fn check_recording_name(path: &Path) -> io::Result<()> {
    let Some(ending) = foreign_ending(path) else {
        return check_replaceable(path, "a recording", &["svg", "cast"]);
    };

    let reason = format!(
        "a recording is an asciicast (.cast) or an animated SVG (.svg), not a .{ending} file. \
         `agg talk.cast talk.gif` converts an asciicast to a GIF, and ffmpeg converts that to a \
         video"
    );
    Err(io::Error::new(io::ErrorKind::InvalidInput, reason))
}

/// The same for a screenshot.
///
/// # Errors
/// As for [`check_recording_name`].
pub(crate) fn check_screenshot_name(path: &Path) -> io::Result<()> {
    let Some(ending) = foreign_ending(path) else {
        return check_replaceable(path, "a screenshot", &["svg", "txt", "ans"]);
    };

    let reason = format!(
        "a screenshot is an .svg, .txt or .ans file, not a .{ending} file. `rsvg-convert` \
         converts an SVG to PNG or PDF"
    );
    Err(io::Error::new(io::ErrorKind::InvalidInput, reason))
}
