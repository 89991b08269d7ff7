//! Tests which entries of `spec.accept` a backfill needs for each kind of view.

use super::*;
use Risk::{Deduplication, LostHistory, OtherBatches, RecomputedValues};

/// Each table has the columns `k`, `d`, `n` and `v` of 64 bits, and `s` of 16.
fn table(engine: &str, key: &str) -> (Table, Structure) {
    let table = Table {
        name: TableName { database: "db".into(), table: "t".into() },
        engine: engine.split('(').next().unwrap().into(),
        engine_full: engine.into(),
        create_query: "CREATE TABLE db.t (k UInt64)".into(),
        ..Table::default()
    };
    let columns = ["k", "d", "n", "v", "s"].map(|name| Column {
        name: name.into(),
        data_type: if name == "s" { "UInt16" } else { "UInt64" }.into(),
        ..Column::default()
    });
    (table, Structure { columns: columns.into(), sorting_key: key.into(), ..Structure::default() })
}

fn refusals(source: &str, target: (&str, &str), text: &str) -> Vec<Finding> {
    refusals_with_values(source, target, text, &[])
}

/// The target has values in the `replaced` columns.
fn refusals_with_values(source: &str, target: (&str, &str), text: &str, replaced: &[&str]) -> Vec<Finding> {
    judged(source, target, text, replaced).1
}

/// Gives the view's method, if it has one, and its refusals.
fn judged(
    source: &str,
    target: (&str, &str),
    text: &str,
    replaced: &[&str],
) -> (Option<Method>, Vec<Finding>) {
    let ((source, structure), (target, own)) = (table(source, "k, d"), table(target.0, target.1));
    let route = Route { view: TableName::default(), source: source.name.clone(), through: None };
    let output = reads(text.split(" FROM").next().unwrap(), &own.columns).into_iter().cloned().collect();
    let view = View {
        route: &route,
        text,
        source: &source,
        structure: &structure,
        output,
        through: None,
        zones: [].into(),
    };
    let aggregates =
        &["sum", "sumwithoverflow", "count", "min", "max", "uniq", "avg", "any"].map(str::to_owned).into();
    let mut backfill = Backfill {
        kept: &[].into(),
        aggregates,
        accepted: &[].into(),
        lookups: &[],
        replaced: replaced.iter().map(|it| (*it).to_owned()).collect(),
        refusals: Vec::new(),
    };
    let judged =
        backfill.method(&view, &Side::of(&target, &own, ErrorCode::TargetInvalid).unwrap(), prefix(0));
    (judged.clone().ok(), backfill.refusals.into_iter().chain(judged.err()).collect())
}

