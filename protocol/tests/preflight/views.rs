//! B-9, N-5, N-9: what the candidate would do to the target's dependents.

use crate::support::build::{CANDIDATE, TARGET};
use crate::support::facts::{judged, one, says, table};
use publication_protocol::admission::preflight::aftermath::readers_of;
use publication_protocol::admission::preflight::{ConfiguredDictionary, Definition, DependentKind};
use publication_protocol::types::finding::{Finding, Severity};

const COLUMNS: &str = "`id` UInt32, `price` Decimal(9, 2) DEFAULT [1, 2][1], `day` Date MATERIALIZED today()";
const EVERY_KIND: &[DependentKind] = &[
    DependentKind::View,
    DependentKind::MaterializedView,
    DependentKind::Dictionary,
    DependentKind::RowPolicy,
];

fn define(engine: &str, name: &str, text: &str) -> Definition {
    let create_query = match engine {
        "RowPolicy" => text.to_owned(),
        "MaterializedView" => format!("CREATE MATERIALIZED VIEW db.{name} {text}"),
        _ => format!("CREATE TABLE db.{name} {text}"),
    };
    Definition { name: table("db", name), engine: engine.into(), create_query }
}

/// The findings for this dependent, when the candidate has `new` for `old` in its columns.
fn found(accepted: &[DependentKind], (engine, text): (&str, &str), (old, new): (&str, &str)) -> Vec<Finding> {
    let stored =
        |engine: &str, name, columns: &str| define(engine, name, &format!("({columns}) ENGINE = {engine}"));
    judged(true, accepted, |answer| {
        answer.replicas[1].definitions = vec![
            define(engine, "v", text),
            stored(
                "ReplacingMergeTree",
                TARGET,
                &format!("{COLUMNS}, `raw` String EPHEMERAL, INDEX i id TYPE minmax"),
            ),
            stored("ReplicatedMergeTree", CANDIDATE, &COLUMNS.replace(old, new)),
        ];
    })
}

fn blocks(dependent: (&str, &str), change: (&str, &str)) -> bool {
    found(EVERY_KIND, dependent, change).iter().any(|finding| finding.severity == Severity::Block)
}

const STAR: (&str, &str) = ("View", "(`id` UInt32, `price` Decimal(9, 2)) AS SELECT * FROM db.t");
const RENAMED: (&str, &str) = ("`price`", "`cost`");
const NOTHING: (&str, &str) = ("`id`", "`id`");

// proves: N-5
#[test]
fn a_plain_view_that_keeps_working_needs_no_acceptance() {
    let moved = "`new` String, day Date, `price` Decimal(9, 2) COMMENT 'net', `id` UInt32 CODEC(ZSTD(1))";
    for change in [NOTHING, (COLUMNS, moved), ("`day`", "`night`")] {
        let finding = one(found(&[], STAR, change));
        assert_eq!((finding.severity, finding.rule), (Severity::Warn, "N-5"), "{change:?}");
    }
    for other in
        [("MaterializedView", STAR.1), ("WindowView", STAR.1), ("View", "AS SELECT 1 FROM db.t__pub_1")]
    {
        assert_eq!(one(found(&[], other, NOTHING)).severity, Severity::Block, "{other:?}");
    }
}

// proves: N-5, B-9
#[test]
fn a_column_that_is_dropped_retyped_or_hidden_blocks_although_the_kind_is_accepted() {
    for (old, new, named) in [
        ("`id`", "`key`", "column id)"),
        ("UInt32", "Nullable(UInt32)", "column id)"),
        ("UInt32", "Int32", "column id)"),
        ("(9, 2)", "(9, 3)", "column price)"),
        ("DEFAULT", "ALIAS", "column price)"),
        ("DEFAULT", "MATERIALIZED", "column price)"),
        (COLUMNS, "`other` UInt8", "column id and 1 more)"),
    ] {
        let finding = one(found(EVERY_KIND, STAR, (old, new)));
        assert_eq!(finding.severity, Severity::Block, "{new}");
        says(&finding, &["view db.v", named]);
    }
}

