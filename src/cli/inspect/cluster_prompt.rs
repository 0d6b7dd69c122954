//! Lets a person at a terminal choose one of the clusters in `clusters.toml`, if the command line
//! names none.
//!
//! Not here: when to ask (`attach`).

use super::clusters::format_cluster_lines;
use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_net::client_config::clusters::ClustersFile;
use std::io::{self, BufRead, Write};

/// Asks for a cluster, and returns its name. `None` means the default address, which is offered
/// last. If no cluster has a name, it returns `None` without asking.
///
/// # Errors
/// If the input ends before a choice.
pub(crate) fn choose_cluster(
    clusters: &ClustersFile,
    default_servers: &str,
    input: &mut impl BufRead,
    output: &mut impl Write,
) -> Result<Option<String>, CliError> {
    let names: Vec<String> = clusters.entries().into_iter().map(|entry| entry.name).collect();
    if names.is_empty() {
        return Ok(None);
    }

    let failed = |error: io::Error| CliError::new(ExitStatus::Io, error.to_string());
    writeln!(output, "Which cluster?").map_err(failed)?;
    let rows = format_cluster_lines(clusters);
    for (row, number) in rows.iter().map(String::as_str).chain([default_servers]).zip(1..) {
        writeln!(output, "{number:3}  {row}").map_err(failed)?;
    }

    loop {
        write!(output, "Number or name: ").and_then(|()| output.flush()).map_err(failed)?;
        let mut line = String::new();
        if input.read_line(&mut line).map_err(failed)? == 0 {
            return Err(CliError::usage("no cluster was chosen"));
        }

        let input_line = line.trim();
        if let Some(name) = names.iter().find(|name| *name == input_line) {
            return Ok(Some(name.clone()));
        }
        match input_line.parse::<usize>().ok().and_then(|number| number.checked_sub(1)) {
            Some(index) if index < names.len() => return Ok(Some(names[index].clone())),
            Some(index) if index == names.len() => return Ok(None),
            _ if input_line == default_servers => return Ok(None),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEFAULT_SERVERS: &str = "localhost:9092";

    /// What is chosen by these lines, and what is asked.
    fn chosen(file: &str, lines: &str) -> (Result<Option<String>, ExitStatus>, String) {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("clusters.toml");
        std::fs::write(&path, file).expect("written");
        let clusters = ClustersFile::load(&path).expect("read");
        let mut prompt = Vec::new();
        let chosen = choose_cluster(&clusters, DEFAULT_SERVERS, &mut lines.as_bytes(), &mut prompt);
        (chosen.map_err(|failure| failure.status), String::from_utf8(prompt).expect("UTF-8"))
    }

    #[test]
    fn a_cluster_is_chosen_by_its_number_or_its_name() {
        let file = "[lab]\nbootstrap.servers = \"a:1\"\n[7]\nbootstrap.servers = \"b:1\"\nread-only = true\n";
        for (lines, name) in
            [("1\n", Some("lab")), ("lab\n", Some("lab")), (" 2 \n", Some("7")), ("7\n", Some("7"))]
        {
            assert_eq!(chosen(file, lines).0, Ok(name.map(str::to_owned)), "{lines:?}");
        }
        for lines in ["3\n", "localhost:9092\n", "0\n\n4\nno\n3\n"] {
            assert_eq!(chosen(file, lines).0, Ok(None), "{lines:?}");
        }
        let (ended, prompt) = chosen(file, "prod\n");
        assert_eq!(ended, Err(ExitStatus::Usage));
        let list = "Which cluster?\n  1  lab  a:1\n  2  7    b:1  read-only\n  3  localhost:9092\n";
        assert_eq!(prompt, format!("{list}Number or name: Number or name: "));
    }

    #[test]
    fn there_is_no_prompt_without_named_clusters() {
        assert_eq!(chosen("", ""), (Ok(None), String::new()));
    }
}
