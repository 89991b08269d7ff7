//! How many queries, SELECT clauses and function calls the operator may send to two replicas that `init` has set up.
//!
//! A server pays about as much for each clause on a system table as for a query, and as much for ten to twenty calls. Whoever raises a budget gives the reason beside it.

use crate::case::{Case, case};
use crate::stage::{SOON, SPACE, Stage, expect};
use futures::future::try_join_all;
use publication_e2e::manifests::{Publication, as_after_init};
use publication_e2e::proxy::{FaultProxy, Record};
use publication_e2e::writers::{EVENTS, events};
use publication_e2e::{Error, Result};
use serde_json::json;
use std::collections::BTreeSet;

pub const CASES: &[Case] = &[
    case("budget_of_a_publication", 2, |s| Box::pin(within(s, ALONE, one_publication))),
    case("budget_of_each_of_40_publications", 2, |s| Box::pin(within(s, IN_A_CROWD, many_publications))),
    case("budget_of_a_small_rebuild", 2, |s| Box::pin(within(s, SMALL_REBUILD, small_rebuild))),
];

/// The look into the old table takes 8 queries: each replica's running inserts twice, its tables and their last writes (G-7).
/// A server that has run for less than a minute also flushes and reads its query log.
const ALONE: Cost = Cost { queries: 53, clauses: 195, calls: 1_600 };
/// The writes and their read-backs, the statements, the counts, the EXISTS and that query log are not shared (B-13).
const IN_A_CROWD: Cost = Cost { queries: 38, clauses: 90, calls: 700 };
/// Each preflight of its publication also looks for detached parts, and each survey reads the servers' table settings.
const SMALL_REBUILD: Cost = Cost { queries: 240, clauses: 850, calls: 5_700 };

const CROWD: usize = 40;
const ROWS: u64 = 1_000;
/// A busy machine answers late, and the operator then asks again. The upkeep also reads now and then. Neither is a cost of the
/// work, so it is measured again.
const ATTEMPTS: usize = 4;

/// What all replicas together are sent for one object.
#[derive(Debug, Clone, Copy)]
struct Cost {
    queries: usize,
    clauses: usize,
    calls: usize,
}

/// `work` gives the requests that it has caused, and the number of its objects.
async fn within(
    s: &mut Stage,
    budget: Cost,
    work: impl AsyncFn(&mut Stage) -> Result<(Vec<Record>, usize)>,
) -> Result<()> {
    s.prove_keeper().await?;
    s.platform(as_after_init).await?;
    let mut last = String::new();
    for _ in 0..ATTEMPTS {
        s.fresh_database().await?;
        let (records, objects) = work(s).await?;
        let cost = Cost {
            queries: records.len().div_ceil(objects),
            clauses: records.iter().map(clauses).sum::<usize>().div_ceil(objects),
            calls: records.iter().map(calls).sum::<usize>().div_ceil(objects),
        };
        eprintln!("{cost:?}");
        if cost.queries <= budget.queries && cost.clauses <= budget.clauses && cost.calls <= budget.calls {
            return Ok(());
        }
        last = format!("{cost:?}, for these queries:\n{}", String::from_iter(records.iter().map(outline)));
    }
    Err(Error::other(format!("at most {budget:?}"), last))
}

fn clauses(record: &Record) -> usize {
    record.statement.text.matches("SELECT ").count()
}

fn calls(record: &Record) -> usize {
    record
        .statement
        .text
        .as_bytes()
        .windows(2)
        .filter(|two| two[0].is_ascii_alphanumeric() && two[1] == b'(')
        .count()
}

/// Gives a line with the query's replica, its clauses, its beginning and the tables that it reads.
fn outline(record: &Record) -> String {
    let text = &record.statement.text;
    let tables = text.split(" FROM ").skip(1).filter_map(|rest| rest.split([' ', ')']).next());
    let tables = Vec::from_iter(BTreeSet::from_iter(tables.filter(|it| !it.starts_with('(')))).join(" ");
    let begins = if clauses(record) > 0 { "SELECT" } else { text };
    format!("{} {:>2} {begins:.110} {tables}\n", record.member, clauses(record))
}

async fn one_publication(s: &mut Stage) -> Result<(Vec<Record>, usize)> {
    publications(s, 1).await
}

async fn many_publications(s: &mut Stage) -> Result<(Vec<Record>, usize)> {
    publications(s, CROWD).await
}

async fn publications(s: &Stage, count: usize) -> Result<(Vec<Record>, usize)> {
    let (cluster, database) = (&s.env.cluster, &s.database);
    let targets = Vec::from_iter((0..count).map(|at| format!("orders{at}")));
    let create = async |target: &String| {
        cluster.table_with_rows(database, target, 3, 0).await?;
        cluster.table_with_rows(database, &format!("{target}__pub_1"), ROWS, 100).await
    };
    for some in targets.chunks(8) {
        try_join_all(some.iter().map(create)).await?;
    }
    let object = |target: &String| {
        Publication::new(SPACE, &format!("{database}-{target}"), database, target, ROWS)
            .candidate(&format!("{target}__pub_1"))
    };
    let objects = Vec::from_iter(targets.iter().map(object));
    s.env.proxies.iter().for_each(FaultProxy::clear_log);
    try_join_all(objects.iter().map(|it| s.env.publish(it))).await?;
    for object in &objects {
        s.env.wait_outcome(SPACE, &object.name, "Succeeded", SOON).await?;
    }
    let records = s.env.records();
    for target in &targets {
        expect("rows of the target by member", &cluster.counts(database, target).await?, &vec![ROWS; 2])?;
    }
    Ok((records, count))
}

async fn small_rebuild(s: &mut Stage) -> Result<(Vec<Record>, usize)> {
    s.allow_rebuilds(as_after_init).await?;
    s.merge_tree("events", EVENTS, "", "PARTITION BY toYYYYMM(at) ORDER BY id").await?;
    s.merge_tree("events__pub_new", EVENTS, "", "PARTITION BY toYYYYMM(at) ORDER BY (user_id, at)").await?;
    s.on_first(&format!("INSERT INTO {{db}}.events {}", events(ROWS))).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {}.events", s.database)).await?;
    s.env.proxies.iter().for_each(FaultProxy::clear_log);
    s.rebuild(json!({})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    let records = s.env.records();
    s.everywhere_gives("SELECT count() FROM {db}.events", &ROWS.to_string()).await?;
    Ok((records, 1))
}
