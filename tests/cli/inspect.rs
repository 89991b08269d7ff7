//! The screens of `inspect` and `adjudicate`, from constructed evidence.
#![allow(clippy::unwrap_used, clippy::panic)]

use publication_operator::api::{LocalClusterRef, PublicationVerdictSpec};
use publication_operator::cli::adjudicate::{
    Answer, Consent, Word, binding_view, consent, consequence, question, shown,
};
use publication_operator::cli::inspect::report::{self, Report};
use publication_operator::cli::inspect::{Found, screen};
use publication_operator::cli::output::{Format, render};
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::{GenerationIdentity, NotAGeneration, TableFact};
use publication_protocol::observation::inventory::{ClusterRow, Inventory, Replica};
use publication_protocol::observation::queue::{Binding, ExceptionText, QueueRow, Receipt};
use publication_protocol::observation::replicas::{ReplicaAnswer, ReplicasAnswer};
use publication_protocol::record::{
    Dispatch, Ending, Extension, Fence, Owner, Payload, Recent, Record, SCHEMA_VERSION, StoredRecord,
    VerdictNote, VersionedRow,
};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::identity::{
    Action, CorrelationToken, FenceToken, Names, Random, RootId, RowExpectation, ServerUuid, TableUuid,
};
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::Inspection;
use std::collections::BTreeMap;

const CANDIDATE: &str = "orders__pub_20261130";

fn server(n: u32) -> ServerUuid {
    ServerUuid::parse(&format!("00000000-0000-0000-0000-{n:012}")).unwrap()
}

fn inventory() -> Inventory {
    let replica =
        |n| Replica { shard: 1, number: n, host: format!("ch-{n}"), port: 9000, server_uuid: server(n) };
    Inventory { cluster: "main".into(), replicas: vec![replica(1), replica(2)] }
}

fn generation(n: u64, printed: &[u8]) -> GenerationIdentity {
    GenerationIdentity {
        uuid: TableUuid::parse(&format!("11111111-0000-0000-0000-{n:012}")).unwrap(),
        engine_digest: Digest::of_bytes(printed),
        schema_digest: Digest::of_bytes(b"schema"),
        zookeeper_name: "default".into(),
        zookeeper_path: format!("/clickhouse/tables/{n}"),
    }
}

fn table(identity: GenerationIdentity) -> TableFact {
    TableFact::Generation { identity, replica_name: "r".into(), path_macros: vec![] }
}

fn operation(n: u8) -> Digest {
    Digest::of_bytes(&[n])
}

fn dispatch(epoch: u64, action: Action, from: &str, to: Option<&str>) -> Dispatch {
    Dispatch {
        epoch,
        action,
        token: CorrelationToken::draw(operation(1), action, epoch, &Random([7; 32])),
        from: from.into(),
        to: to.map(Into::into),
        at_ms: 2,
        timeout_ms: None,
        entry: None,
        receipt: None,
        cleared: false,
        hosts: None,
    }
}

/// The EXCHANGE failed on replica 2.
fn partial() -> Record {
    let inventory = inventory();
    let mut publish = dispatch(1, Action::Publish, CANDIDATE, Some("orders"));
    publish.entry = Some(Binding { entry: "query-0000000042".into(), query_digest: operation(9) });
    publish.receipt = Some(Receipt::of(BTreeMap::from([(server(1), 0), (server(2), 48)])));
    Record {
        operation: operation(1),
        fence: FenceToken::draw(&Random([5; 32])),
        phase: Phase::InProgress,
        epoch: 1,
        payload: Payload {
            schema: SCHEMA_VERSION,
            owner: Owner {
                kube_uid: "4b1c5a52-0000-0000-0000-000000000000".into(),
                namespace: "shop".into(),
                name: "orders-20261130".into(),
                uid: "6f0d2c11-0000-0000-0000-000000000000".into(),
                created_ms: 1,
            },
            root: RootId::draw(&Random([3; 32])),
            names: Names::new("main", "shop", "orders", CANDIDATE).unwrap(),
            rows: RowExpectation::Exact(5),
            row_count: 5,
            plan_digest: operation(8),
            inventory_digest: inventory.digest(),
            inventory,
            predecessor: Some(generation(1, b"engine")),
            desired: generation(2, b"engine"),
            dispatches: vec![publish],
            fenced: vec![],
            recent: vec![],
            verdicts: vec![],
            earlier_verdicts: vec![],
            prepared_ms: 1,
            updated_ms: 2,
            error: None,
            receipt: None,
        },
        extension: Extension::default(),
    }
}

fn answer(at: u32, tables: &[(&str, TableFact)]) -> ReplicaAnswer {
    let row = |n: u32| ClusterRow {
        shard: 1,
        replica: n,
        host: format!("ch-{n}"),
        port: 9000,
        is_local: n == at,
        internal_replication: Some(true),
    };
    ReplicaAnswer {
        server_uuid: server(at),
        server_version: "26.9".into(),
        view: vec![row(1), row(2)],
        database_engine: Some("Atomic".into()),
        tables: tables.iter().map(|(name, fact)| ((*name).to_owned(), fact.clone())).collect(),
        health: None,
        count: None,
    }
}

