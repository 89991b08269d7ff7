//! Builders for the tests that need private items. Small numbers stand for servers and tables, as in `tests/support`.

use crate::authority::Now;
use crate::observation::generation::{GenerationIdentity, TableFact};
use crate::observation::inventory::{ClusterRow, Inventory, Replica};
use crate::observation::queue::{Binding, Receipt};
use crate::observation::replicas::{Health, ReplicaAnswer, ReplicasAnswer};
use crate::record::{Dispatch, Payload, Record, Retained};
use crate::sql::parse::TableName;
use crate::types::canonical::Digest;
use crate::types::identity::{
    Action, CorrelationToken, Names, Random, RowExpectation, ServerUuid, TableUuid,
};
use crate::types::phase::Phase;

pub(crate) const TARGET: &str = "t";
pub(crate) const CANDIDATE: &str = "t__pub_1";
pub(crate) const RETIRED: &str = "t__retired_0000000000000001";
pub(crate) const OLD: u32 = 1;
pub(crate) const NEW: u32 = 2;
pub(crate) const ANY_ROWS: RowExpectation = RowExpectation::Between { min: 0, max: None };

pub(crate) fn digest(n: u8) -> Digest {
    Digest::of_bytes(&[n])
}

pub(crate) fn now(ms: u64) -> Now {
    Now { boot_ms: ms, wall_ms: 1_700_000_000_000 + ms }
}

pub(crate) fn server(n: u32) -> ServerUuid {
    ServerUuid::parse(&format!("00000000-0000-0000-0000-{n:012}")).expect("a UUID")
}

pub(crate) fn replica(n: u32) -> Replica {
    Replica { shard: 1, number: n, host: format!("h{n}"), port: 9000, server_uuid: server(n) }
}

pub(crate) fn inventory(replicas: u32) -> Inventory {
    Inventory { cluster: "c".into(), replicas: (1..=replicas).map(replica).collect() }
}

pub(crate) fn names() -> Names {
    Names::new("c", "db", TARGET, CANDIDATE).expect("good names")
}

pub(crate) fn table_name(table: &str) -> TableName {
    TableName { database: "db".into(), table: table.into() }
}

pub(crate) fn generation(n: u32) -> GenerationIdentity {
    GenerationIdentity {
        uuid: TableUuid::parse(&format!("11111111-0000-0000-0000-{n:012}")).expect("a UUID"),
        engine_digest: digest(1),
        schema_digest: digest(2),
        zookeeper_name: "default".into(),
        zookeeper_path: format!("/clickhouse/tables/{n}"),
    }
}

/// A table that is not replicated.
pub(crate) fn plain(n: u32) -> GenerationIdentity {
    GenerationIdentity { zookeeper_name: String::new(), zookeeper_path: String::new(), ..generation(n) }
}

pub(crate) fn fact(identity: GenerationIdentity, at: u32) -> TableFact {
    TableFact::Generation { identity, replica_name: format!("r{at}"), path_macros: Vec::new() }
}

/// One shard whose replicas are healthy, and have the target and a candidate of ten rows.
pub(crate) fn admissible(replicas: u32) -> ReplicasAnswer {
    let answer = |at: u32| {
        let row = |n: u32| ClusterRow {
            shard: 1,
            replica: n,
            host: format!("h{n}"),
            port: 9000,
            is_local: n == at,
            internal_replication: Some(true),
        };
        let tables =
            [(TARGET, OLD), (CANDIDATE, NEW)].map(|(name, n)| (name.to_owned(), fact(generation(n), at)));
        ReplicaAnswer {
            server_uuid: server(at),
            server_version: "25.8".into(),
            view: (1..=replicas).map(row).collect(),
            database_engine: Some("Atomic".into()),
            tables: tables.into(),
            health: Some(healthy(replicas.into())),
            count: Some(10),
        }
    };
    ReplicasAnswer { replicas: (1..=replicas).map(answer).collect(), failures: Vec::new() }
}

pub(crate) fn healthy(replicas: u64) -> Health {
    Health {
        active_replicas: replicas,
        total_replicas: replicas,
        log_max_index: 4,
        log_pointer: 5,
        ..Health::default()
    }
}

/// The record that follows the admission of [`admissible`].
pub(crate) fn prepared(replicas: u32) -> Record {
    let sample = Record::sample();
    let payload = Payload {
        names: names(),
        rows: ANY_ROWS,
        row_count: 10,
        inventory_digest: inventory(replicas).digest(),
        inventory: inventory(replicas),
        predecessor: Some(generation(OLD)),
        desired: generation(NEW),
        ..sample.payload
    };
    Record { operation: digest(0), payload, ..sample }
}

/// Adds the dispatch of the next epoch.
pub(crate) fn dispatch(record: &mut Record, phase: Phase, action: Action) {
    let (from, to) = match action {
        Action::Publish => (CANDIDATE, Some(TARGET)),
        Action::Retire => (CANDIDATE, Some(RETIRED)),
        _ => (RETIRED, None),
    };
    (record.phase, record.epoch) = (phase, record.epoch + 1);
    record.payload.dispatches.push(Dispatch {
        epoch: record.epoch,
        action,
        token: CorrelationToken::draw(record.operation, action, record.epoch, &Random([6; 32])),
        from: from.into(),
        to: to.map(Into::into),
        at_ms: 2,
        timeout_ms: Some(180_000),
        entry: None,
        receipt: None,
        cleared: false,
        hosts: None,
    });
}

/// The queue entry of a statement that has ended with this code on two replicas.
pub(crate) fn ended(code: u32) -> (Binding, Receipt) {
    let binding = Binding { entry: "query-0000000001".into(), query_digest: digest(3) };
    (binding, Receipt::of([1, 2].map(|at| (server(at), code)).into()))
}

/// Stores the receipt of the last dispatch.
pub(crate) fn account(record: &mut Record, code: u32) {
    let (last, (binding, receipt)) = (record.payload.dispatches.last_mut().expect("a dispatch"), ended(code));
    (last.entry, last.receipt) = (Some(binding), Some(receipt));
}

/// The table that operation `n` has replaced, on two replicas.
pub(crate) fn retained(n: u8) -> Retained {
    Retained {
        operation: digest(n),
        name: format!("t__retired_{n:016}"),
        until_ms: 1,
        identities: vec![Some(generation(10 + u32::from(n))); 2],
        partitions: Vec::new(),
        placed: false,
        rebuilt: false,
        rows_moved: false,
        keeping: Default::default(),
    }
}
