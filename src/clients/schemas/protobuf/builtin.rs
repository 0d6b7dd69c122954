//! The files that every schema can import without a reference, as in Confluent's registry:
//! `google/type` and `confluent`. `prost-reflect` has most of `google/protobuf`.

use super::parser;
use prost_reflect::prost_types::descriptor_proto::ExtensionRange;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{DescriptorPool, MessageDescriptor};
use std::sync::LazyLock;

/// What Protobuf 35 has added to the files of `prost-reflect`, which are those of Protobuf 25.
const WELL_KNOWN_ADDITIONS: &str = "
    enum Edition { EDITION_LEGACY = 900; EDITION_2024 = 1001; EDITION_2026 = 1002; \
                                    EDITION_UNSTABLE = 9999; EDITION_MAX = 0x7FFFFFFF; }
    message FieldOptions {
        message FeatureSupport { optional Edition edition_introduced = 1; optional Edition \
                                    edition_deprecated = 2;
            optional string deprecation_warning = 3; optional Edition edition_removed = 4; \
                                    optional string removal_error = 5; }
        optional FeatureSupport feature_support = 22;
    }
    message EnumValueOptions { optional FieldOptions.FeatureSupport feature_support = 4; }
    message FeatureSet {
        enum EnforceNamingStyle { ENFORCE_NAMING_STYLE_UNKNOWN = 0; STYLE2024 = 1; STYLE_LEGACY = \
                                    2; STYLE2026 = 3; }
        message VisibilityFeature { enum DefaultSymbolVisibility {
            DEFAULT_SYMBOL_VISIBILITY_UNKNOWN = 0; EXPORT_ALL = 1; EXPORT_TOP_LEVEL = 2; LOCAL_ALL \
                                    = 3; STRICT = 4; } }
        optional EnforceNamingStyle enforce_naming_style = 7;
        optional VisibilityFeature.DefaultSymbolVisibility default_symbol_visibility = 8;
        extensions 1002 to 9994, 10000;
    }
    enum SymbolVisibility { VISIBILITY_UNSET = 0; VISIBILITY_LOCAL = 1; VISIBILITY_EXPORT = 2; }
    message FileDescriptorProto { repeated string option_dependency = 15; }
    message DescriptorProto { optional SymbolVisibility visibility = 11; }
    message EnumDescriptorProto { optional SymbolVisibility visibility = 6; }
    message Api { optional string edition = 8; }
    message Method { optional string edition = 8; }";

/// The files by name: their imports and declarations.
const BUILTIN_FILES: [(&str, &str, &str); 23] = [
    // The features of single languages change no record, and the parser drops them.
    ("google/protobuf/cpp_features.proto", "", ""),
    ("google/protobuf/go_features.proto", "", ""),
    ("google/protobuf/java_features.proto", "", ""),
    (
        "google/type/calendar_period.proto",
        "",
        "enum CalendarPeriod { CALENDAR_PERIOD_UNSPECIFIED = 0; DAY = 1; WEEK = 2; FORTNIGHT = 3; \
         MONTH = 4; QUARTER = 5; HALF = 6; YEAR = 7; }",
    ),
    (
        "google/type/color.proto",
        "google/protobuf/wrappers.proto",
        "message Color { float red = 1; float green = 2; float blue = 3; \
         google.protobuf.FloatValue alpha = 4; }",
    ),
    (
        "google/type/date.proto",
        "",
        "message Date { int32 year = 1; int32 month = 2; int32 day = 3; }",
    ),
    (
        "google/type/datetime.proto",
        "google/protobuf/duration.proto",
        "message DateTime { int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; \
         int32 minutes = 5; int32 seconds = 6; int32 nanos = 7; oneof time_offset { \
         google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } } message TimeZone { \
         string id = 1; string version = 2; }",
    ),
    (
        "google/type/dayofweek.proto",
        "",
        "enum DayOfWeek { DAY_OF_WEEK_UNSPECIFIED = 0; MONDAY = 1; TUESDAY = 2; WEDNESDAY = 3; \
         THURSDAY = 4; FRIDAY = 5; SATURDAY = 6; SUNDAY = 7; }",
    ),
    ("google/type/decimal.proto", "", "message Decimal { string value = 1; }"),
    (
        "google/type/expr.proto",
        "",
        "message Expr { string expression = 1; string title = 2; string description = 3; string \
         location = 4; }",
    ),
    (
        "google/type/fraction.proto",
        "",
        "message Fraction { int64 numerator = 1; int64 denominator = 2; }",
    ),
    (
        "google/type/interval.proto",
        "google/protobuf/timestamp.proto",
        "message Interval { google.protobuf.Timestamp start_time = 1; google.protobuf.Timestamp \
         end_time = 2; }",
    ),
    (
        "google/type/latlng.proto",
        "",
        "message LatLng { double latitude = 1; double longitude = 2; }",
    ),
    (
        "google/type/localized_text.proto",
        "",
        "message LocalizedText { string text = 1; string language_code = 2; }",
    ),
    (
        "google/type/money.proto",
        "",
        "message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }",
    ),
    (
        "google/type/month.proto",
        "",
        "enum Month { MONTH_UNSPECIFIED = 0; JANUARY = 1; FEBRUARY = 2; MARCH = 3; APRIL = 4; MAY \
         = 5; JUNE = 6; JULY = 7; AUGUST = 8; SEPTEMBER = 9; OCTOBER = 10; NOVEMBER = 11; \
         DECEMBER = 12; }",
    ),
    (
        "google/type/phone_number.proto",
        "",
        "message PhoneNumber { message ShortCode { string region_code = 1; string number = 2; } \
         oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; }",
    ),
    (
        "google/type/postal_address.proto",
        "",
        "message PostalAddress { int32 revision = 1; string region_code = 2; string language_code \
         = 3; string postal_code = 4; string sorting_code = 5; string administrative_area = 6; \
         string locality = 7; string sublocality = 8; repeated string address_lines = 9; repeated \
         string recipients = 10; string organization = 11; }",
    ),
    (
        "google/type/quaternion.proto",
        "",
        "message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }",
    ),
    (
        "google/type/timeofday.proto",
        "",
        "message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = \
         4; }",
    ),
    (
        "confluent/type/decimal.proto",
        "",
        "message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }",
    ),
    (
        "confluent/type/variant.proto",
        "",
        "message Variant { bytes metadata = 1; bytes value = 2; }",
    ),
    (
        "confluent/meta.proto",
        "google/protobuf/descriptor.proto",
        "message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; \
         repeated Rule rules = 4; } message Rule { string name = 1; string doc = 2; string expr = \
         3; string sql = 4; } extend google.protobuf.FileOptions { Meta file_meta = 1088; } \
         extend google.protobuf.MessageOptions { Meta message_meta = 1088; } extend \
         google.protobuf.FieldOptions { Meta field_meta = 1088; } extend \
         google.protobuf.EnumOptions { Meta enum_meta = 1088; } extend \
         google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }",
    ),
];

