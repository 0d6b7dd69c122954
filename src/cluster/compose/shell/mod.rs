//! Evaluates a subset of Bash, to find the programs that a container would start. It starts none.
//!
//! `syntax.rs` parses a script, this file follows its statements, `expansion.rs` expands words, and
//! `builtins.rs` has tests and text tools. The libraries that evaluate a script are whole shells,
//! which execute it.
//!
//! Invariants: a value that only a running shell knows contains [`UNKNOWN`]. A statement beyond the
//! subset gets a remark with its line, and so does a condition with an unknown result. The work has
//! a limit.

mod builtins;
mod expansion;
mod syntax;
#[cfg(test)]
mod tests;

use crate::service::Service;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::rc::Rc;
use syntax::{Assignment, Kind, Redirect, Statement};

/// Stands for a text that only a running container knows.
pub(crate) const UNKNOWN: char = '\0';
/// The most bytes that are expanded, copied or parsed for a command line.
const WORK_BYTES_MAX: usize = 16 << 20;
/// What a statement counts as, in bytes.
const STATEMENT_BYTES: usize = 100;
/// The most statements and expansions within each other.
const DEPTH_MAX: usize = 80;
/// Variables that the image or the shell sets.
const UNKNOWN_VARIABLES: [&str; 9] =
    ["$", "!", "HOME", "HOSTNAME", "KAFKA_HOME", "PATH", "PWD", "RANDOM", "SECONDS"];

/// Whether a command has succeeded; `None`: that is unknown.
type Status = Option<bool>;
/// The elements of a variable with their subscripts. A scalar has the subscript 0.
type Elements = Vec<(String, String)>;

/// What a program does, as far as the caller knows it.
pub(crate) enum ProgramResult {
    /// It succeeds, with this output.
    Output(String),
    Failure,
    /// It succeeds, and its effect is left out, for this reason.
    LeftOut(&'static str),
    Unknown,
}

/// What an evaluation has read and left out.
#[derive(Default)]
pub(crate) struct Evaluation {
    /// The text of all scripts.
    pub scripts: String,
    /// What is left out, with its first place: sed and `/setup.sh, line 3`.
    pub remarks: BTreeMap<String, String>,
}

/// Evaluates a command line of a service. `on_program` gets the words of each program that would
/// start.
pub(crate) fn evaluate(
    words: &[String],
    service: &Service,
    on_program: &mut dyn FnMut(&[String]) -> ProgramResult,
) -> Evaluation {
    let unknown = UNKNOWN_VARIABLES.map(|name| (name.to_owned(), UNKNOWN.to_string()));
    let variables: BTreeMap<_, _> = unknown
        .into_iter()
        .chain(service.variables())
        .map(|(name, value)| (name, scalar(value)))
        .collect();
    let state = State {
        exported: variables.keys().cloned().collect(),
        variables,
        folder: PathBuf::from("/").join(&service.working_dir),
        ..State::default()
    };

    let mut shell = Shell {
        service,
        on_program,
        state,
        functions: BTreeMap::new(),
        locals: Vec::new(),
        input: None,
        output: String::new(),
        status: Some(true),
        is_in_condition: false,
        place: Place { script: "its command".into(), line: 1 },
        depth: 0,
        work_left: WORK_BYTES_MAX,
        evaluation: Evaluation::default(),
    };

    let _ = shell.call(words);
    shell.evaluation
}

fn scalar(value: String) -> Elements {
    vec![("0".to_owned(), value)]
}

/// Leaves statements early.
enum Jump {
    Break,
    Continue,
    Return,
    Exit,
}

type Flow = Result<(), Jump>;

/// What a subshell cannot change.
#[derive(Clone, Default, PartialEq)]
struct State {
    variables: BTreeMap<String, Elements>,
    exported: BTreeSet<String>,
    associative: BTreeSet<String>,
    /// `$1` and the following ones.
    arguments: Vec<String>,
    folder: PathBuf,
    /// `set -e`.
    exits_on_error: bool,
}

/// Where the present statement is written.
#[derive(Clone)]
struct Place {
    script: Rc<str>,
    line: usize,
}

struct Shell<'a> {
    service: &'a Service,
    on_program: &'a mut dyn FnMut(&[String]) -> ProgramResult,
    state: State,
    /// Each with the name of its script.
    functions: BTreeMap<String, (Rc<str>, Rc<Statement>)>,
    /// The values that `local` has hidden in the running function.
    locals: Vec<(String, Option<Elements>)>,
    /// The unread lines of standard input; `None`: they are unknown.
    input: Option<VecDeque<String>>,
    output: String,
    status: Status,
    is_in_condition: bool,
    place: Place,
    depth: usize,
    work_left: usize,
    evaluation: Evaluation,
}

