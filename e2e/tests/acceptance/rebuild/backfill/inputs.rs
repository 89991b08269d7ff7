//! Y-12: a view's result also depends on the order of the inserts, and on the rights and settings of their writers.

use crate::case::{Case, case};
use crate::rebuild::bed::USER;
use crate::rebuild::trial::{Table, Trial, has_outcome, is_selected, play_selected, stops_with};
use crate::shapes::ONE_SERVER;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use serde_json::json;

pub const CASES: &[Case] = &[
    case("backfill_of_distinct_rows_without_a_version", ONE_SERVER, |s| Box::pin(distinct_rows(s))),
    case("backfill_with_a_row_policy_on_a_lookup", ONE_SERVER, |s| Box::pin(hidden_lookup(s))),
    case("backfill_with_a_later_row_policy_on_a_lookup", ONE_SERVER, |s| Box::pin(lookup_hidden_later(s))),
    case("backfill_with_a_passing_row_policy_on_a_lookup", ONE_SERVER, |s| {
        Box::pin(lookup_hidden_for_a_chunk(s))
    }),
    case("backfill_that_depends_on_the_writers_time_zone", ONE_SERVER, |s| Box::pin(writers_zone(s))),
    case("backfill_that_ignores_the_writers_time_zone", ONE_SERVER, |s| Box::pin(own_zone(s))),
];

const READ: &str = "SELECT * FROM {table} FINAL";
const ZONE: &str = "Asia/Tokyo";

/// Each user changes plans, and the target keeps the plan of the last insert.
// proves: Y-12
async fn distinct_rows(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "plans");
    let table =
        Table { columns: "user UInt64, plan String", engine: "ReplacingMergeTree", keys: "ORDER BY user" };
    trial.create_rollup(table, Table { engine: "MergeTree", keys: "ORDER BY (user, plan)", ..table }).await?;
    trial.create_views("", &["SELECT DISTINCT user, plan FROM {table}_raw"]).await?;
    for plan in ["trial", "team", "basic"] {
        trial
            .sql(&format!("INSERT INTO {{table}}_raw SELECT number % 50, '{plan}' FROM numbers(100)"))
            .await?;
    }
    trial.sql("OPTIMIZE TABLE {table}_raw FINAL").await?;
    trial.start_with_only(json!({"backfill": {}})).await?;
    let status = trial.outcome().await?;
    trial.has_rows(READ, "SELECT number, 'basic' FROM numbers(50)").await?;
    stops_with(&status, if status["phase"] == "Completed" { "Failed" } else { "Blocked" }, "Deduplication")
}

const JOINED: &str = "SELECT s.owner AS owner, count() AS views FROM {table}_raw AS e \
                      JOIN {table}_sites AS s ON e.site = s.site GROUP BY owner";
const FILTERED: &str = "SELECT site % 2 AS owner, count() AS views FROM {table}_raw \
                        WHERE site IN (SELECT site FROM {table}_sites) GROUP BY owner";
const TOTALS: Table =
    Table { columns: "owner UInt64, views UInt64", engine: "SummingMergeTree", keys: "ORDER BY owner" };
const SOURCE: Table = Table { columns: "id UInt64, site UInt64", engine: "MergeTree", keys: "ORDER BY site" };

async fn create_lookup(trial: &Trial<'_>, query: &str) -> Result<()> {
    trial.create_rollup(TOTALS, SOURCE).await?;
    trial.create_beside("_sites", Table { columns: "site UInt64, owner UInt64", ..SOURCE }).await?;
    let engine = format!("Merge('{{db}}', '^{}_sites$')", trial.target);
    trial.sql(&format!("CREATE TABLE {{table}}_all AS {{table}}_sites ENGINE = {engine}")).await?;
    trial.sql("INSERT INTO {table}_sites SELECT number, number % 2 FROM numbers(8)").await?;
    trial.sql("INSERT INTO {table}_raw SELECT number, number % 10 FROM numbers(1000)").await?;
    trial.create_views("", &[query]).await
}

/// The target is new, so no comparison with it can show the missing rows.
// proves: Y-1, Y-12
async fn hidden_lookup(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let merged = JOINED.replace("_sites", "_all");
    play_selected(
        s,
        [("joined", JOINED), ("filtered", FILTERED), ("merged", &merged)],
        async |trial, query| {
            create_lookup(trial, query).await?;
            trial.sql(&format!("CREATE ROW POLICY half ON {{table}}_sites USING site < 4 TO {USER}")).await?;
            trial.start_with_only(json!({"backfill": {}})).await?;
            stops_with(&trial.outcome().await?, "Blocked", "row policy")?;
            trial.sql(&format!("CREATE ROW POLICY exempt ON {{table}}_sites USING 1 TO {USER}")).await?;
            has_outcome(&trial.ending().await?, &["Succeeded"])?;
            trial.has_rows(READ, query).await
        },
    )
    .await
}