// proves: Y-12
#[test]
fn a_view_needs_exactly_the_risks_of_its_shape() {
    let (plain, sums, versions) = ("MergeTree", "SummingMergeTree(n)", "ReplacingMergeTree(v)");
    let cases: [(_, _, _, &[Risk]); _] = [
        (plain, (plain, "k, n"), "SELECT k, min(n) AS n FROM db.t GROUP BY k", &[]),
        (plain, (plain, "k"), "SELECT k, count() AS s FROM db.t GROUP BY k", &[]),
        (plain, (plain, "k"), "SELECT k, sumWithOverflow(s) AS s FROM db.t GROUP BY k", &[]),
        (plain, (plain, "k"), "SELECT k, sumWithOverflowMerge(s) AS s FROM db.t GROUP BY k", &[]),
        (plain, (plain, "k"), "SELECT k, uniq(n) AS n FROM db.t GROUP BY k", &[OtherBatches]),
        (plain, (sums, "k, n"), "SELECT k, sum(n) AS n FROM db.t GROUP BY k", &[OtherBatches]),
        (
            plain,
            (sums, "k"),
            "SELECT k, sum(n) AS n FROM (SELECT n % 2 AS k, n FROM db.t UNION ALL SELECT d, n FROM db.t) GROUP BY k",
            &[],
        ),
        (
            plain,
            (sums, "k"),
            "SELECT k, n FROM (SELECT k, n FROM db.t UNION DISTINCT SELECT d, n FROM db.t)",
            &[OtherBatches],
        ),
        (
            plain,
            (sums, "k"),
            "SELECT k, n FROM (SELECT k, n FROM db.t UNION ALL SELECT DISTINCT d, n FROM db.t)",
            &[OtherBatches],
        ),
        (
            plain,
            (plain, "k"),
            "WITH e AS (SELECT k FROM db.t) SELECT e.k, u.e FROM e INNER JOIN db.u ON e.k = u.e",
            &[],
        ),
        (
            plain,
            (plain, "k"),
            "WITH e AS (SELECT k FROM db.t) SELECT k FROM e WHERE k IN (SELECT k + 1 FROM e)",
            &[OtherBatches],
        ),
        (
            plain,
            (versions, "k"),
            "SELECT k, count() AS n FROM db.t GROUP BY k",
            &[OtherBatches, Deduplication],
        ),
        (sums, (sums, "k"), "SELECT k, sumIf(n, d > 1) AS n FROM db.t WHERE d < 9 GROUP BY k", &[]),
        (sums, (sums, "k"), "SELECT k, n FROM db.t", &[]),
        (sums, (plain, "k"), "SELECT DISTINCT k FROM db.t", &[LostHistory]),
        (sums, (versions, "k"), "SELECT k, d AS v FROM db.t", &[LostHistory]),
        (sums, (plain, "k"), "SELECT k, min(d) AS v FROM db.t GROUP BY k", &[LostHistory]),
        (sums, (sums, "k"), "SELECT k, * REPLACE (abs(n) AS n) FROM db.t", &[LostHistory]),
        (sums, (sums, "k"), "SELECT k, 1 AS n FROM db.t", &[LostHistory]),
        (sums, (plain, "k"), "SELECT k, n FROM db.t", &[LostHistory]),
        (sums, (sums, "k"), "SELECT k, count() AS n FROM db.t GROUP BY k", &[LostHistory]),
        (sums, (sums, "k"), "SELECT k, sumIf(n, n > 1) AS n FROM db.t GROUP BY k", &[LostHistory]),
        (sums, (sums, "v"), "SELECT v, sum(n) AS n FROM db.t GROUP BY ALL", &[LostHistory]),
        (sums, (sums, "k"), "WITH n > 1 AS big SELECT k, n FROM db.t WHERE big", &[LostHistory]),
        (versions, (versions, "d, k"), "SELECT k, d, n + 1 AS n, v FROM db.t WHERE d > 1", &[]),
        (versions, (versions, "k, d"), "SELECT k, d, v FROM db.t WHERE n > 1", &[LostHistory]),
        (versions, (versions, "k, d"), "SELECT k, d, n AS v FROM db.t", &[LostHistory]),
        (versions, (versions, "k, d, n"), "SELECT k, d, n, v FROM db.t", &[LostHistory]),
        (versions, (sums, "k"), "SELECT k, uniq(n) AS n FROM db.t GROUP BY k", &[LostHistory, OtherBatches]),
    ];
    for (source, target, text, risks) in cases {
        let found = refusals(source, target, text);
        let endings = Vec::from_iter(found.iter().map(|it| it.message.rsplit(", or ").next().unwrap()));
        let wanted = Vec::from_iter(risks.iter().map(|risk| format!("add {risk} to spec.accept")));
        assert_eq!(endings, wanted, "{source} into {target:?}: {text}");
        assert!(found.iter().flat_map(|it| &it.risks).eq(risks), "{text}");
    }
}

// proves: Y-12
#[test]
fn only_the_clock_needs_a_risk_before_the_values_are_compared() {
    let (plain, sums) = (("MergeTree", "k"), ("SummingMergeTree(n)", "k"));
    for (target, text, may_change) in [
        (plain, "SELECT k, now() AS n FROM db.t", true),
        (plain, "SELECT k, now() AS d FROM db.t", false),
        (plain, "SELECT k, n FROM db.t AS t INNER JOIN db.u AS u ON t.k = u.k", false),
        (plain, "SELECT k, dictGet('db.u', 'n', k) AS n FROM db.t", false),
        (plain, "SELECT k, any(n) AS n FROM db.t GROUP BY k", false),
        (sums, "SELECT k, n, v FROM db.t", false),
    ] {
        let found = refusals_with_values("MergeTree", target, text, &["k", "n", "v"]);
        let named = Vec::from_iter(found.iter().map(|it| it.message.contains(&RecomputedValues.to_string())));
        assert_eq!(named, Vec::from_iter(may_change.then_some(true)), "{text}");
        assert_eq!(refusals("MergeTree", target, text), [], "{text}");
    }
}

