//! B, C-9: every answer of replicas and every record that no publication may be built on, with its exact code and
//! words (the snapshots); and each of them costs reads alone, ever fewer.
#![allow(clippy::panic, clippy::semicolon_if_nothing_returned)]

use crate::support::build::{CANDIDATE, OLD, TARGET, admissible, fact, intent, record_in, server, view};
use crate::support::stepper::{Stepper, tables_read};
use crate::support::world::World;
use publication_protocol::admission::preflight::{Policy, PreflightAnswer};
use publication_protocol::driver::{End, Memory, PortAnswer, PortCall, Requeue};
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::observation::generation::{GenerationIdentity, NotAGeneration, TableFact};
use publication_protocol::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use publication_protocol::record::{RawRow, VersionedRow};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Severity;
use publication_protocol::types::limits::{RECORD_BYTES_MAX, REPLICAS_MAX};
use publication_protocol::types::phase::Phase;

type Change = fn(&mut ReplicasAnswer);
type BadInput = (&'static str, ErrorCode, Change);

const PASSES: u32 = 8;

/// Passes over a world that answers so, each later than the last; what the object says, which never changes.
fn told(world: &World, name: &str, code: ErrorCode, answer: Option<&ReplicasAnswer>) -> String {
    let mut memory = Memory::default();
    let (mut said, mut waited_ms) = (Vec::new(), 0);
    for pass in 1..=PASSES {
        let mut stepper = Stepper::with(world, &intent(), memory);
        let interesting = |call: &PortCall| {
            matches!(call, PortCall::Replicas { .. } | PortCall::States { .. } | PortCall::Finish(_))
        };
        let report = match (stepper.until(PortAnswer::Begin, interesting), answer) {
            (PortCall::Finish(report), _) => *report,
            (_, Some(answer)) => stepper.finish(tables_read(as_it_comes(answer, pass))),
            // What the two names are is looked at all the same (D-1).
            (call, None) => {
                let seen = stepper.perform(call);
                stepper.finish(seen)
            }
        };
        let blocked = report.findings.iter().any(|f| f.severity == Severity::Block);
        assert_eq!(report.end == End::Stalled, blocked, "{name}: {report:?}");
        assert_eq!(report.findings[0].code, code, "{name}: {:?}", report.findings);
        assert!(report.stored.is_none() && report.passed.is_empty(), "{name}");
        let Requeue::AfterMs(ms) = report.requeue else { panic!("{name}: {:?}", report.requeue) };
        assert!(ms >= 200, "{name}: pass {pass} is followed after {ms} ms");
        waited_ms += ms;
        said.push(report.findings);
        memory = report.memory;
    }
    assert!(waited_ms >= 30_000, "{name}: {PASSES} passes within {waited_ms} ms");
    assert!(said.windows(2).all(|two| two[0] == two[1]), "{name}: {said:?}");
    for finding in &said[0] {
        assert!(!finding.message.contains(&format!("({})", finding.rule)), "named twice: {finding:?}");
        // K27: nobody is told to drop a table that readers may use. A status has room for 256 bytes.
        let remedy = finding.remedy.unwrap_or_default();
        assert!(
            !remedy.to_lowercase().replace("do not drop", "").contains("drop")
                || remedy.contains("SYSTEM DROP REPLICA"),
            "{remedy}"
        );
        assert!(remedy.len() <= 256 && (remedy.is_empty() || remedy.ends_with('.')), "{remedy}");
        assert!(finding.code != ErrorCode::TargetInvalid || finding.remedy.is_some(), "{finding:?}");
    }
    let counts = world.counts();
    assert_eq!((counts.mutations, counts.sends, counts.witnesses), (0, 0, 0), "{name}");
    let lines = said[0].iter().map(|f| {
        let remedy = f.remedy.map(|remedy| format!("    -> {remedy}\n")).unwrap_or_default();
        format!("  {:?} {} ({}) {}\n{remedy}", f.severity, f.code, f.rule, f.message)
    });
    format!("{name}\n{}", lines.collect::<String>())
}

/// Rows of several servers come in any order.
fn as_it_comes(answer: &ReplicasAnswer, pass: u32) -> ReplicasAnswer {
    let mut answer = answer.clone();
    if pass.is_multiple_of(2) {
        answer.replicas.reverse();
        each(&mut answer, |m| m.view.reverse());
    }
    answer
}

fn all(inputs: &[BadInput]) -> String {
    let one = |(name, code, change): &BadInput| {
        let mut answer = admissible(2);
        change(&mut answer);
        told(&World::new(2, true), name, *code, Some(&answer))
    };
    inputs.iter().map(one).collect()
}

fn each(answer: &mut ReplicasAnswer, change: impl Fn(&mut ReplicaAnswer)) {
    answer.replicas.iter_mut().for_each(change);
}

fn second(answer: &mut ReplicasAnswer) -> &mut ReplicaAnswer {
    &mut answer.replicas[1]
}

// proves: B-1, B-2, K07, K08, K09
#[test]
fn clusters() {
    use ErrorCode::{
        AccessDenied, CapabilityMissing, EndpointUnavailable, IncompleteInventory, UnsupportedTopology,
    };
    let said = all(&[
        ("no such cluster", UnsupportedTopology, |a| each(a, |m| m.view.clear())),
        ("too many replicas", UnsupportedTopology, |a| {
            each(a, |m| m.view = view(REPLICAS_MAX as u32 + 1, 1));
        }),
        ("a host twice", UnsupportedTopology, |a| each(a, |m| m.view[1].host = "h1".into())),
        ("a replica number twice", UnsupportedTopology, |a| each(a, |m| m.view[1].replica = 1)),
        ("internal_replication off", UnsupportedTopology, |a| {
            each(a, |m| m.view[1].internal_replication = Some(false));
        }),
        ("internal_replication not shown", UnsupportedTopology, |a| {
            each(a, |m| m.view[1].internal_replication = None);
        }),
        ("a member has another view", IncompleteInventory, |a| second(a).view[0].port = 9440),
        ("a member knows nothing of the cluster", IncompleteInventory, |a| second(a).view.clear()),
        ("a member is not local to itself", IncompleteInventory, |a| second(a).view[1].is_local = false),
        ("a member is local twice", IncompleteInventory, |a| second(a).view[0].is_local = true),
        ("both members take one row", IncompleteInventory, |a| second(a).view = view(2, 1)),
        ("one server twice", IncompleteInventory, |a| second(a).server_uuid = server(1)),
        ("a member is missing", IncompleteInventory, |a| drop(a.replicas.pop())),
        ("a load balancer", IncompleteInventory, |a| fails(a, ReadFailure::WrongServer)),
        ("an endpoint does not answer", EndpointUnavailable, |a| fails(a, ReadFailure::Unavailable)),
        ("an endpoint answers garbage", EndpointUnavailable, |a| fails(a, ReadFailure::Malformed)),
        ("a text is not UTF-8", EndpointUnavailable, |a| fails(a, ReadFailure::NotText("system.tables"))),
        ("an endpoint is closed", EndpointUnavailable, |a| silent(a, Silence::Refused)),
        ("an endpoint has no name", EndpointUnavailable, |a| silent(a, Silence::NoWay)),
        ("an endpoint hangs", EndpointUnavailable, |a| silent(a, Silence::TimedOut)),
        ("another certificate", EndpointUnavailable, |a| silent(a, Silence::Certificate)),
        ("an expired certificate", EndpointUnavailable, |a| silent(a, Silence::CertificateTime)),
        ("TLS where there is none", EndpointUnavailable, |a| silent(a, Silence::NotTls)),
        ("no client certificate", EndpointUnavailable, |a| silent(a, Silence::Handshake)),
        ("plain HTTP on a port of TLS", EndpointUnavailable, |a| silent(a, Silence::OnlyTls)),
        ("an endpoint says nothing", EndpointUnavailable, |a| silent(a, Silence::Closed)),
        ("another protocol", EndpointUnavailable, |a| silent(a, Silence::NotHttp)),
        ("half an answer", EndpointUnavailable, |a| silent(a, Silence::Cut)),
        ("a redirect", EndpointUnavailable, |a| silent(a, Silence::NotClickHouse(308))),
        ("some page", EndpointUnavailable, |a| silent(a, Silence::NotClickHouse(200))),
        ("too little memory", EndpointUnavailable, |a| silent(a, Silence::Server(241))),
        ("another member is away", EndpointUnavailable, |a| silent(a, Silence::Server(279))),
        ("one server at two endpoints", IncompleteInventory, |a| fails(a, ReadFailure::SameServer(0))),
        ("a column is missing", CapabilityMissing, |a| fails(a, ReadFailure::Lacks(47))),
        ("a profile is read-only", AccessDenied, |a| fails(a, ReadFailure::Forbidden)),
        ("one is away, another refuses", AccessDenied, |a| {
            a.failures.push(("h1:8443".into(), ReadFailure::NoAnswer(Silence::Refused)));
            fails(a, ReadFailure::Credentials);
        }),
        ("a password is refused", AccessDenied, |a| fails(a, ReadFailure::Credentials)),
        ("a read is refused", AccessDenied, |a| fails(a, ReadFailure::AccessDenied)),
    ]);
    insta::assert_snapshot!(said);
}

fn silent(answer: &mut ReplicasAnswer, silence: Silence) {
    fails(answer, ReadFailure::NoAnswer(silence));
}

fn fails(answer: &mut ReplicasAnswer, failure: ReadFailure) {
    answer.replicas.pop();
    answer.failures.push(("h2:8443".into(), failure));
}

// proves: B-3, K18
#[test]
fn databases() {
    use ErrorCode::TargetInvalid;
    let said = all(&[
        ("missing", TargetInvalid, |a| each(a, |m| m.database_engine = None)),
        ("missing on one member", TargetInvalid, |a| second(a).database_engine = None),
        ("Ordinary", TargetInvalid, |a| each(a, |m| m.database_engine = Some("Ordinary".into()))),
        ("Shared", TargetInvalid, |a| each(a, |m| m.database_engine = Some("Shared".into()))),
        ("differs", TargetInvalid, |a| second(a).database_engine = Some("Replicated".into())),
    ]);
    insta::assert_snapshot!(said);
}

// proves: B-7, K18
#[test]
fn kinds_of_objects() {
    let mut said = String::new();
    for kind in ["View", "MaterializedView", "Distributed", "MergeTree", "Dictionary"] {
        for (name, code) in [(TARGET, ErrorCode::TargetInvalid), (CANDIDATE, ErrorCode::CandidateInvalid)] {
            let mut answer = admissible(2);
            let engine = TableFact::Other(NotAGeneration::Engine(kind.into()));
            each(&mut answer, |m| drop(m.tables.insert(name.into(), engine.clone())));
            said += &told(&World::new(2, true), &format!("{name} is a {kind}"), code, Some(&answer));
        }
    }
    insta::assert_snapshot!(said);
}

fn put(replica: &mut ReplicaAnswer, name: &str, fact: TableFact) {
    replica.tables.insert(name.into(), fact);
}

fn put_each(answer: &mut ReplicasAnswer, name: &str, generation: u64) {
    for (at, replica) in (1..).zip(&mut answer.replicas) {
        put(replica, name, fact(generation, at));
    }
}

fn spoilt(answer: &mut ReplicasAnswer, name: &str, spoil: fn(&mut String, &mut String, &mut Vec<String>)) {
    each(answer, |m| {
        let Some(TableFact::Generation { identity, replica_name, path_macros }) = m.tables.get_mut(name)
        else {
            panic!("a generation");
        };
        spoil(&mut identity.zookeeper_path, replica_name, path_macros);
    });
}

fn differs(answer: &mut ReplicasAnswer, name: &str, change: fn(&mut GenerationIdentity)) {
    let Some(TableFact::Generation { identity, .. }) = second(answer).tables.get_mut(name) else {
        panic!("a generation");
    };
    change(identity);
}

// proves: B-7, K04, K18, K27
#[test]
fn generations() {
    use ErrorCode::{CandidateInvalid, EndpointUnavailable, TargetInvalid};
    let said = all(&[
        ("the candidate is the target", CandidateInvalid, |a| put_each(a, CANDIDATE, OLD)),
        ("no candidate", CandidateInvalid, |a| each(a, |m| put(m, CANDIDATE, TableFact::Absent))),
        ("no candidate on one member", CandidateInvalid, |a| put(second(a), CANDIDATE, TableFact::Absent)),
        ("no target on one member", TargetInvalid, |a| put(second(a), TARGET, TableFact::Absent)),
        ("another candidate on one member", CandidateInvalid, |a| put(second(a), CANDIDATE, fact(7, 2))),
        ("another target on one member", TargetInvalid, |a| put(second(a), TARGET, fact(7, 2))),
        ("another candidate's engine on one member", CandidateInvalid, |a| {
            differs(a, CANDIDATE, |identity| identity.engine_digest = Digest::of_bytes(b"other"));
        }),
        ("other columns of the target on one member", TargetInvalid, |a| {
            differs(a, TARGET, |identity| identity.schema_digest = Digest::of_bytes(b"other"));
        }),
        ("another path of the candidate on one member", CandidateInvalid, |a| {
            differs(a, CANDIDATE, |identity| identity.zookeeper_path = "/elsewhere".into());
        }),
        ("another Keeper of the candidate on one member", CandidateInvalid, |a| {
            differs(a, CANDIDATE, |identity| identity.zookeeper_name = "auxiliary".into());
        }),
        ("the target's path", CandidateInvalid, |a| {
            spoilt(a, CANDIDATE, |path, _, _| *path = "/clickhouse/tables/1".into());
        }),
        ("one replica name", CandidateInvalid, |a| spoilt(a, CANDIDATE, |_, name, _| *name = "r1".into())),
        ("the candidate's path follows its name", CandidateInvalid, |a| {
            spoilt(a, CANDIDATE, |_, _, macros| macros.push("{table}".into()));
        }),
        ("the target's path follows its database", TargetInvalid, |a| {
            spoilt(a, TARGET, |_, _, macros| macros.push("{database}".into()));
        }),
        ("a definition that cannot be read", CandidateInvalid, |a| {
            put(second(a), CANDIDATE, TableFact::Other(NotAGeneration::Unparseable));
        }),
        ("a table without UUID", TargetInvalid, |a| {
            put(second(a), TARGET, TableFact::Other(NotAGeneration::NoUuid));
        }),
        ("a table without replica", TargetInvalid, |a| {
            put(second(a), TARGET, TableFact::Other(NotAGeneration::NotInReplicas));
        }),
        ("a name that was not answered", EndpointUnavailable, |a| drop(second(a).tables.remove(TARGET))),
    ]);
    insta::assert_snapshot!(said);
}

// proves: B-8, K25
#[test]
fn health_and_rows() {
    use ErrorCode::{CandidateNotConverged, RowCountMismatch};
    fn health(
        answer: &mut ReplicasAnswer,
        spoil: fn(&mut publication_protocol::observation::replicas::Health),
    ) {
        second(answer).health.iter_mut().for_each(spoil);
    }
    let said = all(&[
        ("queue", CandidateNotConverged, |a| health(a, |h| h.queue_size = 3)),
        ("readonly", CandidateNotConverged, |a| health(a, |h| h.readonly = true)),
        ("session", CandidateNotConverged, |a| health(a, |h| h.session_expired = true)),
        ("lost part", CandidateNotConverged, |a| health(a, |h| h.lost_parts = 1)),
        ("parts to check", CandidateNotConverged, |a| health(a, |h| h.parts_to_check = 2)),
        ("inactive replica", CandidateNotConverged, |a| health(a, |h| h.active_replicas = 1)),
        ("log pointer", CandidateNotConverged, |a| health(a, |h| h.log_pointer = 4)),
        ("mutation", CandidateNotConverged, |a| health(a, |h| h.unfinished_mutations = 1)),
        ("not read", CandidateNotConverged, |a| second(a).health = None),
        ("too few rows", RowCountMismatch, |a| each(a, |m| m.count = Some(9))),
        ("other rows on one member", RowCountMismatch, |a| second(a).count = Some(11)),
    ]);
    insta::assert_snapshot!(said);
}

/// The payload changed by whoever, with a digest that fits again.
fn resealed(row: &mut RawRow, from: &str, to: &str) {
    assert!(row.payload.contains(from), "{from}");
    row.payload = row.payload.replacen(from, to, 1);
    row.payload_sha256 = Digest::of_bytes(row.payload.as_bytes()).to_string();
}

// proves: C-9
#[test]
fn records() {
    type Spoil = fn(&mut RawRow);
    let inputs: [(&str, Spoil); 9] = [
        ("a digest that is not the payload's", |row| row.payload_sha256 = "0".repeat(64)),
        ("a payload that was changed", |row| row.payload.push(' ')),
        ("no JSON", |row| resealed(row, "{", "")),
        ("a newer schema", |row| resealed(row, "\"schema\":2", "\"schema\":3")),
        ("no schema", |row| resealed(row, "\"schema\":2,", "")),
        ("a field too many", |row| resealed(row, "\"rowCount\":10", "\"rowCount\":10,\"more\":1")),
        ("rows below zero", |row| resealed(row, "\"rowCount\":10", "\"rowCount\":-1")),
        ("too long", |row| {
            row.payload = " ".repeat(RECORD_BYTES_MAX + 1);
            row.payload_sha256 = Digest::of_bytes(row.payload.as_bytes()).to_string();
        }),
        ("a phase that is none", |row| row.phase = "DONE".into()),
    ];
    let mut said = String::new();
    for (name, spoil) in inputs {
        let mut row = record_in(Phase::Completed, 2).encode();
        spoil(&mut row);
        let world = World::new(2, true);
        world.lock().stored.push(VersionedRow { row: row.clone(), version: 0 });
        said += &told(&world, name, ErrorCode::AuthorityMalformed, None);
        assert_eq!(world.lock().stored[0].row, row, "never overwritten");
    }
    insta::assert_snapshot!(said);
}

// proves: B-9, B-7
#[test]
fn the_order_of_answers_changes_no_word_of_preflight() {
    let table = |name: &str| crate::support::facts::table("an", name);
    let obstacles = |answer: &mut PreflightAnswer| {
        for facts in &mut answer.replicas {
            facts.policies = ["b", "a"]
                .map(|p| Policy { name: p.into(), table: TARGET.into(), effect: "1".into() })
                .to_vec();
            facts.same_path.extend(["t2", "t1"].map(table));
            facts.grants.clear();
            facts.tables.iter_mut().for_each(|t| t.bytes = 60_000);
            for set in &mut facts.replicas {
                set.names.extend(["r9", "r8"].map(str::to_owned));
            }
        }
        answer.replicas[1].server_version = "25.9".into();
    };
    let turned = |answer: &mut PreflightAnswer| {
        obstacles(answer);
        answer.replicas.reverse();
        for facts in &mut answer.replicas {
            facts.policies.reverse();
            facts.same_path.reverse();
            facts.tables.reverse();
            facts.replicas.iter_mut().for_each(|set| set.names.reverse());
        }
    };
    let said = crate::support::facts::judged(true, &[], obstacles);
    assert!(said.len() > 10, "{said:?}");
    assert_eq!(said, crate::support::facts::judged(true, &[], turned));
}