// proves: N-5, P-4
#[test]
fn only_a_dependent_that_uses_the_column_is_broken() {
    let source = |source: &str| format!("(`id` UInt32) PRIMARY KEY id SOURCE(CLICKHOUSE({source}))");
    for (engine, text, uses) in [
        ("View", "(`id` UInt32) AS SELECT id FROM db.t", false),
        ("View", "(`id` UInt32) AS SELECT id FROM db.t WHERE t.price > 0", true),
        ("View", "(`price` UInt32) AS SELECT id * 2 AS price, count(*) FROM db.t", false),
        ("View", "(`id` UInt32) AS WITH s AS (SELECT * FROM db.t) SELECT id FROM s", false),
        ("View", "(`id` UInt32) AS SELECT * EXCEPT price FROM db.t", false),
        ("View", "(`h` UInt64) AS SELECT cityHash64(*) AS h FROM db.t", true),
        ("View", "(`id` UInt32) AS SELECT id FROM (SELECT DISTINCT * FROM db.t)", true),
        ("View", "(`x` UInt32) AS SELECT x FROM db.u WHERE (x, y) IN (SELECT * FROM db.t)", true),
        ("View", "(`x` UInt32) AS SELECT COLUMNS('^p') FROM db.t", true),
        ("View", "(`b.price` UInt32) AS SELECT * FROM db.u AS a, db.t AS b", true),
        ("View", "AS SELECT * FROM db.t WHERE id = {id:UInt32}", true),
        ("View", "(`price` Int8) AS SELECT * FROM merge('db', '^t$')", true),
        ("MaterializedView", "TO db.u (`n` UInt32) AS SELECT sum(price) AS n FROM db.t", true),
        ("MaterializedView", "TO db.t (`price` UInt32) AS SELECT 1 AS price FROM db.u", true),
        ("MaterializedView", "TO db.t (`id` UInt32) AS SELECT price AS id FROM db.u", false),
        ("Dictionary", &source("TABLE 't'"), false),
        ("Dictionary", &source("TABLE 't' UPDATE_FIELD price"), true),
        ("Dictionary", &source("TABLE 't' WHERE 'price > 0'"), true),
        ("Dictionary", &source("QUERY 'select id from db.t where price > 0'"), true),
        ("Buffer", "(`price` Int8) ENGINE = Buffer('db', 't', 1)", true),
        ("Buffer", "(`price` Int8) ENGINE = Buffer('db', 'u', 1)", false),
        ("Merge", "(`price` Int8) ENGINE = Merge('db', '^t$')", true),
        ("StorageProxy", "(`price` Int8) AS remote('h', 'db.t')", true),
        ("RowPolicy", "price > ?", true),
        ("RowPolicy", "id IN (?..)", false),
    ] {
        assert_eq!(blocks((engine, text), RENAMED), uses, "{text}");
        assert!(!blocks((engine, text), NOTHING), "{text}");
    }
}

// proves: N-5, P-4
#[test]
fn a_type_may_change_if_no_value_is_lost_on_its_way() {
    let reader = |own| format!("(`id` {own}) ENGINE = Distributed('c', 'db', 't')");
    let writer = "TO db.t (`id` UInt32) AS SELECT id FROM db.u";
    for (engine, text, new, loses) in [
        ("Distributed", reader("UInt32").as_str(), "UInt64", true),
        ("Distributed", &reader("UInt64"), "UInt64", false),
        ("Distributed", &reader("UInt32"), "LowCardinality(UInt16)", false),
        ("MaterializedView", writer, "Nullable(Int64)", false),
        ("MaterializedView", writer, "UInt16", true),
        ("MaterializedView", writer, "UInt32 MATERIALIZED 1", true),
        ("RowPolicy", "id > ?", "UInt64", false),
        ("RowPolicy", "id > ?", "String", true),
    ] {
        assert_eq!(blocks((engine, text), ("UInt32", new)), loses, "{text} with {new}");
    }
}

