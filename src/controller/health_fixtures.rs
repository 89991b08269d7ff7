//! Objects as they are in the API server in each state, for the health checks of examples/gitops: written by the code that
//! writes the real ones.

use super::cluster::status::{self as cluster, Examined};
use super::publication::status::{self, Facts};
use super::verdict::reconcile as verdict;
use crate::api::{ClusterPublication, PublicationCluster, PublicationVerdict};
use crate::build::{CANDIDATE, TARGET, record_in};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use publication_protocol::driver::bootstrap::Progress;
use publication_protocol::driver::verdict::Outcome;
use publication_protocol::driver::{End, Held, Report, Requeue};
use publication_protocol::record::StoredRecord;
use publication_protocol::strategy::exchange::replica::ReplicaState;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::phase::Phase;
use serde_json::{Value, json};

const AT: &str = "1970-01-01T00:01:40Z";

/// The object with a status, as YAML in a file of its own.
fn keep(name: &str, kind: &str, spec: &Value, status: impl serde::Serialize) {
    let mut status = serde_json::to_value(status).unwrap();
    for condition in status["conditions"].as_array_mut().into_iter().flatten() {
        condition["lastTransitionTime"] = AT.into();
    }
    let object = json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": kind,
        "metadata": {"name": name, "namespace": "shop", "generation": 1}, "spec": spec, "status": status,
    });
    let mut settings = insta::Settings::clone_current();
    settings.set_snapshot_path("../../examples/gitops/fixtures");
    settings.set_prepend_module_to_snapshot(false);
    settings.set_omit_expression(true);
    settings.bind(|| insta::assert_snapshot!(name, serde_yaml::to_string(&object).unwrap()));
}

fn typed<T: serde::de::DeserializeOwned>(kind: &str, spec: &Value) -> T {
    let object = json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": kind,
        "metadata": {"name": "x", "namespace": "shop", "generation": 1}, "spec": spec,
    });
    serde_json::from_value(object).unwrap()
}

fn held(phase: Phase, end: End, second: ReplicaState) -> Report {
    let record = record_in(phase, 2);
    let servers = record.payload.inventory.replicas.iter().map(|m| m.server_uuid.clone());
    let states = servers.zip([ReplicaState::Committed, second]).collect();
    Report {
        stored: Some(StoredRecord { record, version: 7 }),
        states,
        converged: true,
        ..Report::of_nothing(end, vec![])
    }
}

fn found(end: End, finding: Finding) -> Report {
    Report::of_nothing(end, vec![finding])
}

#[test]
fn publications() {
    let spec = json!({
        "clusterRef": {"name": "analytics"}, "database": "db", "target": TARGET, "candidate": CANDIDATE,
        "rows": {"exact": 10},
    });
    let _: ClusterPublication = typed("ClusterPublication", &spec);
    let thin = Finding::wait(ErrorCode::RowCountMismatch, "B-8", "4 counted");
    let silent = Finding::wait(ErrorCode::EndpointUnavailable, "B-2", "h1: no answer");
    let unapproved = Finding::wait(
        ErrorCode::ApprovalRequired,
        "R-4",
        "approval: waiting for a person to approve this candidate",
    );
    let late = Finding::block(ErrorCode::AdmissionDeadline, "api", "admissionDeadlineSeconds passed");
    let partial = Finding::block(ErrorCode::PartialTerminal, "F", "h2:9000 (replica 2) has the old table");
    let behind =
        Report { held: Some(Held::Behind("shop/a".into())), ..Report::of_nothing(End::Waiting, vec![]) };
    let blocked =
        Report { findings: vec![partial], ..held(Phase::InProgress, End::Stalled, ReplicaState::Pending) };
    for (name, report) in [
        ("publication-waits-for-rows", found(End::Waiting, thin)),
        ("publication-waits-for-a-member", found(End::Waiting, silent)),
        ("publication-waits-for-another", behind),
        ("publication-waits-for-approval", Report { converged: true, ..found(End::Waiting, unapproved) }),
        ("publication-runs", held(Phase::InProgress, End::Waiting, ReplicaState::Pending)),
        ("publication-succeeded", held(Phase::Completed, End::Succeeded, ReplicaState::Committed)),
        ("publication-failed", found(End::Failed, late)),
        ("publication-blocked", blocked),
    ] {
        let now = Time(AT.parse().unwrap());
        keep(
            name,
            "ClusterPublication",
            &spec,
            status::project(&Default::default(), &Facts::of(&report), &now),
        );
    }
}

#[test]
fn sets() {
    let table = json!({"database": "db", "target": TARGET, "candidate": CANDIDATE, "rows": {"exact": 10}});
    let spec = json!({"clusterRef": {"name": "analytics"}, "tables": [table]});
    let unapproved = Finding::wait(ErrorCode::ApprovalRequired, "R-4", "approval: waiting for a person");
    let missing = Finding::block(ErrorCode::CandidateInvalid, "B-7", "the candidate is missing");
    for (name, report) in [
        ("set-blocked", found(End::Stalled, missing)),
        ("set-runs", held(Phase::InProgress, End::Waiting, ReplicaState::Pending)),
        ("set-succeeded", held(Phase::Completed, End::Succeeded, ReplicaState::Committed)),
        ("set-waits-for-approval", found(End::Waiting, unapproved)),
    ] {
        let (set, facts, now) =
            (typed("PublicationSet", &spec), [Facts::of(&report)], Time(AT.parse().unwrap()));
        let status = super::publication::set::status::project(&set, &facts[0], &facts, None, &now);
        keep(name, "PublicationSet", &spec, status);
    }
}

