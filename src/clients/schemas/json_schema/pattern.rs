//! The regular expressions of `pattern` and `patternProperties`, in the dialect of ECMA-262.
//!
//! The engine limits one pattern, but neither the memory of all patterns nor the time of all
//! matches. So this module estimates both from the syntax, before anything is compiled or matched.
//!
//! Invariant: a pattern that is not understood, or that exceeds a limit, makes each match an error.

use super::limits::{BACKTRACKING, PATTERN_LENGTH, PATTERN_MEMORY, PATTERNS};
use super::values::abbreviated;
use fancy_regex::{Assertion, Expr, Regex, RegexBuilder};
use jsonschema_regex::{RepeatedClass, Search};
use regex_syntax::hir::{Class, HirKind};
use regex_syntax::utf8::Utf8Sequences;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

/// The most that the cache of one automaton grows to.
pub(super) const DFA_CACHE_BYTES: usize = 64 << 10;
/// The engine does not report how often it backtracks. A match tries these limits in turn, and pays
/// for each in full.
const BACKTRACK_LIMITS: [usize; 3] = [256, 16_384, BACKTRACKING.max];

/// Why a match has no result.
#[derive(Debug)]
pub(super) enum MatchError {
    /// It needs more steps than are left.
    OutOfSteps,
    /// The pattern is not understood, or exceeds a limit.
    Pattern(String),
}

#[derive(Debug)]
pub(super) struct Pattern {
    pub source: String,
    /// The same without the notations that only Annex B of ECMA-262 allows.
    pub strict_source: String,
    matcher: Result<Matcher, String>,
}

#[derive(Debug)]
enum Matcher {
    /// `^X{m,n}$` needs no automaton.
    Counted(RepeatedClass),
    Engine {
        /// In the engine's dialect.
        text: String,
        cost: PatternCost,
        /// One for each of [`BACKTRACK_LIMITS`], compiled when it is needed.
        compiled: Box<[OnceLock<Result<Regex, String>>; 3]>,
    },
}

/// The patterns of one schema, which share the limits.
#[derive(Default)]
pub(super) struct PatternSet {
    patterns: HashMap<(String, bool), Arc<Pattern>>,
    memory_bytes: usize,
}

impl PatternSet {
    /// `is_for_names`: it belongs to `patternProperties`, for which the validator compiles a copy.
    pub(crate) fn add(&mut self, source: &str, is_for_names: bool) -> Arc<Pattern> {
        let key = (source.to_owned(), is_for_names);
        if let Some(known) = self.patterns.get(&key) {
            return Arc::clone(known);
        }

        let strict_source = escape_annex_b(source);
        let copies = if is_for_names { 2 } else { 1 };
        let matcher = self.prepare(&strict_source, copies);
        let pattern = Arc::new(Pattern { source: source.to_owned(), strict_source, matcher });
        self.patterns.insert(key, Arc::clone(&pattern));
        pattern
    }

    fn reserve(&mut self, bytes: usize) -> Result<(), String> {
        self.memory_bytes = self.memory_bytes.saturating_add(bytes);
        PATTERN_MEMORY.check(self.memory_bytes)
    }

    /// Translates a pattern for the engine, and reserves the memory for this many compiled copies.
    /// Fails if it is not understood, or exceeds a limit.
    fn prepare(&mut self, source: &str, copies: usize) -> Result<Matcher, String> {
        PATTERNS.check(self.patterns.len() + 1)?;
        PATTERN_LENGTH.check(source.len())?;
        // The translation reads the pattern again for each of these escapes.
        let passes: usize =
            [r"\c", r"\0", r"\b", r"\k"].iter().map(|escape| source.matches(escape).count()).sum();
        self.reserve(8 * passes * source.len())?;

        let mut text = jsonschema_regex::to_rust_regex(source)
            .map_err(|()| not_understood(source))?
            .into_owned();
        let parse = |text: &str| Expr::parse_tree(text).map_err(|_| not_understood(source));
        let mut estimator = CostEstimator { classes: HashMap::new(), patterns: self };
        let mut cost = estimator.estimate_pattern(&parse(&text)?.expr, source)?;

        match jsonschema_regex::search_form(source, &text) {
            Some(Search::RepeatedClass(class)) => return Ok(Matcher::Counted(class)),
            Some(Search::Collapsed(shorter)) => {
                cost = estimator.estimate_pattern(&parse(&shorter)?.expr, source)?;
                text = shorter;
            }
            None => {}
        }

        // A pattern that backtracks can be compiled once for each limit.
        let copies = copies + if cost.backtracks { BACKTRACK_LIMITS.len() - 1 } else { 0 };
        self.reserve(cost.memory_bytes().saturating_mul(copies))?;
        Ok(Matcher::Engine { text, cost, compiled: Box::default() })
    }
}

