//! The source of `kafkarium produce`: a file, standard input, or generated records.
//!
//! A thread reads the input, because a pipe can block. It passes on whole lines in large chunks,
//! and the key and value of a line of text are slices of their chunk. So such a line costs no
//! allocation, copy or system call here.
//!
//! Not here: the meaning of a line (`format`) and of a table (`csv_input`).

use super::csv_input;
use super::format::{InputRecordParser, ProduceInputFormat};
use super::produce_guards::seconds_hint;
use super::produce_warnings::{RecordWarnings, warn_of_first_line};
use crate::cli::common::input::DecodingLineReader;
use crate::cli::common::output;
use crate::cli::exit::{CliError, ExitStatus};
use bytes::{Buf, Bytes, BytesMut};
use kafkarium_client::producer::OutgoingRecord;
use kafkarium_net::wall_ms;
use kafkarium_workload::job::{GeneratedRecords, NextRecord, RecordSource};
use std::fs::File;
use std::io::{self, BufRead, IsTerminal, Read, Seek};
use std::os::fd::AsFd;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::mpsc::{self, TryRecvError};
use tokio::sync::Notify;

/// The longest line that is read, in bytes; no topic takes such a record unless its own limit was
/// raised, and the limit bounds memory.
const LINE_BYTES_MAX: usize = 64 << 20;

/// How much is read at once, in bytes.
const CHUNK_BYTES: usize = 256 << 10;
/// The most chunks that wait for the job.
const CHUNKS_QUEUED_MAX: usize = 4;
/// The most records of a table that wait for the job.
const RECORDS_QUEUED_MAX: usize = 1_024;

/// The records of `kafkarium produce`.
pub(super) enum ShellRecordSource {
    Input(Box<InputRecords>),
    /// The parser encodes them with their schemas.
    Generated(Box<GeneratedRecords>, Box<InputRecordParser>),
}

impl ShellRecordSource {
    /// Its input, if it has one.
    pub(super) fn input(&self) -> Option<&InputRecords> {
        if let ShellRecordSource::Input(input) = self { Some(input) } else { None }
    }
}

impl RecordSource for ShellRecordSource {
    fn next_record(&mut self, wall_ms: i64) -> Result<NextRecord, String> {
        match self {
            ShellRecordSource::Input(input) => input.next_record(wall_ms),
            ShellRecordSource::Generated(records, parser) => {
                let number = records.next_number();
                let mut next = records.next_record(wall_ms)?;
                if let NextRecord::Ready(record) = &mut next {
                    parser
                        .encode(record, &[])
                        .map_err(|reason| format!("record {number}: {reason}"))?;
                }
                Ok(next)
            }
        }
    }

    fn total(&self) -> Option<u64> {
        match self {
            ShellRecordSource::Input(_) => None,
            ShellRecordSource::Generated(records, _) => records.total(),
        }
    }

    fn is_endless(&self) -> bool {
        match self {
            // Ctrl-C is a way to end typing, once every typed line is sent.
            ShellRecordSource::Input(input) => input.is_typed && input.is_drained,
            ShellRecordSource::Generated(records, _) => records.is_endless(),
        }
    }
}

/// What the thread has read.
enum InputMessage {
    /// Whole lines. Only the last line of the input may lack its line feed.
    Lines(Bytes),
    /// A row of a table.
    Record(OutgoingRecord),
    End,
    LineTooLong,
    Unreadable(io::Error),
    /// With the place and the reason.
    InvalidTable(String),
}

/// The records of a file or of standard input.
pub(super) struct InputRecords {
    /// Notified when more input has arrived.
    pub(super) arrived: Arc<Notify>,
    /// Whether a person types the input.
    pub(super) is_typed: bool,
    /// The exit status if the input has failed.
    pub(super) failure_status: ExitStatus,
    pub(super) warnings: RecordWarnings,
    parser: InputRecordParser,
    messages: mpsc::Receiver<InputMessage>,
    /// The rest of the last chunk.
    lines: Bytes,
    /// Whether everything that has arrived was taken.
    is_drained: bool,
    line_count: u64,
    record_count: u64,
    /// The records whose timestamps look like seconds.
    early_count: u64,
}

