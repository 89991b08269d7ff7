//! Y-5: engines whose merges change rows, on two replicas or under a fault. `e2e/rebuilds/engines/` has every engine on one server.

use super::trial::{Table, Trial, has_outcome, play_all};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, Rule};
use serde_json::json;

struct Shape {
    name: &'static str,
    columns: &'static str,
    engine: &'static str,
    /// The values of row `number` in the insert `{n}`.
    values: &'static str,
    /// What a reader sees.
    read: &'static str,
}

const REPLACING: Shape = Shape {
    name: "replacing",
    columns: "a UInt32, b UInt32, v UInt32, text String, gone UInt8",
    engine: "ReplacingMergeTree",
    values: "number, number % 7, {n}, 'text {n}', number % 5 = {n}",
    read: "SELECT count(), sum(cityHash64(*)) FROM {table} FINAL",
};
const SUMMING: Shape = Shape {
    name: "summing",
    columns: "a UInt32, b UInt32, total UInt64, part Float64",
    engine: "SummingMergeTree",
    values: "number, number % 7, {n} + 1, 0.25",
    ..REPLACING
};
const AGGREGATING: Shape = Shape {
    name: "aggregating",
    columns: "a UInt32, b UInt32, users AggregateFunction(uniq, UInt8)",
    engine: "AggregatingMergeTree",
    values: "number, number % 7, initializeAggregation('uniqState', toUInt8({n}))",
    read: "SELECT count(), sum(finalizeAggregation(users)) FROM {table} FINAL",
};
const COLLAPSING: Shape = Shape {
    name: "collapsing",
    columns: "a UInt32, b UInt32, sign Int8",
    engine: "CollapsingMergeTree(sign)",
    values: "number, number % 7, if({n} % 2, -1, 1)",
    ..REPLACING
};

impl Shape {
    /// Each insert has fewer rows, so it changes some of the keys of the one before.
    fn insert(&self, table: &str, n: u32) -> String {
        let values = self.values.replace("{n}", &n.to_string());
        format!("INSERT INTO {table} SELECT {values} FROM numbers({})", 1_000 - 100 * n)
    }
}

/// A twin of the target gets the same inserts, and is never rebuilt.
// proves: Y-3, Y-5
pub async fn merging(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let shapes = [REPLACING, SUMMING].map(|shape| (shape.name.to_owned(), shape));
    play_all(s, shapes.into_iter(), async |trial, shape| {
        let insert = async |n| {
            trial.sql(&shape.insert("{table}", n)).await?;
            trial.sql(&shape.insert("{table}_twin", n)).await
        };
        let keys = "PARTITION BY a % 2 ORDER BY (a, b)";
        let old = Table { columns: shape.columns, engine: shape.engine, keys };
        trial.create(old, Table { keys: "PARTITION BY a % 2 ORDER BY (b, a)", ..old }).await?;
        trial.create_beside("_twin", old).await?;
        insert(0).await?;
        insert(1).await?;
        trial.start(json!({})).await?;
        trial.caught_up().await?;
        // This merge combines copied rows with others.
        insert(2).await?;
        trial.sql("OPTIMIZE TABLE {table} FINAL").await?;
        insert(3).await?;
        has_outcome(&trial.switch().await?, &["Succeeded"])?;
        trial.has_rows(shape.read, &shape.read.replace("{table}", "{table}_twin")).await
    })
    .await?;
    s.unmarked().await
}

/// The comparison then groups the rows itself. Only the target has merged them, and it has lost a part that nothing else shows.
// proves: Y-15
pub async fn without_memory_for_final(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let shapes = [REPLACING, SUMMING, AGGREGATING, COLLAPSING].map(|shape| (shape.name.to_owned(), shape));
    play_all(s, shapes.into_iter(), async |trial, shape| {
        let keys = "ORDER BY (a, b) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1";
        let old = Table { columns: shape.columns, engine: shape.engine, keys };
        trial.create(old, Table { keys: "ORDER BY (b, a)", ..old }).await?;
        for n in 0..3 {
            trial.sql(&shape.insert("{table}", n)).await?;
        }
        let no_memory =
            Rule::new(Fault::Exception(241)).containing(&trial.candidate).containing("__our_differs");
        let no_memory = s.env.rule(no_memory.containing("FINAL WHERE _partition_id IN ('all'").lasting())?;
        trial.start(json!({})).await?;
        trial.caught_up().await?;
        trial.suspend().await?;
        let middle = trial.sql("SELECT DISTINCT _part FROM {table} ORDER BY _part LIMIT 1, 1").await?;
        trial.sql(&format!("ALTER TABLE {{table}} DROP PART '{}'", middle.trim())).await?;
        trial.sql("OPTIMIZE TABLE {table} FINAL").await?;
        let wanted = trial.sql(shape.read).await?;
        trial.change(json!({"suspend": false})).await?;
        has_outcome(&trial.switch().await?, &["Succeeded"])?;
        expect("queries without memory", &no_memory.hits(), &3)?;
        expect("the rows", &trial.sql(shape.read).await?, &wanted)
    })
    .await
}

/// A merge that began before the mark gives all its rows the number of its first block.
// proves: Y-2
pub async fn earlier_merge(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "merging");
    let keys = "ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1, merge_max_block_size = 1, index_granularity = 1";
    let new = Table { columns: "id UInt64", engine: "ReplacingMergeTree", keys };
    // Only this index makes the merge slow.
    trial.create(Table { columns: "id UInt64, INDEX slow id + sleep(0.5) TYPE minmax", ..new }, new).await?;
    for first in [0, 1] {
        trial.sql(&format!("INSERT INTO {{table}} SELECT number * 2 + {first} FROM numbers(20)")).await?;
    }
    let held = trial.hold_chunk(1)?;
    let rebuild = async {
        s.everywhere_gives("SELECT count() FROM system.merges WHERE database = '{db}'", "1").await?;
        trial.start(json!({"maxChunkRows": 20})).await?;
        trial.copied_until(&held).await
    };
    futures::try_join!(trial.sql("OPTIMIZE TABLE {table} FINAL"), rebuild)?;
    held.release();
    has_outcome(&trial.switch().await?, &["Succeeded"])?;
    trial.has_rows("SELECT id FROM {table} FINAL", "SELECT number FROM numbers(40)").await
}
