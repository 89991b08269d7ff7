//! N-5: plain views over the target.

use crate::support::build::{CANDIDATE, TARGET};
use crate::support::facts::{judged, one, says, table};
use publication_protocol::finding::{Finding, Severity};
use publication_protocol::preflight::Definition;

const COLUMNS: &str = "`id` UInt64, `price` Decimal(9, 2) DEFAULT [1, 2][1], `day` Date MATERIALIZED today()";

/// The finding for a view of this engine that reads `from`, when the candidate has these columns.
fn view(engine: &str, from: &str, columns: &str) -> Finding {
    let stored = |name: &str, columns: &str| Definition {
        name: table("db", name),
        engine: "ReplicatedMergeTree".into(),
        create_query: format!("CREATE TABLE db.{name} ({columns}) ENGINE = ReplicatedMergeTree ORDER BY id"),
    };
    one(judged(true, &[], |answer| {
        let create_query = format!("CREATE VIEW db.v AS SELECT * FROM db.{from}");
        answer.members[1].definitions = vec![
            Definition { name: table("db", "v"), engine: engine.into(), create_query },
            stored(TARGET, &format!("{COLUMNS}, `raw` String EPHEMERAL, INDEX i id TYPE minmax")),
            stored(CANDIDATE, columns),
        ];
    }))
}

// proves: N-5
#[test]
fn a_plain_view_does_not_block_when_the_candidate_keeps_every_column() {
    for columns in
        [COLUMNS, "`new` String, day Date, `price` Decimal(9, 2) COMMENT 'net', `id` UInt64 CODEC(ZSTD(1))"]
    {
        let finding = view("View", TARGET, columns);
        assert_eq!((finding.severity, finding.rule), (Severity::Warn, "N-5"), "{columns}");
    }
}

// proves: N-5, B-9
#[test]
fn a_plain_view_blocks_when_a_column_is_dropped_retyped_or_hidden() {
    for (old, new, named) in [
        ("`id`", "`key`", "column id)"),
        ("UInt64", "Nullable(UInt64)", "column id)"),
        ("(9, 2)", "(9, 3)", "column price)"),
        ("DEFAULT", "ALIAS", "column price)"),
        ("DEFAULT", "MATERIALIZED", "column price)"),
        ("MATERIALIZED", "EPHEMERAL", "column day)"),
        (COLUMNS, "`other` UInt8", "column id and 2 more)"),
    ] {
        let finding = view("View", TARGET, &COLUMNS.replace(old, new));
        assert_eq!(finding.severity, Severity::Block, "{new}");
        says(&finding, &["view db.v", named]);
    }
}

// proves: N-5, B-9
#[test]
fn equal_columns_do_not_excuse_other_kinds_of_view_or_a_view_of_the_candidate() {
    for (engine, from) in [("MaterializedView", TARGET), ("WindowView", TARGET), ("View", CANDIDATE)] {
        assert_eq!(view(engine, from, COLUMNS).severity, Severity::Block, "{engine} of {from}");
    }
}
