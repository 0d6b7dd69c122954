//! A file with the committed offsets of a group, as `kafka-consumer-groups` writes it with
//! `--export` and reads it with `--from-file`.
//!
//! ```text
//! orders,0,1200
//! orders,1,1187
//! ```
//! If the file is about several groups, each line starts with the group's name. With a header line
//! the columns can be in any order, and other columns are ignored. Commas and semicolons separate
//! cells, and the files of editors and spreadsheets are accepted.
//!
//! Invariant: an empty or contradictory line is an error that names its number.

use crate::cli::common::formulas::CsvFormulaEscaper;
use crate::cli::common::input;
use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_text::{
    ByteRecord, CsvRowReader, FileSizeLimit, MixedCsvSeparatorPolicy, read_whole,
};
use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;

/// Offsets by partition.
type Offsets = BTreeMap<TopicPartition, i64>;

/// Reads the offsets of a group.
pub(crate) fn read(path: &Path, group: &str) -> Result<Offsets, CliError> {
    let input: Box<dyn Read> =
        if path.as_os_str() == "-" { Box::new(io::stdin()) } else { Box::new(input::open(path)?) };
    let path = if path.as_os_str() == "-" { Path::new(input::STDIN_NAME) } else { path };
    let bytes = read_whole(input, FileSizeLimit::OFFSETS)
        .map_err(|error| CliError::at_path(ExitStatus::Failed, path, error))?;
    parse(io::Cursor::new(bytes), group)
        .map_err(|reason| CliError::at_path(ExitStatus::Failed, path, reason))
}

/// The meaning of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OffsetsColumn {
    Group,
    Topic,
    Partition,
    Offset,
    /// Something that is not needed here, such as the lag.
    Other,
}

impl OffsetsColumn {
    /// The column with this header, here or in a table of `kafka-consumer-groups`.
    fn from_name(name: &str) -> OffsetsColumn {
        let letters = name.chars().filter(|letter| letter.is_alphanumeric());
        match letters.flat_map(char::to_lowercase).collect::<String>().as_str() {
            "group" | "groupid" | "consumergroup" => OffsetsColumn::Group,
            "topic" | "topicname" => OffsetsColumn::Topic,
            "partition" | "partitionid" => OffsetsColumn::Partition,
            "offset" | "currentoffset" | "committedoffset" | "committed" | "newoffset" => {
                OffsetsColumn::Offset
            }
            _ => OffsetsColumn::Other,
        }
    }
}

/// The columns that a row names, if it is a heading.
fn parse_header(cells: &[&str]) -> Result<Option<Vec<OffsetsColumn>>, String> {
    let columns: Vec<OffsetsColumn> =
        cells.iter().map(|cell| OffsetsColumn::from_name(cell)).collect();
    // A topic may have the name of a column; a row of offsets has numbers.
    if !columns.contains(&OffsetsColumn::Partition)
        || cells.iter().any(|cell| cell.parse::<i64>().is_ok())
    {
        return Ok(None);
    }

    for (column, name) in [
        (OffsetsColumn::Topic, "topic"),
        (OffsetsColumn::Partition, "partition"),
        (OffsetsColumn::Offset, "offset"),
    ] {
        match columns.iter().filter(|one| **one == column).count() {
            1 => {}
            0 => return Err(format!("no column is called {name}")),
            _ => return Err(format!("several columns are called {name}")),
        }
    }
    Ok(Some(columns))
}

/// The committed offset in a row, with its group, topic and partition.
fn parse_row<'a>(
    cells: &[&'a str],
    columns: Option<&[OffsetsColumn]>,
) -> Result<(Option<&'a str>, TopicPartition, i64), String> {
    use OffsetsColumn::{Group, Offset, Partition, Topic};
    let columns = match (columns, cells.len()) {
        (Some(columns), _) => columns,
        (None, 3) => &[Topic, Partition, Offset][..],
        (None, 4) => &[Group, Topic, Partition, Offset][..],
        (None, _) => return Err("a line needs the cells topic,partition,offset".to_owned()),
    };

    let cell =
        |column| columns.iter().zip(cells).find(|(one, _)| **one == column).map(|(_, cell)| *cell);
    let number = |column, name: &str| {
        let text = cell(column).unwrap_or_default();
        // Some tools write 120.0 for integers in a column with empty cells.
        let number = text
            .strip_suffix(".0")
            .unwrap_or(text)
            .parse::<i64>()
            .ok()
            .filter(|number| *number >= 0);
        number.ok_or_else(|| match text {
            "" => format!("the {name} is missing"),
            // What a spreadsheet makes of a long number.
            _ if text.contains(['e', 'E']) && text.parse::<f64>().is_ok() => {
                format!("{text} is a rounded {name}: save the column as whole numbers")
            }
            _ => format!("{text} is not a valid {name}"),
        })
    };

    // No topic's name has a `'`: it only keeps a spreadsheet from running the name.
    let topic = cell(Topic).map(|topic| topic.trim_start_matches('\''));
    let topic = topic.filter(|topic| !topic.is_empty()).ok_or("the topic is missing")?;
    let partition = number(Partition, "partition")?;
    let partition =
        i32::try_from(partition).map_err(|_| format!("{partition} is not a valid partition"))?;
    Ok((cell(Group), TopicPartition::new(topic, partition), number(Offset, "offset")?))
}

