//! Reads text from files and standard input. Asks for confirmations.
//!
//! Not here: encodings (`kafkarium_text`) and the meaning of the text.

pub(crate) use kafkarium_text::{DecodingLineReader, decode_utf8};

use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_text::{
    FileSizeLimit, TextFile, decoding_reader, escape, read_whole, read_whole_utf8,
};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read, Seek, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;
use std::path::Path;

/// The name of standard input in errors.
pub(crate) const STDIN_NAME: &str = "standard input";
/// The longest answer or command on standard input, in bytes.
const LINE_BYTES_MAX: usize = 16 << 20;

/// Opens a file to be read.
///
/// # Errors
/// If it is not there, or cannot be read.
pub(crate) fn open(path: &Path) -> Result<File, CliError> {
    File::open(path).map_err(|error| {
        let exit = if error.kind() == io::ErrorKind::NotFound {
            ExitStatus::NoInput
        } else {
            ExitStatus::Io
        };
        CliError::at_path(exit, path, error)
    })
}

/// Prints a question to standard error, and returns whether the answer on standard input is `yes`.
///
/// # Errors
/// If one of the streams fails.
pub(crate) fn confirm(question: &str) -> io::Result<bool> {
    escape::sanitized_stderr().write_all(question.as_bytes())?;
    Ok(read_stdin_line()?.is_some_and(|answer| answer.trim() == "yes"))
}

/// Reads a line of standard input, with its end. `None`: the input has ended.
///
/// # Errors
/// If the stream fails, or the line is too long.
pub(crate) fn read_stdin_line() -> io::Result<Option<String>> {
    let mut line = String::new();
    if io::stdin().lock().take(LINE_BYTES_MAX as u64 + 1).read_line(&mut line)? > LINE_BYTES_MAX {
        let reason = format!("{STDIN_NAME}: a line has at most {} MiB", LINE_BYTES_MAX >> 20);
        return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    }
    Ok(Some(line).filter(|line| !line.is_empty()))
}

/// The terminal on standard input, as a reader that ends when its function returns true. A blocked
/// read of `io::stdin` cannot be ended, and would take the answer to a later question.
pub(crate) struct TerminalInput<F>(pub(crate) F);

impl<F: Fn() -> bool> Read for TerminalInput<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        const POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 50_000_000 };
        let stdin = io::stdin();
        loop {
            let ready = poll(&mut [PollFd::new(&stdin, PollFlags::IN)], Some(&POLL_INTERVAL));
            match ready {
                _ if self.0() => return Ok(0),
                Ok(0) | Err(Errno::INTR) => {}
                Ok(_) => return Ok(rustix::io::read(&stdin, buffer)?),
                Err(error) => return Err(error.into()),
            }
        }
    }
}

/// Like [`read_stdin_line`], but at a terminal it returns `None` as soon as `is_cancelled` is true.
///
/// # Errors
/// If the stream fails, or the line is too long.
pub(crate) fn read_answer(is_cancelled: impl Fn() -> bool) -> io::Result<Option<String>> {
    if !io::stdin().is_terminal() {
        return read_stdin_line();
    }

    // A terminal returns one line for each read, so the buffer keeps nothing back.
    let mut line = String::new();
    BufReader::new(TerminalInput(is_cancelled).take(LINE_BYTES_MAX as u64)).read_line(&mut line)?;
    Ok(Some(line).filter(|line| !line.is_empty()))
}

/// What a read of standard input would find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StdinState {
    /// A pipe or a file with at least one byte.
    HasInput,
    /// A pipe or a file without a byte, so far or for good.
    Empty,
    /// A device, such as a terminal or `/dev/null`.
    NoInput,
}

/// Looks at standard input without taking a byte.
pub(crate) fn peek_stdin() -> StdinState {
    let stdin = io::stdin().as_fd().try_clone_to_owned();
    stdin.and_then(|stdin| peek(File::from(stdin))).unwrap_or(StdinState::NoInput)
}

fn peek(mut input: File) -> io::Result<StdinState> {
    let metadata = input.metadata()?;
    let kind = metadata.file_type();

    // Node.js and some shells use a socket in place of a pipe.
    let has_input = if kind.is_fifo() || kind.is_socket() {
        rustix::io::ioctl_fionread(&input)? > 0
    } else if kind.is_file() {
        input.stream_position()? < metadata.len()
    } else {
        return Ok(StdinState::NoInput);
    };
    Ok(if has_input { StdinState::HasInput } else { StdinState::Empty })
}

/// Whether reading from the terminal would stop the process: `kafkarium up > log &`.
pub(crate) fn is_in_background() -> bool {
    let stdin = io::stdin();
    let foreground =
        if stdin.is_terminal() { rustix::termios::tcgetpgrp(&stdin).ok() } else { None };
    foreground.is_some_and(|group| group != rustix::process::getpgrp())
}

/// Reads a whole file of text.
///
/// # Errors
/// If there is none, it is too large, or it holds no text: then with the line.
pub(crate) fn read_text_file(path: &Path, limit: FileSizeLimit) -> Result<TextFile, CliError> {
    let bytes = read_whole(decoding_reader(open(path)?), limit)
        .map_err(|error| read_error(path, &error))?;
    TextFile::from_bytes(bytes).map_err(|reason| CliError::at_path(ExitStatus::Usage, path, reason))
}

/// Reads the text on standard input to its end.
///
/// # Errors
/// If the stream fails, is too long, or holds no text.
pub(crate) fn read_stdin_text(limit: FileSizeLimit) -> Result<String, CliError> {
    read_whole_utf8(io::stdin(), limit).map_err(|error| read_error(Path::new(STDIN_NAME), &error))
}

/// The error for an input that cannot be read to its end. One that is too large was probably named
/// by mistake.
pub(crate) fn read_error(path: &Path, error: &io::Error) -> CliError {
    let exit = if error.kind() == io::ErrorKind::FileTooLarge {
        ExitStatus::Usage
    } else {
        ExitStatus::Io
    };
    CliError::at_path(exit, path, error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_saved_with_its_line_endings() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("page");
        for (saved, rewritten) in [
            (&b"a\nb\n"[..], "a\nb\n"),
            (b"a\r\nb\r\n", "a\r\nb\r\n"),
            (b"a\rb\r", "a\rb\r"),
            (b"\xEF\xBB\xBFa\r\nb\r\n", "a\r\nb\r\n"),
            (b"\xFF\xFEa\0\r\0\n\0b\0\r\0\n\0", "a\r\nb\r\n"),
        ] {
            std::fs::write(&path, saved).expect("written");
            let file = read_text_file(&path, FileSizeLimit::COMMANDS)
                .unwrap_or_else(|failure| panic!("{}", failure.reason));
            assert_eq!(file.text, "a\nb\n");
            assert_eq!(file.encode_text("a\nb\n"), rewritten.as_bytes());
        }
        std::fs::write(&path, b"caf\xC3\xA9\ncaf\xE9\n").expect("written");
        let failure =
            read_text_file(&path, FileSizeLimit::COMMANDS).expect_err("half of it is Latin-1");
        assert!(
            failure.reason.ends_with("page: line 2 is not UTF-8 text: save the file as UTF-8"),
            "{failure:?}"
        );
        assert_eq!(
            read_text_file(&folder.path().join("none"), FileSizeLimit::COMMANDS)
                .map_err(|failure| failure.status),
            Err(ExitStatus::NoInput)
        );
    }
}
