//! A table of page views with rollups, and a twin of that schema into which the same rows are simply inserted.

use super::{allow, has_no_candidates};
use crate::stage::{SPACE, Stage};
use publication_e2e::Result;
use publication_e2e::manifests::Publication;
use serde_json::json;
use std::collections::BTreeMap;

pub const COLUMNS: &str = "id UInt64, at DateTime('UTC'), site UInt8, visitor UInt32, seconds UInt32";
const KEYS: &str = "PARTITION BY toDate(at) ORDER BY (site, id)";
const ALL_ROWS: &str = "SELECT id, at, site, visitor, seconds FROM {table}";
pub const DAYS: [&str; 4] = ["2026-01-30", "2026-01-31", "2026-02-01", "2026-02-02"];

#[derive(Debug, Clone, Copy)]
pub struct Rollup {
    pub name: &'static str,
    pub source: &'static str,
    columns: &'static str,
    engine: &'static str,
    keys: &'static str,
    /// What the view has before and after its FROM.
    query: (&'static str, &'static str),
    /// Gives its rows as merges would leave them.
    read: &'static str,
    /// The view has no `TO`.
    pub is_inner: bool,
}

pub const HOURLY: Rollup = Rollup {
    name: "hourly",
    source: "views",
    columns: "hour DateTime('UTC'), site UInt8, hits UInt64, total UInt64",
    engine: "Summing",
    keys: "PARTITION BY toDate(hour) ORDER BY (site, hour)",
    query: ("toStartOfHour(at) AS hour, site, count() AS hits, sum(seconds) AS total", "GROUP BY hour, site"),
    read: "SELECT hour, site, sum(hits), sum(total) FROM {table} GROUP BY hour, site",
    is_inner: false,
};
pub const DAILY: Rollup = Rollup {
    name: "daily",
    columns: "day Date, site UInt8, visitors AggregateFunction(uniqExact, UInt32), longest SimpleAggregateFunction(max, UInt32)",
    engine: "Aggregating",
    keys: "PARTITION BY toYYYYMM(day) ORDER BY (site, day)",
    query: (
        "toDate(at) AS day, site, uniqExactState(visitor) AS visitors, max(seconds) AS longest",
        "GROUP BY day, site",
    ),
    read: "SELECT day, site, uniqExactMerge(visitors), max(longest) FROM {table} GROUP BY day, site",
    ..HOURLY
};
pub const MONTHLY: Rollup = Rollup {
    name: "monthly",
    source: "hourly",
    columns: "month Date, site UInt8, hits UInt64",
    keys: "PARTITION BY toYYYYMM(month) ORDER BY (site, month)",
    query: ("toStartOfMonth(hour) AS month, site, sum(hits) AS hits", "GROUP BY month, site"),
    read: "SELECT month, site, sum(hits) FROM {table} GROUP BY month, site",
    ..HOURLY
};
pub const ALL_TIME: Rollup = Rollup {
    name: "all_time",
    source: "daily",
    columns: "site UInt8, visitors AggregateFunction(uniqExact, UInt32), longest SimpleAggregateFunction(max, UInt32)",
    keys: "ORDER BY site",
    query: ("site, uniqExactMergeState(visitors) AS visitors, max(longest) AS longest", "GROUP BY site"),
    read: "SELECT site, uniqExactMerge(visitors), max(longest) FROM {table} GROUP BY site",
    ..DAILY
};
pub const LAST_SEEN: Rollup = Rollup {
    name: "last_seen",
    columns: "visitor UInt32, id UInt64, at DateTime('UTC')",
    engine: "Replacing(id)",
    keys: "ORDER BY visitor",
    query: ("visitor, id, at", ""),
    read: "SELECT visitor, max(id), argMax(at, id) FROM {table} GROUP BY visitor",
    ..HOURLY
};
pub const LONG_VIEWS: Rollup = Rollup {
    name: "long_views",
    columns: "visitor UInt32, at DateTime('UTC'), seconds UInt32",
    engine: "",
    keys: "PARTITION BY toYYYYMM(at) ORDER BY (visitor, at)",
    query: ("visitor, at, seconds", "WHERE seconds > 40"),
    read: "SELECT visitor, at, seconds FROM {table}",
    ..HOURLY
};
pub const BY_VISITOR: Rollup = Rollup {
    name: "by_visitor",
    source: "long_views",
    columns: "visitor UInt32, total UInt64",
    keys: "PARTITION BY visitor % 3 ORDER BY visitor",
    query: ("visitor, sum(seconds) AS total", "GROUP BY visitor"),
    read: "SELECT visitor, sum(total) FROM {table} GROUP BY visitor",
    ..HOURLY
};
/// Each comes after its source.
pub const ALL: [Rollup; 7] = [HOURLY, DAILY, MONTHLY, ALL_TIME, LAST_SEEN, LONG_VIEWS, BY_VISITOR];

