//! The operator of a release is killed in each phase on real servers, and today's operator finishes the job.
//! Run it with `tools/test upgrade`, which builds each released operator.

#![allow(clippy::unwrap_used, clippy::panic)] // the whole target is tests

mod backfill;
mod filter;
mod in_flight;
mod phases;
mod rebuild;
mod replicate;

use phases::STOPS;
use publication_e2e::ddl::count_kind;
use publication_e2e::evidence::{Slot, check_one_shot};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, condition};
use publication_e2e::operator::OperatorLaunch;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Options, Result, paths};
use serde_json::{Value, json};
use std::path::Path;
use std::time::Duration;

const SOON: Duration = Duration::from_secs(180);
const SPACE: &str = "shop";
const TARGET: &str = "orders";

/// The format of the records that this release writes.
fn released_format() -> u64 {
    std::env::var("RELEASED_FORMAT").expect("RELEASED_FORMAT is 1 or 2").parse().unwrap()
}

fn publication(database: &str) -> Publication {
    Publication::new(SPACE, &database.replace('_', "-"), database, TARGET, 5)
}

/// Builds a candidate with this suffix, and publishes it.
async fn publish_next(env: &Environment, database: &str, suffix: u8) -> Publication {
    let mut next = publication(database).candidate(&format!("{TARGET}__pub_{suffix}"));
    next.name = format!("{}-{suffix}", next.name);
    env.cluster.table_with_rows(database, &next.candidate, 5, 200).await.unwrap();
    env.apply(&next.manifest()).await.unwrap();
    next
}

async fn slot(env: &Environment, database: &str) -> Result<Option<Slot>> {
    Ok(env.slots().await?.into_iter().find(|slot| slot.payload["names"]["database"] == database))
}

async fn exchanges(env: &Environment, database: &str) -> usize {
    let mut entries = env.ddl_entries().await.unwrap();
    entries.retain(|entry| entry.query.contains(&format!("{database}.")));
    count_kind(&entries, "EXCHANGE", None)
}

/// Ends a publication whose EXCHANGE never reached a server. No operator can tell that from a late one, so a person renames
/// the candidate away and decides, with the command-line tool of this `program`.
async fn verdict_not_applied(env: &Environment, program: &Path, database: &str) {
    let Publication { name, candidate, .. } = publication(database);
    let blocked = env.wait_outcome(SPACE, &name, "Blocked", SOON).await.unwrap();
    let status = &blocked["status"];
    assert_eq!(
        (&status["error"]["code"], &status["cause"]),
        (&json!("OUTCOME_UNKNOWN"), &json!("EntryNotFound"))
    );
    let rename = format!("RENAME TABLE {database}.{candidate} TO {database}.private");
    env.cluster.sql_everywhere(&rename).await.unwrap();
    let mut adjudicate = tokio::process::Command::new(program);
    adjudicate
        .args(["adjudicate", "--yes", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM])
        .args(["--database", database, "--target", TARGET])
        .args(["--decision", "NotApplied", "--reason", "the statement never reached a server"])
        .env("KUBECONFIG", env.control_plane.kubeconfig());
    paths::output(&mut adjudicate, None).await.unwrap();
    let failed = |object: &Value| (object["status"]["outcome"] == "Failed").then_some(());
    env.wait_for(Kind::Publication, SPACE, &name, SOON, "Failed by verdict", failed).await.unwrap();
}

async fn binding_format(env: &Environment) -> String {
    let read = "SELECT JSONExtractUInt(payload, 'schema') FROM publication.publication_authority \
                WHERE target_key = 'facade'";
    env.cluster.sql(0, read).await.unwrap().trim().to_owned()
}

/// The released operator and a Ready cluster.
async fn start_released() -> Environment {
    let mut env = Environment::start(Options { name: "upgrade".into(), ..Options::default() }).await.unwrap();
    env.apply_platform().await.unwrap();
    env.namespace(SPACE).await.unwrap();
    // With this timeout, a missing entry counts as missing after 50 s.
    let timeout = json!({"spec": {"statementTimeoutSeconds": 5}});
    env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &timeout).await.unwrap();
    let launch = OperatorLaunch::new("released", env.operator_kubeconfig.clone());
    let program = Some(paths::released_operator().unwrap());
    env.launch_operator(OperatorLaunch { program, ..launch }).await.unwrap();
    env.wait_cluster_ready(SOON).await.unwrap();
    env
}

