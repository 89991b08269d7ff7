//! A rollback and a set must keep the table of a materialized view right, or be refused (N-10). Here the `rebuildUser` may create no
//! table, so no rollup can follow.

use super::{publish, retired, says};
use crate::case::{Case, case};
use crate::commands::cli::{run, text};
use crate::partitions::grant;
use crate::rollback::command;
use crate::sets::kind::ended;
use crate::shapes::ONE_SERVER;
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::manifests::{self, Publication};
use serde_json::json;

pub const CASES: &[Case] = &[
    case("rollback_after_a_backfill_needs_stale_views", 2, |s| Box::pin(after_a_backfill(s))),
    case("rollback_of_a_rebuild_under_a_rollup", ONE_SERVER, |s| Box::pin(after_a_rebuild(s))),
    case("set_must_cover_the_partitions_of_its_rollup", 2, |s| Box::pin(other_partition(s))),
    case("lookup_table_of_a_view_needs_no_risk", ONE_SERVER, |s| Box::pin(joined_lookup(s))),
];

const SUMS: &str = "SELECT (SELECT sum(amount) FROM {db}.orders), (SELECT sum(total) FROM {db}.daily)";

async fn orders(s: &Stage, table: &str) -> Result<()> {
    s.merge_tree(
        table,
        "id UInt64, at DateTime('UTC'), amount UInt64",
        "",
        "PARTITION BY toDate(at) ORDER BY id",
    )
    .await
}

async fn daily(s: &Stage, table: &str) -> Result<()> {
    s.merge_tree(table, "day Date, total UInt64", "Summing", "PARTITION BY day ORDER BY day").await
}

/// Inserts 100 orders, whose amounts add up to 4,950 times `factor`.
async fn fill(s: &Stage, table: &str, day: &str, factor: u64) -> Result<()> {
    let rows =
        format!("SELECT number, toDateTime('{day}', 'UTC') + number, number * {factor} FROM numbers(100)");
    s.on_first(&format!("INSERT INTO {{db}}.{table} {rows}")).await.map(drop)
}

async fn rollup(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    orders(s, "orders").await?;
    daily(s, "daily").await?;
    let view =
        "TO {db}.daily AS SELECT toDate(at) AS day, sum(amount) AS total FROM {db}.orders GROUP BY day";
    s.create("MATERIALIZED VIEW", "summing", view).await?;
    fill(s, "orders", "2026-01-07", 1).await
}

// proves: N-10
async fn after_a_backfill(s: &mut Stage) -> Result<()> {
    rollup(s).await?;
    orders(s, "orders__pub_1").await?;
    fill(s, "orders__pub_1", "2026-01-07", 100).await?;
    publish(s, &s.publication(100).with(json!({"accept": ["StaleViews"]})), "Succeeded", "").await?;
    let backfill = ["backfill", "daily", "--accept", "RecomputedValues,LostHistory"];
    s.rebuild_command(&backfill, 0, &[]).await?;
    s.everywhere_gives(SUMS, "495000\t495000").await?;

    let before = retired(s).await?;
    says(&json!(command(s, "rollback", &[], 1).await?), "--accept StaleViews")?;
    expect("the retained tables", &retired(s).await?, &before)?;
    s.everywhere_gives(SUMS, "495000\t495000").await?;

    let said = json!(command(s, "rollback", &["--accept", "StaleViews"], 0).await?);
    let words = Vec::from_iter(said.as_str().unwrap_or_default().split_whitespace()).join(" ");
    says(&json!(words), &format!("backfill {}.daily --accept RecomputedValues,LostHistory", s.database))?;
    s.rebuild_command(&backfill, 0, &[]).await?;
    s.everywhere_gives(SUMS, "4950\t4950").await
}

// proves: N-10
async fn after_a_rebuild(s: &mut Stage) -> Result<()> {
    rollup(s).await?;
    let (rebuild, back) = (["orders", "--order-by", "(at, id)"], ["--hide-new-rows"]);
    s.rebuild_command(&rebuild, 0, &[]).await?;
    command(s, "rollback", &back, 0).await?;
    s.everywhere_gives(SUMS, "4950\t4950").await?;

    // The rollup has counted the rows that this rollback would hide.
    s.rebuild_command(&rebuild, 0, &[]).await?;
    fill(s, "orders", "2026-01-08", 1).await?;
    says(&json!(command(s, "rollback", &back, 1).await?), "--accept StaleViews")?;

    s.rebuild_command(&["orders", "--where", "id < 10", "--accept", "LostHistory,StaleViews"], 0, &[])
        .await?;
    s.rebuild_command(&["backfill", "daily", "--accept", "LostHistory"], 0, &[]).await?;
    says(&json!(command(s, "rollback", &back, 1).await?), "--accept StaleViews")?;
    s.everywhere_gives(SUMS, "90\t90").await
}

// proves: N-10
async fn other_partition(s: &mut Stage) -> Result<()> {
    rollup(s).await?;
    grant(s).await?;
    // Nobody inserts, so the partitions are replaced without a delay.
    s.allow_rebuilds(|cluster| cluster["spec"]["targetWrites"] = json!("Allow")).await?;
    orders(s, "orders__part_1").await?;
    fill(s, "orders__part_1", "2026-01-08", 2).await?;
    let facts = s.publication(100).candidate("orders__part_1").with(json!({"partitions": ["20260108"]}));
    for (day, total, outcome, sums) in
        [("20260107", 4_950, "Blocked", "4950\t4950"), ("20260108", 9_900, "Succeeded", "14850\t14850")]
    {
        let (name, table) = (format!("{}-{day}", s.database), format!("daily__part_{day}"));
        daily(s, &table).await?;
        s.on_first(&format!("INSERT INTO {{db}}.{table} SELECT YYYYMMDDToDate({day}), {total}")).await?;
        let sums_of_a_day = Publication::new(SPACE, "", &s.database, "daily", 1)
            .candidate(&table)
            .with(json!({"partitions": [day]}));
        s.env.apply(&manifests::set(&name, &[facts.clone(), sums_of_a_day])).await?;
        let set = ended(s, &name, outcome).await?;
        s.everywhere_gives(SUMS, sums).await?;
        if outcome == "Blocked" {
            says(&set["status"], "the set names it without partition 20260108")?;
            s.shell(&format!("kubectl -n {SPACE} delete publicationset {name}")).await?;
        }
    }

    // A set that restores the rollup too needs no risk.
    let back = ["rollback", &format!("set/{}-20260108", s.database), "-n", SPACE, "--timeout", "2m"];
    let output = run(s.env.control_plane.kubeconfig(), &back, "").await?;
    expect(&text(&output), &output.status.code(), &Some(0))?;
    s.everywhere_gives(SUMS, "4950\t4950").await
}

// proves: N-10
async fn joined_lookup(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    orders(s, "orders").await?;
    orders(s, "clicks").await?;
    daily(s, "daily").await?;
    let view = "TO {db}.daily AS SELECT toDate(c.at) AS day, sum(o.amount) AS total \
        FROM {db}.clicks AS c INNER JOIN {db}.orders AS o ON c.id = o.id GROUP BY day";
    s.create("MATERIALIZED VIEW", "summing", view).await?;
    orders(s, "orders__pub_1").await?;
    fill(s, "orders__pub_1", "2026-01-07", 100).await?;
    publish(s, &s.publication(100), "Succeeded", "").await?;
    fill(s, "clicks", "2026-01-07", 1).await?;
    s.everywhere_gives(SUMS, "495000\t495000").await
}
