//! Servers whose settings differ, or keep a replica from fetching. Each case follows the remedy of its refusal.

use crate::case::{Case, case};
use crate::commands::cli::{run_until, text};
use crate::shapes::TWO_BY_ONE;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::proxy::Overlay;
use serde_json::json;

pub const CASES: &[Case] = &[
    case("rebuild_differing_zones_of_replicas", 2, |s| Box::pin(zones_of_replicas(s))),
    case("rebuild_differing_zones_of_plain_copies", 2, |s| Box::pin(zones_of_copies(s))),
    case("rebuild_differing_zones_of_shards", TWO_BY_ONE, |s| Box::pin(zones_of_shards(s))),
    case("rebuild_differing_profiles", 2, |s| Box::pin(profiles(s))),
    case("rebuild_differing_levels_of_fetched_parts", 2, |s| Box::pin(fetched_levels(s))),
];

const TOKYO: &str = "<timezone>Asia/Tokyo</timezone>";
const COLUMNS: &str = "id UInt64, at DateTime";
const BY_DAY: &str = "PARTITION BY toDate(at) ORDER BY id";
const UTC_DAY: &str = "toDate(at, 'UTC')";
/// Six hours of the first day in UTC, which are on the second day in Tokyo.
const EVENING: &str =
    "at >= toDateTime('2026-01-01 16:00:00', 'UTC') AND at < toDateTime('2026-01-01 22:00:00', 'UTC')";
const REFUSED: &[&str] = &["its PARTITION BY depends on timezone", "Asia/Tokyo on", "Name the zone"];

impl Stage {
    /// Inserts a row for each minute of two days on this member.
    async fn insert_minutes(&self, member: usize, table: &str) -> Result<()> {
        let rows = format!(
            "number + {member} * 10000, toDateTime('2026-01-01', 'UTC') + 60 * number FROM numbers(2880)"
        );
        let insert = format!("INSERT INTO {}.{table} SELECT {rows}", self.database);
        self.env.cluster.sql(member, &insert).await.map(drop)
    }

    async fn evening_has(&self, table: &str, rows: &str) -> Result<()> {
        self.everywhere_gives(&format!("SELECT count() FROM {{db}}.{table} WHERE {EVENING}"), rows).await
    }

    async fn doctor_warns_of(&self, words: &str, is_wanted: bool) -> Result<()> {
        let args = ["doctor", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM, "-o", "json"];
        let output = run_until(self.env.control_plane.kubeconfig(), &args, "", 0).await?;
        let said = text(&output);
        expect(&said, &(output.status.code(), said.contains(words)), &(Some(0), is_wanted))
    }
}

// proves: B-4, Y-1
async fn zones_of_replicas(s: &mut Stage) -> Result<()> {
    s.restart_server_with(1, TOKYO).await?;
    s.allow_rebuilds(|_| {}).await?;
    s.merge_tree("events", COLUMNS, "", "ORDER BY id").await?;
    s.insert_minutes(0, "events").await?;
    s.rebuild_command(&["events", "--partition-by", "toDate(at)"], 1, REFUSED).await?;
    s.unmarked().await?;
    s.doctor_warns_of("Asia/Tokyo on", true).await?;

    // Each replica has already written parts by its own days.
    s.merge_tree("days", COLUMNS, "", BY_DAY).await?;
    s.insert_minutes(0, "days").await?;
    s.insert_minutes(1, "days").await?;
    s.rebuild_command(&["days", "--order-by", "at"], 1, REFUSED).await?;
    s.rebuild_command(&["days", "--partition-by", UTC_DAY], 0, &[]).await?;
    s.evening_has("days", "720").await?;

    s.merge_tree("totals", "day Date, n UInt64", "Summing", "ORDER BY day").await?;
    let view = "TO {db}.totals AS SELECT toDate(at) AS day, count() AS n FROM {db}.events GROUP BY day";
    s.create("MATERIALIZED VIEW", "daily", view).await?;
    s.merge_tree("totals__pub_new", "day Date, n UInt64", "Summing", "ORDER BY day").await?;
    s.rebuild(json!({"target": "totals", "candidate": "totals__pub_new", "backfill": {}})).await?;
    s.rebuild_says("Blocked", "the view daily depends on timezone").await?;
    s.cancel_rebuild().await?;

    let publication = s.publication(2880);
    s.merge_tree("orders__pub_1", COLUMNS, "", BY_DAY).await?;
    s.insert_minutes(0, "orders__pub_1").await?;
    s.env.publish(&publication).await?;
    let has = |outcome: &'static str| {
        move |object: &serde_json::Value| (object["status"]["outcome"] == outcome).then(|| object.to_string())
    };
    let object = s.wait(&publication.name, "Blocked", has("Blocked")).await?;
    expect(&object, &object.contains(REFUSED[0]), &true)?;
    s.restart_server_with(1, "<timezone>UTC</timezone>").await?;
    s.wait(&publication.name, "Succeeded", has("Succeeded")).await?;
    s.evening_has("orders", "360").await
}

