//! Checks whether a schema can read the records of another one. The rules and the names of
//! incompatibilities are those of Java's `SchemaCompatibility`.
//!
//! Invariant: each pair of named types is compared once, also in recursive records. Work and depth
//! are limited.

use super::super::limits::{self, SchemaLimit};
use super::super::{SchemaCompatibilityOptions, SchemaIncompatibility};
use super::{AvroField, AvroNamedKind, AvroSchema, AvroType};
use std::collections::HashMap;
use std::collections::hash_map::Entry;

/// What a named type adds to the depth, besides the level of every type.
const NAMED_TYPE_LEVELS: usize = 2;

/// A reader's and a writer's type.
type ReaderWriterTypes<'a> = (&'a AvroType, &'a AvroType);

/// The types of a reader's union by the names that they can read: full names, simple names and
/// aliases. Types without a name have the empty one.
type UnionIndex<'a> = HashMap<&'a str, Vec<&'a AvroType>>;

struct AvroCompatChecker<'a> {
    reader: &'a AvroSchema,
    writer: &'a AvroSchema,
    context: SchemaCompatibilityOptions<'a>,
    /// Pairs of named types that were compared, or are being compared, with the first
    /// incompatibility.
    visited: HashMap<(usize, usize), Option<SchemaIncompatibility>>,
    incompatibilities: Vec<SchemaIncompatibility>,
    /// The reader's unions, by their addresses.
    unions: HashMap<*const AvroType, UnionIndex<'a>>,
    depth: usize,
    work: usize,
    /// The limit that has ended the comparison.
    exceeded: Option<SchemaLimit>,
}

impl AvroSchema {
    /// Why records of another schema cannot be read with this one. Empty: they can.
    pub fn incompatibilities(
        &self,
        writer: &AvroSchema,
        context: SchemaCompatibilityOptions<'_>,
    ) -> Vec<SchemaIncompatibility> {
        let mut checker = AvroCompatChecker {
            reader: self,
            writer,
            context,
            visited: HashMap::new(),
            incompatibilities: Vec::new(),
            unions: HashMap::new(),
            depth: 0,
            work: 0,
            exceeded: None,
        };

        checker.compare((&self.root, &writer.root), "");
        match checker.exceeded {
            Some(limit) => vec![limit.to_incompatibility()],
            None => checker.incompatibilities,
        }
    }
}

/// The type that encodes a logical type.
fn underlying_type(kind: &AvroType) -> &AvroType {
    if let AvroType::Logical(meaning) = kind { meaning.underlying_type() } else { kind }
}

