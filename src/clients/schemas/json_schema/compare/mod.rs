//! Checks whether every value of one JSON schema is valid for another. The rules and the names of
//! incompatibilities are those of Confluent's registry: a new field is incompatible if the old
//! schema allowed any other field, because old records can have it with another meaning.
//!
//! This file compares combinations of schemas, and `keywords` the plain schemas in them.
//!
//! Invariant: each pair of subschemas is compared once, unless an assumption about a recursive pair
//! proves wrong.

mod keywords;
mod shape;

use super::JsonSchema;
use super::graph::{ROOT, Subschema};
use super::limits::{COMPARISON_DEPTH, COMPARISON_WORK, on_large_stack};
use crate::{SchemaCompatibilityOptions, SchemaIncompatibility};
use shape::{Part, SchemaView, Shape};
use std::collections::HashMap;
use std::fmt;

/// The most incompatibilities in a report.
const REPORTED_MAX: usize = 100;
/// The work for a pair of schemas, without their keywords.
const STEPS_PER_PAIR: usize = 10;

/// Incompatibilities only for records with fields that no schema names: ignored with
/// `compatibilityPolicy=LENIENT`.
const IGNORED_IF_LENIENT: [&str; 4] = [
    "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
    "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
    "ADDITIONAL_PROPERTIES_REMOVED",
    "ADDITIONAL_PROPERTIES_NARROWED",
];

/// The writer's schema, the reader's, and whether the comparison is exact.
type PairKey = ((*const Subschema, Part), (*const Subschema, Part), bool);

#[derive(Debug, Clone, Copy, PartialEq)]
enum Verdict {
    /// The comparison runs. A recursive reference assumes that the pair is compatible, and sets the
    /// flag.
    Pending {
        is_assumed: bool,
    },
    Compatible,
    Incompatible {
        is_reported: bool,
    },
}

/// How a pair is compared.
#[derive(Debug, Clone, Copy, Default)]
struct Mode {
    /// Only the verdict counts, as for an alternative of `oneOf`.
    is_silent: bool,
    /// Confluent's exceptions do not apply: defaults, the lenient policy, and required names
    /// without a property. Inside `not` or a condition they would accept changes that refuse old
    /// records.
    is_exact: bool,
}

struct JsonCompatChecker<'a> {
    context: SchemaCompatibilityOptions<'a>,
    mode: Mode,
    verdicts: HashMap<PairKey, Verdict>,
    /// The compatible pairs, in the order of their verdicts.
    compatible: Vec<PairKey>,
    /// Whether the current pair is incompatible.
    has_failed: bool,
    incompatibilities: Vec<SchemaIncompatibility>,
    /// The keywords and names that lead to the current pair.
    path: Vec<(&'static str, Option<&'a str>)>,
    depth: usize,
    steps_left: usize,
    /// Why the comparison has ended early.
    cancelled: Option<String>,
}

impl JsonSchema {
    /// Why values of another schema may be invalid for this one. Empty: all are valid.
    pub fn incompatibilities(
        &self,
        writer: &JsonSchema,
        context: SchemaCompatibilityOptions<'_>,
    ) -> Vec<SchemaIncompatibility> {
        let compare = || {
            let old = writer.graph.clone()?;
            let new = self.graph.clone()?;
            let mut checker = JsonCompatChecker {
                context,
                mode: Mode::default(),
                verdicts: HashMap::new(),
                compatible: Vec::new(),
                has_failed: false,
                incompatibilities: Vec::new(),
                path: Vec::new(),
                depth: 0,
                steps_left: COMPARISON_WORK.max,
                cancelled: None,
            };
            checker.compare(SchemaView::new(&old, ROOT), SchemaView::new(&new, ROOT));
            checker.cancelled.map_or(Ok(checker.incompatibilities), Err)
        };

        on_large_stack(compare).and_then(|result| result).unwrap_or_else(|reason| {
            let reason = format!("the schemas cannot be compared: {reason}");
            vec![SchemaIncompatibility { kind: "TYPE_CHANGED", path: "#".to_owned(), reason }]
        })
    }
}

