//! Y-5: engines whose merges change rows. A twin of the target gets the same inserts, and is never rebuilt.

use super::trial::{Table, Trial, has_outcome, play_all, play_selected, stops_with};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::proxy::{Fault, Rule};
use serde_json::json;

/// A target and its candidate.
struct Shape {
    columns: &'static str,
    engines: [&'static str; 2],
    keys: [&'static str; 2],
    /// The values of row `number` in the insert `{n}`.
    values: &'static str,
    /// What a reader sees. `{final}` depends on the table's engine.
    read: &'static str,
    accept: &'static [&'static str],
}

const VERSIONS: &str = "a UInt32, b UInt32, v UInt32, text String, gone UInt8";
const UPDATES: &str = "number, number % 7, {n}, 'text {n}', number % 5 = {n}";
const ALL: &str = "SELECT count(), sum(cityHash64(*)) FROM {table} {final}";
const REORDERED: [&str; 2] = ["PARTITION BY a % 2 ORDER BY (a, b)", "PARTITION BY a % 2 ORDER BY (b, a)"];
const PLAIN: Shape =
    Shape { columns: VERSIONS, engines: ["", ""], keys: REORDERED, values: UPDATES, read: ALL, accept: &[] };

const SHAPES: [Shape; 9] = [
    Shape { engines: ["Replacing"; 2], ..PLAIN },
    Shape {
        engines: ["Replacing(v, gone)"; 2],
        keys: ["ORDER BY (a, b)", "PARTITION BY b ORDER BY (b, a)"],
        ..PLAIN
    },
    Shape { engines: ["", "Replacing(v)"], accept: &["Deduplication"], ..PLAIN },
    Shape { engines: ["Replacing(v)", ""], ..PLAIN },
    Shape {
        columns: "a UInt32, b UInt32, total UInt64, part Float64",
        engines: ["Summing"; 2],
        values: "number, number % 7, {n} + 1, 0.25",
        ..PLAIN
    },
    Shape {
        columns: "a UInt32, b UInt32, users AggregateFunction(uniq, UInt8)",
        engines: ["Aggregating"; 2],
        values: "number, number % 7, initializeAggregation('uniqState', toUInt8({n}))",
        read: "SELECT count(), sum(finalizeAggregation(users)) FROM {table} FINAL",
        ..PLAIN
    },
    Shape {
        columns: "a UInt32, b UInt32, sign Int8",
        engines: ["Collapsing(sign)"; 2],
        values: "number, number % 7, if({n} % 2, -1, 1)",
        ..PLAIN
    },
    Shape {
        columns: "a UInt32, b UInt32, sign Int8, v UInt8",
        engines: ["VersionedCollapsing(sign, v)"; 2],
        values: "number, number % 7, if({n} % 2, -1, 1), intDiv({n}, 2)",
        ..PLAIN
    },
    Shape {
        columns: "a UInt32, b UInt32, day Date",
        keys: [
            "ORDER BY a TTL day + INTERVAL 1 YEAR WHERE b > 0",
            "PARTITION BY b ORDER BY a TTL day + INTERVAL 1 YEAR WHERE b > 0",
        ],
        values: "number, number % 7, today() - 1000 * (number % 2)",
        read: "SELECT count(), sum(cityHash64(*)) FROM {table} WHERE b = 0 OR day > today() - 9",
        ..PLAIN
    },
];

async fn create(s: &mut Stage, shape: &Shape) -> Result<()> {
    s.fresh_database().await?;
    s.allow_rebuilds(|_| {}).await?;
    s.merge_tree("events", shape.columns, shape.engines[0], shape.keys[0]).await?;
    s.merge_tree("events__pub_new", shape.columns, shape.engines[1], shape.keys[1]).await
}

/// Each insert has fewer rows, so it changes some of the keys of the one before.
async fn insert(s: &Stage, shape: &Shape, tables: &[&str], n: u32) -> Result<()> {
    let values = shape.values.replace("{n}", &n.to_string());
    for table in tables {
        s.on_first(&format!("INSERT INTO {{db}}.{table} SELECT {values} FROM numbers({})", 1_000 - 100 * n))
            .await?;
    }
    Ok(())
}

// proves: Y-3, Y-5
pub async fn merging(s: &mut Stage) -> Result<()> {
    for shape in &SHAPES {
        create(s, shape).await?;
        let twin = if shape.engines[0].is_empty() { shape.engines[1] } else { shape.engines[0] };
        s.merge_tree("twin", shape.columns, twin, shape.keys[0]).await?;
        let both = ["events", "twin"];
        insert(s, shape, &both, 0).await?;
        insert(s, shape, &both, 1).await?;
        s.rebuild(json!({"cutover": "Manual", "accept": shape.accept})).await?;
        s.rebuild_says("", "set spec.cutover to Automatic").await?;
        // This merge combines copied rows with others.
        insert(s, shape, &both, 2).await?;
        s.on_first("OPTIMIZE TABLE {db}.events FINAL").await?;
        insert(s, shape, &both, 3).await?;
        s.change_rebuild(json!({"cutover": "Automatic"})).await?;
        s.rebuild_is("outcome", "Succeeded").await?;
        let read = |table: &str, engine: &str| {
            shape
                .read
                .replace("{table}", table)
                .replace("{final}", if engine.is_empty() { "" } else { "FINAL" })
        };
        let wanted = s.on_first(&read("{db}.twin", twin)).await?;
        s.everywhere_gives(&read("{db}.events", shape.engines[1]), &wanted).await?;
        s.unmarked().await?;
    }
    Ok(())
}

/// The comparison then groups the rows itself. Only the target has merged them, and it has lost a part that nothing else shows.
// proves: Y-15
pub async fn without_memory_for_final(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let shapes = [0, 4, 5, 6].map(|at| (format!("shape_{at}"), &SHAPES[at]));
    play_all(s, shapes.into_iter(), async |trial, shape| {
        let (family, arguments) = shape.engines[0].split_once('(').unwrap_or((shape.engines[0], ")"));
        let (columns, engine) = (shape.columns, &format!("{family}MergeTree({arguments}"));
        let keys = "ORDER BY (a, b) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1";
        let old = Table { columns, engine, keys };
        trial.create(old, Table { keys: "ORDER BY (b, a)", ..old }).await?;
        for n in 0..3 {
            let (values, rows) = (shape.values.replace("{n}", &n.to_string()), 1_000 - 100 * n);
            trial.sql(&format!("INSERT INTO {{table}} SELECT {values} FROM numbers({rows})")).await?;
        }
        let no_memory = Rule::new(Fault::Exception(241)).containing(&trial.candidate).containing("__differs");
        let no_memory = s.env.rule(no_memory.containing("FINAL WHERE _partition_id IN ('all'").lasting())?;
        trial.start(json!({})).await?;
        trial.caught_up().await?;
        trial.suspend().await?;
        let middle = trial.sql("SELECT DISTINCT _part FROM {table} ORDER BY _part LIMIT 1, 1").await?;
        trial.sql(&format!("ALTER TABLE {{table}} DROP PART '{}'", middle.trim())).await?;
        trial.sql("OPTIMIZE TABLE {table} FINAL").await?;
        let read = shape.read.replace("{final}", "FINAL");
        let wanted = trial.sql(&read).await?;
        trial.change(json!({"suspend": false})).await?;
        has_outcome(&trial.switch().await?, &["Succeeded"])?;
        expect("queries without memory", &no_memory.hits(), &3)?;
        expect("the rows", &trial.sql(&read).await?, &wanted)
    })
    .await
}

// proves: Y-1, Y-3, Y-5
pub async fn would_change_rows(s: &mut Stage) -> Result<()> {
    let narrower = Shape { engines: ["Replacing(v)"; 2], keys: ["ORDER BY (a, b)", "ORDER BY b"], ..PLAIN };
    let long = Shape {
        columns: "a UInt32, b UInt32, price Decimal(38, 20)",
        values: "number, 1, '0.12345678901234567891'",
        ..PLAIN
    };
    let tenths =
        Shape { columns: "a UInt32, b UInt32, price Array(Float64)", values: "number, 1, [0.1]", ..PLAIN };
    let cases = [
        (narrower, "", "keep every column of the old sorting key"),
        (Shape { engines: ["", "Replacing(v)"], ..PLAIN }, "", "add Deduplication to spec.accept"),
        (
            Shape { engines: ["", "Replacing"], accept: &["Deduplication"], ..PLAIN },
            "",
            "add a version column",
        ),
        (Shape { keys: ["ORDER BY b"; 2], ..PLAIN }, "MODIFY COLUMN a UInt8", "column a has a value"),
        (PLAIN, "MODIFY COLUMN text UInt64", "column text cannot be converted"),
        (
            Shape { values: "number, 1, 1, '007', 0", ..PLAIN },
            "MODIFY COLUMN text UInt64",
            "column text has a value",
        ),
        (long, "MODIFY COLUMN price Float64", "column price has a value"),
        (tenths, "MODIFY COLUMN price Array(Float32)", "column price has a value"),
    ];
    for (shape, change, words) in &cases {
        create(s, shape).await?;
        if !change.is_empty() {
            s.on_first(&format!("ALTER TABLE {{db}}.events__pub_new {change}")).await?;
        }
        insert(s, shape, &["events"], 0).await?;
        insert(s, shape, &["events"], 1).await?;
        let target =
            "SELECT uuid, create_table_query FROM system.tables WHERE database = '{db}' AND name = 'events'";
        let before = s.on_first(target).await?;
        s.rebuild(json!({"accept": shape.accept})).await?;
        s.rebuild_says("Failed", words).await?;
        s.everywhere_gives(target, &before).await?;
    }
    Ok(())
}

/// An attached part keeps the block numbers of its first table, and a merge hides where it was.
// proves: Y-3
pub async fn foreign_block_numbers(s: &mut Stage) -> Result<()> {
    let expiring = Shape {
        columns: "a UInt32, b UInt32, day Date",
        keys: ["ORDER BY (a, b) TTL day + INTERVAL 1 YEAR", "ORDER BY (b, a) TTL day + INTERVAL 1 YEAR"],
        values: "number, {n}, today()",
        ..PLAIN
    };
    let replacing = Shape { engines: ["Replacing"; 2], ..expiring };
    let attach = "ALTER TABLE {db}.events ATTACH PARTITION tuple() FROM {db}.loaded";
    // Rows that were attached early look newer than they are, and late ones look older.
    for (shape, is_early) in [(&expiring, true), (&expiring, false), (&replacing, false)] {
        create(s, shape).await?;
        let numbered = format!("{} SETTINGS enable_block_number_column = 1", shape.keys[0]);
        s.merge_tree("loaded", shape.columns, shape.engines[0], &numbered).await?;
        s.merge_tree("twin", shape.columns, "", shape.keys[0]).await?;
        for n in 0..5 {
            insert(s, shape, &["loaded", "twin"], n).await?;
        }
        s.on_first("OPTIMIZE TABLE {db}.loaded FINAL").await?;
        insert(s, shape, &["events", "twin"], 5).await?;
        if is_early {
            s.on_first(attach).await?;
        }
        s.rebuild(json!({"cutover": "Manual"})).await?;
        s.rebuild_says("", "set spec.cutover to Automatic").await?;
        s.change_rebuild(json!({"suspend": true})).await?;
        s.rebuild_says("", "the rebuild is suspended").await?;
        if !is_early {
            s.on_first(attach).await?;
        }
        insert(s, shape, &["events", "twin"], 6).await?;
        s.on_first("OPTIMIZE TABLE {db}.events FINAL").await?;
        s.change_rebuild(json!({"suspend": false, "cutover": "Automatic"})).await?;
        s.rebuild_is("outcome", "Succeeded").await?;
        let read = |table: &str| ALL.replace("{table} {final}", table);
        s.everywhere_gives(&read("{db}.events"), &s.on_first(&read("{db}.twin")).await?).await?;
    }
    Ok(())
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

/// The second row arrives in a remainder, whose keys are looked up in a set.
// proves: Y-11
pub async fn joined_null_keys(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "nulls");
    let keys = "ORDER BY (id, region) SETTINGS allow_nullable_key = 1";
    let old =
        Table { columns: "id UInt64, region Nullable(String), amount UInt64", engine: "MergeTree", keys };
    trial.create(old, Table { engine: "ReplacingMergeTree", ..old }).await?;
    trial.sql("INSERT INTO {table} VALUES (1, NULL, 1)").await?;
    trial.start(json!({})).await?;
    trial.caught_up().await?;
    trial.sql("INSERT INTO {table} VALUES (1, NULL, 2)").await?;
    stops_with(&trial.switch().await?, "Failed", "the same sorting key")
}

/// A rollup loses its hours, and the sum of a day needs more bits than those had.
// proves: Y-11
pub async fn joined_sums(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let inputs = [("narrow", ("day UInt8, hits UInt16", false)), ("wide", ("day UInt8, hits UInt32", true))];
    play_selected(s, inputs, async |trial, (columns, fits)| {
        let old = Table {
            columns: "day UInt8, hour UInt8, hits UInt16",
            engine: "SummingMergeTree",
            keys: "ORDER BY (day, hour)",
        };
        trial.create(old, Table { columns, keys: "ORDER BY day", ..old }).await?;
        trial.sql("INSERT INTO {table} VALUES (1, 1, 40000)").await?;
        trial.start(json!({"accept": ["Deduplication"], "dropColumns": ["hour"]})).await?;
        trial.caught_up().await?;
        trial.sql("INSERT INTO {table} VALUES (1, 2, 40000)").await?;
        let status = trial.switch().await?;
        trial.has_rows("SELECT sum(hits) FROM {table} FINAL", "SELECT 80000").await?;
        if fits {
            has_outcome(&status, &["Succeeded"])
        } else {
            stops_with(&status, "Failed", "the type of hits")
        }
    })
    .await
}

/// The sort of an INSERT is not stable for rows that are nearly in order, as those of a reordered key are.
// proves: Y-2
pub async fn later_row(s: &mut Stage) -> Result<()> {
    const UPDATED: &str = "SELECT number * 7919 % 50000 AS id, id % 97, 1 FROM numbers(168)";
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "updated");
    let keys = "ORDER BY (id, account) SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1";
    let old =
        Table { columns: "id UInt64, account UInt64, amount UInt64", engine: "ReplacingMergeTree", keys };
    trial.create(old, Table { keys: "ORDER BY (account, id)", ..old }).await?;
    trial.sql("INSERT INTO {table} SELECT number, number % 97, 0 FROM numbers(50000)").await?;
    trial.sql(&format!("INSERT INTO {{table}} {UPDATED}")).await?;
    trial.start_with_only(json!({})).await?;
    has_outcome(&trial.outcome().await?, &["Succeeded"])?;
    trial.has_rows("SELECT * FROM {table} FINAL WHERE amount = 1", UPDATED).await
}

