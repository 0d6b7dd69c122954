//! The shell's own commands, and the usual forms of the text tools with which scripts take lists of
//! topics apart.
//!
//! Invariant: any other form counts as an unknown program.

use super::expansion::{RANGE_MAX, compare, unescape};
use super::{Jump, ProgramResult, Shell, Status, UNKNOWN, scalar};
use regex_lite::Regex;

/// Programs that wait, or change nothing in a cluster. They succeed, because the brokers run by
/// then.
const IRRELEVANT: [&str; 15] = [
    "chmod", "chown", "cub", "date", "dub", "hostname", "ls", "mkdir", "nc", "ping", "sleep",
    "tail", "touch", "trap", "wait",
];

impl Shell<'_> {
    /// Runs a command of the shell itself, and sets the status. Returns false for any other
    /// command, and for a form that is not supported.
    pub(super) fn run_builtin(&mut self, name: &str, arguments: &[String]) -> Result<bool, Jump> {
        let mut status = Some(true);
        match (name, arguments) {
            ("true" | ":" | "false", _) => status = Some(name != "false"),
            ("break" | "continue", []) => {
                self.status = status;
                return Err(if name == "break" { Jump::Break } else { Jump::Continue });
            }
            ("exit" | "return", _) => {
                if let Some(code) = arguments.first() {
                    self.status = code.parse().ok().map(|code: u8| code == 0);
                }
                if name == "exit" && self.status == Some(false) {
                    self.remark("the commands after an exit with an error");
                }
                return Err(if name == "exit" { Jump::Exit } else { Jump::Return });
            }

            ("[", [operands @ .., _]) | ("test", operands) => status = self.test(operands, false),
            ("cd", [folder]) => self.state.folder.push(folder),
            ("unset", names) if !names.concat().contains('[') => {
                self.state.variables.retain(|name, _| !names.contains(name))
            }
            ("shift", [] | [_]) => {
                let Ok(count) = arguments.first().map_or(Ok(1), |count| count.parse()) else {
                    return Ok(false);
                };
                let has_enough = count <= self.state.arguments.len();
                if has_enough {
                    self.state.arguments.drain(..count);
                }
                status = Some(has_enough);
            }
            ("set", [first, rest @ ..]) if first == "--" => self.state.arguments = rest.to_vec(),
            ("set", [first, ..]) if first.starts_with(['-', '+']) && !first.contains('a') => {
                if first.contains('e') {
                    self.state.exits_on_error = first.starts_with('-');
                }
            }
            ("read", _) => status = self.read(arguments),

            ("eval", _) => return self.run_script(None, &arguments.join(" ")).map(|()| true),
            ("source" | ".", [path]) => {
                let Some(script) = self.read_file(path) else { return Ok(false) };
                return match self.run_script(Some(path), &script) {
                    Ok(()) | Err(Jump::Return) => Ok(true),
                    Err(jump) => Err(jump),
                };
            }
            _ => return Ok(false),
        }

        self.status = status;
        Ok(true)
    }

    /// Runs `read`: splits the next line of the input into variables, or with `-a` into an array.
    /// It fails at the end of the input. With other options or an unknown input, they are unknown.
    fn read(&mut self, arguments: &[String]) -> Status {
        let (options, names): (Vec<_>, Vec<_>) =
            arguments.iter().partition(|word| word.starts_with('-'));
        let is_supported = !names.is_empty()
            && options.iter().all(|option| option.chars().all(|letter| "-ra".contains(letter)));
        let line = if is_supported && let Some(lines) = &mut self.input {
            lines.pop_front().unwrap_or_default()
        } else {
            for name in names {
                self.state.variables.insert(name.clone(), scalar(UNKNOWN.into()));
            }
            return None;
        };

        let separators = self.separators();
        let is_blank = |letter: char| letter.is_whitespace() && separators.contains(letter);
        let mut rest = line.trim_end_matches('\n').trim_matches(is_blank);
        let next_field = |rest: &mut &str| {
            let (field, after) = rest
                .split_at(rest.find(|letter| separators.contains(letter)).unwrap_or(rest.len()));
            let after = after.trim_start_matches(is_blank);
            *rest = after
                .strip_prefix(|letter| separators.contains(letter))
                .unwrap_or(after)
                .trim_start_matches(is_blank);
            field.to_owned()
        };

        let is_array = options.iter().any(|option| option.contains('a'));
        for (index, name) in names.iter().enumerate() {
            let elements = if is_array {
                let mut elements = Vec::new();
                while !rest.is_empty() {
                    elements.push((elements.len().to_string(), next_field(&mut rest)));
                }
                elements
            } else {
                let all = rest;
                let field = next_field(&mut rest);
                // The last name takes all further fields.
                scalar(if index + 1 == names.len() && !rest.is_empty() {
                    all.to_owned()
                } else {
                    field
                })
            };
            self.state.variables.insert((*name).clone(), elements);
        }
        Some(line.ends_with('\n'))
    }

    /// Evaluates the operands of `[`, or those of `[[`, which are not expanded yet.
    pub(super) fn test(&mut self, operands: &[String], is_extended: bool) -> Status {
        let [or, and] = if is_extended { ["||", "&&"] } else { ["-o", "-a"] };
        let mut holds = false;
        for terms in operands.split(|word| word == or) {
            let results: Option<Vec<bool>> = terms
                .split(|word| word == and)
                .map(|term| self.test_term(term, is_extended))
                .collect();
            holds |= !results?.contains(&false);
        }
        Some(holds)
    }

    /// Evaluates one comparison or unary test, which `!` may negate.
    fn test_term(&mut self, term: &[String], is_extended: bool) -> Status {
        let is_negated = term.len() > 1 && term[0] == "!";
        let term = if is_negated { &term[1..] } else { term };
        let values = Vec::from_iter(
            term.iter().map(|word| if is_extended { self.expand_text(word) } else { word.clone() }),
        );
        if values.concat().contains(UNKNOWN) || term.iter().any(|word| word.starts_with('(')) {
            return None;
        }

        let holds = match Vec::from_iter(values.iter().map(String::as_str))[..] {
            [] => false,
            [text] | ["-n", text] => !text.is_empty(),
            ["-z", text] => text.is_empty(),
            // Any other file may be in the image.
            ["-f" | "-e" | "-r", path] => {
                self.read_file(path)?;
                true
            }
            [left, operator @ ("=" | "==" | "!="), _] if is_extended => {
                self.matches_pattern(left, &term[2])? == (operator != "!=")
            }
            [left, operator @ ("=" | "==" | "!="), right] => (left == right) == (operator != "!="),
            [left, "=~", regex] if !term[2].contains(['"', '\'', '(', '\\']) => {
                Regex::new(regex).ok()?.is_match(left)
            }
            [left, operator, right] if operator.starts_with('-') => {
                compare(left.trim().parse().ok()?, operator, right.trim().parse().ok()?)?
            }
            _ => return None,
        };
        Some(holds != is_negated)
    }

    fn take_input(&mut self) -> Option<String> {
        let lines = std::mem::take(self.input.as_mut()?);
        Some(lines.into_iter().collect())
    }

    /// The result of `echo`, `cat`, `grep` and the like; `None` for any other program, for a form
    /// that is not supported, and if the result depends on something unknown.
    pub(super) fn run_text_tool(
        &mut self,
        name: &str,
        arguments: &[String],
    ) -> Option<ProgramResult> {
        let output = match (name, &Vec::from_iter(arguments.iter().map(String::as_str))[..]) {
            ("echo", ["-n", words @ ..]) => words.join(" "),
            ("echo", ["-e", words @ ..]) => unescape(&words.join(" ")) + "\n",
            ("echo", words) => words.join(" ") + "\n",
            ("printf", ["%s\\n", words @ ..]) => words.join("\n") + "\n",
            ("printf", ["%s", words @ ..]) => words.concat(),
            ("printf", [format]) if !format.contains('%') => unescape(format),
            ("printf", [format, ..]) if *format != "-v" => UNKNOWN.into(),

            _ if IRRELEVANT.contains(&name) => UNKNOWN.into(),
            _ if arguments.concat().contains(UNKNOWN) => return None,

            ("pwd", []) => format!("{}\n", self.state.folder.display()),
            ("dirname", [path]) => {
                format!("{}/\n", path.rsplit_once('/').map_or(".", |(folder, _)| folder))
            }
            ("cat", []) => self.take_input().unwrap_or(UNKNOWN.into()),
            ("cat", [path]) => self.read_file(path)?,
            ("xargs", []) => Vec::from_iter(self.take_input()?.split_whitespace()).join(" ") + "\n",
            ("seq", [first @ .., last]) if first.len() < 2 => {
                let first: u16 = first.first().unwrap_or(&"1").parse().ok()?;
                let last: i64 = last.parse().ok().filter(|last| *last <= RANGE_MAX)?;
                (i64::from(first)..=last).map(|number| number.to_string() + "\n").collect()
            }
            ("tr", ["-d", from]) => {
                self.take_input()?.replace(unescape(from).parse::<char>().ok()?, "")
            }
            ("tr", [from, to]) => self.take_input()?.replace(
                unescape(from).parse::<char>().ok()?,
                &unescape(to).parse::<char>().ok()?.to_string(),
            ),
            ("cut", _) => cut(&arguments.concat(), &self.take_input()?)?,
            ("grep", [options @ .., pattern]) => {
                return grep(options, pattern, &self.take_input()?);
            }
            _ => return None,
        };
        Some(ProgramResult::Output(output))
    }
}