// proves: Y-13
#[test]
fn only_recomputed_values_allows_a_value_to_change() {
    let refused = |risks: &[Risk]| Vec::from_iter(Difference::refused(&risks.iter().copied().collect()));
    assert_eq!(refused(&[LostHistory, OtherBatches, Deduplication]), [Difference::Changed]);
    assert_eq!(refused(&[RecomputedValues]), [Difference::Expiring, Difference::Missing, Difference::Shrunk]);
}

// proves: Y-13
#[test]
fn a_view_is_repeatable_unless_another_table_the_clock_or_an_order_decides_a_value() {
    let (plain, sums) = (("MergeTree", "k"), ("SummingMergeTree(n)", "k"));
    for (target, text, is_repeatable) in [
        (plain, "SELECT k, n FROM db.t AS t INNER JOIN db.u AS u ON t.k = u.k", false),
        (plain, "SELECT k, n FROM db.t WHERE k IN (db.u)", false),
        (plain, "SELECT k, n FROM db.t WHERE k IN (SELECT k FROM db.u)", false),
        (plain, "SELECT k, dictGet('db.u', 'n', k) AS n FROM db.t", false),
        (plain, "SELECT k, now() AS n FROM db.t", false),
        (plain, "SELECT k, any(n) AS n FROM db.t GROUP BY k", false),
        (sums, "SELECT k, n, v FROM db.t", false),
        (sums, "SELECT k, n FROM db.t", true),
        (plain, "SELECT k, now() AS d FROM db.t", true),
        (plain, "SELECT k, n FROM db.t AS t ARRAY JOIN t.list AS n WHERE k IN (1.5, 2)", true),
        (plain, "SELECT k, n FROM (SELECT k, n FROM db.t) AS t CROSS JOIN numbers(3) AS u", true),
    ] {
        let method = judged("MergeTree", target, text, &["k", "n", "v"]).0.unwrap();
        assert_eq!(method.feed().unwrap().is_repeatable, is_repeatable, "{text}");
    }
}

// proves: Y-12
#[test]
fn a_default_may_store_the_time_but_not_compare_a_row_with_it() {
    for (default, is_judged) in [("now()", false), ("now() - d", true)] {
        let (table, mut structure) = table("MergeTree", "k");
        structure.columns[2].default = default.into();
        let new = Side::of(&table, &structure, ErrorCode::TargetInvalid).unwrap();
        assert_eq!(
            functions("", false, &Mapping { new, ..Mapping::default() }, &[]).contains("now"),
            is_judged
        );
    }
}

fn refusals_of_plain(text: &str) -> Vec<Finding> {
    refusals("MergeTree", ("MergeTree", "k"), text)
}

/// There are 2⁶⁰ ways from a result to the source's columns.
#[test]
fn aliases_of_nested_selects_are_followed_once() {
    let text = "SELECT n + v AS n, n - v AS v FROM (".repeat(60) + "SELECT n, v FROM db.t" + &")".repeat(60);
    assert_eq!(refusals_of_plain(&text), []);
}

/// Written out, `n` has 8¹⁴ terms.
#[test]
fn the_terms_of_a_sum_are_judged_once() {
    let sum = |at: usize| vec![format!("a{at}"); 8].join(" + ");
    let aliases = String::from_iter((0..13).map(|at| format!("{} AS a{}, ", sum(at), at + 1)));
    let text = format!("SELECT k, sum(v) AS a0, {aliases}{} AS n FROM db.t GROUP BY k", sum(13));
    assert_eq!(refusals("MergeTree", ("SummingMergeTree(n)", "k"), &text), []);
}

#[test]
fn subqueries_that_double_each_other_are_refused() {
    let doubled = |times: usize| {
        let step =
            |at: usize| format!(", e{} AS (SELECT k FROM e{at} UNION ALL SELECT k FROM e{at})", at + 1);
        let steps = String::from_iter((0..times).map(step));
        refusals_of_plain(&format!("WITH e0 AS (SELECT k FROM db.t){steps} SELECT k FROM e{times}"))
    };
    assert_eq!(doubled(8), []);
    assert!(doubled(40)[0].message.contains("more than 1000 times"));
}
