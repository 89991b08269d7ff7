//! Y-17: with `holdWriters`, inserts wait for the switch and get no error.

mod clients;
mod faults;
mod live;
mod obstacles;

use super::bed::OLD;
use crate::case::{Case, case};
use crate::commands::cli::{run, text};
use crate::shapes::{ONE_SERVER, TWO_BY_ONE};
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::Lane;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::proxy::{Fault, Installed, Rule};
use publication_e2e::writers::{EVENTS, Writer, Writers};
use serde_json::{Value, json};
use std::time::Duration;

pub const CASES: &[Case] = &[
    case("held_writers_of_every_kind", 2, |s| Box::pin(held(s, live::every_kind))),
    case("held_writers_on_one_server", ONE_SERVER, |s| Box::pin(held(s, live::on_one_server))),
    case("held_writers_of_two_rebuilds", ONE_SERVER, |s| Box::pin(held(s, live::two_rebuilds))),
    case("held_writers_on_shards", TWO_BY_ONE, |s| Box::pin(held(s, live::on_shards))),
    case("held_writers_of_a_backfill", 2, |s| Box::pin(held(s, live::backfill))),
    case("held_writers_beside_kafka", ONE_SERVER, |s| Box::pin(held(s, live::beside_kafka))),
    case("held_writers_in_a_replicated_database", 2, |s| {
        Box::pin(async {
            s.replicated_database().await?;
            held(s, live::every_kind).await
        })
    }),
    case("held_writers_refusals", ONE_SERVER, |s| Box::pin(held(s, obstacles::refusals))),
    case("held_writers_with_time_limits", ONE_SERVER, |s| Box::pin(held(s, obstacles::time_limits))),
    case("held_writers_with_a_limit_on_queries", ONE_SERVER, |s| Box::pin(held(s, obstacles::query_limit))),
    case("held_writers_and_a_long_query", ONE_SERVER, |s| Box::pin(held(s, obstacles::long_query))),
    case("held_writers_that_wait_for_another_shard", TWO_BY_ONE, |s| {
        Box::pin(held(s, obstacles::foreground))
    }),
    case("held_writers_operator_killed", 2, |s| {
        Box::pin(held(s, async |s| faults::operator_killed(s, faults::OPERATOR_STEPS).await))
    }),
    case("held_writers_server_killed", 2, |s| {
        Box::pin(held(s, async |s| faults::server_killed(s, faults::SERVER_STEPS).await))
    }),
    case("held_writers_operator_killed_at_every_step", 2, |s| {
        Box::pin(held(s, async |s| faults::operator_killed(s, faults::EVERY_STEP).await))
    })
    .long(),
    case("held_writers_server_killed_at_every_step", 2, |s| {
        Box::pin(held(s, async |s| faults::server_killed(s, faults::EVERY_STEP).await))
    })
    .long(),
    case("held_writers_beside_a_late_replica", 2, |s| {
        Box::pin(held(s, async |s| faults::late_replica(s, false).await))
    }),
    case("held_writers_with_workloads_in_keeper", 2, |s| {
        Box::pin(async {
            // No later case uses these servers.
            s.spoilt = true;
            s.restart_servers_with("<workload_zookeeper_path>/workloads</workload_zookeeper_path>").await?;
            held(s, async |s| faults::late_replica(s, true).await).await
        })
    }),
    case("held_writers_are_let_in_without_a_switch", 2, |s| Box::pin(held(s, faults::without_a_switch))),
];

type Settings = &'static [(&'static str, &'static str)];

const WORKLOAD: (&str, &str) = ("workload", "writers");
const DIRECT: Settings = &[WORKLOAD, ("async_insert", "0")];
const WAITED: Settings = &[WORKLOAD, ("async_insert", "1"), ("wait_for_async_insert", "1")];
/// With this delay, some rows are in the queue whenever the workload closes.
const UNWAITED: Settings = &[
    WORKLOAD,
    ("async_insert", "1"),
    ("wait_for_async_insert", "0"),
    ("async_insert_use_adaptive_busy_timeout", "0"),
    ("async_insert_busy_timeout_ms", "3000"),
];
const QUEUED: Settings = &[WORKLOAD, DIRECT[1], ("prefer_localhost_replica", "0")];
const FOREGROUND: Settings = &[WORKLOAD, DIRECT[1], ("distributed_foreground_insert", "1")];

/// These are parts of the statements that close and open the workload.
const CLOSE: &str = "max_queries_per_second = 0.";
const OPEN: &str = "max_queries_per_second = 90000";
const OWN: &str = "WORKLOAD writers IN all_queries SETTINGS max_concurrent_queries = 1000000, max_queries_per_second = 90000, max_burst_queries = 70000, max_waiting_queries = 5000";

