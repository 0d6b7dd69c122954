//! The text of a lesson or an incident.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| drop(kafkarium_lessons::parse_lesson("fuzz.md", text)));