impl Pattern {
    /// Why it cannot be used, as far as that is known without a compilation.
    pub(crate) fn early_error(&self) -> Option<String> {
        self.matcher.as_ref().err().cloned()
    }

    /// Why it cannot be used. It compiles the pattern.
    pub(crate) fn error(&self) -> Option<String> {
        let mut steps_left = usize::MAX;
        match self.is_match("", &mut steps_left) {
            Err(MatchError::Pattern(reason)) => Some(reason),
            _ => None,
        }
    }

    /// Whether a part of the text matches. It subtracts its work from `steps_left` first.
    ///
    /// # Errors
    /// Why that is not known.
    pub(crate) fn is_match(&self, text: &str, steps_left: &mut usize) -> Result<bool, MatchError> {
        let mut spend = |steps: usize| -> Result<(), MatchError> {
            *steps_left = steps_left.checked_sub(steps).ok_or(MatchError::OutOfSteps)?;
            Ok(())
        };

        let (translated, cost, compiled) = match &self.matcher {
            Ok(Matcher::Counted(class)) => {
                spend(1 + text.len() / 8)?;
                return Ok(class.is_match(text));
            }
            Ok(Matcher::Engine { text, cost, compiled }) => (text, cost, compiled),
            Err(reason) => return Err(MatchError::Pattern(reason.clone())),
        };

        let scan_steps = 4 + text.len().saturating_mul(cost.active_positions) / 8;
        for (limit, regex) in BACKTRACK_LIMITS.into_iter().zip(compiled.iter()) {
            // After it backtracks, the engine can scan the text again, though it rarely scans much
            // of it.
            spend(if cost.backtracks {
                scan_steps.saturating_add(limit * (1 + text.len() / 256))
            } else {
                scan_steps
            })?;

            let regex = regex.get_or_init(|| {
                let mut builder = RegexBuilder::new(translated);
                builder.backtrack_limit(limit).delegate_size_limit(PATTERN_MEMORY.max);
                builder
                    .delegate_dfa_size_limit(DFA_CACHE_BYTES)
                    .build()
                    .map_err(|_| not_understood(&self.source))
            });
            let regex = regex.as_ref().map_err(|reason| MatchError::Pattern(reason.clone()))?;
            if let Ok(is_match) = regex.is_match(text) {
                return Ok(is_match);
            }
        }
        Err(MatchError::Pattern(BACKTRACKING.exceeded()))
    }
}

/// Escapes the `-` in `[\w-.]`, and a `{` that starts no count. Browsers read both as characters,
/// so schemas have them.
fn escape_annex_b(source: &str) -> String {
    let is_class_escape = |text: &str| {
        [r"\d", r"\D", r"\s", r"\S", r"\w", r"\W"].iter().any(|it| text.starts_with(it))
    };

    let mut strict = String::with_capacity(source.len());
    let mut rest = source;
    let mut previous = "";
    let mut is_in_class = false;
    while let Some(first) = rest.chars().next() {
        // A token is a character, or a backslash with the character after it.
        let escaped = if first == '\\' { rest.chars().nth(1) } else { None };
        let (token, after) = rest.split_at(first.len_utf8() + escaped.map_or(0, char::len_utf8));

        let is_literal = match token {
            "-" => is_in_class && (is_class_escape(previous) || is_class_escape(after)),
            "{" if !is_in_class && !matches!(previous, r"\p" | r"\P" | r"\u" | r"\x") => {
                let end = after
                    .trim_start_matches(|it: char| it.is_ascii_digit() || it == ',' || it == ' ');
                !(after.starts_with(|it: char| it.is_ascii_digit()) && end.starts_with('}'))
            }
            _ => false,
        };

        is_in_class = token == "[" || (is_in_class && token != "]");
        if is_literal {
            strict.push('\\');
        }
        strict.push_str(token);
        rest = after;
        previous = token;
    }
    strict
}

fn not_understood(source: &str) -> String {
    format!("the pattern {} is not a regular expression of ECMA-262", abbreviated(source))
}

