//! Tables that are modelled on public schemas must be equal at the first try, although only the candidate has merged its rows.

use crate::rebuild::trial::{Table, has_outcome, play_selected};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::json;

struct Shape {
    old: Table<'static>,
    new_keys: &'static str,
    /// The values of row `number`, of 1,430.
    values: &'static str,
    read: &'static str,
}

/// As in Langfuse.
const TRACES: Shape = Shape {
    old: Table {
        columns: "id String, at DateTime64(3), metadata Map(LowCardinality(String), String), input Nullable(String), \
                  event_ts DateTime64(3), is_deleted UInt8",
        engine: "ReplacingMergeTree(event_ts, is_deleted)",
        keys: "PARTITION BY toYYYYMM(at) ORDER BY (toDate(at), id)",
    },
    new_keys: "PARTITION BY toYYYYMM(at) ORDER BY id",
    values: "toString(number % 100), now() - number * 3000, map('a', 'b'), NULL, now() + number, number % 7 = 0",
    read: "*",
};
/// As in Plausible. Some rows cancel a row that the table does not have.
const SESSIONS: Shape = Shape {
    old: Table {
        columns: "session_id UInt64, sign Int8, start DateTime, events Int32",
        engine: "VersionedCollapsingMergeTree(sign, events)",
        keys: "ORDER BY (toDate(start), session_id)",
    },
    new_keys: "ORDER BY (session_id, toDate(start))",
    values: "number, if(number % 9 = 0, -1, 1), now(), 1",
    read: "*",
};
/// The amounts of a key cancel out, and the map is that of goflow2.
const BALANCES: Shape = Shape {
    old: Table {
        columns: "workspace String, outcome LowCardinality(String), count Int64, amount Float64, ETypeMap Nested(etype UInt32, bytes UInt64)",
        engine: "SummingMergeTree",
        keys: "ORDER BY (workspace, outcome)",
    },
    new_keys: "ORDER BY workspace",
    values: "toString(intDiv(number, 3)), toString(number % 3), 1, [-0.3, 0.2, 0.1][number % 3 + 1], [2048], [number + 1]",
    read: "workspace, count, toInt64(round(amount * 10)), ETypeMap.bytes",
};
/// As in PostHog. Each new key has rows that expire soon, and others that do not.
const OFFSETS: Shape = Shape {
    old: Table {
        columns: "part UInt32, topic String, latest SimpleAggregateFunction(max, DateTime)",
        engine: "AggregatingMergeTree",
        keys: "ORDER BY (topic, part) TTL latest + INTERVAL 1 DAY",
    },
    new_keys: "ORDER BY topic TTL latest + INTERVAL 1 DAY",
    values: "number, toString(number % 10), now() - number * 60",
    read: "topic, latest",
};

// proves: Y-15
pub async fn merged_candidate(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let shapes = [("traces", TRACES), ("sessions", SESSIONS), ("balances", BALANCES), ("offsets", OFFSETS)];
    play_selected(s, shapes, async |trial, Shape { old, new_keys, values, read }| {
        let new = Table { keys: new_keys, ..old };
        trial.create(old, new).await?;
        trial.create_beside("_wanted", new).await?;
        trial.sql(&format!("INSERT INTO {{table}} SELECT {values} FROM numbers(1430)")).await?;
        trial.sql("INSERT INTO {table}_wanted SELECT * FROM {table}").await?;
        trial.start(json!({"accept": ["Deduplication"]})).await?;
        trial.caught_up().await?;
        trial.sql("OPTIMIZE TABLE {table}__pub_new FINAL").await?;
        has_outcome(&trial.switch().await?, &["Succeeded"])?;
        let deletes = format!(
            "SELECT count() FROM system.mutations WHERE database = '{{db}}' AND table = '{}'",
            trial.target
        );
        expect("DELETEs before a second copy", &trial.sql(&deletes).await?.trim(), &"0")?;
        let visible = if old.engine.contains("is_deleted") { "NOT is_deleted" } else { "1" };
        let read = |table: &str| format!("SELECT {read} FROM {table} FINAL WHERE {visible}");
        trial.has_rows(&read("{table}"), &read("{table}_wanted")).await
    })
    .await
}
