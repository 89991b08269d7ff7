//! Fuzzes the planning of a backfill from the query of a view.
#![no_main]

libfuzzer_sys::fuzz_target!(|lines: &str| publication_protocol::fuzzing::view(lines));
