//! The right rows, by plain SQL. No answer depends on which parts a server has merged.

use super::tables::{EXPIRED, Engine, Shape, Tables, Variant};
use crate::rebuild::trial::{Trial, same_rows};
use crate::stage::expect;
use publication_e2e::Result;
use std::collections::BTreeSet;

/// Each of these can follow FROM.
struct Rows {
    stored: String,
    merged: String,
}

impl Rows {
    fn of(table: &str) -> Self {
        Self { stored: table.to_owned(), merged: format!("{table} FINAL") }
    }

    /// The condition is computed for every row, as `countIf` does, so no index can skip one.
    fn matching(self, filter: Option<&str>) -> Self {
        let Some(filter) = filter else { return self };
        self.through(|rows| {
            format!("SELECT * FROM {rows} WHERE arrayExists(matches -> matches, [ifNull({filter}, 0)])")
        })
    }

    fn through(self, query: impl Fn(&str) -> String) -> Self {
        Self { stored: format!("({})", query(&self.stored)), merged: format!("({})", query(&self.merged)) }
    }
}

/// What each member must serve after the switch, by the rows that the copied table has now.
pub async fn wanted_rows(trial: &Trial<'_>, tables: &Tables, filter: Option<&str>) -> Result<Vec<String>> {
    trial.sync(&tables.source()).await?;
    let (old, new) = (tables.old.engine, tables.new.engine);
    let engine = if old == Engine::Plain { new } else { old };
    let shards = trial.stage.env.cluster.shards();
    let mut wanted = Vec::new();
    for (shard, members) in shards.iter().enumerate() {
        let own = |rows: &str| format!("SELECT * FROM {rows} WHERE id % {} = {shard}", shards.len());
        let view = |rows: &str| tables.view(rows);
        let rows = match tables.variant {
            Variant::Rebuild => Rows::of("{table}").matching(filter),
            Variant::Backfill if tables.shape == Shape::Forwarded => {
                Rows::of("cluster(main, {table}_raw)").matching(filter).through(own).through(view)
            }
            Variant::Backfill => Rows::of("{table}_raw").matching(filter).through(view),
            // Without a version, the row that is on its right shard wins.
            Variant::Rebalance if old == Engine::Replacing => Rows::of("{table}_all").through(|rows| {
                format!("{} ORDER BY _shard_num = {shard} + 1 DESC LIMIT 1 BY id", own(rows))
            }),
            Variant::Rebalance if tables.shape == Shape::SplitKey => Rows {
                stored: format!("({})", own("{table}_all")),
                merged: format!("({} AND sign = 1 ORDER BY revision DESC LIMIT 1 BY id)", own("{table}_all")),
            },
            Variant::Rebalance => Rows::of("{table}_all").through(own),
            Variant::Replicate => {
                let of_members = members.iter().map(|member| {
                    let server = &trial.stage.env.cluster.members[*member];
                    let (port, (user, password)) = (server.spec.tcp_port, server.login());
                    format!("SELECT * FROM remote('127.0.0.1:{port}', {{table}}, '{user}', '{password}')")
                });
                let all = Vec::from_iter(of_members).join(" UNION ALL ");
                let newest = if old.replaces() { " ORDER BY revision DESC LIMIT 1 BY id" } else { "" };
                Rows { stored: format!("({all})"), merged: format!("(SELECT * FROM ({all}){newest})") }
            }
        };
        let first_member = wanted.len();
        wanted
            .extend(vec![trial.sql_on(first_member, &visible(tables, engine, &rows)).await?; members.len()]);
    }
    Ok(wanted)
}

pub async fn serves(trial: &Trial<'_>, tables: &Tables, wanted: &[String]) -> Result<()> {
    if tables.shape == Shape::Forwarded {
        // A result that was left in a queue would arrive a second time.
        trial.sql_everywhere("SYSTEM FLUSH DISTRIBUTED {table}_all").await?;
    }
    let found = trial.read_everywhere(&visible(tables, tables.new.engine, &Rows::of("{table}"))).await?;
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
fn visible(tables: &Tables, engine: Engine, Rows { stored: rows, merged }: &Rows) -> String {
    // The groups depend on the split into inserts, and their totals do not.
    let engine = if tables.shape == Shape::Grouped { Engine::Summing } else { engine };
    let alive = if tables.has_ttl { "WHERE expires > now()" } else { "WHERE 1" };
    let keys = "id, account, day, expires";
    let newest = format!("SELECT * FROM {rows} {alive} ORDER BY revision DESC LIMIT 1 BY id");
    // If an id's first row was dropped, the order of merges decides whether FINAL shows a later one.
    let with_signs = |identity: &str| {
        let signs = format!("FROM {rows} {alive} GROUP BY {identity} HAVING sum(sign)");
        format!(
            "SELECT id, toString(tuple(*)) FROM {merged} WHERE sign = 1 AND ({identity}) IN (SELECT {identity} {signs} > 0) \
             UNION ALL SELECT id, toString(({identity}, sum(sign))) {signs} != 0"
        )
    };
    match engine {
        Engine::Plain => format!("SELECT * FROM {rows} {alive}"),
        Engine::Replacing => format!("SELECT * FROM {merged} {alive}"),
        Engine::Versioned => newest,
        Engine::WithTombstones => format!("SELECT * FROM {merged} {alive} AND NOT gone"),
        Engine::Summing => format!("SELECT {keys}, sum(amount) FROM {rows} {alive} GROUP BY ALL"),
        Engine::Aggregating => {
            format!("SELECT {keys}, sum(amount), uniqExactMerge(users) FROM {rows} {alive} GROUP BY ALL")
        }
        Engine::Collapsing => with_signs("id"),
        Engine::VersionedCollapsing => with_signs("id, revision"),
    }
}