/// A name without its namespace.
fn simple_name(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

fn index_union<'a>(schema: &'a AvroSchema, branches: &'a [AvroType]) -> UnionIndex<'a> {
    let mut index = UnionIndex::new();
    for branch in branches {
        let AvroType::Named(named) = branch else {
            index.entry("").or_default().push(branch);
            continue;
        };

        let named = schema.named_type(*named);
        let names = [named.name.as_str(), simple_name(&named.name)];
        for name in names.into_iter().chain(named.aliases.iter().map(String::as_str)) {
            index.entry(name).or_default().push(branch);
        }
    }
    index
}

impl<'a> AvroCompatChecker<'a> {
    fn add_incompatibility(&mut self, kind: &'static str, at: &str, reason: String) {
        let at = if at.is_empty() { "/" } else { at };
        if self.add_work(at.len() + reason.len()) {
            self.incompatibilities.push(SchemaIncompatibility {
                kind,
                path: at.to_owned(),
                reason,
            });
        }
    }

    /// Counts steps. False: a limit has ended the comparison.
    fn add_work(&mut self, steps: usize) -> bool {
        self.work += steps;
        if self.work > limits::COMPARISON_WORK.max {
            self.exceeded = Some(limits::COMPARISON_WORK);
        } else if self.depth > limits::COMPARISON_DEPTH.max {
            self.exceeded = Some(limits::COMPARISON_DEPTH);
        }
        self.exceeded.is_none()
    }

    /// Whether a type of the reader's union reads a type that is no union. It tries only those with
    /// a matching name.
    fn union_reads(&mut self, branches: &'a [AvroType], writer: &'a AvroType) -> bool {
        let reader = self.reader;
        if let Entry::Vacant(entry) = self.unions.entry(branches.as_ptr()) {
            self.work += entry.insert(index_union(reader, branches)).len();
        }

        let names = match writer {
            AvroType::Named(index) => {
                let name = self.writer.named_type(*index).name.as_str();
                vec![name, simple_name(name)]
            }
            _ => vec![""],
        };

        for name in names {
            // Each candidate is looked up again, because its comparison can add to `unions`.
            for position in 0.. {
                let found =
                    self.unions[&branches.as_ptr()].get(name).and_then(|found| found.get(position));
                let Some(&branch) = found else { break };
                if self.is_compatible((branch, writer)) {
                    return true;
                }
            }
        }
        false
    }

    /// Whether a pair is compatible, without a report.
    fn is_compatible(&mut self, pair: ReaderWriterTypes<'a>) -> bool {
        let before = self.incompatibilities.len();
        self.compare(pair, "");
        let fits = self.incompatibilities.len() == before;
        self.incompatibilities.truncate(before);
        fits
    }

    fn compare(&mut self, pair: ReaderWriterTypes<'a>, at: &str) {
        self.depth += 1;
        if self.add_work(1) {
            self.compare_types(pair, at);
        }
        self.depth -= 1;
    }

    /// Reports each part of the writer's type that the reader's cannot read. `at` is the path of
    /// the pair in the reader's schema.
    fn compare_types(&mut self, (reader, writer): ReaderWriterTypes<'a>, at: &str) {
        match (underlying_type(reader), underlying_type(writer)) {
            (reader @ AvroType::Union(_), AvroType::Union(branches)) => {
                for (index, branch) in branches.iter().enumerate() {
                    if !self.is_compatible((reader, branch)) {
                        self.report_missing_branch(branch, &format!("{at}/{index}"));
                    }
                }
            }
            (reader, AvroType::Union(branches)) => {
                branches.iter().for_each(|branch| self.compare((reader, branch), at))
            }
            (AvroType::Union(branches), writer) => {
                if !self.union_reads(branches, writer) {
                    self.report_missing_branch(writer, at);
                }
            }
            (AvroType::Array(reader), AvroType::Array(writer)) => {
                self.compare((reader, writer), &format!("{at}/items"))
            }
            (AvroType::Map(reader), AvroType::Map(writer)) => {
                self.compare((reader, writer), &format!("{at}/values"))
            }
            (AvroType::Named(reader), AvroType::Named(writer)) => {
                self.compare_named(*reader, *writer, at)
            }

            // The promotions that the specification allows.
            (AvroType::Long, AvroType::Int)
            | (AvroType::Float, AvroType::Int | AvroType::Long)
            | (AvroType::Double, AvroType::Int | AvroType::Long | AvroType::Float)
            | (AvroType::Bytes, AvroType::String)
            | (AvroType::String, AvroType::Bytes) => {}
            (reader, writer) if reader == writer => {}
            (reader, writer) => self.report_type_mismatch(reader, writer, at),
        }
    }

    fn report_missing_branch(&mut self, branch: &AvroType, at: &str) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        let branch = self.writer.type_name(branch);
        self.add_incompatibility(
            "MISSING_UNION_BRANCH",
            at,
            format!("{writer} may have {branch} here, and no type of {reader} reads that"),
        );
    }

    fn report_type_mismatch(&mut self, read: &AvroType, written: &AvroType, at: &str) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        let read = self.reader.type_name(read);
        let written = self.writer.type_name(written);
        self.add_incompatibility(
            "TYPE_MISMATCH",
            at,
            format!("{writer} has {written} here, which {reader} cannot read as {read}"),
        );
    }

    /// Compares two types with names, once.
    fn compare_named(&mut self, reader: usize, writer: usize, at: &str) {
        let pair = (reader, writer);
        if let Some(seen) = self.visited.get(&pair) {
            self.work += seen.as_ref().map_or(0, |seen| seen.path.len() + seen.reason.len());
            self.incompatibilities.extend(seen.clone());
            return;
        }

        self.visited.insert(pair, None);
        let before = self.incompatibilities.len();
        self.depth += NAMED_TYPE_LEVELS;
        self.compare_definitions(pair, at);
        self.depth -= NAMED_TYPE_LEVELS;

        let first = self.incompatibilities.get(before).cloned();
        self.work += first.as_ref().map_or(0, |first| first.path.len() + first.reason.len());
        self.visited.insert(pair, first);
    }

    /// Compares two named types, given by their indexes: their kinds, their names, and their
    /// fields, symbols or sizes.
    fn compare_definitions(&mut self, (read, written): (usize, usize), at: &str) {
        let one = self.reader.named_type(read);
        let other = self.writer.named_type(written);
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        if std::mem::discriminant(&one.kind) != std::mem::discriminant(&other.kind) {
            self.report_type_mismatch(&AvroType::Named(read), &AvroType::Named(written), at);
            return;
        }

        self.work += one.aliases.len() + one.positions.len() + other.positions.len();
        if simple_name(&one.name) != simple_name(&other.name) && !one.aliases.contains(&other.name)
        {
            let reason = format!(
                "{writer} calls this {}, and {reader} {}, without an alias",
                other.name, one.name
            );
            self.add_incompatibility("NAME_MISMATCH", &format!("{at}/name"), reason);
        }

        match (&one.kind, &other.kind) {
            (AvroNamedKind::Record(read), AvroNamedKind::Record(written)) => {
                self.compare_fields(read, written, at)
            }
            (
                AvroNamedKind::Enum { default: None, .. },
                AvroNamedKind::Enum { symbols: written, .. },
            ) => {
                let missing: Vec<&str> = written
                    .iter()
                    .filter(|symbol| !one.positions.contains_key(*symbol))
                    .map(String::as_str)
                    .collect();
                if !missing.is_empty() {
                    let reason = format!(
                        "{reader} has no {}, which {writer} has, and no default",
                        missing.join(", ")
                    );
                    self.add_incompatibility(
                        "MISSING_ENUM_SYMBOLS",
                        &format!("{at}/symbols"),
                        reason,
                    );
                }
            }
            (AvroNamedKind::Fixed { size, .. }, AvroNamedKind::Fixed { size: written, .. })
                if size != written =>
            {
                let reason = format!("{writer} has {written} bytes here, and {reader} {size}");
                self.add_incompatibility("FIXED_SIZE_MISMATCH", &format!("{at}/size"), reason);
            }
            _ => {}
        }
    }

    /// Compares each field of the reader with the writer's field of its name or of an alias. If the
    /// writer has none, the field needs a default.
    fn compare_fields(&mut self, read: &'a [AvroField], written: &'a [AvroField], at: &str) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        let by_name: HashMap<&str, &AvroField> =
            written.iter().map(|field| (field.name.as_str(), field)).collect();

        for (index, field) in read.iter().enumerate() {
            if !self.add_work(field.aliases.len()) {
                return;
            }

            let names = std::iter::once(&field.name).chain(&field.aliases);
            match names.filter_map(|name| by_name.get(name.as_str())).next() {
                Some(written) => {
                    self.compare((&field.kind, &written.kind), &format!("{at}/fields/{index}/type"))
                }
                None if field.default.is_some() => {}
                None => {
                    let reason = format!(
                        "{reader} requires the field {}, which {writer} lacks, and has no default \
                         for it",
                        field.name
                    );
                    self.add_incompatibility(
                        "READER_FIELD_MISSING_DEFAULT_VALUE",
                        &format!("{at}/fields/{index}"),
                        reason,
                    );
                }
            }
        }
    }
}