/// Slices, ordered copies and scans read offsets. The deleted rows would not fit, or would tie with the others.
// proves: Y-2, Y-11
pub async fn lightweight_deletes(s: &mut Stage) -> Result<()> {
    const KEPT: &str = "SELECT number AS id, 1 AS version, toString(id % 200) AS amount FROM numbers(500)";
    const PLAIN: Table = Table {
        columns: "id UInt64, version UInt64, amount String",
        engine: "MergeTree",
        keys: "ORDER BY (id, amount)",
    };
    const REPLACING: Table = Table { engine: "ReplacingMergeTree", ..PLAIN };
    const VERSIONED: Table = Table { engine: "ReplacingMergeTree(version)", ..PLAIN };
    s.allow_rebuilds(|_| {}).await?;
    let narrow = Table { columns: "id UInt64, version UInt64, amount UInt8", ..PLAIN };
    let inputs = [
        ("sliced", (PLAIN, narrow, 400)),
        ("ordered", (REPLACING, VERSIONED, 5_000)),
        ("scanned", (PLAIN, Table { keys: "ORDER BY id", ..VERSIONED }, 5_000)),
    ];
    play_all(
        s,
        inputs.into_iter().map(|(name, it)| (name.to_owned(), it)),
        async |trial, (old, new, chunk_rows)| {
            trial.create(old, new).await?;
            trial
                .sql(&format!(
                    "INSERT INTO {{table}} SELECT id, version, arrayJoin([amount, 'none']) FROM ({KEPT})"
                ))
                .await?;
            trial.sql("DELETE FROM {table} WHERE amount = 'none'").await?;
            trial
                .start_with_only(
                    json!({"maxChunkRows": chunk_rows, "accept": ["Deduplication", "ChangedColumns"]}),
                )
                .await?;
            has_outcome(&trial.outcome().await?, &["Succeeded"])?;
            trial.has_rows("SELECT id, version, toString(amount) FROM {table}", KEPT).await
        },
    )
    .await?;

    let trial = Trial::new(s, "joined");
    trial.create(PLAIN, PLAIN).await?;
    for (suffix, divisor) in [("_raw", 2), ("_known", 3)] {
        trial.create_beside(suffix, PLAIN).await?;
        trial.sql(&format!("INSERT INTO {{table}}{suffix} {KEPT}")).await?;
        trial.sql(&format!("DELETE FROM {{table}}{suffix} WHERE id % {divisor} = 0")).await?;
    }
    let query = "SELECT id, version, amount FROM {table}_raw AS raw JOIN {table}_known AS known USING id";
    trial.sql(&format!("CREATE MATERIALIZED VIEW {{table}}_view TO {{table}} AS {query}")).await?;
    trial.start_with_only(json!({"maxChunkRows": 200, "backfill": {}})).await?;
    has_outcome(&trial.outcome().await?, &["Succeeded"])?;
    trial.has_rows("SELECT * FROM {table}", &format!("{KEPT} WHERE id % 2 != 0 AND id % 3 != 0")).await
}
