//! The operator's queries by their purpose, from the query logs.

use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::Context;
use publication_e2e::{Environment, Result};

use crate::figures::Figure;

/// A query is of the first kind whose pattern it matches.
const OF_A_PUBLICATION: [(&str, &str); 10] = [
    ("statements", "^(EXCHANGE|RENAME|DROP)"),
    ("record writes", "^(INSERT|ALTER)"),
    ("last writes", "max[(]pzxid[)], max[(]mzxid"),
    ("DDL queue", "system.zookeeper|system.distributed_ddl_queue"),
    ("preflight", "system.grants"),
    ("writers", "system.processes"),
    ("tables", "system.clusters"),
    ("record reads", "payload_sha256"),
    ("row count, EXISTS", "count[(][)]|^EXISTS"),
    ("other", ""),
];
const OF_A_REBUILD: [(&str, &str); 11] = [
    ("record writes", "^(INSERT|ALTER).*payload"),
    ("record reads", "payload_sha256"),
    ("settings, EXCHANGE, RENAME", "^(ALTER|EXCHANGE|RENAME)"),
    ("SYNC REPLICA", "^SYSTEM SYNC"),
    ("copy, checksums, comparison", "^INSERT|__our_hash FROM `|__our_stored"),
    ("query log", "query_log"),
    ("admission of the publication", "system.(grants|clusters)|czxid, pzxid|AS rows FROM"),
    ("disks", "system.disks"),
    ("running and uncommitted inserts", "asynchronous_inserts|/block_numbers"),
    ("tables and parts", "system.processes"),
    ("other", ""),
];

/// Means over the publications after the first of so many, on the member that handles the record and the statements.
pub async fn of_first_member(env: &Environment, publications: usize) -> Result<Vec<Figure>> {
    let ours =
        format!("system.query_log WHERE user = '{PUBLISHER}' AND http_method > 0 AND type = 'QueryFinish'");
    let later = format!(
        "{ours} AND query_start_time_microseconds > (SELECT min(event_time_microseconds) FROM {ours} AND query LIKE '%NOT_LOADED%')"
    );
    by_purpose(env, &OF_A_PUBLICATION, &later, publications - 1).await
}

/// Means over so many rebuilds. `logged` selects their rows of the query logs.
pub async fn of_rebuilds(env: &Environment, logged: &str, rebuilds: usize) -> Result<Vec<Figure>> {
    by_purpose(env, &OF_A_REBUILD, logged, rebuilds).await
}

async fn by_purpose(
    env: &Environment,
    kinds: &[(&str, &str)],
    logged: &str,
    runs: usize,
) -> Result<Vec<Figure>> {
    let kinds = String::from_iter(
        kinds.iter().map(|(kind, pattern)| format!("match(query, '{pattern}'), '{kind}', ")),
    );
    let profile = format!(
        "SELECT multiIf({kinds}'') AS kind, count() / {runs}, \
         sum(dateDiff('microsecond', query_start_time_microseconds, event_time_microseconds)) / 1000 / {runs} AS ms \
         FROM {logged} GROUP BY kind ORDER BY ms DESC"
    );
    let figure = |line: &str| {
        let [kind, queries, ms] = <[&str; 3]>::try_from(line.split('\t').collect::<Vec<_>>()).ok()?;
        let name = format!("profile: {kind}, {:.1} queries", queries.parse::<f64>().ok()?);
        Some(Figure::new(name, "ms", ms.parse().ok()?))
    };
    env.cluster.sql(0, &profile).await?.lines().map(|line| figure(line).context(line.to_owned())).collect()
}
