//! Late rows merge with a small part of one shard, whose rows are on all shards already.

use crate::rebuild::bed::USER;
use crate::rebuild::trial::{Table, Trial, has_outcome, play_selected};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};
use serde_json::json;

/// The large parts never merge.
const SUMS: Table = Table {
    columns: "month UInt8, id UInt64, state UInt64, sign Int8",
    engine: "SummingMergeTree(state)",
    keys: "PARTITION BY month ORDER BY (id, sign) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000",
};
const SIGNS: Table = Table {
    engine: "CollapsingMergeTree(sign)",
    keys: "PARTITION BY month ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 100000",
    ..SUMS
};
const BULK_ROWS: u64 = 40_000;
/// The tails and the late rows have up to 24 rows, and the log may count a row both where it is sent and where it is stored.
const ROWS_AGAIN_MAX: u64 = 48;

/// The suffix is that of the table which gets the inserts. With one, a view sends the rows to their shards.
// proves: Y-3, Y-12, Y-14
pub async fn late_rows(s: &mut Stage) -> Result<()> {
    s.allow_rebalances().await?;
    let inputs = [("late_sums", (SUMS, "")), ("late_signs", (SIGNS, "")), ("late_results", (SUMS, "_raw"))];
    play_selected(s, inputs, async |trial, (table, suffix)| play(trial, table, suffix).await).await
}

async fn play(trial: &Trial<'_>, table: Table<'_>, suffix: &str) -> Result<()> {
    trial.create(table, table).await?;
    trial.create_beside("_wanted", table).await?;
    trial.distribute("", "id").await?;
    let mut spec = trial.rebalance(&["MixedReads", "RepeatedInserts"]);
    if !suffix.is_empty() {
        trial.create_beside(suffix, table).await?;
        let query = "SELECT month, id, state, sign FROM {table}_raw";
        trial
            .sql_everywhere(&format!("CREATE MATERIALIZED VIEW {{table}}_view TO {{table}}_all AS {query}"))
            .await?;
        spec = json!({"backfill": {}, "accept": ["RepeatedInserts"]});
    }
    // Each large part is copied in two slices.
    spec["maxChunkRows"] = json!(BULK_ROWS / 3);
    let insert = async |member: usize, rows: &str| {
        let settings = [("distributed_foreground_insert", "1")];
        trial.sql_with(member, &format!("INSERT INTO {{table}}{suffix} {rows}"), &settings).await?;
        trial.sql(&format!("INSERT INTO {{table}}_wanted {rows}")).await
    };
    for (member, first, rows) in [(0, 100, BULK_ROWS), (1, 100 + BULK_ROWS, BULK_ROWS), (0, 0, 8), (1, 8, 8)]
    {
        let values = "intDiv(number, 4) % 2, number, cityHash64(number), 1";
        insert(member, &format!("SELECT {values} FROM numbers({first}, {rows})")).await?;
    }
    // The bulk of the second shard has to wait for a state in the tail of the first.
    if table.engine == SIGNS.engine {
        insert(0, "SELECT 2, number, cityHash64(number), 1 FROM numbers(100000, 20000)").await?;
        insert(0, "VALUES (2, 21, 1, 1)").await?;
        insert(1, "VALUES (2, 21, 1, -1), (2, 21, 2, 1)").await?;
    }
    trial.start(spec).await?;
    let status = trial.caught_up().await?;
    expect(&format!("the phase in {status}"), &status["phase"], &json!("CaughtUp"))?;
    trial.suspend().await?;
    let before = written_rows(trial).await?;
    expect(&format!("{before} rows are all"), &(before > 2 * BULK_ROWS), &true)?;

    if table.engine == SIGNS.engine {
        insert(1, "SELECT 0, number, cityHash64(number), -1 FROM numbers(8, 2)").await?;
    }
    insert(1, "SELECT 0, number, 7, 1 FROM numbers(8, 2)").await?;
    // One OPTIMIZE may choose other parts, or find some of these in a background merge.
    eventually(SOON, "the small parts have merged", || async {
        trial.sql_on(1, &format!("OPTIMIZE TABLE {{table}}{suffix}")).await?;
        trial.sql_on(1, &format!("SYSTEM SYNC REPLICA {{table}}{suffix}")).await?;
        let parts = trial
            .sql_on(1, &format!("SELECT uniqExact(_part) FROM {{table}}{suffix} WHERE month = 0"))
            .await?;
        Ok(Seen::when(parts.trim() == "2", parts))
    })
    .await?;
    trial.change(json!({"suspend": false})).await?;
    has_outcome(&trial.switch().await?, &["Succeeded"])?;

    let read = |shard: &str, suffix: &str| {
        format!(
            "SELECT {shard} AS shard, count(), sum(cityHash64(month, id, state)) FROM {{table}}{suffix} FINAL GROUP BY shard"
        )
    };
    trial.has_rows(&read("shardNum()", "_all"), &read("id % 2 + 1", "_wanted")).await?;
    // FINAL would hide a state that was copied twice.
    trial
        .has_rows("SELECT sum(sign * state) FROM {table}_all", "SELECT sum(sign * state) FROM {table}_wanted")
        .await?;
    let again = written_rows(trial).await? - before;
    expect(&format!("{again} rows are only the tails"), &(again <= ROWS_AGAIN_MAX), &true)
}

async fn written_rows(trial: &Trial<'_>) -> Result<u64> {
    trial.sql_everywhere("SYSTEM FLUSH LOGS").await?;
    let query = format!(
        "SELECT sum(written_rows) FROM system.query_log WHERE user = '{USER}' AND is_initial_query AND type = 'QueryFinish' \
         AND query LIKE '%{{db}}%{}%'",
        trial.candidate
    );
    Ok(trial.read_everywhere(&query).await?.iter().map(|it| it.trim().parse::<u64>().unwrap()).sum())
}
