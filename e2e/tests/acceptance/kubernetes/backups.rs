//! Objects come back from a backup, as Velero restores them: with their annotations and finalizers, a new UID and no status.

use super::restored::rebuild;
use crate::case::{Case, case};
use crate::checks::expect_in;
use crate::looks::{TARGET, text, truth};
use crate::rollback::{keep, named, publish};
use crate::shapes::ONE_SERVER;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::interruption::Interruption::ErrorOn;
use publication_e2e::kubernetes::{GROUP, Kind};
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("restored_rebuild_does_not_run_again", ONE_SERVER, |s| Box::pin(finished_rebuild(s, true))),
    case("restored_rebuild_that_has_ended_since", ONE_SERVER, |s| Box::pin(finished_rebuild(s, false))),
    case("restored_backfill_does_not_run_again", ONE_SERVER, |s| Box::pin(finished_backfill(s))),
    case("restored_objects_of_every_kind", 2, |s| Box::pin(every_kind(s))),
    case("restored_rebuild_in_the_middle_of_its_switch", 2, |s| Box::pin(during_the_switch(s))),
    case("restored_after_a_change_of_threads", ONE_SERVER, |s| Box::pin(other_threads(s))),
    case("restored_etcd_is_noticed", ONE_SERVER, |s| Box::pin(etcd_snapshot(s))),
];

const KINDS: [(&str, Kind); 9] = [
    ("PublicationCluster", Kind::Cluster),
    ("ClusterPublication", Kind::Publication),
    ("PublicationSet", Kind::Set),
    ("TableRebuild", Kind::Rebuild),
    ("PublicationApproval", Kind::Approval),
    ("PublicationVerdict", Kind::Verdict),
    ("PublicationPrune", Kind::Prune),
    ("PublicationPlan", Kind::Plan),
    ("TablePlacement", Kind::Placement),
];
const ROWS: &str = "SELECT count() FROM {db}.events";

/// The objects that `kubectl get` lists for these arguments, without what a restore leaves out.
async fn back_up(s: &Stage, what: &[&str]) -> Result<Vec<Value>> {
    let listed = s.env.control_plane.kubectl([&["get", "-o", "json"], what].concat()).await?;
    let listed: Value = serde_json::from_str(&listed).context("a list")?;
    let mut all = listed["items"].as_array().cloned().unwrap_or_default();
    for object in &mut all {
        object.as_object_mut().unwrap().remove("status");
        let kept = ["name", "namespace", "labels", "annotations", "finalizers"];
        object["metadata"].as_object_mut().unwrap().retain(|field, _| kept.contains(&field.as_str()));
    }
    Ok(all)
}

async fn restore(s: &Stage, backup: &[Value]) -> Result<()> {
    for object in backup {
        match KINDS.iter().find(|(name, _)| object["kind"] == *name) {
            Some((_, Kind::Cluster)) | None => s.env.apply(object).await?,
            Some((_, kind)) => {
                let namespace = text(&object["metadata"]["namespace"]);
                s.env.control_plane.create(*kind, namespace, object.clone()).await?;
            }
        }
    }
    Ok(())
}

/// Backs up everything of ours and the Secrets, and loses the Kubernetes cluster.
async fn lose_kubernetes(s: &mut Stage) -> Result<Vec<Value>> {
    let mut backup = back_up(s, &["secrets", "-n", PLATFORM]).await?;
    backup.extend(back_up(s, &[&KINDS.map(|(name, _)| name).join(","), "-A"]).await?);
    rebuild(s).await?;
    Ok(backup)
}

/// Returns when the operator has done all that it does for an object that has ended.
async fn concluded(s: &Stage, kind: Kind, name: &str) -> Result<Value> {
    let look = |it: &Value| {
        (it["status"]["completionTime"].is_string() && it["metadata"]["finalizers"].is_null())
            .then(|| it["status"].clone())
    };
    s.env.wait_for(kind, SPACE, name, 4 * SOON, "ended", look).await
}

/// A TableRebuild of `events` without a candidate.
pub(super) fn defined(s: &Stage, name: &str, spec: &Value) -> Value {
    let mut object = s.rebuild_manifest(name, spec);
    object["spec"].as_object_mut().unwrap().remove("candidate");
    object
}

pub(super) async fn allow_definitions(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rebuild-creates").await
}