/// The policy comes after the survey, and the user removes it once the status names it.
// proves: Y-12
async fn lookup_hidden_later(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = &Trial::new(s, "later");
    create_lookup(trial, JOINED).await?;
    let held = trial.hold_chunk(1)?;
    trial.start_with_only(json!({"backfill": {}, "maxChunkRows": 400})).await?;
    trial.copied_until(&held).await?;
    trial.sql(&format!("CREATE ROW POLICY half ON {{table}}_sites USING site < 4 TO {USER}")).await?;
    held.release();
    stops_with(&trial.outcome().await?, "Blocked", "row policy")?;
    trial.sql("DROP ROW POLICY half ON {table}_sites").await?;
    has_outcome(&trial.ending().await?, &["Succeeded"])?;
    trial.has_rows(READ, JOINED).await
}

/// The rows are hidden from one chunk and from its checksum, and visible before and after. The trials run in turn, because
/// the statements of one could make another copy its chunk again.
// proves: Y-12
async fn lookup_hidden_for_a_chunk(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    for name in ["joined", "merged", "also_a_source", "by_role"].into_iter().filter(|it| is_selected(it)) {
        let trial = &Trial::new(s, name);
        create_lookup(trial, &JOINED.replace("_sites", if name == "merged" { "_all" } else { "_sites" }))
            .await?;
        if name == "also_a_source" {
            let query = "SELECT owner, toUInt64(0) AS views FROM {table}_sites";
            trial.sql(&format!("CREATE MATERIALIZED VIEW {{table}}_view1 TO {{table}} AS {query}")).await?;
        }
        let hiding = if name == "by_role" {
            trial.sql("CREATE ROLE {db}_0, {db}_1").await?;
            trial.sql("CREATE ROW POLICY everyone ON {table}_sites USING 1 TO ALL").await?;
            trial
                .sql(
                    "CREATE ROW POLICY half ON {table}_sites AS RESTRICTIVE USING site > 1 TO {db}_0, {db}_1",
                )
                .await?;
            let role = format!("{}_{{n}}", s.database);
            trial.around_a_chunk(format!("GRANT {role} TO {USER}"), format!("REVOKE {role} FROM {USER}"))?
        } else {
            trial.hide_from_a_chunk("_sites", "site > 1")?
        };
        trial.start_with_only(json!({"backfill": {}, "maxChunkRows": 600})).await?;
        has_outcome(&trial.ending().await?, &["Succeeded"])?;
        expect("the statements under the policy", &hiding.hits(), &2)?;
        trial.has_rows(READ, JOINED).await?;
    }
    Ok(())
}

/// Starts a backfill of a new view that counts rows by this day. The view of `{table}_wanted` has seen every insert.
async fn start_in_zone(trial: &Trial<'_>, day: &str) -> Result<()> {
    let table = Table { columns: "day Date, views UInt64", engine: "SummingMergeTree", keys: "ORDER BY day" };
    trial
        .create_rollup(table, Table { columns: "ms Int64", engine: "MergeTree", keys: "ORDER BY ms" })
        .await?;
    trial.create_beside("_wanted", table).await?;
    let query = format!("SELECT {day} AS day, count() AS views FROM {{table}}_raw GROUP BY day");
    trial.create_views("_wanted", &[&query]).await?;
    let stage = trial.stage;
    let insert = format!(
        "INSERT INTO {}.{}_raw SELECT 1767225600000 + number * number * 25000 FROM numbers(100)",
        stage.database, trial.target
    );
    stage.env.cluster.member(0)?.sql_with(&insert, &[("session_timezone", ZONE)]).await?;
    trial.create_views("", &[&query]).await?;
    trial.start_with_only(json!({"backfill": {}})).await
}

// proves: Y-12
async fn writers_zone(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let trial = Trial::new(s, "local_days");
    start_in_zone(&trial, "toDate(fromUnixTimestamp64Milli(ms))").await?;
    let status = trial.outcome().await?;
    if status["outcome"] == "Succeeded" {
        // This shows the harm, if there is any.
        trial.has_rows(READ, "SELECT * FROM {table}_wanted FINAL").await?;
    }
    stops_with(&status, "Blocked", ZONE)
}

// proves: Y-12
async fn own_zone(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let inputs = [
        ("arithmetic", "toDate('1970-01-01') + intDiv(ms, 86400000)"),
        ("zone_of_the_day", "toDate(fromUnixTimestamp64Milli(ms), 'UTC')"),
        ("zone_of_the_time", "toDate(fromUnixTimestamp64Milli(ms, 'Europe/Berlin'))"),
    ];
    play_selected(s, inputs, async |trial, day| {
        start_in_zone(trial, day).await?;
        has_outcome(&trial.outcome().await?, &["Succeeded"])?;
        trial.has_rows(READ, "SELECT * FROM {table}_wanted FINAL").await
    })
    .await
}
