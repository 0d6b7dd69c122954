//! Estimates the work of `prost-reflect` for a descriptor before it starts: it cannot be
//! interrupted, repeats the name of a message for each member, and compares each field with each
//! range.

use super::super::limits;
use super::uninterpreted_options as options;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};

/// The steps for a field and a range. If the range contains the field, they become an error with
/// two places.
const STEPS_IN_RANGE: usize = 400;
/// The steps for a name that is looked up in a set.
pub(super) const STEPS_PER_LOOKUP: usize = 16;

/// The steps for a schema and its references, for [`limits::PARSING_WORK`].
#[derive(Default)]
pub(super) struct ParsingWork {
    steps: usize,
    /// The length of the current file's name, which each error repeats.
    file_name_bytes: usize,
    defaults: usize,
    enum_values: usize,
    extensions: usize,
    /// The ranges of the extendable message that has the most.
    ranges_max: usize,
}

/// The size of a full name.
#[derive(Clone, Copy)]
struct NameSize {
    bytes: usize,
    parts: usize,
}

impl ParsingWork {
    pub(crate) fn add(&mut self, steps: usize) -> Result<(), String> {
        self.steps = self.steps.saturating_add(steps);
        limits::PARSING_WORK.check(self.steps)
    }

    /// Counts all declarations of a file.
    ///
    /// # Errors
    /// The limit that the file exceeds, together with those before it.
    pub(crate) fn add_file(&mut self, file: &FileDescriptorProto) -> Result<(), String> {
        limits::REFERENCES.check(file.dependency.len().max(file.public_dependency.len()))?;
        self.file_name_bytes = file.name().len();

        let package =
            self.add_name(NameSize { bytes: 0, parts: 0 }, file.package(), options!(file))?;
        file.message_type.iter().try_for_each(|message| self.add_message(package, message, 1))?;
        file.enum_type.iter().try_for_each(|it| self.add_enum(package, it))?;
        file.extension.iter().try_for_each(|field| self.add_field(package, field))?;
        for service in &file.service {
            let scope = self.add_name(package, service.name(), options!(service))?;
            for method in &service.method {
                self.add_name(scope, method.name(), options!(method))?;
            }
        }

        // The default of an enum field is searched among the values, and an extension in the ranges
        // of a message that is not resolved yet.
        let searches = self.defaults.saturating_mul(self.enum_values) / 4;
        let ranges =
            self.extensions.saturating_mul(self.ranges_max).saturating_mul(STEPS_IN_RANGE / 4);
        limits::PARSING_WORK.check(self.steps.saturating_add(searches).saturating_add(ranges))
    }

    /// Counts a declaration. Its type and each of its options is searched in every enclosing scope.
    fn add_name(
        &mut self,
        scope: NameSize,
        name: &str,
        options: &[UninterpretedOption],
    ) -> Result<NameSize, String> {
        let size = NameSize {
            bytes: scope.bytes + name.len() + 1,
            parts: scope.parts + name.split('.').count(),
        };
        limits::NAME_LENGTH.check(size.bytes - 1)?;

        let mut lookups = 1;
        for option in options {
            limits::DECLARATION_DEPTH.check(option.name.len())?;
            lookups += option.name.len();
        }
        self.add((size.bytes * size.parts + self.file_name_bytes).saturating_mul(lookups))?;
        Ok(size)
    }

    fn add_field(&mut self, scope: NameSize, field: &FieldDescriptorProto) -> Result<(), String> {
        self.defaults += usize::from(field.default_value.is_some() && field.type_name.is_some());
        self.extensions += usize::from(field.extendee.is_some());
        let size = self.add_name(scope, field.name(), options!(field))?;
        self.add((field.type_name().len() + field.extendee().len()).saturating_mul(size.parts))
    }

    /// Counts a message and all that it declares. At the top of a file, `depth` is 1.
    fn add_message(
        &mut self,
        scope: NameSize,
        message: &DescriptorProto,
        depth: usize,
    ) -> Result<(), String> {
        // The entry of a map is one level below its field.
        let is_map_entry = message.options.as_ref().is_some_and(|it| it.map_entry());
        limits::DECLARATION_DEPTH.check(if is_map_entry { depth - 1 } else { depth })?;
        let scope = self.add_name(scope, message.name(), options!(message))?;

        let reserved = message
            .reserved_range
            .iter()
            .map(|range| (range.start(), range.end().saturating_sub(1)));
        let extensions = message
            .extension_range
            .iter()
            .map(|range| (range.start(), range.end().saturating_sub(1)));
        let ranges: Vec<(i32, i32)> = reserved.chain(extensions).collect();
        if !message.extension_range.is_empty() {
            self.ranges_max = self.ranges_max.max(ranges.len());
        }
        self.add_ranges(message.field.iter().map(FieldDescriptorProto::number), &ranges)?;
        for range in &message.extension_range {
            self.add_name(scope, "", options!(range))?;
            self.add(range.encoded_len())?;
        }

        for field in message.field.iter().chain(&message.extension) {
            self.add_field(scope, field)?;
        }
        for oneof in &message.oneof_decl {
            self.add_name(scope, oneof.name(), options!(oneof))?;
        }
        message.enum_type.iter().try_for_each(|it| self.add_enum(scope, it))?;
        message.nested_type.iter().try_for_each(|nested| self.add_message(scope, nested, depth + 1))
    }

    fn add_enum(&mut self, scope: NameSize, declared: &EnumDescriptorProto) -> Result<(), String> {
        self.add_name(scope, declared.name(), options!(declared))?;

        let count = declared.value.len();
        self.enum_values += count;
        // Each value is inserted into a sorted list.
        self.add(count.saturating_mul(count) / 64)?;

        let ranges: Vec<(i32, i32)> =
            declared.reserved_range.iter().map(|it| (it.start(), it.end())).collect();
        self.add_ranges(declared.value.iter().map(|value| value.number()), &ranges)?;

        for value in &declared.value {
            self.add_name(scope, value.name(), options!(value))?;
        }
        Ok(())
    }

    /// `ranges` have their first and last numbers.
    fn add_ranges(
        &mut self,
        numbers: impl ExactSizeIterator<Item = i32>,
        ranges: &[(i32, i32)],
    ) -> Result<(), String> {
        self.add(numbers.len().saturating_mul(ranges.len()).saturating_mul(4))?;
        let containing = |number| {
            ranges.iter().filter(|(first, last)| (*first..=*last).contains(&number)).count()
        };
        self.add(
            numbers
                .map(containing)
                .sum::<usize>()
                .saturating_mul(STEPS_IN_RANGE + self.file_name_bytes),
        )
    }
}