/// The rebuild gave the table a TTL of 30 days. Since then it has got a longer one, and older rows.
// proves: H-4, Y-20
async fn finished_rebuild(s: &mut Stage, is_backed_up_at_its_end: bool) -> Result<()> {
    allow_definitions(s).await?;
    s.merge_tree("events", "id UInt64, day Date", "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.events SELECT number, today() FROM numbers(10)").await?;
    let sql = "CREATE TABLE t (id UInt64, day Date) ENGINE = MergeTree ORDER BY id TTL day + INTERVAL 30 DAY";
    let spec = json!({"definition": {"sql": sql}, "accept": ["LostHistory"]});
    let swap = s.env.rule(Rule::new(Fault::HoldRequest).kind(StatementKind::Exchange))?;
    s.env.apply(&defined(s, &s.database, &spec)).await?;
    swap.reached(1, 4 * SOON).await?;
    let running = back_up(s, &["tablerebuilds", "-n", SPACE]).await?;
    swap.release();
    let first = concluded(s, Kind::Rebuild, &s.database).await?;
    expect("outcome", &text(&first["outcome"]), &"Succeeded")?;
    let finished = back_up(s, &["tablerebuilds", "-n", SPACE]).await?;
    s.on_first("ALTER TABLE {db}.events MODIFY TTL day + INTERVAL 10 YEAR").await?;
    s.on_first("INSERT INTO {db}.events SELECT number + 10, today() - 100 FROM numbers(90)").await?;
    let tables = s.tables_of(0).await?;

    s.cancel_rebuild().await?;
    restore(s, if is_backed_up_at_its_end { &finished } else { &running }).await?;
    let again = concluded(s, Kind::Rebuild, &s.database).await?;
    s.everywhere_gives(ROWS, "100").await?;
    s.expect_tables(&[tables]).await?;
    if !is_backed_up_at_its_end {
        return expect("code", &text(&again["error"]["code"]), &"SUPERSEDED");
    }
    for field in ["outcome", "completionTime", "retainedTable"] {
        expect(field, &again[field], &first[field])?;
    }
    // An edited copy must not show the result of the original.
    let mut edited = finished.clone();
    edited[0]["spec"]["definition"] = json!({"orderBy": "day"});
    s.cancel_rebuild().await?;
    restore(s, &edited).await?;
    let refused = concluded(s, Kind::Rebuild, &s.database).await?;
    expect("outcome", &text(&refused["outcome"]), &"Failed")?;
    expect_in(text(&refused["error"]["message"]), "the result of another spec")?;
    // The same manifest, applied on purpose, runs.
    s.cancel_rebuild().await?;
    s.env.apply(&defined(s, &s.database, &spec)).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    s.everywhere_gives(ROWS, "10").await
}

/// Some fields of a TableRebuild can change after its end.
// proves: H-4
async fn other_threads(s: &mut Stage) -> Result<()> {
    const RESULT: &str = "clickhouse.dpone.dev/result";
    allow_definitions(s).await?;
    s.merge_tree("events", "id UInt64, day Date", "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.events SELECT number, today() FROM numbers(10)").await?;
    s.env
        .apply(&defined(s, &s.database, &json!({"definition": {"orderBy": "day"}, "maxThreads": 2})))
        .await?;
    let first = concluded(s, Kind::Rebuild, &s.database).await?;
    let tables = s.tables_of(0).await?;
    let shows_its_result = async |backup: &[Value]| {
        s.cancel_rebuild().await?;
        restore(s, backup).await?;
        let again = concluded(s, Kind::Rebuild, &s.database).await?;
        let result = (text(&again["outcome"]), &again["retainedTable"]);
        expect(&again.to_string(), &result, &("Succeeded", &first["retainedTable"]))
    };
    let back_up_rebuilds = || back_up(s, &["tablerebuilds", "-n", SPACE]);
    let mut of_release = back_up_rebuilds().await?;
    s.change_rebuild(json!({"maxThreads": 3, "maxPauseSeconds": null, "accept": ["LostHistory"]})).await?;
    shows_its_result(&back_up_rebuilds().await?).await?;

    // Release 0.1.6 noted only the digest of the whole spec. The operator adds the other one.
    let annotation = &mut of_release[0]["metadata"]["annotations"][RESULT];
    let whole = annotation.clone();
    let mut note: Value = serde_json::from_str(text(annotation)).context("the annotation")?;
    note.as_object_mut().unwrap().remove("immutable").context("the digest of the immutable fields")?;
    *annotation = note.to_string().into();
    shows_its_result(&of_release).await?;
    let is_whole = |it: &Value| (it["metadata"]["annotations"][RESULT] == whole).then_some(());
    s.env.wait_for(Kind::Rebuild, SPACE, &s.database, SOON, "both digests", is_whole).await?;
    s.change_rebuild(json!({"maxThreads": 5})).await?;
    shows_its_result(&back_up_rebuilds().await?).await?;
    s.expect_tables(&[tables]).await
}