fn afresh(record: Record, replicas: Vec<ReplicaAnswer>, rows: Vec<QueueRow>) -> Inspection {
    Inspection {
        stored: StoredRecord { record, version: 17 },
        rows: Some(rows),
        replicas: ReplicasAnswer { replicas, failures: vec![] },
        inventory: Ok(inventory()),
        running: None,
        deadlines_past: false,
    }
}

fn report_of(seen: Inspection) -> Report {
    report::of("platform/analytics".into(), "shop", "orders", &Found::StoredRecord(Box::new(seen)))
}

fn screen_of(seen: Inspection) -> String {
    screen::table(&report_of(seen))
}

fn old() -> TableFact {
    table(generation(1, b"engine"))
}

fn new() -> TableFact {
    table(generation(2, b"engine"))
}

fn partial_terminal() -> Inspection {
    let replicas = vec![
        answer(1, &[("orders", new()), (CANDIDATE, old())]),
        answer(2, &[("orders", old()), (CANDIDATE, new())]),
    ];
    afresh(partial(), replicas, vec![])
}

#[test]
fn a_partial_publication() {
    insta::assert_snapshot!(screen_of(partial_terminal()));
}

#[test]
fn the_same_as_json_and_yaml() {
    let report = report_of(partial_terminal());
    insta::assert_snapshot!(render(&report, Format::Json, screen::table).unwrap());
    insta::assert_snapshot!(render(&report, Format::Yaml, screen::table).unwrap());
}

#[test]
fn nothing_was_ever_published_there() {
    let of = |replicas: Vec<ReplicaAnswer>, silent: &[&str]| {
        let failures = silent.iter().map(|at| ((*at).to_owned(), ReadFailure::Unavailable)).collect();
        let found = Found::NoRecord(ReplicasAnswer { replicas, failures });
        report::of("platform/analytics".into(), "shop", "orders", &found)
    };
    let absent = [1, 2].map(|at| answer(at, &[("orders", TableFact::Absent)]));
    let nowhere = absent.clone().map(|replica| ReplicaAnswer { database_engine: None, ..replica });
    let partly = vec![answer(1, &[("orders", old())]), absent[1].clone()];
    let screens = [
        of(absent.to_vec(), &[]),
        of(nowhere.to_vec(), &[]),
        of(partly.clone(), &[]),
        of(absent[..1].to_vec(), &["ch-2:8443"]),
    ]
    .map(|report| screen::table(&report));
    assert!(screens[0].contains("no such table on any replica, and no Keeper record"), "{}", screens[0]);
    insta::assert_snapshot!(screens.join("----------\n"));
    insta::assert_snapshot!("no_slot_json", render(&of(partly, &[]), Format::Json, screen::table).unwrap());
}

fn row(record: &Record, host: &str, status: &str) -> QueueRow {
    QueueRow {
        entry: "query-0000000042".into(),
        token: record.payload.dispatches[0].token.as_str().into(),
        cluster: "main".into(),
        query: format!("EXCHANGE TABLES shop.orders AND shop.{CANDIDATE} ON CLUSTER main"),
        host: Some(host.into()),
        port: Some(9000),
        status: Some(status.into()),
        exception_code: (status == "Finished").then_some(0),
        exception_text: if status == "Finished" { ExceptionText::Empty } else { ExceptionText::Null },
    }
}

/// In flight; one replica does not answer, and the other one has strange tables.
#[test]
fn doubtful_members() {
    let mut record = partial();
    record.payload.dispatches[0].receipt = None;
    record.payload.dispatches[0].entry = None;
    let rows = vec![row(&record, "ch-1", "Finished"), row(&record, "ch-2", "Inactive")];
    let view = TableFact::Other(NotAGeneration::Engine("View".into()));
    let replicas = vec![answer(1, &[("orders", table(generation(2, b"printed"))), (CANDIDATE, view)])];
    let mut seen = afresh(record, replicas, rows);
    seen.replicas.failures.push(("ch-2:8443".into(), ReadFailure::Unavailable));
    seen.inventory =
        Err(publication_protocol::observation::unread::read_failure("ch-2:8443", ReadFailure::Unavailable));
    insta::assert_snapshot!(screen_of(seen));
}

