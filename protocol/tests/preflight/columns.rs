//! N-5, P-4, Y-9: which columns a dependent uses, and which changes to them it survives.

use crate::support::build::{CANDIDATE, TARGET, admissible, names};
use crate::support::facts::{one, says, table, unobstructed};
use publication_protocol::admission::Terms;
use publication_protocol::admission::preflight::{Accepted, Definition, Subject};
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RowExpectation;

/// An engine, and the text that follows the name in its CREATE statement.
type Dependent<'a> = (&'a str, &'a str);

/// The findings for a dependent, given the texts that follow the names of target and candidate.
fn found(terms: &Terms, (engine, text): Dependent<'_>, [old, new]: [&str; 2]) -> Vec<Finding> {
    let define = |engine: &str, name: &str, text: &str| {
        let kind = if engine == "MaterializedView" { "MATERIALIZED VIEW" } else { "TABLE" };
        let create_query = format!("CREATE {kind} db.{name} {text}");
        Definition { name: table("db", name), engine: engine.into(), create_query }
    };
    let mut answer = unobstructed(2, true);
    answer.replicas[1].definitions = vec![
        define(engine, "v", text),
        define("MergeTree", TARGET, old),
        define("MergeTree", CANDIDATE, new),
    ];
    let subject = Subject::seen(&names(), false, &admissible(2)).expect("one inventory");
    subject.under(RowExpectation::Exact(10), terms).judge(&names(), &Accepted::default(), &answer)
}

/// The rule under which the dependent would break.
fn broken(terms: &Terms, dependent: Dependent<'_>, tables: [&str; 2]) -> Option<&'static str> {
    found(terms, dependent, tables).iter().find(|it| it.message.contains("would break")).map(|it| it.rule)
}

fn breaks(dependent: Dependent<'_>, tables: [&str; 2]) -> bool {
    broken(&Terms::default(), dependent, tables).is_some()
}

/// The candidate keeps only `id`. A server may print a column's name without quotes.
const SHRUNK: [&str; 2] =
    ["(id UInt32, price Int8, day Date, `n.a` Array(Int8), raw String EPHEMERAL)", "(id UInt32)"];

// proves: N-5
#[test]
fn a_view_breaks_only_if_a_name_in_its_query_stands_for_a_lost_column() {
    for (query, uses) in [
        ("SELECT price FROM db.t", true),
        ("SELECT n.a FROM db.t", true),
        ("SELECT `n.a` FROM db.t", true),
        ("SELECT a FROM db.t, db.u", false),
        ("SELECT x FROM db.t ARRAY JOIN n.a AS x", true),
        ("SELECT id FROM db.t INNER JOIN db.price USING (id)", false),
        ("SELECT day(now()) AS x FROM db.t", false),
        // No query can read an EPHEMERAL column, so this one is the other table's.
        ("SELECT raw FROM db.t, db.u", false),
        ("SELECT * EXCEPT (price, day, `n.a`) FROM db.t", false),
        ("SELECT * EXCEPT (price, day, `n.a`), price AS x FROM db.t", true),
        ("SELECT (SELECT 1) AS x, cityHash64(*) AS id FROM db.t", true),
    ] {
        let view = format!("(`id` UInt32, `x` Int8) AS {query}");
        assert_eq!(breaks(("View", &view), SHRUNK), uses, "{query}");
    }
}

// proves: N-5, B-9
#[test]
fn a_dictionary_breaks_only_if_its_source_is_the_target() {
    for (source, reads) in [
        ("TABLE 't'", true),
        ("DB 'db' QUERY 'SELECT id, price FROM t'", true),
        ("DB 'db' QUERY 'SELECT id, price FROM u JOIN t USING id'", true),
        ("DB 'db' QUERY 'SELECT id, price, t FROM u'", false),
        ("DB 'other' QUERY 'SELECT id, price FROM t'", false),
        ("QUERY 'SELECT id, price FROM t'", false),
    ] {
        let text = format!("(`id` UInt32, `price` Int8) PRIMARY KEY id SOURCE(CLICKHOUSE({source}))");
        assert_eq!(breaks(("Dictionary", &text), SHRUNK), reads, "{source}");
    }
}

// proves: N-5, B-9
#[test]
fn a_merge_table_breaks_only_if_both_of_its_arguments_match_the_target() {
    for (arguments, reads) in [("'db', '^t$'", true), ("'db', '^u$'", false), ("'other', '^t$'", false)] {
        let text = format!("(`price` Int8) ENGINE = Merge({arguments})");
        assert_eq!(breaks(("Merge", &text), SHRUNK), reads, "{arguments}");
    }
}

// proves: B-9
#[test]
fn a_suggested_pattern_matches_the_target_only_if_the_old_one_did() {
    for (pattern, suggested) in [("'^t'", "'^t(_?[^_])*$'"), ("'^t_'", "'^t_[^_](_?[^_])*$'")] {
        let text = format!("(`id` UInt32) ENGINE = Merge('db', {pattern})");
        says(&one(found(&Terms::default(), ("Merge", &text), SHRUNK)), &[suggested]);
    }
}

// proves: N-5
#[test]
fn a_view_that_samples_breaks_if_the_sampling_key_goes() {
    let plain = "(`id` UInt32) ENGINE = MergeTree ORDER BY id";
    let sampled = "(`id` UInt32) ENGINE = MergeTree ORDER BY id SAMPLE BY id";
    for (clause, tables, is_broken) in [
        ("SAMPLE 1 / 10", [sampled, plain], true),
        ("SAMPLE 1 / 10", [sampled, sampled], false),
        ("SAMPLE 1 / 10", [plain, plain], false),
        ("", [sampled, plain], false),
    ] {
        let view = format!("(`id` UInt32) AS SELECT id FROM db.t {clause}");
        assert_eq!(breaks(("View", &view), tables), is_broken, "{clause} {tables:?}");
    }
}

// proves: N-5
#[test]
fn a_writer_survives_a_simple_aggregate_function_of_the_same_type() {
    let writer = ("MaterializedView", "TO db.t (`n` UInt32) AS SELECT n FROM db.u");
    for (inner, is_broken) in [("UInt32", false), ("UInt16", true), ("Nullable(UInt32)", true)] {
        let new = format!("(`n` SimpleAggregateFunction(max, {inner}))");
        assert_eq!(breaks(writer, ["(`n` UInt32)", &new]), is_broken, "{inner}");
    }
}

// proves: Y-9, P-4, N-5
#[test]
fn only_a_rebuild_may_turn_text_into_uuid_behind_a_distributed_table() {
    let (publication, mut rebuild) = (Terms::default(), Terms::default());
    rebuild.for_rebuild("uid-1".into());
    let distributed = ("Distributed", "(`id` String) ENGINE = Distributed('c', 'db', 't')");
    let merge = ("Merge", "(`id` String) ENGINE = Merge('db', '^t$')");
    let to_uuid = ["(`id` String)", "(`id` UUID)"];
    assert_eq!(broken(&rebuild, distributed, to_uuid), None);
    assert_eq!(broken(&publication, distributed, to_uuid), Some("P-4"));
    assert_eq!(broken(&rebuild, merge, to_uuid), Some("N-5"));
    for other in [["(`id` String)", "(`id` UInt64)"], ["(`id` UInt64)", "(`id` UUID)"]] {
        assert_eq!(broken(&rebuild, distributed, other), Some("P-4"), "{other:?}");
    }
}