// proves: B-4, Y-1, Y-21
async fn zones_of_copies(s: &mut Stage) -> Result<()> {
    s.restart_server_with(0, "<timezone>UTC</timezone>").await?;
    s.restart_server_with(1, TOKYO).await?;
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--replicate").await?;
    for table in ["events", "both"] {
        s.create("TABLE", table, &format!("({COLUMNS}) ENGINE = MergeTree {BY_DAY}")).await?;
        s.insert_minutes(0, table).await?;
    }
    s.insert_minutes(1, "both").await?;
    s.replicate_says("events", 1, REFUSED).await?;

    s.restart_server_with(1, "<timezone>Etc/UTC</timezone>").await?;
    s.doctor_warns_of("timezone", false).await?;
    s.replicate_says("events", 0, &[]).await?;
    s.evening_has("events", "360").await?;
    // The second copy still has its rows in the partitions of Tokyo's days.
    s.replicate_says("both", 1, &["the rows of the two tables differ"]).await.map(drop)
}

/// Each shard may keep its own days, as long as no row moves to another.
// proves: Y-1, Y-14
async fn zones_of_shards(s: &mut Stage) -> Result<()> {
    s.restart_server_with(1, TOKYO).await?;
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rebalance").await?;
    s.merge_tree("events", COLUMNS, "", "ORDER BY id").await?;
    s.insert_minutes(0, "events").await?;
    s.insert_minutes(1, "events").await?;
    s.rebuild_command(&["events", "--partition-by", "toDate(at)"], 0, &[]).await?;
    s.evening_has("events", "360").await?;

    s.create("TABLE", "spread", &format!("({COLUMNS}) ENGINE = Distributed(main, {{db}}, events, id)"))
        .await?;
    let rebalance = |candidate: &str| json!({"candidate": candidate, "rebalance": {"distributed": "spread"}, "accept": ["MixedReads"]});
    s.merge_tree("events__pub_new", COLUMNS, "", BY_DAY).await?;
    s.merge_tree("events__pub_utc", COLUMNS, "", &format!("PARTITION BY {UTC_DAY} ORDER BY id")).await?;
    for (candidate, table) in [("events__pub_new", "candidate"), ("events__pub_utc", "target")] {
        s.rebuild(rebalance(candidate)).await?;
        s.rebuild_says("Blocked", &format!("{table}: {}", REFUSED[0])).await?;
        s.cancel_rebuild().await?;
    }

    s.rebuild_command(&["events", "--partition-by", UTC_DAY], 0, &[]).await?;
    s.rebuild(rebalance("events__pub_utc")).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.evening_has("events", "360").await?;
    s.everywhere_gives("SELECT uniqExact(id % 2) FROM {db}.events", "1").await
}

// proves: B-4, Y-1
async fn profiles(s: &mut Stage) -> Result<()> {
    const SETTING: &str = "enable_extended_results_for_datetime_functions";
    const BY_MONTH: [&str; 3] = ["events", "--partition-by", "toStartOfMonth(at)"];
    s.allow_rebuilds(|_| {}).await?;
    s.merge_tree("events", COLUMNS, "", "ORDER BY id").await?;
    s.insert_minutes(0, "events").await?;
    s.env.cluster.sql(1, &format!("CREATE SETTINGS PROFILE differing SETTINGS {SETTING} = 1 TO ALL")).await?;
    let refused = async {
        s.doctor_warns_of(SETTING, true).await?;
        s.rebuild_command(&BY_MONTH, 1, &[SETTING, "the same value on every server"]).await
    };
    let refused = refused.await;
    s.env.cluster.sql(1, "DROP SETTINGS PROFILE differing").await?;
    refused?;
    s.rebuild_command(&BY_MONTH, 0, &[]).await?;
    s.evening_has("events", "360").await
}

/// The setting came with 26.4, so the proxy adds it to the second server's defaults.
// proves: Y-2
async fn fetched_levels(s: &mut Stage) -> Result<()> {
    let defaults = |level| {
        let row = [("name", "'replicated_fetches_min_part_level'"), ("value", level)];
        Overlay::system("merge_tree_settings").copy("name = 'index_granularity'", &row)
    };
    s.allow_rebuilds(|_| {}).await?;
    s.merge_tree("events", COLUMNS, "", "ORDER BY id").await?;
    s.merge_tree("events__pub_new", COLUMNS, "", "ORDER BY at").await?;
    s.insert_minutes(0, "events").await?;
    s.env.overlay_on(1, defaults("'1'")).await?;
    s.rebuild(json!({})).await?;
    s.rebuild_says("Blocked", "events has replicated_fetches_min_part_level = 1").await?;
    s.unmarked().await?;
    s.env.overlay_on(1, defaults("'0'")).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.evening_has("events", "360").await
}
