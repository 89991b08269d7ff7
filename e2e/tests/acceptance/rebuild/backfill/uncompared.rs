//! Y-13: a rollup without any total that would show a loss. Only its source can tell that rows are gone.

use crate::case::{Case, case};
use crate::rebuild::trial::{Table, Trial, has_outcome, play_selected, replicated, stops_with, warns_of};
use crate::shapes::ONE_SERVER;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("backfill_of_states_whose_source_lost_rows", ONE_SERVER, |s| Box::pin(lost_rows(s, false))),
    case("backfill_of_states_whose_replicated_source_lost_rows", ONE_SERVER, |s| {
        Box::pin(lost_rows(s, true))
    }),
    case("backfill_of_states_that_lose_nothing", ONE_SERVER, |s| Box::pin(nothing_to_lose(s))),
    case("backfill_names_the_columns_that_it_did_not_compare", ONE_SERVER, |s| Box::pin(named_columns(s))),
];

const ROLLUP: Table = Table {
    columns: "user UInt64, bytes_by_path SimpleAggregateFunction(sumMap, Tuple(Array(String), Array(UInt64))), \
              mean_bytes AggregateFunction(avg, UInt64), entry_path AggregateFunction(argMin, String, DateTime('UTC'))",
    engine: "AggregatingMergeTree",
    keys: "ORDER BY user",
};
const QUERY: &str = "SELECT user, sumMap([path], [bytes]) AS bytes_by_path, avgState(bytes) AS mean_bytes, \
                     argMinState(path, at) AS entry_path FROM {table}_raw GROUP BY user";
const READ: &str = "SELECT user, sumMap(bytes_by_path), avgMerge(mean_bytes), argMinMerge(entry_path) FROM {table} GROUP BY user";
const OF_THE_SOURCE: &str =
    "SELECT user, sumMap([path], [bytes]), avg(bytes), argMin(path, at) FROM {table}_raw GROUP BY user";

/// How the source loses January 2020.
#[derive(Clone, Copy)]
struct Loss {
    ttl: &'static str,
    statement: &'static str,
}

const DROPPED: Loss = Loss { ttl: "", statement: "ALTER TABLE {table}_raw DROP PARTITION 202001" };
const DELETED: Loss = Loss { ttl: "", statement: "DELETE FROM {table}_raw WHERE toYear(at) = 2020" };
const EXPIRED: Loss = Loss { ttl: "TTL at + INTERVAL 1 YEAR", statement: "OPTIMIZE TABLE {table}_raw FINAL" };

/// The tables, without a view.
async fn create(trial: &Trial<'_>, is_replicated: bool, ttl: &str) -> Result<()> {
    let engine = |plain: &str| if is_replicated { replicated(plain) } else { plain.to_owned() };
    let source = Table {
        columns: "user UInt64, at DateTime('UTC'), path String, bytes UInt64",
        engine: &engine("MergeTree"),
        keys: &format!("PARTITION BY toYYYYMM(at) ORDER BY (user, at) {ttl}"),
    };
    trial.create_rollup(Table { engine: &engine(ROLLUP.engine), ..ROLLUP }, source).await
}

/// Each user has rows in January 2020 and in the last hour, so no key vanishes with that January.
async fn load(trial: &Trial<'_>) -> Result<()> {
    for (first, start) in [(0, "toDateTime('2020-01-15', 'UTC')"), (100, "now() - 3600")] {
        let values = format!("number % 10, {start} + number, concat('/', toString(number % 7)), number");
        trial.sql(&format!("INSERT INTO {{table}}_raw SELECT {values} FROM numbers({first}, 100)")).await?;
    }
    Ok(())
}

async fn lose(trial: &Trial<'_>, loss: Loss) -> Result<()> {
    trial.sql(loss.statement).await?;
    trial.has_rows("SELECT count(), min(bytes) FROM {table}_raw", "SELECT 100, 100").await
}

/// A backfill that accepts no risk. Gives its last status.
async fn succeeds(trial: &Trial<'_>) -> Result<Value> {
    trial.start_with_only(json!({"backfill": {}})).await?;
    let status = trial.outcome().await?;
    has_outcome(&status, &["Succeeded"])?;
    trial.has_rows(READ, OF_THE_SOURCE).await?;
    Ok(status)
}

// proves: Y-13
async fn lost_rows(s: &mut Stage, is_replicated: bool) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    play_selected(
        s,
        [("dropped", DROPPED), ("deleted", DELETED), ("expired", EXPIRED)],
        async |trial, loss| {
            create(trial, is_replicated, loss.ttl).await?;
            trial.create_views("", &[QUERY]).await?;
            load(trial).await?;
            lose(trial, loss).await?;
            let in_order = format!("{READ} ORDER BY user");
            let history = trial.sql(&in_order).await?;
            trial.start_with_only(json!({"backfill": {}})).await?;
            stops_with(&trial.outcome().await?, "Blocked", "LostHistory")?;
            expect("the rollup of a blocked backfill", &trial.sql(&in_order).await?, &history)?;
            trial.change(json!({"accept": ["LostHistory"]})).await?;
            has_outcome(&trial.ending().await?, &["Succeeded"])?;
            trial.has_rows(READ, OF_THE_SOURCE).await
        },
    )
    .await
}

/// The source has all its rows, or it lost some before the view existed.
// proves: Y-13
async fn nothing_to_lose(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let inputs = [
        ("intact", (false, None)),
        ("intact_replicated", (true, None)),
        ("new_view", (false, Some(DROPPED))),
        ("new_view_replicated", (true, Some(DROPPED))),
        ("new_view_after_ttl", (false, Some(EXPIRED))),
    ];
    play_selected(s, inputs, async |trial, (is_replicated, earlier_loss)| {
        create(trial, is_replicated, earlier_loss.map_or("", |loss| loss.ttl)).await?;
        if let Some(loss) = earlier_loss {
            load(trial).await?;
            lose(trial, loss).await?;
            trial.create_views("", &[QUERY]).await?;
        } else {
            trial.create_views("", &[QUERY]).await?;
            load(trial).await?;
            // A merge removes parts too, but no rows.
            trial.sql("OPTIMIZE TABLE {table}_raw FINAL").await?;
        }
        succeeds(trial).await.map(drop)
    })
    .await
}

// proves: Y-13
async fn named_columns(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let (trial, model) = (Trial::new(s, "named"), Trial::new(s, "model"));
    // Only the query log shows that the rollup is too young to have outlived a row.
    create(&model, false, "TTL at + INTERVAL 30 YEAR").await?;
    for suffix in ["", "__pub_new", "_raw"] {
        let like = format!("{{db}}.{}{suffix}", model.target);
        let create = format!("CREATE TABLE IF NOT EXISTS {{table}}{suffix} AS {like}");
        // These are defaults, which the test servers turn off.
        trial.sql_with(0, &create, &[("fsync_metadata", "1"), ("log_profile_events", "1")]).await?;
    }
    trial.create_views("", &[QUERY]).await?;
    load(&trial).await?;
    warns_of(&succeeds(&trial).await?, &["bytes_by_path", "mean_bytes", "entry_path"])
}
