//! Y: a table is rebuilt while clients insert into it.

mod backfill;
pub mod bed;
mod clients;
mod command;
mod compared;
mod defined;
mod differing;
mod engines;
mod faults;
pub mod files;
mod held;
mod kills;
mod leader;
mod maintenance;
mod marks;
mod model;
mod neighbours;
mod rebalance;
mod refusals;
mod replicate;
mod scale;
mod tiers;
mod trial;
mod views;
mod writers;

use crate::case::{Case, case};
use crate::commands::cli;
use crate::shapes::{ONE_SERVER, TWO_BY_TWO};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::Publication;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::writers::{EVENTS, events};
use serde_json::{Value, json};

pub const AREA: &[&[Case]] = &[
    CASES,
    clients::CASES,
    command::CASES,
    compared::CASES,
    defined::CASES,
    differing::CASES,
    scale::CASES,
    tiers::CASES,
    writers::CASES,
    held::CASES,
    kills::CASES,
    marks::CASES,
    neighbours::CASES,
    backfill::CASES,
    backfill::inputs::CASES,
    views::CASES,
    rebalance::CASES,
    replicate::CASES,
    maintenance::CASES,
];

const CASES: &[Case] = &[
    case("rebuild_under_writers", 2, |s| Box::pin(under_writers(s))).by_default(),
    case("rebuild_on_one_server", ONE_SERVER, |s| Box::pin(under_writers(s))),
    case("rebuild_on_shards", TWO_BY_TWO, |s| Box::pin(under_writers(s))),
    case("rebuild_in_a_replicated_database", TWO_BY_TWO, |s| Box::pin(in_a_replicated_database(s))),
    case("rebuild_with_other_columns", ONE_SERVER, |s| Box::pin(with_other_columns(s))),
    case("rebuild_keeps_later_settings_and_comments", 2, |s| Box::pin(later_settings_and_comments(s))),
    case("rebuild_with_checks_and_approval", 2, |s| Box::pin(with_checks_and_approval(s))),
    case("rebuild_of_replicated_merging_engines", 2, |s| Box::pin(engines::merging(s))),
    case("rebuild_without_memory_for_final", ONE_SERVER, |s| Box::pin(engines::without_memory_for_final(s))),
    case("rebuild_beside_an_earlier_merge", ONE_SERVER, |s| Box::pin(engines::earlier_merge(s))),
    case("rebuild_follows_a_replaced_part", 2, |s| Box::pin(faults::part_replaced_after_the_proof(s))),
    case("rebuild_matches_the_model", 2, |s| Box::pin(model::seeds(s))).by_default(),
    case("rebuild_on_one_server_matches_the_model", ONE_SERVER, |s| Box::pin(model::seeds(s))).long(),
    case("rebuild_refusals", ONE_SERVER, |s| Box::pin(refusals::before_the_start(s))),
    case("rebuild_backs_out", 2, |s| Box::pin(faults::backs_out(s))),
    case("rebuild_leader_killed_in_the_pause", 2, |s| Box::pin(leader::killed(s))),
    case("rebuild_api_server_away_in_the_pause", 2, |s| Box::pin(leader::without_the_api_server(s))),
    case("rebuild_backs_out_of_a_broken_seal", ONE_SERVER, |s| Box::pin(faults::changed_after_the_seal(s))),
    case("rebuild_beside_a_hanging_replica", 2, |s| Box::pin(faults::beside_a_hanging_replica(s))),
    case("rebuild_audit", 2, |s| Box::pin(faults::audit(s))).by_default(),
    case("rebuild_audit_of_a_dropped_part", 2, |s| {
        Box::pin(faults::dropped_part(s, "Replacing", ["SELECT 1"; 2]))
    }),
    case("rebuild_audit_of_a_part_that_a_merge_hides", ONE_SERVER, |s| {
        let around = ["DELETE FROM {db}.events WHERE id % 2 = 1", "OPTIMIZE TABLE {db}.events FINAL"];
        Box::pin(faults::dropped_part(s, "", around))
    }),
    case("rebuild_audit_of_a_replacing_part_that_a_merge_hides", ONE_SERVER, |s| {
        Box::pin(faults::dropped_part(s, "Replacing", ["SELECT 1", "OPTIMIZE TABLE {db}.events FINAL"]))
    }),
    case("rebuild_audit_of_a_late_setting", 2, |s| {
        let change = "MODIFY SETTING merge_with_ttl_timeout = 77";
        Box::pin(faults::late_alter(s, (StatementKind::Update, PAUSED), change))
    }),
    case("rebuild_audit_of_a_late_comment", ONE_SERVER, |s| {
        Box::pin(faults::late_alter(s, (StatementKind::Exchange, ""), "COMMENT COLUMN id 'pii'"))
    }),
    case("rebuild_audit_of_a_delete_at_each_step", ONE_SERVER, |s| Box::pin(faults::late_deletes(s))),
    case("rebuild_audit_of_a_delete_at_each_step_on_replicas", 2, |s| Box::pin(faults::late_deletes(s))),
    case("rebuild_with_fixed_threads", ONE_SERVER, |s| Box::pin(faults::fixed_threads(s))),
    case("rebuild_after_a_part_was_detached", 2, |s| Box::pin(faults::part_detached_after_the_proof(s))),
    case("rebuild_audit_after_a_merge", ONE_SERVER, |s| {
        Box::pin(faults::harmless_during_the_switch(s, "OPTIMIZE TABLE {db}.events FINAL"))
    }),
    case("rebuild_audit_after_a_late_mark", ONE_SERVER, |s| {
        let mark = "ALTER TABLE {db}.events MODIFY SETTING max_bytes_to_merge_at_max_space_in_pool = '0'";
        Box::pin(faults::harmless_during_the_switch(s, mark))
    }),
    case("rebuild_audit_of_a_replaced_part", ONE_SERVER, |s| {
        Box::pin(faults::part_replaced_during_the_switch(s))
    }),
    case("rebuild_repairs_a_part_that_is_replaced_before_the_pause", ONE_SERVER, |s| {
        Box::pin(faults::part_replaced_before_the_pause(s))
    }),
];