/// Reads the offsets of `group` from CSV with an optional header, and skips the rows of other
/// groups. Fails if there are none, or if two rows contradict each other.
fn parse(input: impl Read, group: &str) -> Result<Offsets, String> {
    let mut rows = CsvRowReader::open(input, None, MixedCsvSeparatorPolicy::UseMostFrequent)?;
    let mut offsets = Offsets::new();
    let mut other_group = None;
    let mut row = ByteRecord::new();
    let mut is_first = true;
    let mut columns = None;

    while let Some(line) = rows.read_row(&mut row)? {
        let at_line = |reason: String| format!("line {line}: {reason}");
        let cells =
            row.iter().map(kafkarium_text::decode_utf8).collect::<Result<Vec<&str>, String>>();
        let mut cells = cells.map_err(at_line)?;
        // Spreadsheets give each row as many cells as the longest one has.
        while cells.last().is_some_and(|cell| cell.is_empty()) {
            cells.pop();
        }
        if cells.is_empty() {
            continue;
        }

        if std::mem::replace(&mut is_first, false) {
            columns = parse_header(&cells).map_err(at_line)?;
            if columns.is_some() {
                continue;
            }
        }

        let (owner, at, offset) = parse_row(&cells, columns.as_deref()).map_err(at_line)?;
        if let Some(owner) = owner.filter(|owner| *owner != group) {
            other_group = Some(owner.to_owned());
            continue;
        }
        if offsets.insert(at.clone(), offset).is_some_and(|before| before != offset) {
            return Err(format!("line {line} has another offset for {at} than an earlier line"));
        }
    }

    match (offsets.is_empty(), other_group) {
        (false, _) => Ok(offsets),
        (true, Some(other)) => Err(format!("it has no offsets of {group}, but of {other}")),
        (true, None) => Err("there are no offsets in it".to_owned()),
    }
}

/// The file of these offsets.
pub(crate) fn to_csv(offsets: &Offsets, formulas: &mut CsvFormulaEscaper) -> String {
    // No name of a topic needs quotes.
    offsets
        .iter()
        .map(|(at, offset)| {
            format!(
                "{},{},{offset}\n",
                String::from_utf8_lossy(&formulas.escape(at.topic.as_bytes())),
                at.partition
            )
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offsets() -> Offsets {
        [("orders", 0, 1_200), ("orders", 1, 0), ("pay.ments", 7, 5)]
            .map(|(topic, part, offset)| (TopicPartition::new(topic, part), offset))
            .into()
    }

    #[test]
    fn exported_and_edited_files_are_read() {
        let text = to_csv(&offsets(), &mut CsvFormulaEscaper::new(false));
        assert_eq!(text, "orders,0,1200\norders,1,0\npay.ments,7,5\n");
        for text in [
            text.clone(),
            format!("topic,partition,offset\r\n{}", text.replace('\n', "\r\n")),
            text.replace(',', " ; ") + "\n\n",
            "\"orders\",\"0\",\"1200\"\norders,1,0\norders,1,0\npay.ments,7,5".to_owned(),
            format!("sep=;\r\n{}", text.replace(',', ";").replace('\n', ";;\r\n")),
            "billing,orders,0,1200\naudit,orders,0,3\nbilling,orders,1,0\nbilling,pay.ments,7,5\n".to_owned(),
            "Offset;Partition;Topic\n1200.0;0;orders\n0;1;orders\n5;7;pay.ments\n".to_owned(),
            "GROUP,TOPIC,PARTITION,CURRENT-OFFSET,LOG-END-OFFSET,LAG,HOST\nbilling,orders,0,1200,1300,100,/10.0.0.1\n\
             billing,orders,1,0,9,9,\nbilling,pay.ments,7,5,5,0,\n"
                .to_owned(),
        ] {
            assert_eq!(parse(text.as_bytes(), "billing"), Ok(offsets()), "{text}");
        }
    }

    #[test]
    fn a_topic_that_looks_like_a_formula_is_escaped_and_read_back() {
        let offsets = Offsets::from([(TopicPartition::new("-A1", 0), 5)]);
        for (is_exact, text) in [(false, "'-A1,0,5\n"), (true, "-A1,0,5\n")] {
            assert_eq!(to_csv(&offsets, &mut CsvFormulaEscaper::new(is_exact)), text);
            assert_eq!(parse(text.as_bytes(), "billing").as_ref(), Ok(&offsets));
        }
    }

    #[test]
    fn errors_name_their_line() {
        for (text, message) in [
            ("", "there are no offsets in it"),
            ("orders,0\n", "line 1: a line needs the cells topic,partition,offset"),
            ("orders,0,5\norders,one,5\n", "line 2: one is not a valid partition"),
            ("orders,0,-1\n", "line 1: -1 is not a valid offset"),
            (
                "orders,0,1.2E+06\n",
                "line 1: 1.2E+06 is a rounded offset: save the column as whole numbers",
            ),
            ("topic,partition\norders,0\n", "line 1: no column is called offset"),
            (
                "topic,partition,offset,current offset\n",
                "line 1: several columns are called offset",
            ),
            ("offset,topic,partition\n5,orders\n", "line 2: the partition is missing"),
            (
                "orders,0,5\norders,0,6\n",
                "line 2 has another offset for orders-0 than an earlier line",
            ),
            ("audit,orders,0,5\n", "it has no offsets of billing, but of audit"),
            ("orders,0,5\n\"orders,1,5\n", "line 2: a quote is opened and never closed"),
        ] {
            assert_eq!(parse(text.as_bytes(), "billing"), Err(message.to_owned()), "{text}");
        }
    }
}
