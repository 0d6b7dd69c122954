//! The lessons that the user has finished: a line `NAME RIGHT ANSWERED` for each, in the user's
//! state folder.
//!
//! Invariants: invalid lines are ignored. If two consoles write the file, no entry is lost.

use crate::screens::learn::LessonScores;
use etcetera::BaseStrategy;
use kafkarium_text::{FileSizeLimit, read_utf8_file, replace_file};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

/// The path of the file; `None` if there is no home folder.
pub fn file_path() -> Option<PathBuf> {
    let strategy = etcetera::base_strategy::Xdg::new().ok()?;
    Some(strategy.state_dir()?.join("kafkarium/lessons"))
}

/// Reads the file.
pub fn load(file: &Path) -> LessonScores {
    let text = read_utf8_file(file, FileSizeLimit::CONSOLE_STATE).unwrap_or_default();
    let parse_line = |line: &str| {
        let mut words = line.split_whitespace();
        Some((Arc::from(words.next()?), (words.next()?.parse().ok()?, words.next()?.parse().ok()?)))
    };
    text.lines().filter_map(parse_line).collect()
}

/// Saves them, together with the entries of other consoles.
///
/// # Errors
/// If the file cannot be written.
pub fn save(file: &Path, scores: &LessonScores) -> io::Result<()> {
    let mut all = load(file);
    all.extend(scores.iter().map(|(name, score)| (Arc::clone(name), *score)));
    let text: String = all
        .iter()
        .map(|(name, (right, answered))| format!("{name} {right} {answered}\n"))
        .collect();
    if let Some(folder) = file.parent() {
        fs::create_dir_all(folder)?;
    }
    replace_file(file, text).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scores_survive_a_restart_and_merge_with_those_of_another_console() {
        let home = tempfile::tempdir().expect("a folder");
        let file = home.path().join("state/kafkarium/lessons");
        assert_eq!(load(&file).len(), 0);
        let scores = |name: &str, score| -> LessonScores {
            [(Arc::from(name), score)].into_iter().collect()
        };
        save(&file, &scores("leader-failover", (2, 3))).expect("written");
        save(&file, &scores("compaction", (0, 0))).expect("written");
        fs::write(&file, fs::read_to_string(&file).expect("text") + "nonsense\n\na b c\n")
            .expect("written");
        let known: Vec<_> = load(&file).into_iter().collect();
        assert_eq!(known, [("compaction".into(), (0, 0)), ("leader-failover".into(), (2, 3))]);
    }
}