/// The source of a file.
pub(super) fn builtin_proto_source(name: &str) -> Option<String> {
    let (_, imported, declared) = BUILTIN_FILES.iter().find(|(known, ..)| *known == name)?;
    let package = name.rsplit_once('/').map_or("", |(folder, _)| folder).replace('/', ".");
    let import =
        if imported.is_empty() { String::new() } else { format!("import \"{imported}\"; ") };
    Some(format!("syntax = \"proto3\"; package {package}; {import}{declared}"))
}

/// The files of `google/protobuf`.
pub(super) fn well_known_pool() -> &'static DescriptorPool {
    static POOL: LazyLock<DescriptorPool> = LazyLock::new(|| {
        let additions = parser::parse("", WELL_KNOWN_ADDITIONS).expect("a test parses it").proto;
        let mut files: Vec<FileDescriptorProto> =
            DescriptorPool::global().file_descriptor_protos().cloned().collect();

        for file in &mut files {
            file.source_code_info = None;
            file.message_type.iter_mut().for_each(|message| extend_message(message, &additions));
            if file.name() == "google/protobuf/descriptor.proto" {
                file.enum_type.extend(
                    additions.enum_type.iter().find(|it| it.name() == "SymbolVisibility").cloned(),
                );
            }

            for declared in &mut file.enum_type {
                let added = additions
                    .enum_type
                    .iter()
                    .filter(|it| it.name == declared.name)
                    .flat_map(|it| &it.value);
                let added = added.filter(|it| declared.value.iter().all(|old| old.name != it.name));
                declared.value.extend(added.cloned().collect::<Vec<_>>());
            }
        }

        let mut pool = DescriptorPool::new();
        pool.add_file_descriptor_protos(files).expect("a test resolves them");
        pool
    });
    &POOL
}

/// Adds to a well-known message what `additions` declares under its name.
fn extend_message(message: &mut DescriptorProto, additions: &FileDescriptorProto) {
    if message.name().ends_with("Options") {
        // Google's own options.
        message.extension_range.push(ExtensionRange {
            start: Some(990),
            end: Some(999),
            options: None,
        });
    }

    if let Some(added) = additions.message_type.iter().find(|added| added.name == message.name) {
        message.field.extend_from_slice(&added.field);
        message.nested_type.extend_from_slice(&added.nested_type);
        message.enum_type.extend_from_slice(&added.enum_type);
        message.extension_range.extend_from_slice(&added.extension_range);
    }
}

/// The name of a message of `google.protobuf` without the package. `None`: it is another message,
/// or a schema declares it with other fields.
pub(super) fn well_known_name(message: &MessageDescriptor) -> Option<&str> {
    let name = message.full_name().strip_prefix("google.protobuf.")?;
    let known = well_known_pool().get_message_by_name(message.full_name())?;

    let is_same = message.fields().len() == known.fields().len()
        && message.fields().zip(known.fields()).all(|(one, other)| {
            let one = one.field_descriptor_proto();
            let other = other.field_descriptor_proto();
            (&one.name, one.number, one.label, one.r#type, &one.type_name)
                == (&other.name, other.number, other.label, other.r#type, &other.type_name)
        });
    is_same.then_some(name)
}
