//! Where a publication's time goes, by the query log of the member that handles the record and the statements.

use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::Context;
use publication_e2e::{Environment, Result};

use crate::figures::Figure;

/// A query is of the first kind whose pattern it matches.
const KINDS: [(&str, &str); 9] = [
    ("statements", "^(EXCHANGE|RENAME|DROP)"),
    ("record writes", "^(INSERT|ALTER)"),
    ("DDL queue", "system.zookeeper|system.distributed_ddl_queue"),
    ("preflight", "system.grants"),
    ("writers", "system.processes"),
    ("tables", "system.clusters"),
    ("record reads", "payload_sha256"),
    ("row count, EXISTS", "count[(][)]|^EXISTS"),
    ("other", ""),
];

/// Means over the publications after the first of so many.
pub async fn of_first_member(env: &Environment, publications: usize) -> Result<Vec<Figure>> {
    let ours = format!(
        "FROM system.query_log WHERE user = '{PUBLISHER}' AND http_method > 0 AND type = 'QueryFinish'"
    );
    let kinds = KINDS.map(|(kind, pattern)| format!("match(query, '{pattern}'), '{kind}'")).join(", ");
    let each = publications - 1;
    let profile = format!(
        "SELECT multiIf({kinds}, '') AS kind, count() / {each}, \
         sum(dateDiff('microsecond', query_start_time_microseconds, event_time_microseconds)) / 1000 / {each} AS ms \
         {ours} AND query_start_time_microseconds > (SELECT min(event_time_microseconds) {ours} AND query LIKE '%NOT_LOADED%') \
         GROUP BY kind ORDER BY ms DESC"
    );
    let figure = |line: &str| {
        let [kind, queries, ms] = <[&str; 3]>::try_from(line.split('\t').collect::<Vec<_>>()).ok()?;
        let name = format!("profile: {kind}, {:.1} queries", queries.parse::<f64>().ok()?);
        Some(Figure::new(name, "ms", ms.parse().ok()?))
    };
    env.cluster.sql(0, &profile).await?.lines().map(|line| figure(line).context(line.to_owned())).collect()
}
