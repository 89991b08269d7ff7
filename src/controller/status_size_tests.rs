//! The status of both kinds fits into its size limit, whatever the replicas are called and say.

use crate::api::MESSAGE_BYTES_MAX;
use crate::api::{ClusterPublicationStatus, ClusterReplicaStatus, PublicationCluster};
use crate::build::{self, RETIRED, account, dispatched, prepared};
use crate::controller::cluster::status::{self as cluster, Examined, Observed};
use crate::controller::publication::status::{Facts, project};
use crate::kubernetes::room::{STATUS_BYTES_MAX, bytes};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use publication_protocol::driver::bootstrap::Progress;
use publication_protocol::driver::diagnose::{Blocking, Stuck, StuckCause, Waited};
use publication_protocol::driver::{End, Report};
use publication_protocol::observation::backlog::EntryState;
use publication_protocol::observation::inventory::Replica;
use publication_protocol::observation::queue::Receipt;
use publication_protocol::record::{Record, StoredRecord};
use publication_protocol::strategy::exchange::classify::Classification;
use publication_protocol::strategy::exchange::replica::{Found, Mismatch, ReplicaState};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::Action;
use publication_protocol::types::limits::REPLICAS_MAX;
use publication_protocol::types::phase::Phase;
use serde::Serialize;

const ALL: u32 = 64;

/// As long as a name in DNS can be.
fn host(n: u32) -> String {
    format!("{}.h{n:02}", "x".repeat(249))
}

/// Published, its drop failed on every replica, and every host's name is as long as it can be.
fn record() -> Record {
    let publish = dispatched(
        prepared(ALL, true),
        Phase::Dispatching,
        Action::Publish,
        build::CANDIDATE,
        Some(build::TARGET),
    );
    let retire =
        dispatched(account(publish), Phase::RetirePending, Action::Retire, build::CANDIDATE, Some(RETIRED));
    let mut record = account(dispatched(account(retire), Phase::DropPending, Action::Drop, RETIRED, None));
    for replica in &mut record.payload.inventory.replicas {
        replica.host = host(replica.number);
    }
    for dispatch in &mut record.payload.dispatches {
        let codes = record.payload.inventory.replicas.iter().map(|m| (m.server_uuid.clone(), 65_535));
        dispatch.receipt = Some(Receipt::of(codes.collect()));
    }
    record
}

/// A diagnosis that has more to say of each replica than a status has room for.
fn stuck(replicas: &[Replica]) -> Stuck {
    let older = |replica: &Replica| Blocking {
        entry: build::entry_name(7),
        here: EntryState::Active,
        age_s: 7_200,
        unfinished: vec![(replica.clone(), EntryState::Active); 3],
    };
    let waited = |replica: &Replica| Waited {
        replica: replica.clone(),
        causes: vec![StuckCause::HostNotLocal, StuckCause::OlderEntry(older(replica))],
    };
    Stuck { entry: build::entry_name(8), replicas: replicas.iter().map(waited).collect() }
}

/// Every text full: of each replica, of the error, of every condition that can say something.
fn full(state: impl Fn(u32) -> ReplicaState) -> Report {
    let record = record();
    let replicas = record.payload.inventory.replicas.clone();
    let findings = |n: u32| {
        let text = format!("{}: {}\n\u{0}", host(n), "what a server said, at length ".repeat(150));
        Finding::block(ErrorCode::CleanupBlocked, "G-4", text)
    };
    Report {
        states: replicas.iter().map(|m| (m.server_uuid.clone(), state(m.number))).collect(),
        findings: (1..=ALL).map(findings).collect(),
        warnings: (1..=ALL).map(findings).collect(),
        class: Some(Classification::PartialTerminal),
        stuck: Some(stuck(&replicas)),
        stored: Some(StoredRecord { record, version: u64::from(u32::MAX) }),
        converged: true,
        ..Report::of_nothing(End::Stalled, vec![])
    }
}