/// The operator keeps running while etcd goes back to a snapshot, in which a publication has not finished yet.
// proves: H-2
async fn etcd_snapshot(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    let waiting = short_of_a_row(s, "waiting", "waiting").await?;
    s.env.publish(&waiting).await?;
    s.wait("waiting", "an error", |it| it["status"]["error"].is_object().then_some(())).await?;
    s.env.control_plane.snapshot_etcd().await?;
    // Resource versions move on further than the rest of the case can take them.
    for round in 0..300 {
        let label = json!({"name": SPACE, "labels": {"round": round.to_string()}});
        s.env.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": label})).await?;
    }
    add_the_row(s, "waiting").await?;
    concluded(s, Kind::Publication, "waiting").await?;

    s.env.control_plane.restore_etcd().await?;
    let listed =
        || async { s.env.control_plane.object(Kind::Publication, SPACE, "waiting").await.map(Seen::Done) };
    eventually(SOON, "the API server serves our kinds", listed).await?;
    publish(s, 5, json!({})).await?;
    s.everywhere_gives("SELECT count() FROM {db}.orders", "5").await?;
    expect("outcome", &text(&concluded(s, Kind::Publication, "waiting").await?["outcome"]), &"Succeeded")?;
    s.everywhere_gives("SELECT count() FROM {db}.waiting", "5").await?;
    expect("statements that published a table", &s.entries("RENAME").await?, &2)
}

// proves: H-4
async fn finished_backfill(s: &mut Stage) -> Result<()> {
    allow_definitions(s).await?;
    s.grant_besides("--backfill").await?;
    s.merge_tree("hits", "id UInt64", "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.hits SELECT number FROM numbers(100)").await?;
    s.merge_tree("events", "id UInt64, hits UInt64", "Summing", "ORDER BY id").await?;
    let view = "TO {db}.events AS SELECT id % 4 AS id, count() AS hits FROM {db}.hits GROUP BY id";
    s.create("MATERIALIZED VIEW", "counting", view).await?;
    s.env.apply(&defined(s, &s.database, &json!({"backfill": {}, "accept": ["LostHistory"]}))).await?;
    concluded(s, Kind::Rebuild, &s.database).await?;
    let backup = back_up(s, &["tablerebuilds", "-n", SPACE]).await?;
    s.on_first("ALTER TABLE {db}.hits DELETE WHERE id >= 5 SETTINGS mutations_sync = 1").await?;

    s.cancel_rebuild().await?;
    restore(s, &backup).await?;
    expect("outcome", &text(&concluded(s, Kind::Rebuild, &s.database).await?["outcome"]), &"Succeeded")?;
    s.everywhere_gives("SELECT sum(hits) FROM {db}.events", "100").await
}

fn object(kind: &str, namespace: &str, name: &str, spec: &Value) -> Value {
    json!({"apiVersion": format!("{GROUP}/v1alpha1"), "kind": kind, "metadata": {"name": name, "namespace": namespace}, "spec": spec})
}

fn prune(s: &Stage, name: &str, drop: &Value) -> Value {
    let cluster = json!({"name": CLUSTER_OBJECT, "namespace": PLATFORM});
    let spec = json!({"clusterRef": cluster, "database": s.database, "minAgeSeconds": 0, "drop": drop});
    object("PublicationPrune", SPACE, name, &spec)
}

fn verdict(s: &Stage, name: &str) -> Value {
    let zeros = "0".repeat(64);
    let spec = json!({
        "clusterRef": {"name": CLUSTER_OBJECT}, "database": s.database, "target": TARGET, "operationId": zeros,
        "decision": "NotApplied", "evidenceDigest": zeros, "reason": "a test",
    });
    object("PublicationVerdict", PLATFORM, name, &spec)
}

