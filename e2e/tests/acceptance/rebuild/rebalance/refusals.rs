//! What a rebalance refuses, and what fails it.

use super::{ORDERS, VERSIONED, orders};
use crate::rebuild::trial::{Table, Trial, is_selected, play_all, stops_with};
use crate::stage::Stage;
use publication_e2e::Result;
use serde_json::json;

struct Refusal {
    table: Table<'static>,
    /// Of the Distributed table. `{name}` is the target's.
    arguments: &'static str,
    accept: &'static [&'static str],
    /// On the second shard, once the copy has caught up. The rebalance then fails instead of being blocked.
    later: Option<&'static str>,
    words: &'static str,
}

const USUAL: Refusal = Refusal {
    table: ORDERS,
    arguments: "main, {db}, {name}, id",
    accept: &["MixedReads"],
    later: None,
    words: "",
};
const SAME_KEY: Refusal = Refusal {
    table: VERSIONED,
    later: Some("INSERT INTO {table} VALUES (-1500, 0, 'other', '2026-01-20', 1, NULL)"),
    ..USUAL
};
const NULLABLE_KEY: Table =
    Table { keys: "ORDER BY (id, note) SETTINGS allow_nullable_key = 1", ..VERSIONED };
const ALL: [(&str, Refusal); 16] = [
    ("unaccepted", Refusal { accept: &[], words: "MixedReads", ..USUAL }),
    ("elsewhere", Refusal { words: "has no access", ..USUAL }),
    ("other_local", Refusal { arguments: "main, {db}, other, id", words: "not over the target", ..USUAL }),
    ("other_cluster", Refusal { arguments: "{other}, {db}, {name}, id", words: "uses the cluster", ..USUAL }),
    ("no_key", Refusal { arguments: "main, {db}, {name}", words: "has no sharding key", ..USUAL }),
    (
        "timed_key",
        Refusal {
            arguments: "main, {db}, {name}, id + toUInt32(now())",
            words: "neither deterministic",
            ..USUAL
        },
    ),
    (
        "summed_key",
        Refusal {
            table: Table { engine: "SummingMergeTree", ..ORDERS },
            arguments: "main, {db}, {name}, version",
            words: "sorting key",
            ..USUAL
        },
    ),
    (
        "split_keys",
        Refusal { table: VERSIONED, arguments: "main, {db}, {name}, version", words: "sorting key", ..USUAL },
    ),
    (
        "partly_split_keys",
        Refusal {
            table: VERSIONED,
            arguments: "main, {db}, {name}, cityHash64(id, toDate(at))",
            words: "sorting key",
            ..USUAL
        },
    ),
    (
        "random_keys",
        Refusal { table: VERSIONED, arguments: "main, {db}, {name}, rand()", words: "sorting key", ..USUAL },
    ),
    (
        "unsummed",
        Refusal {
            table: Table { engine: "SummingMergeTree", ..ORDERS },
            words: "differ in region",
            ..SAME_KEY
        },
    ),
    (
        "overflowing",
        Refusal {
            table: Table { engine: "SummingMergeTree", keys: "ORDER BY id", ..ORDERS },
            later: Some("INSERT INTO {table} (id, account) VALUES (-1499, -2147483640)"),
            accept: &["MixedReads", "Deduplication"],
            words: "does not fit the type of account",
            ..USUAL
        },
    ),
    (
        "overflowing_map",
        Refusal {
            table: Table {
                columns: "id Int64, amount Decimal(9, 2), region String, at DateTime, version UInt64, note Nullable(String), \
                          `byMap.hour` Array(UInt8) MATERIALIZED [1], `byMap.hits` Array(UInt8) MATERIALIZED [200]",
                engine: "SummingMergeTree",
                keys: "ORDER BY id",
            },
            later: Some("INSERT INTO {table} (id, amount) VALUES (-1499, 1)"),
            accept: &["MixedReads", "Deduplication"],
            words: "byMap.hits",
            ..USUAL
        },
    ),
    ("misrouting", Refusal { table: VERSIONED, words: "would miss its row", ..USUAL }),
    ("joined", Refusal { words: "several shards have rows with the same key", ..SAME_KEY }),
    (
        "joined_nulls",
        Refusal { table: NULLABLE_KEY, words: "several shards have rows with the same key", ..SAME_KEY },
    ),
];

// proves: Y-11, Y-14
pub async fn of_tables(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    let inputs =
        ALL.into_iter().filter(|(name, _)| is_selected(name)).map(|(name, it)| (name.to_owned(), it));
    play_all(s, inputs, async |trial, refusal| {
        trial.create(refusal.table, refusal.table).await?;
        trial.sql(&format!("INSERT INTO {{table}} {} AND number < 100", orders(1))).await?;
        let arguments = refusal
            .arguments
            .replace("{name}", &trial.target)
            .replace("{other}", publication_e2e::cluster::OTHER_CLUSTER);
        trial
            .sql_everywhere(&format!(
                "CREATE TABLE {{table}}_all AS {{table}} ENGINE = Distributed({arguments})"
            ))
            .await?;
        let before = trial.definitions(&trial.target).await?;
        let mut spec = trial.rebalance(refusal.accept);
        if trial.target.contains("elsewhere") {
            spec["rebalance"]["database"] = json!("default");
        }
        if trial.target.contains("misrouting") {
            let engine = format!("Distributed(main, {{db}}, {}, id + 1)", trial.target);
            trial
                .sql_everywhere(&format!("CREATE TABLE {{table}}_old AS {{table}} ENGINE = {engine}"))
                .await?;
        }
        trial.start(spec).await?;
        if let Some(statement) = refusal.later {
            trial.caught_up().await?;
            trial.sql_on(1, statement).await?;
        }
        stops_with(&trial.switch().await?, refusal.later.map_or("Blocked", |_| "Failed"), refusal.words)?;
        trial.ends_as(&before).await
    })
    .await
}

async fn start(trial: &Trial<'_>) -> Result<Vec<String>> {
    trial.create(ORDERS, ORDERS).await?;
    trial.distribute("", "id").await?;
    trial.sql(&format!("INSERT INTO {{table}} {}", orders(5))).await?;
    let before = trial.definitions(&trial.target).await?;
    trial.start(trial.rebalance(&["MixedReads"])).await?;
    trial.caught_up().await.map(|_| before)
}

// proves: Y-14
pub async fn of_servers(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    s.spoilt = true;
    for (name, key, weights) in [("rekeyed", "account", [1, 1]), ("reweighed", "id", [1, 2])] {
        let before = start(&Trial::new(s, name)).await?;
        s.weigh(&weights).await?;
        let trial = Trial::new(s, name);
        trial.distribute("", key).await?;
        stops_with(&trial.switch().await?, "Failed", "changed during the rebalance")?;
        trial.ends_as(&before).await?;
    }
    // The second shard has no row yet, so only its share of the first's can exceed its room.
    let full = "<keep_free_space_bytes>1000000000000000</keep_free_space_bytes>";
    let full = format!(
        "<storage_configuration><disks><default>{full}</default></disks></storage_configuration><query_log remove=\"1\"/>"
    );
    s.env.cluster.member(1)?.configure(&full).await?;
    s.env.kill_member(1).await?;
    s.env.restart_member(1).await?;
    let trial = Trial::new(s, "full");
    let before = start(&trial).await?;
    stops_with(&trial.switch().await?, "Blocked", "make room")?;
    trial.ends_as(&before).await
}