impl<'a> JsonCompatChecker<'a> {
    /// Records an incompatibility of the current pair.
    fn report(&mut self, kind: &'static str, reason: fmt::Arguments<'_>) {
        if self.context.is_lenient && !self.mode.is_exact && IGNORED_IF_LENIENT.contains(&kind) {
            return;
        }

        self.has_failed = true;
        if !self.mode.is_silent && self.incompatibilities.len() < REPORTED_MAX {
            let segments =
                self.path.iter().flat_map(|(keyword, name)| [*keyword].into_iter().chain(*name));
            let path = ["#"].into_iter().chain(segments).collect::<Vec<_>>().join("/");
            self.incompatibilities.push(SchemaIncompatibility {
                kind,
                path,
                reason: reason.to_string(),
            });
        }
    }

    /// Pays for work, and returns whether the comparison goes on.
    fn spend(&mut self, steps: usize) -> bool {
        match self.steps_left.checked_sub(steps) {
            Some(left) => self.steps_left = left,
            None if self.cancelled.is_none() => self.cancelled = Some(COMPARISON_WORK.exceeded()),
            None => {}
        }
        self.cancelled.is_none()
    }

    /// Runs checks below a keyword.
    fn below(
        &mut self,
        keyword: &'static str,
        name: Option<&'a str>,
        check: impl FnOnce(&mut Self),
    ) {
        self.path.push((keyword, name));
        check(self);
        self.path.pop();
    }

    fn compare_below(&mut self, keyword: &'static str, old: SchemaView<'a>, new: SchemaView<'a>) {
        self.below(keyword, None, |checker| checker.compare(old, new));
    }

    /// Whether a pair is compatible, without a report.
    fn is_compatible(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) -> bool {
        self.try_in(Mode { is_silent: true, ..self.mode }, old, new)
    }

    /// Whether each value of one schema is valid for another one, without exceptions and without a
    /// report.
    fn is_subset(&mut self, narrow: SchemaView<'a>, wide: SchemaView<'a>) -> bool {
        self.try_in(Mode { is_silent: true, is_exact: true }, narrow, wide)
    }

    /// Whether a pair is compatible in another mode. The result does not affect the current pair.
    fn try_in(&mut self, mode: Mode, old: SchemaView<'a>, new: SchemaView<'a>) -> bool {
        let outer_mode = std::mem::replace(&mut self.mode, mode);
        let had_failed = std::mem::take(&mut self.has_failed);

        self.compare(old, new);
        let is_compatible = !self.has_failed;

        self.mode = outer_mode;
        self.has_failed = had_failed;
        is_compatible
    }

    /// Compares a pair unless its verdict is known, and sets `has_failed` if it is incompatible.
    fn compare(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        if let Err(reason) = COMPARISON_DEPTH.check(self.depth) {
            self.cancelled = Some(reason);
        }
        if (self.mode.is_silent && self.has_failed) || !self.spend(STEPS_PER_PAIR) {
            self.has_failed = true;
            return;
        }

        let key = (old.identity(), new.identity(), self.mode.is_exact);
        match self.verdicts.get_mut(&key) {
            Some(Verdict::Compatible) => return,
            Some(Verdict::Pending { is_assumed }) => {
                *is_assumed = true;
                return;
            }
            Some(Verdict::Incompatible { is_reported }) if *is_reported || self.mode.is_silent => {
                self.has_failed = true;
                return;
            }
            // A pair that has failed silently is compared again, to report the reasons.
            Some(Verdict::Incompatible { .. }) | None => {}
        }

        self.verdicts.insert(key, Verdict::Pending { is_assumed: false });
        let had_failed = std::mem::take(&mut self.has_failed);
        let known = self.compatible.len();
        self.depth += 1;
        self.compare_shapes(old, new);
        self.depth -= 1;

        if self.has_failed {
            let verdict = Verdict::Incompatible { is_reported: !self.mode.is_silent };
            let previous = self.verdicts.insert(key, verdict);
            if previous == Some(Verdict::Pending { is_assumed: true }) {
                // The verdicts since then can rest on the assumption that this pair is compatible.
                for doubtful in self.compatible.drain(known..) {
                    self.verdicts.remove(&doubtful);
                }
            }
        } else {
            self.verdicts.insert(key, Verdict::Compatible);
            self.compatible.push(key);
        }
        self.has_failed |= had_failed;
    }

