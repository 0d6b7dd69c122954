//! One line for each event, hashed to compare two runs. The last lines are kept for reports.
//!
//! Invariant: no line has the debug output of one of our types, so a rename does not change a hash.

use kafkarium_base::time::Instant;
use kafkarium_cluster::event_json;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_text::escape;
use std::collections::VecDeque;
use std::fmt::{self, Write as _};
use std::io::Write as _;

/// How many lines a report shows.
const LAST_LINES: usize = 40;
/// Odd and without a pattern: each bit of a line reaches many of the hash.
const HASH_MULTIPLIER: u64 = 0x9E37_79B9_7F4A_7C15;

/// The hash of all trace lines of a run, and its last lines.
#[derive(Debug, Clone)]
pub struct SimTrace {
    hash: u64,
    line_count: u64,
    last: VecDeque<String>,
    /// Whether each line is printed too.
    pub is_printed: bool,
    /// Lines were printed, and their reader has closed the pipe.
    pub is_pipe_closed: bool,
}

impl Default for SimTrace {
    fn default() -> SimTrace {
        let last = VecDeque::with_capacity(LAST_LINES);
        SimTrace {
            hash: 0xCBF2_9CE4_8422_2325,
            line_count: 0,
            last,
            is_printed: false,
            is_pipe_closed: false,
        }
    }
}

impl SimTrace {
    /// Adds a line.
    pub(crate) fn add_line(&mut self, now: Instant, text: fmt::Arguments) {
        let oldest = if self.last.len() == LAST_LINES { self.last.pop_front() } else { None };
        let mut line = oldest.unwrap_or_default();
        line.clear();
        write!(line, "{now} {text}").expect("a string takes what is written");

        for bytes in line.as_bytes().chunks(size_of::<u64>()) {
            let mut word = [0; size_of::<u64>()];
            word[..bytes.len()].copy_from_slice(bytes);
            self.hash =
                (self.hash.rotate_left(5) ^ u64::from_le_bytes(word)).wrapping_mul(HASH_MULTIPLIER);
        }

        if self.is_printed && !self.is_pipe_closed {
            self.is_pipe_closed = writeln!(escape::sanitized_stdout(), "{line}").is_err();
        }
        self.line_count += 1;
        self.last.push_back(line);
    }

    /// Adds the line of a broker's event, with the name and the fields that it has in JSON.
    pub(crate) fn add_event(&mut self, now: Instant, broker: BrokerId, kind: &EventKind) {
        // Most events are one of the first two, which are written without an allocation.
        match kind {
            EventKind::Appended { partition, leader_epoch, first, last, crc, .. } => self.add_line(
                now,
                format_args!(
                    "{broker}   appended {partition} {first} to {last} in epoch {leader_epoch}, \
                     CRC {crc}"
                ),
            ),
            EventKind::HighWatermark { partition, leader_epoch, offset } => {
                self.add_line(
                    now,
                    format_args!(
                        "{broker}   high_watermark {partition} {offset} in epoch {leader_epoch}"
                    ),
                );
            }
            kind => {
                let (name, fields) = event_json::name_and_fields(kind, &|_| None);
                self.add_line(now, format_args!("{broker}   {name} {fields}"));
            }
        }
    }

    /// The hash of all lines so far.
    pub fn hash(&self) -> u64 {
        self.hash
    }

    /// How many lines there were.
    pub(crate) fn line_count(&self) -> u64 {
        self.line_count
    }

    pub(crate) fn last_lines(&self) -> impl Iterator<Item = &str> {
        self.last.iter().map(String::as_str)
    }
}
