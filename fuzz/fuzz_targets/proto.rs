//! A `.proto` file or its descriptor, and a record.
#![no_main]

use kafkarium_schemas::SchemaType;

libfuzzer_sys::fuzz_target!(|input: &[u8]| kafkarium_fuzz::check_schema_and_record(
    SchemaType::Protobuf,
    input
));
