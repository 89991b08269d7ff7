//! Fuzzes the rows of the DDL queue, and the statement in each.
#![no_main]

#[allow(dead_code)]
#[path = "../../../protocol/tests/fuzz_support/texts.rs"]
mod texts;

use publication_protocol::observation::queue::{QueueView, Sought, view};
use publication_protocol::record::Record;
use publication_protocol::sql::parse::parse_statement;
use publication_protocol::verdict::evidence::queue_digest;
use std::sync::LazyLock;

/// The rows of the corpus belong to this record.
static RECORD: LazyLock<Record> = LazyLock::new(|| {
    let text = include_str!("../../../protocol/tests/corpus/record/format2-DISPATCHING");
    Record::decode(&texts::record_row(text)).expect("a record")
});

libfuzzer_sys::fuzz_target!(|text: &str| {
    let dispatch = RECORD.last_dispatch().expect("a dispatch");
    let (statement, inventory) = (&RECORD.statement(dispatch), &RECORD.payload.inventory);
    let sought = Sought { token: &dispatch.token, statement, bound: None, inventory };
    let rows = texts::rows_of(text);
    let reversed = Vec::from_iter(rows.iter().rev().cloned());
    let seen = view(&rows, sought);
    assert_eq!(seen, view(&reversed, sought), "order says nothing");
    assert_eq!(queue_digest(Some(&rows)), queue_digest(Some(&reversed)));
    match seen {
        QueueView::Terminal { receipt, .. } => assert_eq!(receipt.codes.len(), inventory.replicas.len()),
        QueueView::InProgress { hosts, .. } => assert_eq!(hosts.len(), inventory.replicas.len()),
        QueueView::Unknown(_) => {}
    }
    std::hint::black_box(parse_statement(text));
});