    /// Compares a pair by the way in which each schema combines others. An empty arm accepts the
    /// pair.
    fn compare_shapes(&mut self, old: SchemaView<'a>, new: SchemaView<'a>) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        if let Some(reason) = old.node.error.as_ref().or(new.node.error.as_ref()) {
            self.report("TYPE_CHANGED", format_args!("{reason}"));
            return;
        }

        let shapes = (old.shape(), new.shape());
        for shape in [&shapes.0, &shapes.1] {
            if let Shape::Sum(parts, _) | Shape::Product(parts) = shape {
                self.spend(parts.len());
            }
        }

        match shapes {
            (_, Shape::Any) | (Shape::Never, _) => {}
            (Shape::Alias(before), Shape::Alias(after)) => self.compare(before, after),
            (Shape::Alias(before), _) => self.compare(before, new),
            (_, Shape::Alias(after)) => self.compare(old, after),
            (Shape::Sum(_, false), Shape::Sum(_, true)) => {
                self.report(
                    "COMBINED_TYPE_CHANGED",
                    format_args!("{reader} wants exactly one of its schemas to fit"),
                );
            }
            (Shape::Sum(before, _), Shape::Sum(after, _)) => self.compare_sums(&before, &after),
            (Shape::Product(before), Shape::Product(after)) => {
                self.compare_products(&before, &after)
            }
            (_, Shape::Sum(after, _))
                if after.iter().any(|after| self.is_compatible(old, *after)) => {}
            (Shape::Product(before), _)
                if before.iter().any(|before| self.is_compatible(*before, new)) => {}
            (_, Shape::Product(after)) if after.iter().all(|after| self.is_subset(old, *after)) => {
            }
            (Shape::Not(before), Shape::Not(after)) => {
                if !self.is_subset(after, before) {
                    self.report(
                        "NOT_TYPE_EXTENDED",
                        format_args!("{reader} forbids something that {writer} allows"),
                    );
                }
            }
            (Shape::Conditional, Shape::Conditional) => {
                let [(before, after), then, otherwise] = ["if", "then", "else"]
                    .map(|keyword| (old.child_or_any(&[keyword]), new.child_or_any(&[keyword])));

                // The conditions have to be equivalent, so that each value takes the same branch.
                let pairs = [(before, after), (after, before), then, otherwise];
                if !pairs.into_iter().all(|(narrow, wide)| self.is_subset(narrow, wide)) {
                    self.report(
                        "CONDITION_CHANGED",
                        format_args!("{reader} has another condition than {writer}"),
                    );
                }
            }
            (Shape::Plain(before), Shape::Plain(after)) => {
                self.compare_plain((old, before), (new, after))
            }
            _ => self.report(
                "TYPE_CHANGED",
                format_args!("{reader} has another kind of schema here than {writer}"),
            ),
        }
    }

    fn compare_sums(&mut self, before: &[SchemaView<'a>], after: &[SchemaView<'a>]) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        if after.len() < before.len() {
            self.report(
                "SUM_TYPE_NARROWED",
                format_args!("{writer} has more schemas to choose from than {reader}"),
            );
        } else if !self.has_distinct_matches(before, after, |checker, old, new| {
            checker.is_compatible(old, new)
        }) {
            let reason = format_args!("{reader} lacks a schema that {writer} allows");
            self.report("COMBINED_TYPE_SUBSCHEMAS_CHANGED", reason);
        }
    }

    fn compare_products(&mut self, before: &[SchemaView<'a>], after: &[SchemaView<'a>]) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        if after.len() > before.len() {
            self.report(
                "PRODUCT_TYPE_EXTENDED",
                format_args!("{reader} wants more schemas to fit than {writer}"),
            );
        } else if !self.has_distinct_matches(after, before, |checker, new, old| {
            checker.is_compatible(old, new)
        }) {
            self.report(
                "COMBINED_TYPE_SUBSCHEMAS_CHANGED",
                format_args!("{reader} wants what {writer} does not"),
            );
        }
    }

    /// Whether each schema in `few` has its own match in `many`.
    fn has_distinct_matches(
        &mut self,
        few: &[SchemaView<'a>],
        many: &[SchemaView<'a>],
        fits: Fits<'a>,
    ) -> bool {
        let mut steps = 0;
        let mut similar: HashMap<u64, Vec<usize>> = HashMap::new();
        for (index, other) in many.iter().enumerate().rev() {
            similar.entry(other.signature(&mut steps)).or_default().push(index);
        }

        let mut matching = Matching { few, many, fits, holders: vec![None; many.len()], next: 0 };
        for (one, schema) in few.iter().enumerate() {
            // Most alternatives keep their signature or their order, so the first candidate fits.
            let alike = similar.get_mut(&schema.signature(&mut steps)).and_then(Vec::pop);
            if !self.spend(std::mem::take(&mut steps)) {
                return false;
            }

            let is_matched = matching.take_free(self, one, alike)
                || matching.take_held(self, one, &mut vec![false; many.len()]);
            if !is_matched {
                return false;
            }
        }
        true
    }
}

/// Whether a schema of the smaller list matches one of the larger list.
type Fits<'a> = fn(&mut JsonCompatChecker<'a>, SchemaView<'a>, SchemaView<'a>) -> bool;

