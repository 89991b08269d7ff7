//! Fuzzes the readers of `publish --file`. The first byte chooses the options, and the rest is the file.
//!
//! It compiles their sources into this program, because an instrumented build of the whole operator takes many times as long.
#![no_main]
#![allow(dead_code, unused_imports)]

#[path = "../../../../src/clickhouse"]
mod clickhouse {
    pub(crate) mod conversion;
    mod value_types;
}
mod loader;

use std::io::{self, Read};

/// A few bytes of zstd can stand for gigabytes, which rightly take long.
const UNPACKED_BYTES_MAX: u64 = 256 << 10;

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let Some((options, content)) = input.split_first() else { return };
    let unpacked = zstd::Decoder::new(content).and_then(|plain| io::copy(&mut plain.take(UNPACKED_BYTES_MAX), &mut io::sink()));
    if unpacked.is_ok_and(|bytes| bytes == UNPACKED_BYTES_MAX) {
        return;
    }
    let stored = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(&stored, content).expect("room for it");
    let has = |bit: u8| options >> bit & 1 == 1;
    let file = loader::File {
        path: stored.path().to_owned(),
        escapes: has(0).then_some(has(1)),
        decimal_comma: has(2).then_some(true),
        day_first: has(2).then_some(true),
        date_separator: None,
        unix_times: Vec::from_iter(has(3).then_some((None, 3))),
        skip_lines: has(4).then_some(1),
        ignored: Vec::from_iter(has(5).then(String::new)),
        nulls: Vec::from_iter(has(6).then(|| "NULL".to_owned())),
        keeps_spaces: has(7),
        has_least_rows: false,
    };
    std::hint::black_box(futures::executor::block_on(loader::load(file)).is_ok());
});