/// Abandoned with a fence, after an earlier operation.
#[test]
fn a_fenced_slot() {
    let mut record = partial();
    record.phase = Phase::Abandoned;
    record.payload.dispatches[0].receipt = None;
    record.payload.dispatches[0].entry = None;
    let inherited = dispatch(1, Action::Retire, "orders__pub_20261129", None).token;
    record.payload.fenced.push(Fence {
        name: "orders__pub_20261129".into(),
        operation: operation(2),
        epoch: 2,
        token: inherited,
        timeout_ms: None,
    });
    record.payload.recent.push(Recent {
        operation: operation(2),
        candidate: "orders__pub_20261129".into(),
        ending: Ending::Completed,
        desired: operation(3),
        kube_uid: "k".into(),
        created_ms: 1,
        final_version: 11,
        receipt: None,
        late_writes: None,
    });
    record.payload.verdicts.push(VerdictNote {
        uid: "0d0d0d0d-0000-0000-0000-000000000000".into(),
        decision: "NotApplied".into(),
        evidence: operation(4),
        at_ms: 1,
    });
    let rows = vec![row(&record, "ch-1", "Active")];
    let replicas = [1, 2].map(|at| answer(at, &[("orders", old()), (CANDIDATE, TableFact::Absent)]));
    insta::assert_snapshot!(screen_of(afresh(record, replicas.to_vec(), rows)));
}

fn spec(decision: Word, name: Option<&str>) -> PublicationVerdictSpec {
    PublicationVerdictSpec {
        cluster_ref: LocalClusterRef { name: "analytics".into() },
        database: Some("shop".into()),
        target: Some("orders".into()),
        operation_id: Some(operation(1).to_string()),
        decision: decision.decision(),
        name: name.map(Into::into),
        inventory_digest: None,
        evidence_digest: operation(4).to_string(),
        reason: "a test".into(),
    }
}

#[test]
fn questions() {
    let all: String = [
        (Word::Committed, None),
        (Word::NotApplied, None),
        (Word::NameCleared, Some(CANDIDATE)),
        (Word::Rebound, None),
        (Word::Rebaselined, None),
    ]
    .map(|(decision, name)| question(&spec(decision, name), consequence(decision, Some("IN_PROGRESS"))))
    .concat();
    insta::assert_snapshot!(all);
    // H-3: what was only prepared is prepared again.
    assert!(consequence(Word::NotApplied, Some("PREPARED")).contains("will take the record again"));
}

/// A replica more than the control table is bound to.
#[test]
fn rebound_without_a_slot() {
    let (now, mut before) = (inventory(), inventory());
    before.replicas.truncate(1);
    let row = ControlTableBinding { schema: 1, ..ControlTableBinding::of(&before) }.encode();
    let binding = VersionedRow { row, version: 4 };
    let answer = Answer {
        stored: None,
        binding: Some(binding_view("platform/analytics", &binding, &now)),
        spec: PublicationVerdictSpec {
            database: None,
            target: None,
            operation_id: None,
            inventory_digest: Some(operation(6).to_string()),
            ..spec(Word::Rebound, None)
        },
        ..decided(Word::Rebound)
    };
    insta::assert_snapshot!(shown(&answer));
    insta::assert_snapshot!("rebound_json", render(&answer, Format::Json, shown).unwrap());
}

fn decided(decision: Word) -> Answer {
    Answer {
        stored: Some(report_of(partial_terminal())),
        binding: None,
        consequence: consequence(decision, None),
        namespace: "platform".into(),
        verdict: Some("verdict-x7k2p".into()),
        spec: spec(decision, None),
    }
}

/// The evidence, the verdict and its name, in one document.
#[test]
fn a_decision_as_json_and_yaml() {
    let answer = decided(Word::Committed);
    insta::assert_snapshot!("decided_json", render(&answer, Format::Json, shown).unwrap());
    insta::assert_snapshot!("decided_yaml", render(&answer, Format::Yaml, shown).unwrap());
    assert_eq!(shown(&answer), screen_of(partial_terminal()));
}

/// Only who names the evidence that was looked at decides without being asked by a screen.
// proves: J-1
#[test]
fn nothing_is_decided_for_anybody() {
    let withheld = |consent: Consent| matches!(consent, Consent::Withheld(_));
    for form in [Format::Table, Format::Json, Format::Yaml] {
        for yes in [false, true] {
            assert_eq!(consent(form, yes, Some("d"), "d"), Consent::Given);
            assert!(withheld(consent(form, yes, Some("d"), "e")), "other evidence");
        }
    }
    assert_eq!(consent(Format::Table, false, None, "d"), Consent::Ask);
    assert_eq!(consent(Format::Table, true, None, "d"), Consent::Given);
    for yes in [false, true] {
        assert!(
            withheld(consent(Format::Json, yes, None, "d"))
                && withheld(consent(Format::Yaml, yes, None, "d"))
        );
    }
}

/// Tokens and fences stay between record and queue.
#[test]
fn no_token_is_shown() {
    let seen = partial_terminal();
    let report = report_of(seen.clone());
    let json = render(&report, Format::Json, screen::table).unwrap();
    let record = &seen.stored.record;
    assert!(!json.contains(record.payload.dispatches[0].token.as_str()));
    assert!(!json.contains(&record.fence.to_string()));
}