/// Plays a case with the workload that `grants` prints, and an empty table `events`. 24.8 must refuse the rebuild instead.
async fn held(s: &mut Stage, play: impl AsyncFnOnce(&mut Stage) -> Result<()>) -> Result<()> {
    hold_in(s, "writers").await?;
    s.grant_besides("--rebuild-creates").await?;
    s.merge_tree("events", EVENTS, "", OLD).await?;
    if s.lane == Lane::V24_8 {
        start(s, json!({})).await?;
        return s.rebuild_says("Blocked", "needs ClickHouse 25.8").await.map(drop);
    }
    for line in platform_command(s, "grants").await?.lines() {
        if line.starts_with("CREATE") || line.starts_with("GRANT CREATE WORKLOAD") {
            s.env.cluster.sql_everywhere(line).await?;
        }
    }
    s.env.cluster.sql_everywhere(&format!("CREATE OR REPLACE {OWN}")).await?;
    play(s).await?;
    is_restored(s).await
}

async fn hold_in(s: &mut Stage, workload: &str) -> Result<()> {
    s.allow_rebuilds(|cluster| {
        cluster["spec"]["access"][0]["holdWriters"] = json!({"workload": workload});
        cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView", "View"]);
    })
    .await
}

async fn platform_command(s: &Stage, command: &str) -> Result<String> {
    let args = [command, "--cluster", CLUSTER_OBJECT, "-n", PLATFORM];
    Ok(text(&run(s.env.control_plane.kubeconfig(), &args, "").await?))
}

/// Starts a rebuild that gives `events` another sorting key, unless these fields say otherwise.
async fn start(s: &Stage, more: Value) -> Result<()> {
    let key = s
        .on_first("SELECT sorting_key FROM system.tables WHERE database = '{db}' AND name = 'events'")
        .await?;
    let mut object = s.rebuild_manifest(&s.database, &more);
    let spec = object["spec"].as_object_mut().unwrap();
    spec.remove("candidate");
    spec.insert("retain".to_owned(), json!({"seconds": 1}));
    if !spec.contains_key("backfill") {
        spec.insert(
            "definition".to_owned(),
            json!({"orderBy": if key == "id" { "(user_id, at)" } else { "id" }}),
        );
    }
    s.env.apply(&object).await
}

/// Waits for the switch, and deletes the object to make room for the next.
async fn switched(s: &Stage) -> Result<Value> {
    let status = s.rebuild_is("outcome", "Succeeded").await?;
    expect(&format!("a retained table in {status}"), &status["retainedTable"].is_string(), &true)?;
    is_restored(s).await?;
    s.cancel_rebuild().await?;
    Ok(status)
}

async fn is_restored(s: &Stage) -> Result<()> {
    s.everywhere_gives(
        "SELECT create_query FROM system.workloads WHERE name = 'writers'",
        &format!("CREATE {OWN}"),
    )
    .await
}

/// Returns when, on every server, more queries wait than the operator's own.
async fn are_waiting(s: &Stage) -> Result<()> {
    s.everywhere_gives("SELECT sum(queue_length) > 1 FROM system.scheduler", "1").await
}

/// Keeps back the next statement with this text.
fn delay(s: &Stage, text: &str) -> Result<Installed> {
    s.env.rule(Rule::new(Fault::HoldRequest).containing(text))
}

/// There is one writer for each table and its settings. They take turns among the servers.
async fn writers(s: &Stage, ways: &[(&str, Settings)]) -> Result<Writers> {
    let each = ways.iter().zip(s.env.cluster.members.iter().cycle()).map(|((table, settings), member)| {
        Writer { client: member.client(), table: format!("{}.{table}", s.database), settings }
    });
    let writers = Writers::start(each.collect(), Duration::from_millis(300 * ways.len() as u64));
    writers.acknowledged(ways.len()).await?;
    Ok(writers)
}

/// No writer has got an error, so none has retried, and each of these tables has every row once.
async fn undisturbed(s: &Stage, writers: Writers, tables: &[&str]) -> Result<()> {
    writers.all_get_in().await?;
    let written = writers.stop().await?;
    s.env.cluster.sql_everywhere("SYSTEM FLUSH ASYNC INSERT QUEUE").await?;
    expect("refused inserts", &written.refusals, &0)?;
    for table in tables {
        written.exactly_once(&s.env.cluster, &format!("{}.{table}", s.database)).await?;
    }
    println!("{} inserts over HTTP got no error", written.acknowledged.len());
    s.unmarked().await
}
