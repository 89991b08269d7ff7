//! Kubernetes, an object or a database is lost and comes back from Git or from a backup.

use crate::case::{Case, case};
use crate::checks::approval::person;
use crate::checks::expect_in;
use crate::commands::cli::{run, text as printed};
use crate::looks::{TARGET, text};
use crate::recovery::repair_automatic::automatic;
use crate::rollback::{cluster_condition, expect_rows, keep, named, publish, undoing};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::interruption::Interruption::ErrorOn;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication, condition};
use serde_json::{Value, json};
use std::path::Path;

pub const CASES: &[Case] = &[
    case("stale_candidates_are_refused", 2, |s| Box::pin(stale(s))),
    case("rebuilt_from_git", 2, |s| Box::pin(from_git(s))),
    case("rebuilt_in_the_middle_of_a_swap", 2, |s| Box::pin(half_way(s))),
    case("restored_retained_table_is_reported", 2, |s| Box::pin(restored(s))).dropping(),
    case("restored_table_that_is_pushed_out_is_reported", 2, |s| Box::pin(pushed_out(s))),
];

const DAY: u64 = 86_400;

async fn command(who: &Path, args: &[&str], stdin: &str, code: i32) -> Result<String> {
    let output = run(who, &[args, &["-n", SPACE]].concat(), stdin).await?;
    expect(&format!("{args:?}: {}", printed(&output)), &output.status.code(), &Some(code))
        .map(|()| printed(&output))
}

pub(super) async fn rebuild(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.env.rebuild_kubernetes().await?;
    s.env.apply_platform().await?;
    s.env.namespace(SPACE).await?;
    s.env.start_operator().await?;
    s.env.wait_cluster_ready(SOON).await.map(drop)
}

fn already_published(object: &Value) -> Result<()> {
    expect("reason", &condition(object, "Ready").map(|c| text(&c["reason"])), &Some("AlreadyPublished"))
}

async fn refused(s: &Stage, publication: &Publication) -> Result<()> {
    let plan = command(
        s.env.control_plane.kubeconfig(),
        &["plan", "-f", "-"],
        &publication.manifest().to_string(),
        1,
    )
    .await?;
    expect_in(&plan, "X-5")?;
    s.env.publish(publication).await?;
    let error = s.env.wait_outcome(SPACE, &publication.name, "Failed", SOON).await?["status"]["error"].take();
    expect("error", &(text(&error["code"]), text(&error["rule"])), &("SUPERSEDED", "X-5"))
}

// proves: X-5
async fn stale(s: &mut Stage) -> Result<()> {
    let (cluster, database, old) = (&s.env.cluster, &s.database, named(s, "old", 4));
    cluster.table_with_rows(database, TARGET, 3, 0).await?;
    cluster.table_with_rows(database, &old.candidate, 4, 0).await?;
    let first = publish(s, 5, keep(DAY)).await?;

    // An ALTER makes the candidate no newer, and the target no newer either.
    let next = named(s, "next", 6).with(keep(DAY));
    cluster.table_with_rows(database, &next.candidate, 6, 0).await?;
    for table in [&old.candidate, TARGET] {
        cluster.sql_everywhere(&format!("ALTER TABLE {database}.{table} MODIFY COMMENT 'altered'")).await?;
    }
    refused(s, &old).await?;
    expect("rows", &cluster.counts(database, TARGET).await?, &vec![5; 2])?;
    cluster.sql_everywhere(&format!("DROP TABLE {database}.{} SYNC", old.candidate)).await?;
    s.env.publish(&next).await?;
    s.env.wait_outcome(SPACE, &next.name, "Succeeded", SOON).await?;

    let back = undoing(s, &first, "back", 3);
    s.env.publish(&back).await?;
    s.env.wait_outcome(SPACE, &back.name, "Succeeded", SOON).await?;
    expect_rows(s, 3, &[5, 6]).await
}