fn shown(old: &ClusterPublicationStatus, report: &Report, second: i64) -> ClusterPublicationStatus {
    let facts = Facts {
        generation: Some(i64::from(u32::MAX)),
        deleted: true,
        operation: Some(build::intent().operation.to_string()),
        root: Some(build::root()),
        ..Facts::of(report)
    };
    project(old, &facts, &Time(k8s_openapi::jiff::Timestamp::from_second(second).unwrap()))
}

fn fits(what: &str, status: &impl Serialize) {
    let found = bytes(status);
    assert!(found <= STATUS_BYTES_MAX, "{what}: {found} bytes");
}

// proves: K29
#[test]
fn sixty_four_shards_fit() {
    let mut report = full(|_| ReplicaState::Committed);
    let replicas = &mut report.stored.as_mut().unwrap().record.payload.inventory.replicas;
    replicas.iter_mut().for_each(|replica| replica.shard = replica.number);
    let status = shown(&ClusterPublicationStatus::default(), &report, 100);
    fits("shards", &status);
    assert_eq!(status.replicas[63].shard, Some(64));
}

// proves: K29
#[test]
fn sixty_four_members_with_long_names_and_full_messages_fit() {
    assert_eq!(ALL as usize, REPLICAS_MAX);
    let foreign = |_| ReplicaState::Unknown(Mismatch { name: "ä".repeat(100), found: Found::NoGeneration });
    let (waits, drifted) = (full(|_| ReplicaState::Committed), full(foreign));
    for (what, report) in [("stuck", &waits), ("foreign", &drifted)] {
        let status = shown(&ClusterPublicationStatus::default(), report, 100);
        fits(what, &status);
        let numbers: Vec<i64> = status.replicas.iter().map(|r| r.replica).collect();
        assert_eq!(
            numbers,
            (1..=i64::from(ALL)).collect::<Vec<_>>(),
            "{what}: by replica number, all of them"
        );
        for replica in &status.replicas {
            assert_eq!((replica.exception_code, replica.cleanup.is_some()), (Some(65_535), true));
            let text = replica.message.as_deref().unwrap_or_default();
            assert!(text.len() >= 40 && text.ends_with('…') && !text.contains('\n'), "{what}: {text:?}");
        }
        let kinds: Vec<&str> = status.conditions.iter().map(|c| c.type_.as_str()).collect();
        assert!(kinds.is_sorted() && kinds.contains(&"DeletionBlocked"), "{kinds:?}");
        // The same evidence is told in the same words: nothing is written again.
        assert_eq!(shown(&status, report, 200), status, "{what}");
        // What is kept of it, because nobody answers now, keeps the bound as well.
        let silent = Report { findings: waits.findings.clone(), ..Report::of_nothing(End::Waiting, vec![]) };
        let after = shown(&status, &silent, 300);
        fits("silent", &after);
        assert_eq!(after.replicas.len(), status.replicas.len());
        // What is kept is cut once; then the same is told in the same words.
        let settled = shown(&after, &silent, 400);
        assert_eq!(shown(&settled, &silent, 500), settled, "{what}");
    }
}

// proves: K29, R-1
#[test]
fn thirty_two_checks_and_a_wide_change_fit_beside_them() {
    let result = |n: u32| serde_json::json!({"name": format!("{n:063}"), "kind": "unique", "result": "Warned", "count": u64::MAX});
    let digest = "a".repeat(64);
    let approval = serde_json::json!({"name": "a".repeat(253), "uid": "u", "digest": digest});
    let results: Vec<_> = (0..32).map(result).collect();
    let checked = serde_json::json!({"binding": digest, "results": results, "approval": approval});
    let extension = serde_json::from_value(serde_json::json!({"checked": checked})).unwrap();
    let mut change = publication_protocol::admission::checks::Change::default();
    let columns = vec!["ä".repeat(300); 500];
    (change.added, change.removed, change.changed) = (columns.clone(), columns.clone(), columns);
    let change = crate::kubernetes::audit::change(&change, crate::kubernetes::room::Room::FULL);
    assert_eq!(change.added_columns.last().map(String::as_str), Some("and 485 more"));
    let old = ClusterPublicationStatus { change: Some(change), ..ClusterPublicationStatus::default() };
    let report = full(|_| ReplicaState::Committed);
    let facts = Facts { extension: &extension, deleted: true, ..Facts::of(&report) };
    let status = project(&old, &facts, &Time(k8s_openapi::jiff::Timestamp::UNIX_EPOCH));
    assert_eq!((status.checks.len(), status.replicas.len()), (32, REPLICAS_MAX));
    fits("checks", &status);
}