impl InputRecords {
    /// Starts to read a file, or else standard input.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub(super) fn open(
        file: Option<File>,
        parser: InputRecordParser,
    ) -> Result<InputRecords, CliError> {
        if let Some(file) = file {
            return InputRecords::spawn(file, parser);
        }

        let stdin = io::stdin();
        let is_typed = stdin.is_terminal();
        if is_typed {
            output::print_notice("A line is a record. Ctrl-D ends.");
        }
        Ok(InputRecords { is_typed, ..InputRecords::spawn(stdin, parser)? })
    }

    /// Starts to read the same records as [`InputRecords::open`] does later. `None` if the input is
    /// no regular file, and so can be read only once.
    ///
    /// # Errors
    /// If the operating system gives no thread.
    pub(super) fn open_trial(
        file: Option<&File>,
        parser: &InputRecordParser,
    ) -> Result<Option<InputRecords>, CliError> {
        let stdin = io::stdin();
        let descriptor = file.map_or(stdin.as_fd(), File::as_fd).try_clone_to_owned();
        let mut file = match descriptor.map(File::from) {
            Ok(file) if file.metadata().is_ok_and(|found| found.is_file()) => file,
            _ => return Ok(None),
        };

        // An earlier command of the shell may have read the first lines.
        let offset = file.stream_position()?;
        let parser = InputRecordParser { is_trial: true, ..parser.clone() };
        InputRecords::spawn(PositionalReader { file, offset }, parser).map(Some)
    }

    fn spawn(
        input: impl Read + Send + 'static,
        parser: InputRecordParser,
    ) -> Result<InputRecords, CliError> {
        let is_table = parser.format == ProduceInputFormat::Csv;
        let (sender, messages) =
            mpsc::sync_channel(if is_table { RECORDS_QUEUED_MAX } else { CHUNKS_QUEUED_MAX });
        let arrived = Arc::new(Notify::new());
        let notify = Arc::clone(&arrived);
        let send = move |message| sender.send(message).map(|()| notify.notify_one()).is_ok();

        let thread_parser = parser.clone();
        let read = move || read_input(DecodingLineReader::new(input), &thread_parser, send);
        std::thread::Builder::new()
            .name("input".to_owned())
            .spawn(read)
            .map_err(CliError::internal)?;

        Ok(InputRecords {
            arrived,
            is_typed: false,
            failure_status: ExitStatus::Failed,
            warnings: RecordWarnings::default(),
            parser,
            messages,
            lines: Bytes::new(),
            is_drained: true,
            line_count: 0,
            record_count: 0,
            early_count: 0,
        })
    }

    /// The next record among the buffered lines, or else from the thread that reads the input. It
    /// does not wait for that thread.
    fn next_record(&mut self, wall_ms: i64) -> Result<NextRecord, String> {
        self.is_drained = false;
        loop {
            while let Some(line) = self.take_line() {
                // JSON has no empty records. In text, an empty line is an empty value.
                if self.parser.format != ProduceInputFormat::Json || !line.trim_ascii().is_empty() {
                    return self.parse_line(line, wall_ms).map(NextRecord::Ready);
                }
            }

            let line = self.line_count + 1;
            match self.messages.try_recv() {
                Ok(InputMessage::Lines(lines)) => self.lines = lines,
                Ok(InputMessage::Record(record)) => {
                    self.warnings.check(&record);
                    return Ok(NextRecord::Ready(record));
                }
                Ok(InputMessage::End) => {
                    if self.early_count > 1 {
                        output::print_notice(&format!(
                            "{} records have such timestamps",
                            self.early_count
                        ));
                    }
                    return Ok(NextRecord::End);
                }
                Ok(InputMessage::LineTooLong) => {
                    return Err(format!(
                        "line {line}: it has more than {LINE_BYTES_MAX} bytes, and a line is a \
                         record"
                    ));
                }
                Ok(InputMessage::Unreadable(error)) => {
                    self.failure_status = ExitStatus::Io;
                    return Err(format!("line {line}: {error}"));
                }
                Ok(InputMessage::InvalidTable(reason)) => return Err(reason),
                Err(TryRecvError::Empty) => {
                    self.is_drained = true;
                    return Ok(NextRecord::Pending);
                }
                Err(TryRecvError::Disconnected) => {
                    self.failure_status = ExitStatus::Internal;
                    return Err("the thread that reads the input has failed".to_owned());
                }
            }
        }
    }

    /// The next line of the chunk, without its LF or CRLF.
    fn take_line(&mut self) -> Option<Bytes> {
        let with_end = first_line_length(&self.lines);
        let length = match &self.lines[..with_end] {
            [] => return None,
            [line @ .., b'\r', b'\n'] | [line @ .., b'\n'] | line => line.len(),
        };

        let line = self.lines.split_to(length);
        self.lines.advance(with_end - length);
        self.line_count += 1;
        Some(line)
    }

    fn parse_line(&mut self, line: Bytes, wall_ms: i64) -> Result<OutgoingRecord, String> {
        let number = self.line_count;
        if number == 1 && !self.parser.is_trial {
            warn_of_first_line(&line, self.parser.format);
        }
        let record = self.parser.parse_line(line, self.record_count, wall_ms);
        let record = record.map_err(|reason| format!("line {number}: {reason}"))?;
        self.record_count += 1;

        let at = record.timestamp_ms;
        if !self.parser.is_trial
            && let Some(hint) = seconds_hint(at)
        {
            self.early_count += 1;
            if self.early_count == 1 {
                output::print_notice(&format!(
                    "Line {number}: the timestamp {at} is in the first months of 1970. {hint}"
                ));
            }
        } else {
            self.warnings.check(&record);
        }
        Ok(record)
    }
}

