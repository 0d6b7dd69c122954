//! An Avro schema and a record.
#![no_main]

use kafkarium_schemas::SchemaType;

libfuzzer_sys::fuzz_target!(|input: &[u8]| kafkarium_fuzz::check_schema_and_record(
    SchemaType::Avro,
    input
));