/// `options`: `-d:-f2`, without blanks.
fn cut(options: &str, input: &str) -> Option<String> {
    let (delimiter, field) = options.strip_prefix("-d")?.rsplit_once("-f")?;
    let index = field.parse::<usize>().ok()?.checked_sub(1)?;
    let fields = input.lines().map(|line| {
        if line.contains(delimiter) {
            line.split(delimiter).nth(index).unwrap_or_default()
        } else {
            line
        }
    });
    Some(fields.flat_map(|field| [field, "\n"]).collect())
}

/// The matching lines, or a failure without any; `None` for an unsupported option or pattern.
fn grep(options: &[&str], pattern: &str, input: &str) -> Option<ProgramResult> {
    let has = |letter| options.iter().any(|option| option.contains(letter));
    let is_supported = options.iter().all(|option| {
        option.starts_with('-') && option.chars().all(|letter| "-qvwxEF".contains(letter))
    });
    // Basic and extended expressions differ in these characters.
    if !is_supported || (!has('E') && !has('F') && pattern.contains(['(', '{', '|', '+', '?'])) {
        return None;
    }

    let pattern = if has('F') { regex_lite::escape(pattern) } else { pattern.to_owned() };
    let (start, end) = if has('x') {
        ("^", "$")
    } else if has('w') {
        ("\\b", "\\b")
    } else {
        ("", "")
    };
    let regex = Regex::new(&format!("{start}(?:{pattern}){end}")).ok()?;

    let found: String = input
        .lines()
        .filter(|line| regex.is_match(line) != has('v'))
        .flat_map(|line| [line, "\n"])
        .collect();
    Some(if found.is_empty() {
        ProgramResult::Failure
    } else {
        ProgramResult::Output(if has('q') { String::new() } else { found })
    })
}