// proves: B-9, N-5
#[test]
fn other_ways_to_break_a_dependent_cannot_be_accepted_either() {
    for (engine, text, said) in [
        ("View", "(`id` UInt32) AS SELECT id FROM db.t FINAL", "an engine without FINAL"),
        (
            "View",
            "(`id` UInt32) AS SELECT * FROM db.t UNION ALL SELECT * FROM db.u",
            "adds or moves a column",
        ),
        ("MaterializedView", "REFRESH EVERY 1 DAY TO db.t (`id` UInt32) AS SELECT 1", "overwrites t at each"),
        (
            "MaterializedView",
            "REFRESH EVERY 1 DAY DEPENDS ON append.append TO db.t (`id` UInt32) AS SELECT 1",
            "overwrites t at each",
        ),
        (
            "MaterializedView",
            "REFRESH EVERY 1 DAY APPEND INCREMENTAL TO db.u (`id` UInt32) AS SELECT id FROM db.t",
            "would skip or repeat rows",
        ),
        (
            "MaterializedView",
            "REFRESH EVERY 1 DAY APPEND INCREMENTAL (`id` UInt32) ENGINE = Log AS SELECT id FROM db.t",
            "would skip or repeat rows",
        ),
        ("MaterializedView", "TO db.t__pub_1 (`id` UInt32) AS SELECT 1", "writes to t__pub_1"),
    ] {
        let finding = one(found(EVERY_KIND, (engine, text), ("`id`", "`new` Int8, `id`")));
        assert_eq!(finding.severity, Severity::Block, "{text}");
        says(&finding, &[said]);
    }
}

// proves: B-9
#[test]
fn a_pattern_that_matches_our_names_is_refused_with_one_that_does_not() {
    let merge = |arguments: &str| {
        found(EVERY_KIND, ("Merge", &format!("(`id` UInt32) ENGINE = Merge({arguments})")), NOTHING)
    };
    for arguments in [
        "'db', '^t'",
        "'db', '^t_'",
        "'db', '.*'",
        "'db', ''",
        "'db', '^u|^t'",
        "'db', 'retired'",
        "'db', '__part_'",
        "'db', '_fix_'",
        "'db', 'b_1$'",
        r"'db', '\\d{6}$'",
        "REGEXP('^d'), '^t'",
    ] {
        let finding = one(merge(arguments));
        assert_eq!(finding.severity, Severity::Block, "{arguments}");
        let safe = finding.message.split("the pattern ").nth(1).and_then(|rest| rest.split(" would").next());
        assert_eq!(merge(&format!("'db', {}", safe.unwrap_or_default())), [], "{}", finding.message);
    }
    for arguments in ["'db', '^t$'", "'db2', '^t'", "REGEXP('^x'), '^t'", "'db', '^u'"] {
        assert_eq!(merge(arguments), [], "{arguments}");
    }
    assert_eq!(one(merge("'db', concat('^', 't')")).severity, Severity::Block);
}

// proves: N-9
#[test]
fn a_dictionary_comes_after_everything_that_it_reads() {
    let dictionary =
        |name, source: &str| define("Dictionary", name, &format!("(`id` Int8) SOURCE(CLICKHOUSE({source}))"));
    let definitions = [
        dictionary("last", "TABLE 'joined'"),
        define("View", "joined", "AS SELECT dictGet('db.first', 'x', id) FROM db.t"),
        dictionary("first", "TABLE 'all'"),
        define("Distributed", "all", "(`id` Int8) ENGINE = Distributed('c', 'db', 't')"),
        define("MaterializedView", "copy", "(`id` Int8) AS SELECT id FROM db.t"),
        dictionary("of_copy", "TABLE 'copy'"),
    ];
    let configured = [ConfiguredDictionary { name: "xml".into(), source: "ClickHouse: db.last".into() }];
    let found = readers_of(&table("db", TARGET), &definitions, &configured);
    let names: Vec<&str> = found.iter().map(|name| name.table.as_str()).collect();
    assert_eq!(names, ["t", "all", "first", "joined", "last", "xml"]);
}