/// Every member serves the table that the released operator's record names as desired. The old table is kept or dropped, as that
/// operator would have done. A publication that is admitted anew keeps it.
async fn assert_finished(env: &Environment, database: &str, left: &Slot) {
    env.wait_outcome(SPACE, &publication(database).name, "Succeeded", SOON).await.unwrap();
    let now = slot(env, database).await.unwrap().unwrap();
    assert_eq!((now.phase.as_str(), &now.operation_id), ("COMPLETED", &left.operation_id), "{database}");
    assert_eq!(exchanges(env, database).await, 1, "{database}");
    let tables = format!("SELECT name, uuid FROM system.tables WHERE database = '{database}' ORDER BY name");
    let executed = |query: &&String| query.starts_with("EXCHANGE") && query.contains(&format!("{database}."));
    for member in &env.cluster.members {
        let uuid = now.desired()["uuid"].as_str().unwrap();
        let found = member.rows(&tables).await.unwrap();
        assert_eq!(found[0], [TARGET, uuid], "{database}");
        let is_kept = left.phase == "RELEASED" || phases::keeps_old_table(database);
        assert_eq!(found.len(), 1 + usize::from(is_kept), "{database}: {found:?}");
        assert!(found[1..].iter().all(|row| row[0].starts_with("orders__retired_")), "{database}: {found:?}");
        assert_eq!(member.ddl_executed().await.unwrap().iter().filter(executed).count(), 1, "{database}");
    }
    // A released record is admitted anew, with the rebuilt candidate.
    if left.phase != "RELEASED" {
        assert_eq!(now.desired(), left.desired(), "{database}");
    }
    // Every write moves the record to format 2, and an operation that had completed needs none.
    let format = if left.phase == "COMPLETED" { released_format() } else { 2 };
    assert_eq!(now.payload["schema"], format, "{database}");
}

/// A new operation on a target with a released record writes format 2, and inherits the history.
async fn assert_publishes_again(env: &Environment, database: &str, exchanges_in_all: usize) {
    let next = publish_next(env, database, 2).await;
    env.wait_outcome(SPACE, &next.name, "Succeeded", SOON).await.unwrap();
    let now = slot(env, database).await.unwrap().unwrap();
    assert_eq!(now.payload["schema"], 2, "{database}");
    assert_eq!(now.payload["recent"][0]["candidate"], publication(database).candidate, "{database}");
    assert_eq!(exchanges(env, database).await, exchanges_in_all, "{database}");
    assert_eq!(env.cluster.counts(database, TARGET).await.unwrap(), [5, 5], "{database}");
}

/// After a rollback release 0.1.0 refuses the cluster and a new publication, and writes nothing.
async fn assert_released_operator_refuses(env: &mut Environment) {
    env.operator(1).unwrap().kill9().await.unwrap();
    let before = env.slots().await.unwrap();
    env.clear_faults().await.unwrap();
    // This record is still in format 1, so only the binding row stands in the way.
    let next = publish_next(env, "shop_completed", 2).await;
    env.operator(0).unwrap().restart().await.unwrap();
    let refused = |cluster: &Value| {
        let ready = condition(cluster, "Ready").filter(|ready| ready["status"] == "False")?;
        ready["message"].as_str().filter(|text| text.contains("upgrade the operator")).map(drop)
    };
    env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "refused", refused).await.unwrap();
    let told = |object: &Value| (object["status"]["error"]["code"] == "AUTHORITY_MALFORMED").then_some(());
    env.wait_for(Kind::Publication, SPACE, &next.name, SOON, "refused", told).await.unwrap();
    assert_eq!(env.records().iter().filter(|request| request.statement.kind.is_mutation()).count(), 0);
    assert_eq!((env.slots().await.unwrap(), binding_format(env).await.as_str()), (before, "2"));
}

// proves: O-1, O-2, D-2
#[tokio::test(flavor = "multi_thread")]
async fn todays_operator_finishes_what_the_release_left_in_each_phase() {
    let mut env = start_released().await;
    for (database, _) in STOPS {
        env.cluster.table_with_rows(database, TARGET, 3, 0).await.unwrap();
        env.cluster.table_with_rows(database, &publication(database).candidate, 5, 100).await.unwrap();
    }
    phases::reach_all(&env).await;
    env.operator(0).unwrap().kill9().await.unwrap();
    let mut left = Vec::new();
    for (database, phase) in STOPS {
        let found = slot(&env, database).await.unwrap().unwrap();
        assert_eq!(
            (found.phase.as_str(), &found.payload["schema"]),
            (phase, &json!(released_format())),
            "{database}"
        );
        left.push((database, found));
    }
    assert_eq!(binding_format(&env).await, released_format().to_string());
    env.clear_faults().await.unwrap();

    env.start_operator().await.unwrap();
    let fenced = eventually(SOON, "the upgrade fence", || async {
        let format = binding_format(&env).await;
        Ok(Seen::when(format == "2", format))
    });
    fenced.await.unwrap();
    for (database, record) in
        left.iter().filter(|(name, _)| !["shop_unsent", "shop_abandoned"].contains(name))
    {
        assert_finished(&env, database, record).await;
    }
    // The EXCHANGE of these two never arrived. It is not sent again; the job ends with a verdict and a fresh candidate.
    verdict_not_applied(&env, &paths::operator().unwrap(), "shop_unsent").await;
    for database in ["shop_unsent", "shop_abandoned"] {
        assert_eq!(exchanges(&env, database).await, 0, "{database}");
        assert_eq!(env.cluster.counts(database, TARGET).await.unwrap(), [3, 3], "{database}");
        assert_publishes_again(&env, database, 1).await;
    }
    assert_publishes_again(&env, "shop_sent", 2).await;
    check_one_shot(&env.records()).unwrap();

    if released_format() == 1 {
        assert_released_operator_refuses(&mut env).await;
    }
}