/// An estimate for a pattern or a part of it.
#[derive(Debug, Clone, Copy, Default)]
struct PatternCost {
    /// The states of its automaton, which has a copy of `X` for each count of `X{m,n}`.
    states: usize,
    /// How many of its characters and classes can be candidates for one character of the text.
    active_positions: usize,
    /// Its matches can differ in length.
    has_variable_length: bool,
    /// It has a look-around, a backreference or the like.
    backtracks: bool,
}

impl PatternCost {
    /// Two automata, forward and backward, and for a small pattern a table of transitions.
    fn memory_bytes(self) -> usize {
        self.states
            .saturating_mul(32)
            .saturating_add(16_000 + self.states.saturating_mul(128).min(1 << 20))
    }

    fn add(&mut self, other: PatternCost) {
        self.states = self.states.saturating_add(other.states);
        self.active_positions = self.active_positions.saturating_add(other.active_positions);
        self.has_variable_length |= other.has_variable_length;
        self.backtracks |= other.backtracks;
    }
}

struct CostEstimator<'a> {
    /// The states of each class of characters, by its text and whether it ignores case.
    classes: HashMap<(String, bool), usize>,
    patterns: &'a mut PatternSet,
}

impl CostEstimator<'_> {
    fn estimate_pattern(&mut self, pattern: &Expr, source: &str) -> Result<PatternCost, String> {
        // Not ECMA-262. The engine copies the called group for each call, which can take
        // exponential memory.
        if pattern.has_descendant_or_self(|part| matches!(part, Expr::SubroutineCall(_))) {
            return Err(not_understood(source));
        }

        let is_anchored =
            matches!(pattern.children_iter().next(), Some(Expr::Assertion(Assertion::StartText)));
        self.estimate(pattern, is_anchored && matches!(pattern, Expr::Concat(_)))
    }

    /// Estimates the cost of a part of a pattern. With `has_fixed_start`, the part can start at
    /// only one place in the text.
    fn estimate(&mut self, part: &Expr, has_fixed_start: bool) -> Result<PatternCost, String> {
        let leaf =
            |states: usize| PatternCost { states, active_positions: 1, ..PatternCost::default() };

        Ok(match part {
            Expr::Literal { val, casei } => leaf(val.len() * if *casei { 4 } else { 1 }),
            Expr::Any { .. } => leaf(30),
            Expr::Delegate { inner, casei } => leaf(self.class_states(inner, *casei)?),
            Expr::Empty | Expr::Assertion(Assertion::StartText | Assertion::EndText) => leaf(1),
            Expr::Repeat { child, lo, hi, .. } => {
                let mut cost = self.estimate(child, false)?;
                let copies = if *hi == usize::MAX { *lo } else { *hi }.max(1);
                cost.states = cost.states.saturating_add(1).saturating_mul(copies);
                if !has_fixed_start || cost.has_variable_length {
                    cost.active_positions = cost.active_positions.saturating_mul(copies);
                }
                cost.has_variable_length |= lo != hi;
                cost
            }
            _ => {
                let backtracks = !matches!(part, Expr::Concat(_) | Expr::Alt(_) | Expr::Group(_));
                let mut cost =
                    PatternCost { states: if backtracks { 50 } else { 2 }, backtracks, ..leaf(0) };
                for child in part.children_iter() {
                    let follows_variable =
                        matches!(part, Expr::Concat(_)) && cost.has_variable_length;
                    cost.add(self.estimate(child, has_fixed_start && !follows_variable)?);
                }
                cost.has_variable_length |= backtracks || matches!(part, Expr::Alt(_));
                cost
            }
        })
    }

    /// One state for each range of bytes in the UTF-8 of a class. It reserves the memory of the
    /// class itself.
    fn class_states(&mut self, class: &str, ignores_case: bool) -> Result<usize, String> {
        let key = (class.to_owned(), ignores_case);
        let states = *self.classes.entry(key).or_insert_with(|| {
            let parsed = regex_syntax::parse(class);
            let Ok(HirKind::Class(Class::Unicode(ranges))) = parsed.as_ref().map(|hir| hir.kind())
            else {
                return 4;
            };

            // Case folding reads the whole table of Unicode.
            let folded = if ignores_case && !ranges.is_ascii() { 20_000 } else { 0 };
            let sequences =
                ranges.iter().flat_map(|range| Utf8Sequences::new(range.start(), range.end()));
            folded + sequences.map(|sequence| sequence.len()).sum::<usize>()
        });

        self.patterns.reserve(8 * states)?;
        Ok(states)
    }
}