#[test]
fn clusters() {
    let spec = |suspend: bool| {
        json!({
            "clusterName": "main", "controlDatabase": "publication", "members": [{"endpoint": "https://h1:8443"}],
            "auth": {"secretRef": {"name": "ch"}}, "suspend": suspend,
        })
    };
    let silent = Finding::wait(ErrorCode::EndpointUnavailable, "B-2", "h1: no answer");
    let shards = Finding::block(ErrorCode::UnsupportedTopology, "B-1", "the cluster has 2 shards");
    for (name, suspend, finding) in [
        ("cluster-ready", false, None),
        ("cluster-suspended", true, None),
        ("cluster-waits", false, Some(silent)),
        ("cluster-blocked", false, Some(shards)),
    ] {
        let cluster: PublicationCluster = typed("PublicationCluster", &spec(suspend));
        let progress = Progress { ready: finding.is_none(), ..Progress::default() };
        let examined = Examined { progress, ..Examined::default() };
        let status = cluster::project(&cluster, &examined, finding.as_ref());
        keep(name, "PublicationCluster", &spec(suspend), status);
    }
}

#[test]
fn placements() {
    use publication_protocol::driver::placement::{Outcome, Remembered, State};
    let spec =
        json!({"clusterRef": {"name": "analytics"}, "database": "db", "table": TARGET, "replication": 1});
    let object = typed("TablePlacement", &spec);
    let found = |finding| Outcome::unstarted(finding, &mut Remembered::default());
    let waits = found(Finding::wait(ErrorCode::EndpointUnavailable, "B-2", "h1: no answer"));
    let blocked = found(Finding::block(ErrorCode::TargetInvalid, "V-1", "table: it is not replicated"));
    let mut placed = waits.clone();
    (placed.state, placed.findings) = (State::Settled, Vec::new());
    for (name, outcome) in
        [("placement-ready", placed), ("placement-waits", waits), ("placement-blocked", blocked)]
    {
        let status = super::placement::status::project(&object, &outcome, Time(AT.parse().unwrap()));
        keep(name, "TablePlacement", &spec, status);
    }
}

#[test]
fn rebuilds() {
    use publication_protocol::driver::rebuild::{Report, View};
    let view = |stage: &str, ending: Value| {
        let record = json!({
            "owner": record_in(Phase::Prepared, 2).payload.owner, "names": record_in(Phase::Prepared, 2).payload.names,
            "publication": "x-1", "stage": stage, "definitions": ["0".repeat(64), "1".repeat(64)], "uuids": [[], []],
            "counted": true, "groups": [], "corrections": 0, "replaced": [], "feeders": [], "pausesMs": [],
            "attempts": [1, 0], "ending": ending,
        });
        View { record: Some(serde_json::from_value(record).unwrap()), ..View::default() }
    };
    let (at, runs) = (|stage| view(stage, Value::Null), Report::Again(0, None));
    let harmed = Finding::block(ErrorCode::DependentsPresent, "Y-9", "writers: an insert could be lost");
    let unapproved = Finding::wait(ErrorCode::ApprovalRequired, "R-4", "approval: waiting for a person");
    let switched = json!({"switched": {"oldTable": "t__old"}});
    for (name, more, view, report) in [
        ("rebuild-runs", json!({}), at("Copying"), runs.clone()),
        ("rebuild-blocked", json!({}), View::default(), Report::Again(0, Some(harmed))),
        (
            "rebuild-suspended",
            json!({"suspend": true}),
            View { is_suspended: true, ..at("Copying") },
            runs.clone(),
        ),
        ("rebuild-waits-for-approval", json!({}), at("Proved"), Report::Again(0, Some(unapproved))),
        ("rebuild-waits-for-the-switch", json!({"cutover": "Manual"}), at("Proved"), runs),
        ("rebuild-succeeded", json!({}), view("Ended", switched), Report::Over),
    ] {
        let mut spec = json!({"clusterRef": {"name": "analytics"}, "database": "db", "target": TARGET, "candidate": CANDIDATE});
        spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let (object, now) = (typed("TableRebuild", &spec), Time(AT.parse().unwrap()));
        keep(
            name,
            "TableRebuild",
            &spec,
            super::rebuild::status::project(&object, None, (&view, &report), now),
        );
    }
}

#[test]
fn verdicts() {
    let digest = "a".repeat(64);
    let spec = json!({
        "clusterRef": {"name": "analytics"}, "database": "db", "target": TARGET, "operationId": digest,
        "decision": "NotApplied", "evidenceDigest": digest, "reason": "the load is repeated",
    });
    let object: PublicationVerdict = typed("PublicationVerdict", &spec);
    let stale = Finding::block(ErrorCode::VerdictStale, "J-1", "the evidence has changed");
    let silent = Finding::wait(ErrorCode::EndpointUnavailable, "B-2", "h1: no answer");
    let stored = StoredRecord { record: record_in(Phase::Abandoned, 2), version: 7 };
    for (name, outcome) in [
        ("verdict-applied", Outcome::Applied(Box::new(stored))),
        ("verdict-refused", Outcome::Refused(stale)),
        ("verdict-waits", Outcome::Waiting(silent, Requeue::AfterMs(250))),
    ] {
        keep(name, "PublicationVerdict", &spec, verdict::project(&object, &outcome, None));
    }
}
