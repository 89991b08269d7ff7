use super::*;
use crate::admission::preflight::{Definition, Limits, PreflightAnswer, ReplicaFacts};
use crate::admission::rebuild::{marked, still_sealed, unchanged};
use crate::authority::read::AuthorityRead;
use crate::observation::rebuild::{Both, Server, Table, TableSnapshot};
use crate::record::rebuild::{Compared, Ending, Group, Rebuild, Seal, Stage};
use crate::record::{Extension, RawRow, VersionedRow};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::identity::RowExpectation;

fn paused(name: &str) -> Table {
    Table {
        name: table_name(name),
        engine_full: format!("MergeTree ORDER BY id SETTINGS {}", Mark::Pause.text()),
        keeper_path: Some(format!("/clickhouse/{name}")),
        ..Table::default()
    }
}

/// A rebuild whose proof has compared the two [`paused`] tables.
fn rebuild(stage: Stage) -> Rebuild {
    let (old, new) = (paused(TARGET), paused(CANDIDATE));
    let (tables, owner) = (Both { old: &old, new: &new }, prepared(1).payload.owner);
    let seal = Seal {
        versions: tables.map(|it| it.parts.version(true)),
        rows: Both::default(),
        gaps: Vec::new(),
        target: None,
        contents: None,
        expiring: Vec::new(),
    };
    let group = Group {
        tables: tables.map(|it| it.keeper_path.clone().unwrap()),
        sealed: Some(seal),
        ..Group::default()
    };
    let stored = serde_json::json!({
        "owner": owner, "names": names(), "publication": owner.name, "stage": stage,
        "definitions": tables.map(Table::definition), "uuids": [[], []], "counted": true, "groups": [group],
        "corrections": 0, "replaced": [], "feeders": [], "pausesMs": [], "attempts": [1, 1],
        "comparison": Compared::default(),
    });
    serde_json::from_str(&stored.to_string()).unwrap()
}

/// Each of these is what one replica reads.
fn read(records: &[&Rebuild]) -> AuthorityRead {
    let row = |(at, record): (u32, &&Rebuild)| {
        let payload = serde_json::to_string(record).unwrap();
        let payload_sha256 = crate::types::canonical::Digest::of_bytes(payload.as_bytes()).to_string();
        let row = RawRow { payload, payload_sha256, ..prepared(1).encode() };
        (server(at), Some(VersionedRow { row, version: 0 }))
    };
    AuthorityRead { rows: (1..).zip(records).map(row).collect(), ..AuthorityRead::default() }
}

fn terms(record: &Rebuild) -> Terms {
    let mut terms = Terms::default();
    terms.for_rebuild(record.owner.uid.clone());
    terms.read_rebuild(&record.owner, &names(), &read(&[record])).unwrap();
    terms
}

// proves: Y-6
#[test]
fn the_publication_of_a_rebuild_waits_for_the_copy_and_then_for_the_seal() {
    for (stage, is_copying, is_sealed) in [
        (Stage::Pending, true, false),
        (Stage::Copying, true, false),
        (Stage::Proved, false, false),
        (Stage::Paused, false, false),
        (Stage::Sealed, false, true),
    ] {
        let terms = terms(&rebuild(stage));
        let gate = terms.rebuild.as_ref().unwrap();
        assert_eq!(gate.ended(), None);
        assert_eq!((terms.is_copying(), gate.unproved().is_some()), (is_copying, is_copying), "{stage:?}");
        assert_eq!(gate.sealed().is_ok(), is_sealed, "{stage:?}");
        // The rows are not counted while the rebuild is still writing them.
        let judged = admit(&names(), RowExpectation::Exact(11), false, &terms, &admissible(2));
        assert_eq!(judged.is_err(), is_sealed, "{stage:?}");
    }
}

// proves: Y-7
#[test]
fn a_rebuild_that_has_ended_supersedes_its_publication_even_if_it_was_sealed() {
    let gate = terms(&Rebuild { ending: Some(Ending::Cancelled), ..rebuild(Stage::Sealed) }).rebuild.unwrap();
    assert_eq!(gate.ended().map(|it| it.code), Some(ErrorCode::Superseded));
    assert!(gate.sealed().is_err());
}

// proves: Y-7
#[test]
fn every_replica_must_read_the_seal_that_the_publication_was_admitted_with() {
    let sealed = rebuild(Stage::Sealed);
    let extension = Extension { rebuild: Some(Box::new(sealed.rebuilt())), ..Extension::default() };
    assert_eq!(still_sealed(&extension, &read(&[&sealed, &sealed])), Ok(sealed.clone()));
    for other in [rebuild(Stage::Lifting), Rebuild { corrections: 1, ..sealed.clone() }] {
        assert!(still_sealed(&extension, &read(&[&other, &sealed])).is_err());
    }
}

// proves: Y-8
#[test]
fn a_table_that_changes_during_the_pause_is_not_switched() {
    let judged = |change: fn(&mut Table)| {
        let mut tables = vec![paused(TARGET), paused(CANDIDATE)];
        change(&mut tables[0]);
        let (label, version) = ("h1".into(), "25.8".into());
        let only = Server { uuid: server(1), label, version, now_ms: 0, tables, running: [].into() };
        let snapshot = TableSnapshot { servers: vec![only], failures: Vec::new() };
        unchanged(&rebuild(Stage::Sealed), &snapshot).map_err(|it| it.code)
    };
    assert_eq!(judged(|_| {}), Ok(()));
    let changes: [fn(&mut Table); 4] = [
        |it| it.engine_full = "MergeTree ORDER BY id".into(),
        |it| it.parts.mutating = true,
        |it| {
            it.create_query =
                "CREATE TABLE db.t (id UInt64, added String) ENGINE = MergeTree ORDER BY id".into();
        },
        |it| it.keeper_path = Some("/clickhouse/another".into()),
    ];
    for (at, change) in changes.into_iter().enumerate() {
        assert_eq!(judged(change), Err(ErrorCode::IdentityDrift), "change {at}");
    }
}

// proves: Y-6
#[test]
fn only_a_mark_on_the_candidate_itself_refuses_it() {
    for (database, table, is_refused) in
        [("db", CANDIDATE, true), ("db", TARGET, false), ("other", CANDIDATE, false)]
    {
        let definition = Definition {
            name: TableName { database: database.into(), table: table.into() },
            engine: "MergeTree".into(),
            create_query: format!(
                "CREATE TABLE {database}.{table} (id UInt64) ENGINE = {}",
                paused(table).engine_full
            ),
        };
        let replica = ReplicaFacts {
            server_uuid: server(1),
            server_version: "25.8".into(),
            definitions: vec![definition],
            configured: Vec::new(),
            tables: Vec::new(),
            policies: Vec::new(),
            grants: Vec::new(),
            same_path: Vec::new(),
            below_target: Vec::new(),
            replicas: Vec::new(),
            limits: Limits::default(),
        };
        let control_table = table_name("publication_authority");
        let facts = PreflightAnswer {
            replicas: vec![replica],
            failures: Vec::new(),
            control_table,
            backlog: Vec::new(),
        };
        assert_eq!(marked(&names(), &facts).is_some(), is_refused, "{database}.{table}");
    }
}