// proves: K29
#[test]
fn what_is_left_out_of_a_list_is_counted() {
    let status = shown(&ClusterPublicationStatus::default(), &full(|_| ReplicaState::Pending), 100);
    for kind in ["Admitted", "ReplicasCommitted", "Ready"] {
        let said = &status.conditions.iter().find(|c| c.type_ == kind).unwrap().message;
        let (_, count) = said.rsplit_once("; and ").unwrap_or_else(|| panic!("{kind}: {said}"));
        let count: u32 = count.strip_suffix(" more").unwrap().parse().unwrap();
        assert!((1..ALL).contains(&count), "{kind}: {said}");
    }
    let committed = status.conditions.iter().find(|c| c.type_ == "ReplicasCommitted").unwrap();
    let named = committed.message.matches("(replica ").count();
    assert!(
        committed.message.ends_with(&format!("; and {} more", ALL as usize - named)),
        "{}",
        committed.message
    );
    let error = status.error.unwrap().message;
    assert!(error.len() <= MESSAGE_BYTES_MAX && error.ends_with("; and 63 more (G-4)"), "{error}");
}

/// A cluster that fits loses nothing.
// proves: K29
#[test]
fn a_usual_cluster_is_told_in_full() {
    let mut report = full(|_| ReplicaState::Committed);
    let stored = report.stored.as_mut().unwrap();
    stored.record.payload.inventory.replicas.truncate(3);
    let replicas = stored.record.payload.inventory.replicas.clone();
    report.states.retain(|server, _| replicas.iter().any(|m| m.server_uuid == *server));
    report.stuck = Some(stuck(&replicas));
    let status = shown(&ClusterPublicationStatus::default(), &report, 100);
    let hosts: Vec<&str> = status.replicas.iter().map(|r| r.host.as_str()).collect();
    assert_eq!(hosts, [host(1), host(2), host(3)]);
    assert!(
        status
            .replicas
            .iter()
            .all(|r| r.message.as_ref().is_some_and(|m| m.len() > 200 && !m.ends_with('…')))
    );
}

// proves: K29
#[test]
fn a_cluster_of_sixty_four_members_fits() {
    let replica = |n: u32| ClusterReplicaStatus {
        shard: Some(64),
        replica: n.into(),
        host: host(n),
        port: 65_535,
        server_uuid: Some(build::server(n).to_string()),
        server_version: Some("2".repeat(64)),
        reachable: true,
    };
    let mut object: PublicationCluster = serde_json::from_value(serde_json::json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1",
        "kind": "PublicationCluster",
        "metadata": {"name": "c", "namespace": "platform", "generation": 1},
        "spec": {
            "clusterName": "c", "controlDatabase": "publication", "suspend": true,
            "members": [{"endpoint": "https://h1:8443"}], "auth": {"secretRef": {"name": "s"}},
        },
    }))
    .unwrap();
    let examined = Examined {
        observed: Observed {
            replicas: (1..=ALL).map(replica).collect(),
            inventory_digest: Some(build::inventory(ALL).digest().to_string()),
            warning: None,
        },
        progress: Progress { root: Some(build::root()), ..Progress::default() },
        ..Examined::default()
    };
    let finding = Finding::block(ErrorCode::IncompleteInventory, "B-5", "at length ".repeat(400));
    let status = cluster::project(&object, &examined, Some(&finding));
    fits("cluster", &status);
    assert_eq!(status.replicas.iter().map(|m| m.replica).collect::<Vec<_>>(), (1..=64).collect::<Vec<_>>());
    object.status = Some(status.clone());
    assert_eq!(cluster::project(&object, &examined, Some(&finding)), status);
}