const ALL_WAYS: &[&str] = &["spread", "buffered", "stored", "nothing"];
const PAUSED: &str = "phase = 'REBUILD_PAUSED', ";
const SEALED: &str = "phase = 'REBUILD_SEALED', ";
const DISPATCH: &str = "phase = 'DISPATCHING', ";
const NEW_KEY: &str = "user_id, at";

/// The fault for a statement of the present database that has this text.
fn on(s: &Stage, fault: Fault, kind: StatementKind, text: &str) -> Rule {
    Rule::new(fault).kind(kind).containing(&s.database).containing(text)
}

/// What `repair --revert` says about the table `events`.
async fn try_to_revert(s: &Stage) -> Result<String> {
    let line = format!(
        "repair --cluster platform/analytics --database {} --target events --revert --yes",
        s.database
    );
    let arguments: Vec<_> = line.split(' ').collect();
    Ok(cli::text(&cli::run(s.env.control_plane.kubeconfig(), &arguments, "").await?))
}

// proves: Y-2, Y-3, Y-4, Y-5, Y-6
async fn under_writers(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    s.inlets().await?;
    let writers = s.writers(ALL_WAYS).await?;
    s.env.cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
    let copied = s.env.rule(on(s, Fault::HoldAnswer, StatementKind::Insert, "'too late'"))?;
    let sealed = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Update, SEALED))?;
    let failed_before = failed_buffer_flushes(s).await?;
    s.rebuild(json!({})).await?;
    copied.reached(1, SOON).await.map_err(|error| s.env.explain(&error))?;
    let cluster = s.env.cluster.on_cluster(&s.database).await?;
    s.on_first(&format!("DELETE FROM {{db}}.events {cluster} WHERE id < 1000")).await?;
    copied.release();
    // The pause lasts for two inserts of every writer. Between them, each Buffer table fails to pass on its rows.
    sealed.reached(1, bed::LONG).await.map_err(|error| s.env.explain(&error))?;
    writers.all_try().await?;
    eventually(SOON, "a failed flush of each Buffer table", || async {
        let failed = failed_buffer_flushes(s).await?;
        let have_all_failed = failed.iter().zip(&failed_before).all(|(now, before)| now > before);
        Ok(Seen::when(have_all_failed, format!("{failed:?} after {failed_before:?}")))
    })
    .await?;
    writers.all_try().await?;
    // Four writers of each member get the error both times.
    writers.refused(8 * s.env.cluster.members.len() as u64).await?;
    sealed.release();
    let status = s.rebuild_is("outcome", "Succeeded").await?;
    for table in ALL_WAYS.iter().chain(&["events"]) {
        let named = status["writers"].to_string().contains(&format!("harness into {}.{table}: ", s.database));
        expect(&format!("the writer into {table} among {}", status["writers"]), &named, &true)?;
    }
    s.has_every_row(writers, (NEW_KEY, "id >= 1000")).await?;
    let retained = status["retainedTable"].as_str().unwrap();
    s.everywhere_gives(
        &format!("SELECT sorting_key FROM system.tables WHERE database = '{{db}}' AND name = '{retained}'"),
        "id",
    )
    .await
}