impl Shell<'_> {
    fn remark(&mut self, what: &str) {
        let Place { script, line } = &self.place;
        self.evaluation
            .remarks
            .entry(what.to_owned())
            .or_insert_with(|| format!("{script}, line {line}"));
    }

    /// Counts work, and ends the script at the limit.
    fn spend(&mut self, bytes: usize) -> Flow {
        self.work_left = self.work_left.saturating_sub(bytes);
        if self.work_left > 0 && self.depth < DEPTH_MAX {
            return Ok(());
        }
        self.remark("the rest of a script that takes too many steps");
        self.work_left = 0;
        Err(Jump::Exit)
    }

    fn copy_state(&mut self) -> State {
        let elements = self.state.variables.values().flatten();
        let bytes = elements.map(|(key, value)| key.len() + value.len()).sum();
        let _ = self.spend(bytes);
        self.state.clone()
    }

    fn in_subshell(&mut self, run: impl FnOnce(&mut Self) -> Flow) {
        let outer = self.copy_state();
        let _ = run(self);
        self.state = outer;
    }

    /// Returns the output of a subshell.
    fn capture(&mut self, run: impl FnOnce(&mut Self) -> Flow) -> String {
        let outer = std::mem::take(&mut self.output);
        self.in_subshell(run);
        std::mem::replace(&mut self.output, outer)
    }

    /// Parses and runs a script. One without a `name` is a part of the present line, and its lines
    /// are counted from there.
    fn run_script(&mut self, name: Option<&str>, text: &str) -> Flow {
        self.spend(text.len() + STATEMENT_BYTES)?;
        self.evaluation.scripts.push_str(text);

        let outer = self.place.clone();
        let blank_lines = if name.is_some() { 0 } else { outer.line - 1 };
        if let Some(name) = name {
            self.place.script = Rc::from(name);
        }

        // The grammar takes a NUL for the end of the text.
        let source = "\n".repeat(blank_lines) + &text.replace(UNKNOWN, "${RANDOM}");
        let flow = self.run(&syntax::parse(&source));
        self.place = outer;
        flow
    }

    /// Runs a statement within the limits, and ends the script if it fails under `set -e`.
    fn run(&mut self, statement: &Statement) -> Flow {
        self.place.line = statement.line;
        self.spend(STATEMENT_BYTES)?;
        self.depth += 1;
        let flow = self.run_kind(&statement.kind);
        self.depth -= 1;

        let can_fail = matches!(
            statement.kind,
            Kind::Command { .. } | Kind::Pipeline(_) | Kind::Arithmetic(_)
        );
        if flow.is_ok()
            && can_fail
            && self.status == Some(false)
            && self.state.exits_on_error
            && !self.is_in_condition
        {
            self.remark("the commands after one that fails under set -e");
            return Err(Jump::Exit);
        }
        flow
    }

    /// Runs a statement of any kind. Its result is left in `status`.
    fn run_kind(&mut self, kind: &Kind) -> Flow {
        match kind {
            Kind::Command { assignments, words } => self.run_command(assignments, words)?,
            Kind::Declaration { assignments, words } => self.declare(assignments, words),
            Kind::Arithmetic(text) => self.status = self.arithmetic(text).map(|value| value != 0),
            Kind::Sequence(statements) if statements.is_empty() => self.status = Some(true),
            Kind::Sequence(statements) => {
                statements.iter().try_for_each(|statement| self.run(statement))?
            }
            Kind::Pipeline(parts) => self.run_pipeline(parts),
            Kind::Not(inner) => self.status = self.run_condition(inner)?.map(|status| !status),

            Kind::AndOr(first, rest) => {
                self.run_condition(first)?;
                for (needs_success, next) in rest {
                    match self.status {
                        Some(status) if status != *needs_success => {}
                        Some(_) => {
                            self.run_condition(next)?;
                        }
                        None => self.run_perhaps([next]),
                    }
                }
            }
            Kind::If(parts) => {
                let [condition, then, otherwise] = &**parts;
                match self.run_condition(condition)? {
                    Some(true) => self.run(then)?,
                    Some(false) => self.run(otherwise)?,
                    None => self.run_perhaps([then, otherwise]),
                }
            }

            Kind::For { name, words, body } => {
                for value in self.expand_words(words) {
                    if value.contains(UNKNOWN) {
                        self.remark("the values of a loop");
                    }
                    self.state.variables.insert(name.clone(), scalar(value));
                    if !self.run_round(body)? {
                        break;
                    }
                }
            }
            Kind::While(parts) => self.run_while(parts)?,
            Kind::Case { word, items } => self.run_case(word, items)?,

            Kind::Function(name, body) => {
                let script = Rc::clone(&self.place.script);
                self.functions.insert(name.clone(), (script, Rc::clone(body)));
            }
            Kind::Redirected(redirect, body) => self.run_redirected(redirect, body)?,
            Kind::Unsupported(statements) => {
                self.remark("a statement beyond the supported part of Bash");
                for statement in statements {
                    let _ = self.run(statement);
                }
            }
        }
        Ok(())
    }

    fn run_condition(&mut self, condition: &Statement) -> Result<Status, Jump> {
        let outer = std::mem::replace(&mut self.is_in_condition, true);
        let flow = self.run(condition);
        self.is_in_condition = outer;
        flow.map(|()| self.status)
    }

    /// Runs each branch of an unknown condition. A variable that one of them changes is unknown
    /// afterwards.
    fn run_perhaps<'s>(&mut self, branches: impl IntoIterator<Item = &'s Statement>) {
        self.remark("the result of a condition, so each branch counts");
        let mut changed = Vec::new();
        for branch in branches {
            let before = self.copy_state();
            let _ = self.run(branch);
            let after = std::mem::replace(&mut self.state, before).variables;
            changed.extend(
                after
                    .into_iter()
                    .filter(|(name, value)| self.state.variables.get(name) != Some(value)),
            );
        }

        for (name, _) in changed {
            self.state.variables.insert(name, scalar(UNKNOWN.into()));
        }
        self.status = None;
    }

    /// Returns whether the loop continues.
    fn run_round(&mut self, body: &Statement) -> Result<bool, Jump> {
        match self.run(body) {
            Ok(()) | Err(Jump::Continue) => Ok(true),
            Err(Jump::Break) => Ok(false),
            Err(jump) => Err(jump),
        }
    }

    /// Runs a loop until its condition is false or unknown, or a round changes nothing.
    fn run_while(&mut self, [condition, body, step]: &[Statement; 3]) -> Flow {
        loop {
            let before = self.copy_state();
            let unread = self.input.as_ref().map(VecDeque::len);
            let Some(holds) = self.run_condition(condition)? else {
                self.run_perhaps([body]);
                break;
            };
            if !holds || !self.run_round(body)? {
                break;
            }
            self.run_condition(step)?;

            // Such a loop waits for another container, or keeps this one alive.
            if self.state == before && self.input.as_ref().map(VecDeque::len) == unread {
                break;
            }
        }
        self.status = Some(true);
        Ok(())
    }

    fn run_case(&mut self, word: &str, items: &[(Vec<String>, Statement)]) -> Flow {
        let value = self.expand_text(word);
        self.status = Some(true);
        for (patterns, body) in items {
            let results: Option<Vec<bool>> =
                patterns.iter().map(|pattern| self.matches_pattern(&value, pattern)).collect();
            match results {
                Some(results) if results.contains(&true) => return self.run(body),
                Some(_) => {}
                None => self.run_perhaps([body]),
            }
        }
        Ok(())
    }

    fn run_pipeline(&mut self, parts: &[Statement]) {
        let mut text = self.capture(|shell| shell.run(&parts[0]));
        for part in &parts[1..] {
            text = self.capture(|shell| shell.run_with_input(&text, part));
        }
        self.output.push_str(&text);
    }

    fn run_with_input(&mut self, text: &str, body: &Statement) -> Flow {
        let lines = (!text.contains(UNKNOWN))
            .then(|| text.split_inclusive('\n').map(str::to_owned).collect());
        let outer = std::mem::replace(&mut self.input, lines);
        let flow = self.run(body);
        self.input = outer;
        flow
    }

    /// Runs a statement with another input, or without its output. No file is written.
    fn run_redirected(&mut self, redirect: &Redirect, body: &Statement) -> Flow {
        let text = match redirect {
            Redirect::HereDocument { text, expands: false } => text.clone(),
            Redirect::HereDocument { text, .. } => self.expand_here_document(text),
            Redirect::HereString(word) => self.expand_text(word) + "\n",
            Redirect::FromFile(word) => {
                let path = self.expand_text(word);
                self.read_file(&path).unwrap_or(UNKNOWN.into())
            }
            Redirect::ToFile(word) => {
                let path = self.expand_text(word);
                if !path.starts_with("/dev/") && path != "2" {
                    self.remark("a file that it writes");
                }

                let length = self.output.len();
                let flow = self.run(body);
                self.output.truncate(length);
                return flow;
            }
        };

        self.run_with_input(&text, body)
    }

    fn read_file(&mut self, path: &str) -> Option<String> {
        let text = self.service.read_file(&self.state.folder.join(path))?;
        self.spend(text.len()).ok()?;
        Some(text.replace("\r\n", "\n"))
    }

    /// Runs a simple command. Its assignments hold only while it runs, unless they stand alone.
    fn run_command(&mut self, assignments: &[Assignment], words: &[String]) -> Flow {
        if let [first, operands @ .., _] = words
            && first == "[["
        {
            self.status = self.test(operands, true);
            return Ok(());
        }

        let words = self.expand_words(words);
        let earlier = Vec::from_iter(
            assignments
                .iter()
                .map(|one| (one.name.clone(), self.state.variables.get(&one.name).cloned())),
        );
        for assignment in assignments {
            self.assign(assignment);
        }

        if words.is_empty() {
            // An assignment has the status of its last substitution.
            if !assignments
                .iter()
                .flat_map(|one| &one.words)
                .any(|word| word.replace("$((", "").contains("$("))
            {
                self.status = Some(true);
            }
            return Ok(());
        }

        self.state.exported.extend(earlier.iter().map(|(name, _)| name.clone()));
        let flow = self.call(&words);
        self.restore(earlier);
        flow
    }

    fn restore(&mut self, values: Vec<(String, Option<Elements>)>) {
        for (name, value) in values.into_iter().rev() {
            match value {
                Some(value) => self.state.variables.insert(name, value),
                None => self.state.variables.remove(&name),
            };
        }
    }

    /// Runs `export`, `local`, `declare` or `readonly`, which is the first of the words.
    fn declare(&mut self, assignments: &[Assignment], words: &[String]) {
        let words = self.expand_words(words);
        let Some((keyword, rest)) = words.split_first() else { return };
        let (options, bare): (Vec<_>, Vec<_>) = rest.iter().partition(|word| word.starts_with('-'));
        if options.iter().any(|option| option.contains(|letter| !"-aAgrx".contains(letter)))
            || bare.iter().any(|word| word.contains(['=', UNKNOWN]))
        {
            self.remark(keyword);
        }

        let has = |letter| options.iter().any(|option| option.contains(letter));
        for name in bare.iter().copied().chain(assignments.iter().map(|one| &one.name)) {
            if keyword == "export" || has('x') {
                self.state.exported.insert(name.clone());
            }
            if has('A') {
                self.state.associative.insert(name.clone());
            }
            if keyword == "local" || (keyword == "declare" && !has('g')) {
                self.locals.push((name.clone(), self.state.variables.get(name).cloned()));
            }
        }

        if keyword == "local" {
            for name in bare {
                self.state.variables.remove(name);
            }
        }
        for assignment in assignments {
            self.assign(assignment);
        }
        self.status = Some(true);
    }

    /// Sets a variable, one of its elements or a whole array, or appends to it.
    fn assign(&mut self, assignment: &Assignment) {
        let (name, subscript) = assignment
            .name
            .trim_end_matches(']')
            .split_once('[')
            .unwrap_or((&assignment.name, "0"));

        // An element without a key goes to the end of the array.
        let mut new: Vec<(Option<String>, String)> = Vec::new();
        for word in &assignment.words {
            let keyed = word.strip_prefix('[').and_then(|rest| rest.split_once("]="));
            if !assignment.is_array {
                new.push((Some(self.subscript(name, subscript)), self.expand_text(word)));
            } else if let Some((subscript, value)) = keyed {
                new.push((Some(self.subscript(name, subscript)), self.expand_text(value)));
            } else {
                let values = self.expand_words(std::slice::from_ref(word));
                new.extend(values.into_iter().map(|value| (None, value)));
            }
        }

        let elements = self.state.variables.entry(name.to_owned()).or_default();
        if assignment.is_array && !assignment.appends {
            elements.clear();
        }
        for (key, value) in new {
            match key.as_ref().and_then(|key| elements.iter_mut().find(|(other, _)| other == key)) {
                Some((_, old)) if assignment.appends && !assignment.is_array => {
                    old.push_str(&value)
                }
                Some((_, old)) => *old = value,
                None => elements.push((key.unwrap_or_else(|| elements.len().to_string()), value)),
            }
        }
    }

    /// Follows a command whose words are expanded. It is a function, a builtin, a script, a text
    /// tool or another program, in that order.
    fn call(&mut self, words: &[String]) -> Flow {
        let wrappers = words
            .iter()
            .take_while(|word| ["exec", "time", "nohup"].contains(&word.as_str()))
            .count();
        let Some((program, arguments)) = words[wrappers..].split_first() else { return Ok(()) };
        if let Some((script, body)) = self.functions.get(program).cloned() {
            return self.call_function(script, &body, arguments);
        }

        let name = program.rsplit('/').next().unwrap_or_default();
        if self.run_builtin(name, arguments)? || self.run_child_shell(name, &words[wrappers..]) {
            return Ok(());
        }

        let result = match self.run_text_tool(name, arguments) {
            Some(result) => result,
            None => (self.on_program)(words),
        };
        let (status, output) = match result {
            ProgramResult::Output(output) => (Some(true), output),
            ProgramResult::Failure => (Some(false), String::new()),
            ProgramResult::LeftOut(reason) => {
                self.remark(reason);
                (Some(true), UNKNOWN.into())
            }
            ProgramResult::Unknown => {
                self.remark(&describe_program(name, arguments));
                (None, UNKNOWN.into())
            }
        };

        self.status = status;
        self.output.push_str(&output);
        self.spend(output.len())
    }

    /// Runs the body of a function that `script` has defined, with its own arguments and local
    /// variables.
    fn call_function(&mut self, script: Rc<str>, body: &Statement, arguments: &[String]) -> Flow {
        let outer_arguments = std::mem::replace(&mut self.state.arguments, arguments.to_vec());
        let outer_locals = std::mem::take(&mut self.locals);
        let outer_script = std::mem::replace(&mut self.place.script, script);
        let flow = self.run(body);

        let locals = std::mem::replace(&mut self.locals, outer_locals);
        self.restore(locals);
        self.state.arguments = outer_arguments;
        self.place.script = outer_script;

        match flow {
            Err(Jump::Return) => Ok(()),
            flow => flow,
        }
    }

    /// Follows `sh -c` and mounted scripts. Returns whether the command is one.
    fn run_child_shell(&mut self, name: &str, words: &[String]) -> bool {
        let is_shell = matches!(name, "sh" | "bash" | "ash" | "dash");
        let option_count = words[1..]
            .iter()
            .take_while(|word| word.starts_with('-') || *word == "pipefail")
            .count();
        let (options, rest) = words.split_at(if is_shell { 1 + option_count } else { 0 });
        let has = |letter| {
            options.iter().any(|word| {
                word.starts_with('-') && !word.starts_with("--") && word.contains(letter)
            })
        };
        let Some((first, arguments)) = rest.split_first() else { return false };

        let is_of_shell = |text: &String| {
            text.lines()
                .next()
                .is_none_or(|line| is_shell || !line.starts_with("#!") || line.contains("sh"))
        };
        let script = if has('c') {
            Some(first.clone())
        } else {
            ["", "/usr/local/bin/", "/usr/bin/"]
                .iter()
                .find_map(|folder| self.read_file(&format!("{folder}{first}")))
                .filter(is_of_shell)
        };
        let Some(script) = script else { return false };

        self.in_subshell(|shell| {
            let State { variables, exported, .. } = &mut shell.state;
            variables.retain(|name, _| exported.contains(name) && name != "IFS");

            // After the script of `-c`, the first argument is `$0`.
            let (own_name, arguments) = if has('c') {
                arguments.split_first().unwrap_or((&words[0], &[]))
            } else {
                (first, arguments)
            };
            variables.extend(
                ["0", "BASH_SOURCE"].map(|name| (name.to_owned(), scalar(own_name.clone()))),
            );
            shell.state.arguments = arguments.to_vec();
            shell.state.exits_on_error = has('e');
            shell.run_script((!has('c')).then_some(first), &script)
        });
        true
    }
}

/// Names an unknown program for a remark, with the script that it gets.
fn describe_program(name: &str, arguments: &[String]) -> String {
    // The rest may be the value of a variable.
    let name = name.split([' ', '=', UNKNOWN]).next().unwrap_or_default();
    let name = if name.is_empty() { "a command" } else { name };

    match arguments.first() {
        Some(script) if script.ends_with(".sh") => {
            format!("{name} {}", script.replace(UNKNOWN, "…"))
        }
        _ => name.to_owned(),
    }
}