async fn is_true(s: &Stage, kind: Kind, (namespace, name): (&str, &str), condition: &str) -> Result<Value> {
    let look = |it: &Value| (truth(it, condition) == Some("True")).then(|| it.clone());
    s.env.wait_for(kind, namespace, name, SOON, condition, look).await
}

/// Each of these candidates lacks one row when its object is created.
async fn short_of_a_row(s: &Stage, name: &str, target: &str) -> Result<Publication> {
    let publication = Publication::new(SPACE, name, &s.database, target, 5);
    s.env.cluster.table_with_rows(&s.database, &publication.candidate, 4, 0).await?;
    Ok(publication)
}

async fn add_the_row(s: &Stage, target: &str) -> Result<()> {
    s.env.cluster.load_rows(&s.database, &format!("{target}__pub_1"), 1, 4).await
}

/// A publication with its approval, a publication and a set that have failed, a set, a prune, a verdict and a placement.
async fn finish_objects(s: &Stage) -> Result<()> {
    let (cluster, database) = (&s.env.cluster, &s.database);
    cluster.table_with_rows(database, TARGET, 3, 0).await?;
    let mut approved = named(s, "approved", 5).with(keep(86_400)).with(json!({"approval": "Required"}));
    approved.name = "approved".to_owned();
    cluster.table_with_rows(database, &approved.candidate, 5, 0).await?;
    s.env.publish(&approved).await?;
    let digest =
        s.wait("approved", "a digest", |it| it["status"]["approvalDigest"].as_str().map(str::to_owned));
    let spec = json!({"publicationRef": {"name": "approved"}, "approvalDigest": digest.await?});
    s.env.apply(&object("PublicationApproval", SPACE, "approved", &spec)).await?;
    concluded(s, Kind::Publication, "approved").await?;

    // The prune keeps a table that an object still waits for.
    let (late, later) = (short_of_a_row(s, "late", "late").await?, short_of_a_row(s, "", "later").await?);
    s.env.publish(&late).await?;
    let uuid = cluster.generation(0, database, &late.candidate).await?.context("the candidate")?;
    s.env.apply(&prune(s, "kept", &json!([{"name": late.candidate, "uuids": [uuid.to_string()]}]))).await?;
    expect("the prune", &text(&concluded(s, Kind::Prune, "kept").await?["tables"][0]["state"]), &"Kept")?;
    s.env.control_plane.delete(Kind::Publication, SPACE, "late").await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, "late", SOON).await?;

    let mut set = manifests::set("later", &[later]);
    set["spec"]["admissionDeadlineSeconds"] = 8.into();
    s.env.apply(&set).await?;
    s.env.publish(&late.with(json!({"admissionDeadlineSeconds": 8}))).await?;
    let users = Publication::new(SPACE, "", database, "users", 2);
    cluster.table_with_rows(database, &users.candidate, 2, 0).await?;
    s.env.apply(&manifests::set("users", &[users])).await?;
    s.env.apply(&verdict(s, "refused")).await?;
    s.env.apply(&s.placement("placed", &json!({"table": "users", "replication": 2}))).await?;
    for (kind, name) in [(Kind::Publication, "late"), (Kind::Set, "later"), (Kind::Set, "users")] {
        concluded(s, kind, name).await?;
    }
    is_true(s, Kind::Verdict, (PLATFORM, "refused"), "Refused").await?;
    is_true(s, Kind::Placement, (PLATFORM, "placed"), "Ready").await?;
    add_the_row(s, "late").await?;
    add_the_row(s, "later").await
}