// proves: H-2, B-7
async fn from_git(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let more = |rows: u64| json!({"retain": {"seconds": DAY}, "invocationId": format!("run-{rows}")});
    let mut operations = Vec::new();
    for rows in [5, 6] {
        operations.push(publish(s, rows, more(rows)).await?["status"]["operationId"].take());
    }
    let tables = ["items", "users"].map(|target| Publication::new(SPACE, "", &s.database, target, 2));
    let mut set = manifests::set(&s.database, &tables);
    set["spec"]["invocationId"] = "nightly".into();
    for table in &tables {
        s.env.cluster.table_with_rows(&s.database, &table.candidate, 2, 0).await?;
    }
    s.env.apply(&set).await?;
    crate::sets::kind::ended(s, &s.database, "Succeeded").await?;

    rebuild(s).await?;
    s.env.apply(&set).await?;
    for (rows, operation) in [5, 6].into_iter().zip(&operations) {
        let again = named(s, &rows.to_string(), rows).with(more(rows));
        s.env.publish(&again).await?;
        let object = s.env.wait_outcome(SPACE, &again.name, "Succeeded", SOON).await?;
        already_published(&object)?;
        expect("operationId", &&object["status"]["operationId"], &operation)?;
    }
    already_published(&crate::sets::kind::ended(s, &s.database, "Succeeded").await?)?;
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &2)?;

    // New data under a used name, before its table exists.
    let mut reused = named(s, "6", 6).with(keep(DAY));
    reused.name = format!("{}-reused", s.name());
    s.env.publish(&reused).await?;
    let blocked = s.env.wait_outcome(SPACE, &reused.name, "Blocked", SOON).await?;
    expect("code", &text(&blocked["status"]["error"]["code"]), &"CANDIDATE_NAME_SPENT")?;

    let (author, target) = (person(s, "publication-author").await?, format!("{}.{TARGET}", s.database));
    let history = command(&author, &["history", &target], "", 0).await?;
    for rows in ["5", "6"] {
        expect_in(&history, &named(s, rows, 0).name)?;
    }
    command(&author, &["rollback", &target], "", 0).await?;
    expect("rows", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![5; 2])
}

// proves: Q-1, H-2
async fn half_way(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let publication = s.publication(5).with(json!({"invocationId": "run"}));
    s.env.interrupt(ErrorOn(1), &s.database)?;
    s.env.publish(&publication).await?;
    s.blocked("PARTIAL_TERMINAL").await?;

    rebuild(s).await?;
    s.env.publish(&publication).await?;
    let waiting = s.status("waiting", |o| o["status"]["error"]["code"] == "AUTHORITY_CONFLICT").await?;
    expect_in(
        text(&waiting["status"]["error"]["message"]),
        "an earlier object with this name in another Kubernetes",
    )?;
    automatic(s).await?;
    already_published(&s.env.wait_outcome(SPACE, &s.name(), "Succeeded", 3 * SOON).await?)?;
    s.published(5).await
}

// proves: R-5
async fn restored(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    publish(s, 5, keep(20)).await?;
    s.platform(|cluster| cluster["spec"]["suspend"] = true.into()).await?;
    let (database, name) = (&s.database, s.env.publication_cluster()["spec"]["clusterName"].take());
    let (on, file) =
        (format!("DATABASE {database} ON CLUSTER {}", text(&name)), format!("File('{database}')"));
    for statement in
        [format!("BACKUP {on} TO {file}"), format!("DROP {on} SYNC"), format!("RESTORE {on} FROM {file}")]
    {
        s.env.cluster.sql(0, &statement).await?;
    }
    s.platform(|_| ()).await?;

    let message = cluster_condition(s, "ExpiryBlocked", Some("True")).await?;
    expect_rows(s, 5, &[3]).await?;
    s.env.cluster.sql(0, message.rsplit("or run ").next().unwrap_or_default()).await?;
    let again = json!({"metadata": {"annotations": {"clickhouse.dpone.dev/requestedAt": s.database}}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &again).await?;
    cluster_condition(s, "ExpiryBlocked", None).await?;
    s.published(5).await
}

// proves: R-5
async fn pushed_out(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    let first = publish(s, 4, keep(DAY)).await?;
    let old = text(&first["status"]["retained"][0]["table"]);
    let drop = format!("DROP TABLE {}.{old} SYNC", s.database);
    // Like a RESTORE, this gives the name a table with another UUID.
    s.env.cluster.sql_everywhere(&drop).await?;
    s.env.cluster.table_with_rows(&s.database, old, 3, 0).await?;
    for rows in 5..9 {
        publish(s, rows, keep(DAY)).await?;
    }
    expect_in(&cluster_condition(s, "ExpiryBlocked", Some("True")).await?, old)?;
    expect_rows(s, 8, &[3, 4, 5, 6, 7]).await?;
    s.env.cluster.sql_everywhere(&drop).await?;
    let again = json!({"metadata": {"annotations": {"clickhouse.dpone.dev/requestedAt": s.database}}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &again).await?;
    cluster_condition(s, "ExpiryBlocked", None).await.map(|_| ())
}