/// Gives the count of each member since its start.
async fn failed_buffer_flushes(s: &Stage) -> Result<Vec<u64>> {
    let query = "SELECT sum(value) FROM system.events WHERE event = 'StorageBufferErrorOnFlush'";
    let mut counts = Vec::new();
    for member in &s.env.cluster.members {
        counts.push(member.sql(query).await?.trim().parse().context(query)?);
    }
    Ok(counts)
}

// proves: Y-4, P-6
async fn in_a_replicated_database(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    under_writers(s).await
}

// proves: Y-1, Y-6
async fn with_other_columns(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let old = "id UInt32, `it's` Nullable(String), gone UInt8, code String, price Decimal(9, 2), drawn UInt32 MATERIALIZED rand(), next ALIAS id + 1";
    s.merge_tree("events", old, "", "ORDER BY id SETTINGS max_parts_in_total = 5000").await?;
    let new = "added UInt64 DEFAULT id * 2, `it's` LowCardinality(Nullable(String)), code UInt16, price Float64, id UInt64, drawn UInt32 MATERIALIZED rand(), next ALIAS id + 1";
    s.merge_tree(
        "events__pub_new",
        new,
        "",
        "PARTITION BY id % 3 ORDER BY drawn SETTINGS max_parts_in_total = 7000",
    )
    .await?;
    s.on_first(
        "INSERT INTO {db}.events SELECT number, if(number % 2, NULL, toString(number)), 1, toString(number), '0.29' FROM numbers(1000)",
    )
    .await?;
    let rows = "SELECT count(), sum(cityHash64(toString((id, `it's`, drawn, next)))) FROM {db}.events";
    let before = s.on_first(rows).await?;
    s.rebuild(json!({"dropColumns": ["gone"], "accept": ["ChangedColumns"], "maxBytesPerSecond": "100Mi"}))
        .await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives(rows, &before).await?;
    s.everywhere_gives(
        "SELECT countIf(added = id * 2 AND code = id AND price = 0.29) FROM {db}.events",
        "1000",
    )
    .await?;
    let settings = "SELECT extract(engine_full, 'max_parts[^,]*') FROM system.tables WHERE database = '{db}' ORDER BY name";
    s.everywhere_gives(settings, "max_parts_in_total = 7000\nmax_parts_in_total = 5000").await?;
    s.unmarked().await
}

