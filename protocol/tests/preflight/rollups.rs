//! N-10: a rollback and a set must keep the tables of materialized views right too.

use crate::support::build::{TARGET, names};
use crate::support::facts::{judged_under, table, unobstructed};
use publication_protocol::admission::Terms;
use publication_protocol::admission::preflight::{Accepted, Definition, DependentKind};
use publication_protocol::admission::references::introduce;
use publication_protocol::record::Retention;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::Names;

/// Whether N-10 blocks, with these partition keys of the target and of the rollup, and these results of the view.
fn is_blocked(terms: &Terms, keys: [&str; 2], results: &str) -> bool {
    is_blocked_by(terms, keys, &format!("SELECT {results} FROM db.t GROUP BY ALL"))
}

fn is_blocked_by(terms: &Terms, [source_key, rollup_key]: [&str; 2], query: &str) -> bool {
    let define = |name: &str, engine: &str, create_query: String| Definition {
        name: table("db", name),
        engine: engine.into(),
        create_query,
    };
    let merge_tree = |name: &str, times: &str, key: &str| {
        let text = format!(
            "CREATE TABLE db.{name} (`day` Date, {times}, `site` UInt32) ENGINE = MergeTree PARTITION BY {key} ORDER BY day"
        );
        define(name, "MergeTree", text)
    };
    let view = format!("CREATE MATERIALIZED VIEW db.mv TO db.sums (`day` Date) AS {query}");
    let mut answer = unobstructed(2, true);
    for replica in &mut answer.replicas {
        replica.definitions = vec![
            merge_tree(TARGET, "`at` DateTime('UTC')", source_key),
            merge_tree("sums", "`hour` DateTime('UTC'), `local` DateTime('Asia/Tokyo')", rollup_key),
            define("mv", "MaterializedView", view.clone()),
        ];
    }
    let accepted = Accepted { dependents: [DependentKind::MaterializedView].into(), ..Accepted::default() };
    judged_under(true, &accepted, terms, &answer).iter().any(|finding| finding.rule == "N-10")
}

// proves: N-10
#[test]
fn a_rollback_needs_the_word_of_the_author_too() {
    let mut terms = Terms::default();
    terms.retention = Retention::asked(None, Some(Digest::of_bytes(b"publication")));
    assert!(is_blocked(&terms, ["day", "day"], "day"));
    terms.accepts_stale_views = true;
    assert!(!is_blocked(&terms, ["day", "day"], "day"));
}

// proves: N-10
#[test]
fn the_partitions_of_a_rollup_must_cover_what_changes() {
    let days = |last: u32| Vec::from_iter((1..=last).map(|day| format!("202802{day:02}"))).join(" ");
    let (daily, as_day) = (["toDate(at)", "day"], "toDate(at) AS day, count() AS hits");
    for (keys, results, of_source, of_rollup, is_covered) in [
        (daily, as_day, "20260108", "20260108", true),
        (daily, as_day, "20260108", "20260107", false),
        (daily, as_day, "20260107 20260108", "20260108", false),
        (daily, as_day, "20260108", "20260107 20260108", true),
        (daily, as_day, "20260108", "", true),
        (daily, as_day, "", "20260108", false),
        (daily, "toDate(at) + 1 AS day", "20260108", "20260108", false),
        (daily, "toDate(at, 'Asia/Tokyo') AS day", "20260108", "20260108", false),
        (daily, "at + 3600 AS at, toDate(at) AS day", "20260108", "20260108", false),
        (daily, "day", "20260108", "20260108", false),
        (["day", "day"], "site", "20260108", "20260108", false),
        (["toYYYYMMDD(at)", "toYYYYMM(day)"], as_day, "20260108", "202601", true),
        (["toYYYYMMDD(at)", "toYYYYMM(day)"], as_day, "20260131 20260201", "202601", false),
        (["day", "toStartOfMonth(day)"], "day", "20260108", "20260101", true),
        (["toYYYYMM(at)", "toYear(day)"], as_day, "202601", "2026", true),
        (["toYYYYMM(at)", "day"], as_day, "202802", &days(29), true),
        (["toYYYYMM(at)", "day"], as_day, "202802", &days(28), false),
        (["toYYYYMM(at)", "toYYYYMM(hour)"], "toStartOfHour(at) AS hour", "202601", "202601", true),
        (["toYYYYMM(at)", "toYYYYMM(local)"], "toStartOfHour(at) AS local", "202601", "202601", false),
        (["(site, toMonday(day))", "(site, toMonday(day))"], "day, site", "1-20260105", "1-20260105", true),
        (["day", "site"], "day, site", "20260108", "1", false),
        (["day", "tuple()"], "site", "", "all", true),
    ] {
        let [mut own, mut other] = [of_source, of_rollup].map(|ids| {
            let mut terms = Terms::default();
            terms.partitions.list = ids.split_whitespace().map(str::to_owned).collect();
            terms
        });
        let rollup = Names::new("c", "db", "sums", "sums__pub_1").expect("good names");
        introduce(&mut [(&names(), &mut own), (&rollup, &mut other)]);
        assert_eq!(
            is_blocked(&own, keys, results),
            !is_covered,
            "{keys:?}, {results}: {of_source} in {of_rollup}"
        );
    }
}

// proves: N-10
#[test]
fn a_table_that_a_view_only_joins_needs_no_risk() {
    for (query, blocks) in [
        ("SELECT day FROM db.clicks INNER JOIN db.t USING (site)", false),
        ("SELECT day FROM db.clicks WHERE site IN (SELECT site FROM db.t)", false),
        ("SELECT day FROM db.t INNER JOIN db.clicks USING (site)", true),
        ("WITH own AS (SELECT day FROM db.t) SELECT day FROM own INNER JOIN db.clicks USING (day)", true),
        ("SELECT day FROM db.clicks UNION ALL SELECT day FROM db.t", true),
    ] {
        assert_eq!(is_blocked_by(&Terms::default(), ["day", "day"], query), blocks, "{query}");
    }
}