/// The number of the load that each day has its rows from.
pub type Loads = BTreeMap<&'static str, u64>;

pub struct Schema {
    pub rollups: Vec<Rollup>,
    pub loads: Loads,
    /// The rows that writers have inserted into the first shard, as VALUES.
    pub written: Vec<String>,
    /// A status has said that these lack a row.
    pub unjudged: Vec<&'static str>,
    candidates: u64,
}

/// Each load has other sites, hours and visitors, so that keys come and go.
pub fn rows(day: &str, load: u64, shard: usize) -> String {
    let hash = |salt: u8| format!("cityHash64(number, {load}, {shard}, '{day}', {salt})");
    format!(
        "SELECT {} AS id, toDateTime('{day}', 'UTC') + {} % 86400 AS at, toUInt8({load} % 3 + {} % 3) AS site, \
         toUInt32({} % 25) AS visitor, toUInt32(1 + {} % (50 + {load} % 4 * 20)) AS seconds FROM numbers(40)",
        hash(0),
        hash(1),
        hash(2),
        hash(3),
        hash(4)
    )
}

pub fn partition(day: &str) -> String {
    day.replace('-', "")
}

impl Rollup {
    pub fn without_to(self, is_inner: bool) -> Self {
        Self { is_inner, ..self }
    }

    fn select(&self, database: &str) -> String {
        format!("SELECT {} FROM {database}.{} {}", self.query.0, self.source, self.query.1)
    }

    fn plain_engine(&self) -> String {
        let (family, arguments) = self.engine.split_once('(').unwrap_or((self.engine, ")"));
        format!("ENGINE = {family}MergeTree({arguments} {}", self.keys)
    }

    async fn create(&self, s: &Stage) -> Result<()> {
        let select = self.select("{db}");
        if !self.is_inner {
            s.merge_tree(self.name, self.columns, self.engine, self.keys).await?;
            let view = format!("TO {{db}}.{} AS {select}", self.name);
            return s.create("MATERIALIZED VIEW", &format!("{}_view", self.name), &view).await;
        }
        let mut engine = self.plain_engine().replace("()", "(,)");
        if s.env.cluster.members.len() > 1 {
            let path = "MergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}', ";
            engine = engine.replace("= ", "= Replicated").replace("MergeTree(", path).replace(", ,)", ")");
        }
        let view = format!("({}) {} AS {select}", self.columns, engine.replace("(,)", "()"));
        s.create("MATERIALIZED VIEW", self.name, &view).await
    }
}

impl Schema {
    /// Creates `views` and its rollups in the present database, and inserts the first load of three days.
    pub async fn create(s: &mut Stage, rollups: &[Rollup]) -> Result<Self> {
        allow(s).await?;
        s.merge_tree("views", COLUMNS, "", KEYS).await?;
        for rollup in rollups {
            rollup.create(s).await?;
        }
        let loads = Loads::from_iter(DAYS[..3].iter().map(|day| (*day, 0)));
        fill(s, "views", &loads).await?;
        Ok(Self {
            rollups: rollups.to_vec(),
            loads,
            written: Vec::new(),
            unjudged: Vec::new(),
            candidates: 0,
        })
    }