/// The length of the first line, with its line feed.
fn first_line_length(mut bytes: &[u8]) -> usize {
    // This searches several bytes at a time.
    bytes.skip_until(b'\n').expect("a slice can be read")
}

/// Reads until the input ends or fails, or `send` returns false.
fn read_input(
    input: impl Read + Send + 'static,
    parser: &InputRecordParser,
    send: impl Fn(InputMessage) -> bool,
) {
    let last = if parser.format == ProduceInputFormat::Csv {
        match csv_input::read_records(input, parser, wall_ms, |record| {
            send(InputMessage::Record(record))
        }) {
            Ok(()) => InputMessage::End,
            Err(reason) => InputMessage::InvalidTable(reason),
        }
    } else {
        read_chunks(input, |lines| send(InputMessage::Lines(lines)))
    };
    send(last);
}

/// Sends whole lines as soon as they arrive. Returns how the input has ended.
fn read_chunks(mut input: impl Read, send: impl Fn(Bytes) -> bool) -> InputMessage {
    let mut buffer = BytesMut::new();
    // The buffer begins with this many bytes of an unfinished line.
    let mut unfinished = 0;

    loop {
        if unfinished == buffer.len() {
            buffer.resize(unfinished + CHUNK_BYTES, 0);
        }
        let count = match input.read(&mut buffer[unfinished..]) {
            Ok(0) => {
                send(buffer.split_to(unfinished).freeze());
                return InputMessage::End;
            }
            Ok(count) => count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            Err(error) => return InputMessage::Unreadable(error),
        };

        let new = &buffer[unfinished..unfinished + count];
        if unfinished + first_line_length(new) > LINE_BYTES_MAX {
            return InputMessage::LineTooLong;
        }
        let Some(last_line_feed) = new.iter().rposition(|byte| *byte == b'\n') else {
            unfinished += count;
            continue;
        };

        if !send(buffer.split_to(unfinished + last_line_feed + 1).freeze()) {
            return InputMessage::End;
        }
        unfinished = count - last_line_feed - 1;
    }
}

/// Reads a regular file without moving its position, which another reader shares.
struct PositionalReader {
    file: File,
    offset: u64,
}

impl Read for PositionalReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(buffer, self.offset)?;
        self.offset += count as u64;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn values_of(input: impl Read + Send + 'static) -> Result<Vec<Bytes>, String> {
        let mut records = InputRecords::spawn(input, InputRecordParser::default()).unwrap();
        let mut values = Vec::new();
        loop {
            match records.next_record(5)? {
                NextRecord::Ready(record) => values.extend(record.value),
                NextRecord::Pending => std::thread::yield_now(),
                NextRecord::End => return Ok(values),
            }
        }
    }

    #[test]
    fn lines_are_the_same_wherever_a_read_ends() {
        let text = b"first\r\n\nthi\rrd\nlast\r";
        for at in 0..text.len() {
            let values = values_of(Read::chain(&text[..at], &text[at..])).unwrap();
            assert_eq!(values, ["first", "", "thi\rrd", "last\r"], "{at}");
        }

        let long = "x".repeat(2 * CHUNK_BYTES);
        let values = values_of(io::Cursor::new(format!("a\n{long}\nb\n"))).unwrap();
        assert!(values == ["a", &long, "b"]);
    }

    #[test]
    #[ignore = "slow"]
    fn a_line_is_one_record_or_none() {
        let read = |length: usize| values_of(io::repeat(b'x').take(length as u64));
        assert_eq!(read(LINE_BYTES_MAX).unwrap()[0].len(), LINE_BYTES_MAX);
        let refused = read(LINE_BYTES_MAX + 1).expect_err("too long");
        assert_eq!(refused, "line 1: it has more than 67108864 bytes, and a line is a record");
    }
}