/// A bipartite matching by Kuhn's algorithm, which compares a pair only when it needs it.
struct Matching<'a, 'lists> {
    few: &'lists [SchemaView<'a>],
    many: &'lists [SchemaView<'a>],
    fits: Fits<'a>,
    /// For each of `many`, its match in `few`.
    holders: Vec<Option<usize>>,
    /// The candidate after the last match.
    next: usize,
}

impl<'a> Matching<'a, '_> {
    /// Matches a schema with one that has no match yet.
    fn take_free(
        &mut self,
        checker: &mut JsonCompatChecker<'a>,
        one: usize,
        first: Option<usize>,
    ) -> bool {
        for other in first.into_iter().chain(self.next..self.many.len()).chain(0..self.next) {
            if !checker.spend(1) {
                break;
            }
            if self.holders[other].is_none()
                && (self.fits)(checker, self.few[one], self.many[other])
            {
                self.holders[other] = Some(one);
                self.next = other + 1;
                return true;
            }
        }
        false
    }

    /// Matches a schema with one whose holder finds another match. The steps limit the depth of the
    /// recursion.
    fn take_held(
        &mut self,
        checker: &mut JsonCompatChecker<'a>,
        one: usize,
        tried: &mut [bool],
    ) -> bool {
        if !checker.spend(self.many.len()) {
            return false;
        }

        for (other, &candidate) in self.many.iter().enumerate() {
            let Some(holder) = self.holders[other] else { continue };
            if tried[other] || !(self.fits)(checker, self.few[one], candidate) {
                continue;
            }

            tried[other] = true;
            if self.take_free(checker, holder, None) || self.take_held(checker, holder, tried) {
                self.holders[other] = Some(one);
                return true;
            }
        }
        false
    }
}