/// The steps are those of "Restoring or moving Kubernetes" in docs/operations/clusters.md.
// proves: H-4, Y-7
async fn every_kind(s: &mut Stage) -> Result<()> {
    s.allow_placement().await?;
    allow_definitions(s).await?;
    finish_objects(s).await?;
    s.events().await?;
    let spec = json!({"definition": {"orderBy": "(user_id, at)"}, "cutover": "Manual"});
    s.env.apply(&defined(s, &s.database, &spec)).await?;
    s.env.publish(&short_of_a_row(s, "waiting", "waiting").await?).await?;
    s.env.apply(&manifests::set("items", &[short_of_a_row(s, "", "items").await?])).await?;
    s.rebuild_says("", "set spec.cutover to Automatic").await?;
    // The operator never sees these.
    s.env.kill_operators().await?;
    let manifest = json!({"manifest": s.publication(5).manifest().to_string()});
    let plan = object("PublicationPlan", SPACE, "plan", &manifest);
    let placement = s.placement("orders", &json!({"table": "items", "replication": 2}));
    for unseen in [prune(s, "listing", &json!([])), verdict(s, "unseen"), plan, placement] {
        s.env.apply(&unseen).await?;
    }
    let tables = s.tables_of(0).await?;

    let backup = lose_kubernetes(s).await?;
    restore(s, &backup).await?;
    s.run_sh("cluster-is-back", &[]).await?;
    let ends = [
        (Kind::Publication, "approved", "Succeeded"),
        (Kind::Publication, "late", "Failed"),
        (Kind::Set, "later", "Failed"),
        (Kind::Set, "users", "Succeeded"),
    ];
    for (kind, name, outcome) in ends {
        let look = |it: &Value| it["status"]["outcome"].as_str().map(str::to_owned);
        let found = s.env.wait_for(kind, SPACE, name, SOON, "an outcome", look).await?;
        expect(name, &found.as_str(), &outcome)?;
    }
    expect("the prune", &text(&concluded(s, Kind::Prune, "kept").await?["tables"][0]["state"]), &"Kept")?;
    let refused = is_true(s, Kind::Verdict, (PLATFORM, "refused"), "Refused").await?;
    expect_in(&refused["status"].to_string(), "restored from a backup")?;
    is_true(s, Kind::Approval, (SPACE, "approved"), "Accepted").await?;
    is_true(s, Kind::Placement, (PLATFORM, "placed"), "Ready").await?;
    is_true(s, Kind::Verdict, (PLATFORM, "unseen"), "Refused").await?;
    concluded(s, Kind::Prune, "listing").await?;
    s.rebuild_says("Blocked", "of another Kubernetes cluster holds it").await?;
    s.expect_tables(&[tables.clone(), tables]).await?;

    // None of those that were running stays blocked.
    let events = format!("{}.events", s.database);
    s.run_sh("abandon", &[("shop.events", &events)]).await?;
    s.rebuild_says("", "set spec.cutover to Automatic").await?;
    let again = s.run_sh("abandon", &[("shop.events", &events)]).await;
    expect_in(&again.err().context("a refusal")?.to_string(), "exists in this Kubernetes cluster")?;
    s.change_rebuild(json!({"cutover": "Automatic"})).await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    let left = "SELECT sorting_key, total_rows FROM system.tables WHERE database = '{db}' AND (name = 'events' OR match(name, '^events__pub_[0-9a-f]'))";
    s.everywhere_gives(left, "user_id, at\t20000").await?;
    add_the_row(s, "waiting").await?;
    add_the_row(s, "items").await?;
    s.env.wait_outcome(SPACE, "waiting", "Succeeded", 2 * SOON).await?;
    crate::sets::kind::ended(s, "items", "Succeeded").await?;
    s.shell(&format!("publication-operator rollback {}.{TARGET} -n {SPACE}", s.database)).await?;
    expect("rows after the rollback", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![3; 2])
}

/// One replica has switched when the Kubernetes cluster is lost.
// proves: Y-7, Y-20
async fn during_the_switch(s: &mut Stage) -> Result<()> {
    allow_definitions(s).await?;
    s.events().await?;
    s.env.interrupt(ErrorOn(1), &s.database)?;
    let repair = s.env.rule(Rule::new(Fault::CutBeforeSend).containing("__pub_fix_").lasting())?;
    s.rebuild(json!({})).await?;
    repair.reached(1, 4 * SOON).await?;
    let backup = lose_kubernetes(s).await?;
    repair.remove();
    restore(s, &backup).await?;
    s.run_sh("cluster-is-back", &[]).await?;
    s.rebuild_says("Blocked", "--abandon").await?;

    let said = s.run_sh("abandon", &[("shop.events", &format!("{}.events", s.database))]).await?;
    expect_in(&said, "It has its new definition")?;
    let table =
        "SELECT sorting_key, total_rows FROM system.tables WHERE database = '{db}' AND name = 'events'";
    s.everywhere_gives(table, "user_id, at\t20000").await?;
    s.unmarked().await?;
    s.rebuild_says("Failed", "this rebuild succeeded").await.map(drop)
}