    /// Builds a candidate with a new load of these days, and gives its publication and the loads after it.
    pub async fn candidate(
        &mut self,
        s: &Stage,
        days: &[&'static str],
        is_whole: bool,
    ) -> Result<(Publication, Loads)> {
        self.candidates += 1;
        let (load, infix) = (self.candidates, if is_whole { "pub" } else { "part" });
        let (table, new) =
            (format!("views__{infix}_{load}"), Loads::from_iter(days.iter().map(|day| (*day, load))));
        s.next_second_on_one_server().await?;
        s.merge_tree(&table, COLUMNS, "", KEYS).await?;
        fill(s, &table, &new).await?;
        let count = (40 * days.len() * s.env.cluster.shards().len()) as u64;
        let publication =
            Publication::new(SPACE, &format!("{}-{load}", s.database), &s.database, "views", count)
                .candidate(&table);
        if is_whole {
            return Ok((publication, new));
        }
        let partitions = Vec::from_iter(days.iter().map(|day| partition(day)));
        Ok((
            publication.with(json!({"partitions": partitions})),
            self.loads.clone().into_iter().chain(new).collect(),
        ))
    }

    /// Gives the INSERT of one more row on this day, and counts that row.
    pub fn write(&mut self, s: &Stage, day: &str) -> String {
        let row = format!("({}, '{day} 12:00:00', 1, 7, 77)", self.written.len());
        self.written.push(row.clone());
        format!("INSERT INTO {}.views VALUES {row}", s.database)
    }

    /// The source and each rollup have on every replica what they have in the twin, and no candidate of a rollup is left.
    pub async fn matches_its_twin(&self, s: &Stage) -> Result<()> {
        self.has_rows_of_its_twin(s).await?;
        has_no_candidates(s).await
    }

    pub async fn has_rows_of_its_twin(&self, s: &Stage) -> Result<()> {
        let (cluster, twin) = (&s.env.cluster, format!("{}_twin", s.database));
        let mut statements = vec![
            format!("CREATE DATABASE IF NOT EXISTS {twin}"),
            format!("CREATE TABLE IF NOT EXISTS {twin}.views ({COLUMNS}) ENGINE = MergeTree {KEYS}"),
            format!("TRUNCATE TABLE {twin}.views"),
        ];
        for rollup in &self.rollups {
            let Rollup { name, columns, .. } = rollup;
            statements.extend([
                format!("CREATE TABLE IF NOT EXISTS {twin}.{name} ({columns}) {}", rollup.plain_engine()),
                format!(
                    "CREATE MATERIALIZED VIEW IF NOT EXISTS {twin}.{name}_view TO {twin}.{name} AS {}",
                    rollup.select(&twin)
                ),
                format!("TRUNCATE TABLE {twin}.{name}"),
            ]);
        }
        for statement in &statements {
            cluster.sql(0, statement).await?;
        }
        let reads = Vec::from_iter(
            [("views", ALL_ROWS)].into_iter().chain(self.rollups.iter().map(|it| (it.name, it.read))),
        );
        let digest = |database: &str| {
            let each = reads.iter().filter(|(name, _)| !self.unjudged.contains(name)).map(|(name, read)| {
                let read = read.replace("{table}", &format!("{database}.{name}"));
                format!("(SELECT ('{name}', count(), sum(cityHash64(*))) FROM ({read}))")
            });
            format!("SELECT {}", Vec::from_iter(each).join(", "))
        };
        for (shard, members) in cluster.shards().iter().enumerate() {
            for (name, _) in reads.iter().filter(|_| shard > 0) {
                cluster.sql(0, &format!("TRUNCATE TABLE {twin}.{name}")).await?;
            }
            cluster.sql(0, &format!("INSERT INTO {twin}.views {}", all_rows(&self.loads, shard))).await?;
            if shard == 0 && !self.written.is_empty() {
                cluster
                    .sql(0, &format!("INSERT INTO {twin}.views VALUES {}", self.written.join(", ")))
                    .await?;
            }
            let wanted = cluster.sql(0, &digest(&twin)).await?;
            for member in members {
                s.member_gives(*member, &digest(&s.database), wanted.trim()).await?;
            }
        }
        Ok(())
    }
}

fn all_rows(loads: &Loads, shard: usize) -> String {
    let each = loads.iter().map(|(day, load)| rows(day, *load, shard));
    format!("SELECT * FROM ({})", Vec::from_iter(each).join(" UNION ALL "))
}

async fn fill(s: &Stage, table: &str, loads: &Loads) -> Result<()> {
    for (shard, members) in s.env.cluster.shards().iter().enumerate() {
        let insert = format!("INSERT INTO {}.{table} {}", s.database, all_rows(loads, shard));
        s.env.cluster.sql(members[0], &insert).await?;
    }
    Ok(())
}
