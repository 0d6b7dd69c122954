//! Decodes the bytes of a terminal into keys, mouse events, pasted text and the responses to
//! queries (ECMA-48 and xterm's control sequences). The parser of crossterm is private, and reports
//! the rest of a divided or unknown sequence as keys.
//!
//! Invariants: no byte of a sequence becomes a key, however reads divide it, and an unknown
//! sequence is dropped whole. Only the first two bytes are ambiguous, because they are also keys:
//! they count as those after a timeout. Only a paste waits for its end without a limit. ESC before
//! a key is never lost: the model decides whether it means Alt.
//!
//! Not here: reading, and the clock (`events`).

use crate::input::{KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use std::time::Duration;

const ESC: u8 = 0x1b;
const BEL: u8 = 0x07;
const CTRL_C: u8 = 0x03;
const PASTE_END: &[u8] = b"\x1b[201~";

/// How long the rest of an escape sequence may take after its first byte.
const ESCAPE_TIMEOUT: Duration = Duration::from_millis(60);
/// The same where there is a reason to expect a sequence.
pub(super) const SEQUENCE_TIMEOUT: Duration = Duration::from_millis(500);
/// The same after the first two bytes of a sequence that have arrived together.
const INTRODUCER_TIMEOUT: Duration = Duration::from_secs(1);
/// No terminal pauses this long within a sequence, so later bytes are keys.
const SEQUENCE_EXPIRY: Duration = Duration::from_secs(2);
/// The most bytes of a sequence and of a paste that are kept. Further ones are dropped.
const SEQUENCE_BYTES_MAX: usize = 64;
const PASTE_BYTES_MAX: usize = 16 << 20;

/// What a terminal sends.
#[derive(Debug, Clone)]
pub(super) enum TerminalEvent {
    Key(KeyEvent),
    Mouse(MouseEvent),
    Paste(String),
    /// The response to the query for the background (OSC 11).
    Background {
        is_light: bool,
    },
    /// The response to the query for the cursor. Columns count from 1.
    CursorColumn(u16),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Ground,
    /// Within a character of several bytes.
    Character(KeyModifiers),
    /// After ESC, in the same read.
    Escape,
    /// A read has ended with ESC. `is_reported`: the timeout has made it a key.
    LoneEscape {
        is_reported: bool,
    },
    /// A read has ended with ESC and a byte that can begin a sequence. The next byte shows whether
    /// they begin a sequence, or are two keys.
    LateIntroducer {
        introducer: u8,
        is_reported: bool,
    },
    /// After ESC and the byte that begins a control string, in the same read.
    StringIntroducer(u8),
    /// Within `ESC [` or `ESC O`, up to the final byte.
    Sequence(u8),
    /// After `ESC [ [`, with which the Linux console begins F1 to F5.
    LinuxFunctionKey,
    /// Within the three bytes after `ESC [ M`.
    X10Mouse,
    /// Within a control string, up to BEL or `ESC \`.
    String,
    StringEscape,
    /// Within a bracketed paste, after this many bytes of its end marker.
    Paste {
        matched: usize,
    },
}

/// A state machine over the bytes of a terminal.
#[derive(Debug)]
pub(super) struct InputDecoder {
    state: State,
    /// The bytes of the unfinished character, sequence or paste.
    buffer: Vec<u8>,
    /// Another ESC came before the present one, in the same read. Some terminals send Alt with an
    /// arrow in this way.
    has_escape_prefix: bool,
    events: Vec<TerminalEvent>,
}

impl InputDecoder {
    pub(super) const fn new() -> InputDecoder {
        InputDecoder {
            state: State::Ground,
            buffer: Vec::new(),
            has_escape_prefix: false,
            events: Vec::new(),
        }
    }

    /// Decodes the bytes of one read, and returns the events that they complete.
    pub(super) fn decode(&mut self, bytes: &[u8]) -> Vec<TerminalEvent> {
        // A paste has no timeout, so the user needs a way out of one whose end is lost.
        if matches!(self.state, State::Paste { .. }) && bytes == [CTRL_C] {
            self.enter(State::Ground);
        }

        for byte in bytes {
            self.on_byte(*byte);
        }

        self.report_escape_prefix();
        match self.state {
            State::Escape => self.state = State::LoneEscape { is_reported: false },
            State::Sequence(introducer) | State::StringIntroducer(introducer)
                if self.buffer.is_empty() =>
            {
                self.state = State::LateIntroducer { introducer, is_reported: false };
            }
            _ => {}
        }
        std::mem::take(&mut self.events)
    }

    /// After how long without input [`InputDecoder::on_timeout`] is due; `None` if nothing is
    /// unfinished.
    pub(super) fn timeout(&self) -> Option<Duration> {
        match self.state {
            State::Ground | State::Paste { .. } => None,
            State::LoneEscape { is_reported: false } => Some(ESCAPE_TIMEOUT),
            // The console sends no query whose response begins in this way.
            State::LateIntroducer { introducer: b'P' | b'X' | b'^' | b'_', .. } => {
                Some(ESCAPE_TIMEOUT)
            }
            State::LateIntroducer { is_reported: true, .. } => Some(SEQUENCE_TIMEOUT),
            State::LateIntroducer { is_reported: false, .. } => Some(INTRODUCER_TIMEOUT),
            _ => Some(SEQUENCE_EXPIRY),
        }
    }

    /// Takes the ambiguous bytes for keys, and returns them. An unfinished sequence is dropped.
    pub(super) fn on_timeout(&mut self) -> Vec<TerminalEvent> {
        match self.state {
            State::LoneEscape { is_reported: false } => {
                self.report_escape(false);
                self.state = State::LoneEscape { is_reported: true };
            }
            State::LateIntroducer { introducer, is_reported } => {
                self.report_escape(is_reported);
                self.on_key_byte(introducer, KeyModifiers::NONE);
            }
            _ => self.enter(State::Ground),
        }
        std::mem::take(&mut self.events)
    }

    fn enter(&mut self, state: State) {
        self.state = state;
        self.buffer.clear();
    }

    fn finish(&mut self, mut event: Option<TerminalEvent>) {
        if let (Some(TerminalEvent::Key(key)), State::Sequence(_)) = (&mut event, self.state)
            && std::mem::take(&mut self.has_escape_prefix)
        {
            key.modifiers |= KeyModifiers::AFTER_ESCAPE;
        }

        self.report_escape_prefix();
        self.events.extend(event);
        self.enter(State::Ground);
    }

    fn report_escape(&mut self, is_reported: bool) {
        if !is_reported {
            self.events.push(TerminalEvent::Key(KeyCode::Esc.into()));
        }
    }

    fn report_escape_prefix(&mut self) {
        if std::mem::take(&mut self.has_escape_prefix) {
            self.report_escape(false);
        }
    }

    fn keep(&mut self, bytes: &[u8], bytes_max: usize) {
        if self.buffer.len() < bytes_max {
            self.buffer.extend_from_slice(bytes);
        }
    }

    /// Advances the state machine by one byte. If the byte only settles what the earlier ones
    /// meant, it is handled again in the new state.
    fn on_byte(&mut self, byte: u8) {
        match self.state {
            State::Ground => self.on_key_byte(byte, KeyModifiers::NONE),
            State::Character(modifiers) => self.on_continuation_byte(byte, modifiers),

            State::Escape => match byte {
                ESC => {
                    self.report_escape_prefix();
                    self.has_escape_prefix = true;
                }
                b'[' | b'O' => self.enter(State::Sequence(byte)),
                b']' | b'P' | b'X' | b'^' | b'_' => self.enter(State::StringIntroducer(byte)),
                _ => self.on_key_byte(byte, KeyModifiers::AFTER_ESCAPE),
            },
            State::LoneEscape { is_reported } => match byte {
                b'[' | b'O' | b']' => {
                    self.enter(State::LateIntroducer { introducer: byte, is_reported })
                }
                b'P' if !is_reported => {
                    self.enter(State::LateIntroducer { introducer: byte, is_reported })
                }
                _ => {
                    self.report_escape(is_reported);
                    self.on_key_byte(byte, KeyModifiers::NONE);
                }
            },
            State::LateIntroducer { introducer, is_reported } => {
                if continues_sequence(introducer, byte) {
                    self.enter(State::Escape);
                    self.on_byte(introducer);
                } else {
                    self.report_escape(is_reported);
                    self.on_key_byte(introducer, KeyModifiers::NONE);
                }
                self.on_byte(byte);
            }
            State::StringIntroducer(introducer) => {
                if introducer != b']' || continues_sequence(introducer, byte) {
                    self.enter(State::String);
                } else {
                    self.on_key_byte(introducer, KeyModifiers::AFTER_ESCAPE);
                }
                self.on_byte(byte);
            }

            State::Sequence(introducer) => self.on_sequence_byte(introducer, byte),
            State::LinuxFunctionKey => {
                let number = (b'A'..=b'E').contains(&byte).then(|| byte - b'A' + 1);
                self.finish(number.map(|number| TerminalEvent::Key(KeyCode::F(number).into())));
            }
            State::X10Mouse => {
                self.buffer.push(byte);
                if let [button, column, row] = self.buffer[..] {
                    let [button, column, row] =
                        [button, column, row].map(|it| u32::from(it.saturating_sub(b' ')));
                    self.finish(decode_mouse(button, column, row));
                }
            }

            State::String => match byte {
                BEL => self.finish(decode_background(&self.buffer)),
                ESC => self.state = State::StringEscape,
                // No string has such a byte, so the user has pressed a key such as Ctrl-C.
                ..b' ' => self.on_key_byte(byte, KeyModifiers::NONE),
                _ => self.keep(&[byte], SEQUENCE_BYTES_MAX),
            },
            State::StringEscape if byte == b'\\' => self.finish(decode_background(&self.buffer)),
            State::StringEscape => {
                self.enter(State::Escape);
                self.on_byte(byte);
            }

            State::Paste { matched } => self.on_paste_byte(byte, matched),
        }
    }

    /// Handles a byte outside of any sequence.
    fn on_key_byte(&mut self, byte: u8, modifiers: KeyModifiers) {
        if byte == ESC {
            self.enter(State::Escape);
        } else if byte.is_ascii() {
            self.finish(Some(character_key(char::from(byte), modifiers)));
        } else {
            self.enter(State::Character(modifiers));
            self.buffer.push(byte);
        }
    }

    fn on_continuation_byte(&mut self, byte: u8, modifiers: KeyModifiers) {
        self.buffer.push(byte);
        match std::str::from_utf8(&self.buffer).map(|text| text.chars().next()) {
            Ok(character) => {
                self.finish(character.map(|character| character_key(character, modifiers)))
            }
            Err(error) if error.error_len().is_none() => {}
            // The earlier bytes are no UTF-8. This one can still begin something.
            Err(_) => self.on_key_byte(byte, KeyModifiers::NONE),
        }
    }

    fn on_sequence_byte(&mut self, introducer: u8, byte: u8) {
        let is_csi = introducer == b'[';
        match (byte, &self.buffer[..]) {
            (b'[', []) if is_csi => self.enter(State::LinuxFunctionKey),
            (b'M', []) if is_csi => self.enter(State::X10Mouse),
            (b'~', b"200") if is_csi => self.enter(State::Paste { matched: 0 }),
            // rxvt ends a key with Shift in this way. Elsewhere a final byte follows.
            (b'$', parameters) if parameters.iter().all(u8::is_ascii_digit) => self.finish(None),
            (b' '..=b'?', _) => self.keep(&[byte], SEQUENCE_BYTES_MAX),
            (b'@'..=b'~', parameters) => {
                let event = decode_sequence(parameters, byte, is_csi);
                self.finish(event);
            }
            _ => self.on_key_byte(byte, KeyModifiers::NONE),
        }
    }

    fn on_paste_byte(&mut self, byte: u8, mut matched: usize) {
        if byte != PASTE_END[matched] {
            self.keep(&PASTE_END[..matched], PASTE_BYTES_MAX);
            matched = 0;
        }
        if byte == PASTE_END[matched] {
            matched += 1;
        } else {
            self.keep(&[byte], PASTE_BYTES_MAX);
        }

        self.state = State::Paste { matched };
        if matched == PASTE_END.len() {
            let text = String::from_utf8_lossy(&std::mem::take(&mut self.buffer)).into_owned();
            self.finish(Some(TerminalEvent::Paste(text)));
        }
    }
}

/// Whether terminals send a sequence that begins with ESC and these two bytes.
fn continues_sequence(introducer: u8, byte: u8) -> bool {
    let others: &[u8] = match introducer {
        b'[' => b"<>?ABCDFHIMOZ",
        b'O' => b"ABCDFHPQRS",
        b']' => b"Ll",
        _ => b"!>",
    };
    others.contains(&byte) || (byte.is_ascii_digit() && introducer != b'O')
}

fn character_key(character: char, modifiers: KeyModifiers) -> TerminalEvent {
    let with_control = |letter: u8| (KeyCode::Char(char::from(letter)), KeyModifiers::CONTROL);
    let (code, implied) = match u8::try_from(character) {
        Ok(b'\r') => (KeyCode::Enter, KeyModifiers::NONE),
        Ok(b'\t') => (KeyCode::Tab, KeyModifiers::NONE),
        Ok(0x7f) => (KeyCode::Backspace, KeyModifiers::NONE),
        Ok(ESC) => (KeyCode::Esc, KeyModifiers::NONE),
        Ok(0) => with_control(b' '),
        Ok(byte @ 0x01..=0x1a) => with_control(byte - 0x01 + b'a'),
        Ok(byte @ 0x1c..=0x1f) => with_control(byte - 0x1c + b'4'),
        _ if character.is_uppercase() => (KeyCode::Char(character), KeyModifiers::SHIFT),
        _ => (KeyCode::Char(character), KeyModifiers::NONE),
    };
    TerminalEvent::Key(KeyEvent::new(code, modifiers | implied))
}

/// The event of `ESC [` or `ESC O` with its parameters and its final byte; `None` if the console
/// has no use for it.
fn decode_sequence(parameters: &[u8], last: u8, is_csi: bool) -> Option<TerminalEvent> {
    let parameters = std::str::from_utf8(parameters).ok()?;
    let is_sgr_mouse = parameters.starts_with('<');
    let parse = |number: &str| if number.is_empty() { Some(1) } else { number.parse::<u32>().ok() };
    let numbers: Vec<u32> =
        parameters.trim_start_matches('<').split(';').map(parse).collect::<Option<_>>()?;
    let modifiers = numbers.get(1).map_or(KeyModifiers::NONE, |number| decode_modifiers(*number));

    let code = match (last, &numbers[..]) {
        (b'M', &[button, column, row, ..]) if is_sgr_mouse => {
            return decode_mouse(button, column, row);
        }
        (b'M', &[button, column, row, ..]) => {
            return decode_mouse(button.checked_sub(b' '.into())?, column, row);
        }
        (b'R', &[_, column]) if is_csi => {
            return u16::try_from(column).ok().map(TerminalEvent::CursorColumn);
        }
        (b'u', &[character, ..]) => {
            return Some(character_key(char::from_u32(character)?, modifiers));
        }
        (b'Z', _) => {
            return Some(TerminalEvent::Key(KeyEvent::new(KeyCode::BackTab, KeyModifiers::SHIFT)));
        }
        (b'A', _) => KeyCode::Up,
        (b'B', _) => KeyCode::Down,
        (b'C', _) => KeyCode::Right,
        (b'D', _) => KeyCode::Left,
        (b'H', _) | (b'~', [1 | 7, ..]) => KeyCode::Home,
        (b'F', _) | (b'~', [4 | 8, ..]) => KeyCode::End,
        (b'P'..=b'S', _) => KeyCode::F(last - b'P' + 1),
        (b'~', [2, ..]) => KeyCode::Other,
        (b'~', [3, ..]) => KeyCode::Delete,
        (b'~', [5, ..]) => KeyCode::PageUp,
        (b'~', [6, ..]) => KeyCode::PageDown,
        (b'~', [number, ..]) => {
            const FUNCTION_KEYS: [u32; 12] = [11, 12, 13, 14, 15, 17, 18, 19, 20, 21, 23, 24];
            KeyCode::F((1..).zip(FUNCTION_KEYS).find(|(_, known)| known == number)?.0)
        }
        _ => return None,
    };
    Some(TerminalEvent::Key(KeyEvent::new(code, modifiers)))
}

/// The modifiers whose bits are set.
fn select_modifiers(bits: u32, meanings: &[(u32, KeyModifiers)]) -> KeyModifiers {
    meanings.iter().filter(|(bit, _)| bits & bit != 0).map(|(_, modifier)| *modifier).collect()
}

/// The parameter of a key is one more than its bits.
fn decode_modifiers(parameter: u32) -> KeyModifiers {
    let meanings = [
        (1, KeyModifiers::SHIFT),
        (2, KeyModifiers::ALT),
        (4, KeyModifiers::CONTROL),
        (32, KeyModifiers::META),
    ];
    select_modifiers(parameter.saturating_sub(1), &meanings)
}

/// The terminal counts columns and rows from 1.
fn decode_mouse(button: u32, column: u32, row: u32) -> Option<TerminalEvent> {
    const MODIFIER_BITS: u32 = 4 | 8 | 16;
    let kind = match button & !MODIFIER_BITS {
        0 => MouseEventKind::Down(MouseButton::Left),
        2 => MouseEventKind::Down(MouseButton::Right),
        32 => MouseEventKind::Drag(MouseButton::Left),
        64 => MouseEventKind::ScrollUp,
        65 => MouseEventKind::ScrollDown,
        _ => return None,
    };

    let meanings = [(4, KeyModifiers::SHIFT), (8, KeyModifiers::ALT), (16, KeyModifiers::CONTROL)];
    let modifiers = select_modifiers(button, &meanings);
    let cell = |number: u32| u16::try_from(number.checked_sub(1)?).ok();
    Some(TerminalEvent::Mouse(MouseEvent {
        kind,
        column: cell(column)?,
        row: cell(row)?,
        modifiers,
    }))
}

/// The event of the control string `11;rgb:RRRR/GGGG/BBBB`; `None` for any other.
fn decode_background(string: &[u8]) -> Option<TerminalEvent> {
    let channels = std::str::from_utf8(string).ok()?.strip_prefix("11;rgb:")?;
    let mut channels = channels
        .split('/')
        .map(|channel| u32::from_str_radix(channel.get(..2).unwrap_or(channel), 16));
    let red = channels.next()?.ok()?;
    let green = channels.next()?.ok()?;
    let blue = channels.next()?.ok()?;

    // The weights of luminance in ITU-R BT.709.
    Some(TerminalEvent::Background {
        is_light: 2_126 * red + 7_152 * green + 722 * blue > 10_000 * 128,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(event: &TerminalEvent) -> String {
        let prefix = |held: KeyModifiers| {
            held.iter_names().map(|(name, _)| name.to_owned() + "+").collect::<String>()
        };
        match event {
            TerminalEvent::Key(key) => format!("{}{:?}", prefix(key.modifiers), key.code),
            TerminalEvent::Mouse(it) => {
                format!("{}{:?} {},{}", prefix(it.modifiers), it.kind, it.column, it.row)
            }
            other => format!("{other:?}"),
        }
    }

    /// Stands for a pause of ten seconds.
    const LONG_PAUSE: &[u8] = b"(pause)";

    /// The events of some reads. An empty one is a pause of 0.6 s.
    fn decode(reads: &[&[u8]]) -> String {
        let mut decoder = InputDecoder::new();
        let mut events = Vec::new();
        for read in reads {
            let pause = match *read {
                [] => Duration::from_millis(600),
                LONG_PAUSE => Duration::from_secs(10),
                bytes => {
                    events.extend(decoder.decode(bytes));
                    continue;
                }
            };
            while decoder.timeout().is_some_and(|timeout| timeout < pause) {
                events.extend(decoder.on_timeout());
            }
        }
        events.iter().map(describe).collect::<Vec<_>>().join(" ")
    }

    const SEQUENCES: [(&str, &str); 19] = [
        ("\x1b[B", "Down"),
        ("\x1bOA", "Up"),
        ("\x1b[1;5C", "CONTROL+Right"),
        ("\x1b[6~", "PageDown"),
        ("\x1b[15~", "F(5)"),
        ("\x1b[Z", "SHIFT+BackTab"),
        ("\x1b[13;2u", "SHIFT+Enter"),
        ("\x1b[<0;3;4M", "Down(Left) 2,3"),
        ("\x1b[<81;3;4M", "CONTROL+ScrollDown 2,3"),
        ("\x1b[<0;3;4m", ""),
        ("\x1b[M KK", "Down(Left) 42,42"),
        ("\x1b[3;2R", "CursorColumn(2)"),
        ("\x1b]11;rgb:ffff/ffff/e0e0\x1b\\", "Background { is_light: true }"),
        ("\x1b]11;rgb:0e0e/1313/1b1b\x07", "Background { is_light: false }"),
        ("\x1b]52;c;KKq\x07", ""),
        ("\x1b[?2026;2$y", ""),
        ("\x1b[>1;10;0c", ""),
        ("\x1b[200~KK\r\x1b[2é\x1b\x1b[201~", r#"Paste("KK\r\u{1b}[2é\u{1b}")"#),
        ("é", "Char('é')"),
    ];

    #[test]
    fn a_sequence_is_the_same_event_however_it_is_divided() {
        for (sequence, expected) in SEQUENCES {
            let bytes = sequence.as_bytes();
            let then_key = format!("{expected} Char('q')");
            assert_eq!(decode(&[bytes, b"q"]), then_key.trim(), "{sequence:?}");
            assert_eq!(decode(&Vec::from_iter(bytes.chunks(1))), expected, "{sequence:?}");

            for at in 1..bytes.len() {
                let (head, tail) = bytes.split_at(at);
                assert_eq!(decode(&[head, tail]), expected, "{sequence:?} at {at}");

                // Only ESC alone cannot be told from a key.
                let escape = if head == [ESC] { "Esc" } else { "" };
                assert_eq!(
                    decode(&[head, b"", tail]),
                    format!("{escape} {expected}").trim(),
                    "{sequence:?} at {at}"
                );
            }
        }
    }

    #[test]
    fn other_control_strings_are_dropped() {
        assert_eq!(
            decode(&[b"\x1bP>|KK\x1b\\\x1b_GKK\x1b\\\x1b^KK\x1b\\\x1bXKK\x1b\\q"]),
            "Char('q')"
        );
    }

    #[test]
    fn keys_that_look_like_the_start_of_a_sequence_stay_keys() {
        assert_eq!(decode(&[b"\x1b", b""]), "Esc");
        assert_eq!(decode(&[b"\x1b", b"q"]), "Esc Char('q')");
        assert_eq!(decode(&[b"\x1b", b"", b"[", b""]), "Esc Char('[')");
        assert_eq!(decode(&[b"\x1b", b"]]"]), "Esc Char(']') Char(']')");
        assert_eq!(
            decode(&[b"\x1b]q\x1bP", b"", b"q"]),
            "AFTER_ESCAPE+Char(']') Char('q') Esc SHIFT+Char('P') Char('q')"
        );
        assert_eq!(decode(&[b"\xffq\x1b[[A"]), "Char('q') F(1)");
    }

    #[test]
    fn esc_and_a_key_in_one_read_both_arrive() {
        assert_eq!(decode(&[b"\x1b5\x1b\x7f"]), "AFTER_ESCAPE+Char('5') AFTER_ESCAPE+Backspace");
        assert_eq!(decode(&[b"\x1b\x1b[D\x1b\x1bOA"]), "AFTER_ESCAPE+Left AFTER_ESCAPE+Up");
        assert_eq!(decode(&[b"\x1b\x1b\x1bq"]), "Esc Esc AFTER_ESCAPE+Char('q')");
        assert_eq!(decode(&[b"\x1b\x1b[<0;3;4M\x1b\x1b", b""]), "Esc Down(Left) 2,3 Esc Esc");

        for key in b' '..=b'~' {
            let alone = decode(&[&[key]]);
            let together = decode(&[&[ESC, key], LONG_PAUSE]);
            assert!(
                together == format!("Esc {alone}")
                    || together.replace("AFTER_ESCAPE+", "") == alone,
                "{together}"
            );
        }
    }

    #[test]
    fn old_bytes_swallow_no_later_keys() {
        for start in ["\x1b", "\x1b[1;", "\x1b]11;rgb", "\x1bP>|", "\x1b[M "] {
            for keys in ["P2", "[2", "]1", "OA"] {
                let events = decode(&[start.as_bytes(), LONG_PAUSE, keys.as_bytes()]);
                assert!(
                    events.ends_with(&decode(&[keys.as_bytes()])),
                    "{start:?} {keys}: {events}"
                );
            }
        }
    }

    #[test]
    fn ctrl_c_ends_a_sequence_whose_end_is_lost() {
        for start in ["\x1b[1;", "\x1b]11;rgb", "\x1b[200~KK"] {
            assert_eq!(
                decode(&[start.as_bytes(), b"\x03", b"q"]),
                "CONTROL+Char('c') Char('q')",
                "{start:?}"
            );
        }
    }
}