// proves: Y-3
async fn later_settings_and_comments(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    let both = "SETTINGS min_bytes_for_wide_part = 5";
    s.merge_tree("events", "id UInt64, half Float64", "", &format!("ORDER BY id {both}")).await?;
    let new = format!("ORDER BY half {both}, index_granularity = 64");
    s.merge_tree("events__pub_new", "id UInt64, half Float32 COMMENT 'new'", "", &new).await?;
    s.on_first("INSERT INTO {db}.events VALUES (1, 0.5), (2, nan)").await?;
    s.rebuild(json!({"cutover": "Manual"})).await?;
    s.rebuild_says("", "set spec.cutover to Automatic").await?;
    let changes = [
        ("MODIFY SETTING merge_with_ttl_timeout = 77", "merge_with_ttl_timeout has changed"),
        ("RESET SETTING min_bytes_for_wide_part", "min_bytes_for_wide_part has changed"),
        ("MODIFY COMMENT 'later'", "the comment has changed"),
        ("COMMENT COLUMN id 'pii'", "the comment of `id` has changed"),
    ];
    for (change, _) in changes {
        s.env.cluster.sql_everywhere(&format!("ALTER TABLE {}.events {change}", s.database)).await?;
    }
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    for (change, words) in changes {
        s.rebuild_says("Blocked", words).await?;
        s.env.cluster.sql_everywhere(&format!("ALTER TABLE {}.events__pub_new {change}", s.database)).await?;
        s.wake_rebuild(&s.database).await?;
    }
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives("SELECT half FROM {db}.events ORDER BY id", "0.5\nnan").await
}

// proves: Y-3, Y-5
async fn with_checks_and_approval(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|cluster| cluster["spec"]["access"][0]["approval"] = "Required".into()).await?;
    s.events().await?;
    let writers = s.writers(&[]).await?;
    s.rebuild(json!({"checks": [{"name": "key", "unique": ["id"]}], "cutover": "Manual"})).await?;
    let status = s.rebuild_says("", "waiting for a person to approve").await?;
    let name = status["publication"].as_str().unwrap();
    let digest = s
        .wait(name, "a digest", |object| object["status"]["approvalDigest"].as_str().map(str::to_owned))
        .await?;

    // Neither another publication nor a second rebuild goes first.
    s.merge_tree("events__pub_other", EVENTS, "", "ORDER BY at").await?;
    s.rebuild_as("second", json!({"candidate": "events__pub_other"})).await?;
    let is_refused =
        |status: &Value| status["outcome"] == "Failed" && status["error"]["code"] == "AUTHORITY_CONFLICT";
    s.rebuild_status("second", "a second rebuild fails", is_refused).await?;
    s.on_first(&format!("INSERT INTO {{db}}.events__pub_other {}", events(3))).await?;
    let other = Publication::new(SPACE, "other", &s.database, "events", 3)
        .with(json!({"candidate": "events__pub_other", "discardWrites": true}));
    s.env.publish(&other).await?;
    s.wait("other", "waiting for the rebuild", |object| {
        object["status"].to_string().contains(name).then_some(())
    })
    .await?;
    s.env.control_plane.delete(Kind::Publication, SPACE, "other").await?;

    // The digest is from before these rows were copied.
    let copied = status["rowsCopied"].as_u64();
    s.rebuild_status(&s.database, "more rows", |status| status["rowsCopied"].as_u64() > copied).await?;
    let approval = json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "PublicationApproval", "metadata": {"name": name, "namespace": SPACE},
        "spec": {"publicationRef": {"name": name}, "approvalDigest": digest},
    });
    s.env.apply(&approval).await?;
    let waiting = s.rebuild_says("", "set spec.cutover to Automatic").await?;
    expect("pauses before the approval and the cutover", &waiting["pauseMilliseconds"], &Value::Null)?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.has_every_row(writers, (NEW_KEY, "1")).await
}
