//! Fuzzes the records of publications and rebuilds. The digest of each row is made to fit.
#![no_main]

#[allow(dead_code)]
#[path = "../../../protocol/tests/fuzz_support/texts.rs"]
mod texts;

use publication_protocol::record::Record;
use publication_protocol::record::rebuild::Rebuild;

libfuzzer_sys::fuzz_target!(|text: &str| {
    let row = texts::record_row(text);
    if let Ok(record) = Record::decode(&row) {
        assert_eq!(record.encode(), row, "what is accepted is canonical");
        std::hint::black_box(record.last_dispatch().map(|dispatch| record.statement(dispatch)));
    }
    if let Ok(rebuild) = Rebuild::decode(&row) {
        std::hint::black_box((rebuild.has_begun(), rebuild.mixed_reads_ms(), rebuild.closed_workload()));
        let written = serde_json::to_string(&rebuild).expect("JSON");
        let again = Rebuild::decode(&texts::record_row(&format!("\n{written}")));
        assert_eq!(again, Ok(rebuild), "what is written is read again");
    }
});
