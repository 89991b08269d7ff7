//! The right rows, by plain SQL. No answer depends on which parts a server has merged.

use super::tables::{EXPIRED, Engine, Tables, Variant};
use crate::rebuild::trial::{Trial, same_rows};
use crate::stage::expect;
use publication_e2e::Result;
use std::collections::BTreeSet;

/// What each member must serve after the switch, by the rows that the copied table has now.
pub async fn wanted_rows(trial: &Trial<'_>, tables: &Tables) -> Result<Vec<String>> {
    trial.sync(&tables.source()).await?;
    let (old, new) = (tables.old.engine, tables.new.engine);
    let shards = trial.stage.env.cluster.shards();
    let mut wanted = Vec::new();
    for (shard, members) in shards.iter().enumerate() {
        let query = match tables.variant {
            Variant::Rebuild => visible(tables, if old == Engine::Plain { new } else { old }, "{table}"),
            Variant::Backfill => visible(tables, new, &format!("({})", tables.view())),
            Variant::Rebalance => visible(
                tables,
                new,
                &format!("(SELECT * FROM {{table}}_all WHERE id % {} = {shard})", shards.len()),
            ),
        };
        wanted.extend(vec![trial.sql(&query).await?; members.len()]);
    }
    Ok(wanted)
}

pub async fn serves(trial: &Trial<'_>, tables: &Tables, wanted: &[String]) -> Result<()> {
    let found = trial.read_everywhere(&visible(tables, tables.new.engine, "{table}")).await?;
    (0..found.len()).try_for_each(|member| same_rows(member, found[member].lines(), wanted[member].lines()))
}

/// The copied table is the measure of the new one, so the operator must not have taken rows from it.
pub fn has_ids(rows: &[String], mut ids: Vec<u64>) -> Result<()> {
    let found: BTreeSet<u64> =
        rows.concat().lines().filter_map(|row| row.split('\t').next()?.parse().ok()).collect();
    ids.retain(|id| id % EXPIRED != 0 && !found.contains(id));
    expect("the acknowledged ids that the old table lacks", &ids, &Vec::new())
}

/// A query for what this engine leaves of the rows.
fn visible(tables: &Tables, engine: Engine, rows: &str) -> String {
    let alive = if tables.has_ttl { "WHERE expires > now()" } else { "WHERE 1" };
    let keys = "id, account, day, expires";
    let newest = format!("SELECT * FROM {rows} {alive} ORDER BY revision DESC LIMIT 1 BY id");
    // If an id's first row was dropped, the order of merges decides whether FINAL shows a later one.
    let with_signs = |identity: &str| {
        let signs = format!("FROM {rows} {alive} GROUP BY {identity} HAVING sum(sign)");
        format!(
            "SELECT id, toString(tuple(*)) FROM {rows} FINAL WHERE sign = 1 AND ({identity}) IN (SELECT {identity} {signs} > 0) \
             UNION ALL SELECT id, toString(({identity}, sum(sign))) {signs} != 0"
        )
    };
    match engine {
        Engine::Plain => format!("SELECT * FROM {rows} {alive}"),
        Engine::Replacing => format!("SELECT * FROM {rows} FINAL {alive}"),
        Engine::Versioned => newest,
        Engine::WithTombstones => format!("SELECT * FROM {rows} FINAL {alive} AND NOT gone"),
        Engine::Summing => format!("SELECT {keys}, sum(amount) FROM {rows} {alive} GROUP BY ALL"),
        Engine::Aggregating => {
            format!("SELECT {keys}, sum(amount), uniqExactMerge(users) FROM {rows} {alive} GROUP BY ALL")
        }
        Engine::Collapsing => with_signs("id"),
        Engine::VersionedCollapsing => with_signs("id, revision"),
    }
}
