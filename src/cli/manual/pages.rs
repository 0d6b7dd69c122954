//! The generated parts of `docs/`: whole pages, and parts between two markers in a page that is
//! otherwise written by hand.
//!
//! Invariant: only the text between the markers is replaced, so writing twice changes nothing.
//!
//! Not here: `docs/contributing/mutants.md`, which `sim --mutants --write` writes from runs, and
//! the pictures.

use super::{http, keys, reference, settings, terms};
use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_text::{FileSizeLimit, read_utf8_file};
use std::path::{Path, PathBuf};

/// A part of a page: the page's file, the name in its markers, and what makes the text.
type GeneratedDocSection = (&'static str, &'static str, fn() -> String);

/// Every part that is generated.
const PARTS: [GeneratedDocSection; 7] = [
    ("compatibility.md", "apis", settings::api_versions_table),
    ("keys.md", "everywhere", keys::keys_section),
    ("http.md", "endpoints", http::endpoints_table),
    ("http.md", "metrics", http::metrics_table),
    ("settings.md", "topics", settings::topic_settings_table),
    ("settings.md", "groups", settings::group_settings_table),
    ("settings.md", "brokers", settings::broker_settings_table),
];

/// The path and the current text of every generated page of the manual in `docs`. A page that is
/// generated in parts has to be there already.
///
/// # Errors
/// If a page cannot be read, or lacks the markers of one of its parts.
pub fn generate_pages(docs: &Path) -> Result<Vec<(PathBuf, String)>, CliError> {
    let folder = docs.join("reference");
    let mut pages = vec![
        (folder.join("commands.md"), reference::render_page()),
        (folder.join("terms.md"), terms::render_page()),
        (folder.join("openapi.json"), kafkarium_http::OPENAPI_JSON.to_owned()),
    ];

    for (file, part, text) in PARTS {
        let path = folder.join(file);
        let at = match pages.iter().position(|(page, _)| *page == path) {
            Some(at) => at,
            None => {
                let page = read_utf8_file(&path, FileSizeLimit::COMMANDS);
                let page = page.map_err(|error| CliError::at_path(ExitStatus::Io, &path, error))?;
                pages.push((path.clone(), page));
                pages.len() - 1
            }
        };

        let filled = replace_generated_part(&pages[at].1, part, &text()).ok_or_else(|| {
            let reason = format!(
                "{} has no lines `{}` and `{}`",
                path.display(),
                format_begin_marker(part),
                format_end_marker(part)
            );
            CliError::failed(reason)
        })?;
        pages[at].1 = filled;
    }

    Ok(pages)
}

fn format_begin_marker(part: &str) -> String {
    format!("<!-- generated: {part} -->")
}

fn format_end_marker(part: &str) -> String {
    format!("<!-- end: {part} -->")
}

/// A page with other text between the markers of a part; `None` if they are not there.
fn replace_generated_part(page: &str, part: &str, text: &str) -> Option<String> {
    let (before, rest) = page.split_once(&format_begin_marker(part))?;
    let (_, after) = rest.split_once(&format_end_marker(part))?;
    Some(format!(
        "{before}{}\n\n{}\n\n{}{after}",
        format_begin_marker(part),
        text.trim(),
        format_end_marker(part)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_stands_between_the_markers_is_replaced() {
        let page = "# Keys\n<!-- generated: keys -->\nold\n<!-- end: keys -->\nby hand\n";
        let filled = replace_generated_part(page, "keys", "new\n").expect("the markers are there");
        assert_eq!(
            filled,
            "# Keys\n<!-- generated: keys -->\n\nnew\n\n<!-- end: keys -->\nby hand\n"
        );
        assert_eq!(
            replace_generated_part(&filled, "keys", "new").as_ref(),
            Some(&filled),
            "writing twice changes nothing"
        );
        assert_eq!(replace_generated_part(page, "settings", "new"), None);
    }
}
