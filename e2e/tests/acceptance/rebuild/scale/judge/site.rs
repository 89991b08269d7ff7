//! What happens to the judge's tables. A plain table without a TTL gets the same statements, and so has the right rows.

use super::scenarios::{MONTHLY, Scenario, Variant};
use crate::rebuild::trial::{Table, Trial};
use crate::stage::expect;
use publication_e2e::proxy::{Fault, Installed, Rule, StatementKind};
use publication_e2e::{Error, Result};
use std::cell::Cell;

const COLUMNS: &str = "id UInt64, site UInt32, at DateTime('UTC'), url String, seconds UInt64";
/// The first rows are of the last 90 days, and those that the TTL deletes come later.
const TTL: &str = "TTL at + INTERVAL 100 DAY";
/// The first rows come in so many inserts, whose parts are too large to merge.
const INSERTS: u64 = 2;
const SETTINGS: &str = "SETTINGS min_bytes_for_wide_part = 0, max_bytes_to_merge_at_max_space_in_pool = 50000, merge_with_ttl_timeout = 1";
const TOO_MANY_PARTS: i32 = 252;
const TABLE_UUID_MISMATCH: i32 = 741;

pub struct Site<'a> {
    pub name: &'static str,
    pub scenario: &'a Scenario,
    pub rows: u64,
    pub disturbances: Cell<u64>,
    /// All times count from here, so that two tables can get the same rows.
    started_seconds: Cell<u64>,
}

impl<'a> Site<'a> {
    pub fn new(name: &'static str, scenario: &'a Scenario, rows: u64) -> Self {
        Self { name, scenario, rows, disturbances: Cell::new(0), started_seconds: Cell::new(0) }
    }

    pub async fn create(&self, trial: &Trial<'_>) -> Result<()> {
        let Scenario { variant, old, new, .. } = *self.scenario;
        let source = (variant == Variant::Backfill).then_some(("_raw", MONTHLY));
        for (suffix, (engine, keys)) in [("", old), ("__pub_new", new)].into_iter().chain(source) {
            trial
                .create_beside(
                    suffix,
                    Table { columns: COLUMNS, engine, keys: &format!("{keys} {TTL} {SETTINGS}") },
                )
                .await?;
        }
        match variant {
            Variant::Rebuild => {}
            Variant::Backfill => {
                let view = "CREATE MATERIALIZED VIEW {table}_view TO {table} AS SELECT id, site, at, url, seconds FROM {table}_raw";
                trial.sql_everywhere(view).await?;
            }
            Variant::Rebalance => {
                let engine = format!("Distributed(main, {{db}}, {}, id)", trial.target);
                trial
                    .sql_everywhere(&format!("CREATE TABLE {{table}}_all AS {{table}} ENGINE = {engine}"))
                    .await?;
            }
        }
        trial
            .sql(&format!("CREATE TABLE {{table}}_right ({COLUMNS}) ENGINE = MergeTree ORDER BY id"))
            .await?;
        self.started_seconds.set(trial.sql("SELECT toUnixTimestamp(now())").await?.trim().parse().unwrap());
        let each = self.rows / INSERTS;
        for first in (0..INSERTS).map(|it| it * each) {
            self.insert(trial, &format!("numbers({first}, {each})"), "number", &self.first_time()).await?;
        }
        Ok(())
    }

    /// The time of one of the first rows.
    fn first_time(&self) -> String {
        format!("{} - cityHash64(id) % (90 * 86400)", self.started_seconds.get())
    }

    pub fn hold_chunk(&self, trial: &Trial<'_>, nth: usize) -> Result<Installed> {
        let rule = Rule::new(Fault::HoldAnswer).kind(StatementKind::Insert).containing(&trial.candidate);
        trial.stage.env.rule(rule.containing("too late").nth(nth))
    }

    /// Late rows, new versions, rows that expire in three seconds, and a DELETE by key.
    pub async fn disturb(&self, trial: &Trial<'_>) -> Result<()> {
        let count = self.disturbances.get() + 1;
        self.disturbances.set(count);
        let new_ids = self.rows + 100 * count;
        self.insert(trial, &format!("numbers({new_ids}, 7)"), "number", &self.first_time()).await?;
        self.insert(
            trial,
            "numbers(20)",
            &format!("number * 997 + {count}"),
            &format!("{} + {count}", self.first_time()),
        )
        .await?;
        self.insert(trial, &format!("numbers({new_ids}, 5)"), "number + 50", "now() - INTERVAL 100 DAY + 3")
            .await?;
        // A DELETE that reaches the old table after its seal would rightly fail the audit.
        let is_switching = "SELECT count() FROM system.tables WHERE database = '{db}' AND engine_full LIKE '%max_parts_in_total%'";
        if self.scenario.variant == Variant::Rebuild && trial.sql(is_switching).await?.trim() == "0" {
            for table in ["{table}", "{table}_right"] {
                trial
                    .sql(&format!("DELETE FROM {table} WHERE id % {} = {}", self.rows / 20, 500 + count))
                    .await?;
            }
        }
        Ok(())
    }

    /// An insert that the pause refuses is given up.
    async fn insert(&self, trial: &Trial<'_>, from: &str, id: &str, at: &str) -> Result<()> {
        let rows = format!(
            "SELECT {id} AS id, id % 97, toDateTime({at}), concat('/page/', hex(cityHash64(id, 1))), 1 + id % 600 FROM {from}"
        );
        let table = if self.scenario.variant == Variant::Backfill { "{table}_raw" } else { "{table}" };
        let is_late = self.disturbances.get() > 0 && self.scenario.variant == Variant::Rebalance;
        let table = if is_late { "{table}_all SETTINGS distributed_foreground_insert = 1" } else { table };
        match trial.sql(&format!("INSERT INTO {table} {rows}")).await {
            Err(Error::Sql { code: Some(TOO_MANY_PARTS | TABLE_UUID_MISMATCH), .. }) => Ok(()),
            Err(error) => Err(error),
            Ok(_) => trial.sql(&format!("INSERT INTO {{table}}_right {rows}")).await.map(drop),
        }
    }

    /// Each replica has the right rows of its shard, apart from those that expire.
    pub async fn has_the_right_rows(&self, trial: &Trial<'_>) -> Result<()> {
        let checksum = |table: &str, shard: &str| {
            let rows = format!("(SELECT * FROM {table} WHERE at > now() - INTERVAL 95 DAY AND {shard})");
            format!(
                "SELECT count(), sum(cityHash64(*)) FROM ({})",
                self.scenario.read.replace("{rows}", &rows)
            )
        };
        let shards = trial.stage.env.cluster.shards();
        let found = trial.read_everywhere(&checksum("{table}", "1")).await?;
        for (shard, members) in shards.iter().enumerate() {
            let wanted =
                trial.sql(&checksum("{table}_right", &format!("id % {} = {shard}", shards.len()))).await?;
            for member in members {
                expect(&format!("the rows on member {member}"), &found[*member], &wanted)?;
            }
        }
        Ok(())
    }
}
