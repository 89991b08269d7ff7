//! Builders: small numbers stand for servers and generations.

use publication_protocol::admission::Terms;
use publication_protocol::authority::Now;
use publication_protocol::authority::control_table::ControlTableBinding;
use publication_protocol::driver::intent::Intent;
use publication_protocol::observation::generation::{GenerationIdentity, TableFact};
use publication_protocol::observation::inventory::{ClusterRow, Inventory, Replica};
use publication_protocol::observation::queue::{Binding, ExceptionText, QueueRow, Receipt};
use publication_protocol::observation::replicas::{Health, ReplicaAnswer, ReplicasAnswer};
use publication_protocol::record::{Dispatch, Extension, Owner, Payload, Record, Retention, SCHEMA_VERSION};
use publication_protocol::sql::parse::{Ddl, Statement, TableName};
use publication_protocol::types::canonical::{Canonical, Digest};
use publication_protocol::types::identity::{
    Action, CorrelationToken, FenceToken, Invocation, Names, Random, RootId, RowExpectation, ServerUuid,
    TableUuid, operation_id, plan_digest,
};
use publication_protocol::types::limits::Deadlines;
use publication_protocol::types::phase::Phase;
use std::collections::BTreeMap;

/// The predecessor.
pub const OLD: u64 = 1;
/// The new generation.
pub const NEW: u64 = 2;
/// A generation that nobody knows.
pub const ALIEN: u64 = 9;
pub const TARGET: &str = "t";
pub const CANDIDATE: &str = "t__pub_1";

pub fn random(seed: u64) -> Random {
    Random(*Canonical::new("test-random").number(seed).digest().bytes())
}

pub fn server(n: u32) -> ServerUuid {
    ServerUuid::parse(&format!("00000000-0000-0000-0000-{n:012}")).expect("a UUID")
}

pub fn replica(n: u32) -> Replica {
    Replica { shard: 1, number: n, host: format!("h{n}"), port: 9000, server_uuid: server(n) }
}

pub fn inventory(replicas: u32) -> Inventory {
    Inventory { cluster: "c".into(), replicas: (1..=replicas).map(replica).collect() }
}

pub fn view(replicas: u32, local: u32) -> Vec<ClusterRow> {
    (1..=replicas)
        .map(|n| ClusterRow {
            shard: 1,
            replica: n,
            host: format!("h{n}"),
            port: 9000,
            is_local: n == local,
            internal_replication: Some(true),
        })
        .collect()
}

/// Added to a generation's number: the same table, printed differently (J-5).
pub const REPRINTED: u64 = 100;

pub fn generation(n: u64) -> GenerationIdentity {
    if n >= REPRINTED {
        let engine_digest = Digest::of_bytes(b"engine, printed differently");
        return GenerationIdentity { engine_digest, ..generation(n - REPRINTED) };
    }
    GenerationIdentity {
        uuid: TableUuid::parse(&format!("11111111-0000-0000-0000-{n:012}")).expect("a UUID"),
        engine_digest: Digest::of_bytes(b"engine"),
        schema_digest: Digest::of_bytes(b"schema"),
        zookeeper_name: "default".into(),
        zookeeper_path: format!("/clickhouse/tables/{n}"),
    }
}

/// A generation as replica `at` shows it.
pub fn fact(n: u64, at: u32) -> TableFact {
    TableFact::Generation {
        identity: generation(n),
        replica_name: format!("r{at}"),
        path_macros: vec!["{shard}".into()],
    }
}

pub fn names() -> Names {
    Names::new("c", "db", TARGET, CANDIDATE).expect("good names")
}

pub fn root() -> RootId {
    RootId::draw(&random(77))
}

pub fn owner() -> Owner {
    Owner {
        kube_uid: "kube-1".into(),
        namespace: "ns".into(),
        name: "pub".into(),
        uid: "uid-1".into(),
        created_ms: 1_000,
    }
}

pub const DEADLINES: Deadlines = Deadlines { statement_timeout_ms: 180_000 };

/// The product's defaults, but with `retain.seconds: 0`, so that a publication goes on to its DROP.
pub fn terms() -> Terms {
    let mut terms = Terms::default();
    terms.retention = Retention::asked(Some(0), None);
    terms
}

/// [`intent`] without the guards of. Its record has no positions, like one of format 1.
pub fn unguarded_intent() -> Intent {
    Intent { terms: Terms::unguarded(), ..intent() }
}

/// The intent of the object with this UID.
pub fn intent_of(uid: &str, names: Names) -> Intent {
    let rows = RowExpectation::Exact(10);
    let plan = plan_digest(&names.candidate, rows);
    let invocation = Invocation::Object(uid.into());
    Intent {
        operation: operation_id("kube-1", "ns", &invocation, plan, root(), &names),
        root: root(),
        names,
        rows,
        plan,
        owner: Owner { uid: uid.into(), ..owner() },
        declared_internal_replication: false,
        accepted: publication_protocol::admission::preflight::Accepted::default(),
        terms: terms(),
        deadlines: DEADLINES,
        deleted: false,
        deadline_passed: false,
        suspended: false,
        behind: None,
        witnessed: None,
        changed: false,
        replaces: None,
        publishes: None,
        denied: None,
        delay_round_ms: 0,
    }
}

pub fn intent() -> Intent {
    intent_of("uid-1", names())
}

/// The intent of an object in this Kubernetes cluster, whose UID is the cluster's too.
pub fn intent_in(kube: &str, invocation: Option<&str>, names: Names) -> Intent {
    let mut intent = intent_of(kube, names);
    let run = invocation.map_or(Invocation::Object(kube.into()), |id| Invocation::Given(id.into()));
    intent.operation = operation_id(kube, "ns", &run, intent.plan, root(), &intent.names);
    intent.owner.kube_uid = kube.into();
    intent
}

/// PREPARED by [`intent`], with or without a predecessor.
pub fn prepared(replicas: u32, predecessor: bool) -> Record {
    let intent = intent();
    Record {
        operation: intent.operation,
        fence: FenceToken::draw(&random(5)),
        phase: Phase::Prepared,
        epoch: 0,
        payload: Payload {
            schema: SCHEMA_VERSION,
            owner: intent.owner,
            root: intent.root,
            names: intent.names,
            rows: intent.rows,
            row_count: 10,
            plan_digest: intent.plan,
            inventory_digest: inventory(replicas).digest(),
            inventory: inventory(replicas),
            predecessor: predecessor.then(|| generation(OLD)),
            desired: generation(NEW),
            dispatches: Vec::new(),
            fenced: Vec::new(),
            recent: Vec::new(),
            verdicts: Vec::new(),
            earlier_verdicts: Vec::new(),
            prepared_ms: 1,
            updated_ms: 1,
            error: None,
            receipt: None,
        },
        extension: Extension::default(),
    }
}

/// Adds a dispatch of the next epoch.
pub fn dispatched(mut record: Record, phase: Phase, action: Action, from: &str, to: Option<&str>) -> Record {
    record.phase = phase;
    record.epoch += 1;
    let token = CorrelationToken::draw(record.operation, action, record.epoch, &random(100 + record.epoch));
    record.payload.dispatches.push(Dispatch {
        epoch: record.epoch,
        action,
        token,
        from: from.into(),
        to: to.map(Into::into),
        at_ms: 2,
        timeout_ms: Some(DEADLINES.statement_timeout_ms),
        entry: None,
        receipt: None,
        cleared: false,
        hosts: None,
    });
    record
}

pub fn in_format(schema: u32, mut record: Record) -> Record {
    record.payload.schema = schema;
    record
}

pub fn binding_in_format(schema: u32, replicas: u32) -> ControlTableBinding {
    ControlTableBinding { schema, ..ControlTableBinding::of(&inventory(replicas)) }
}

pub const RETIRED: &str = "t__retired_0000000000000001";

/// A consistent record in any phase: one publication, then as many cleanup dispatches as the phase needs;
/// every dispatch but the last has its receipt.
pub fn record_in(phase: Phase, replicas: u32) -> Record {
    let publish =
        || dispatched(prepared(replicas, true), Phase::Dispatching, Action::Publish, CANDIDATE, Some(TARGET));
    let retire = || dispatched(account(publish()), phase, Action::Retire, CANDIDATE, Some(RETIRED));
    let mut record = match phase {
        Phase::Prepared | Phase::Released => prepared(replicas, true),
        Phase::Dispatching | Phase::InProgress => publish(),
        Phase::Committed | Phase::Abandoned => account(publish()),
        Phase::RetireDispatching | Phase::RetirePending => retire(),
        Phase::DropDispatching | Phase::DropPending => {
            dispatched(account(retire()), phase, Action::Drop, RETIRED, None)
        }
        Phase::Completed => account(dispatched(account(retire()), phase, Action::Drop, RETIRED, None)),
    };
    record.phase = phase;
    record
}

/// Stores a receipt of success for the last dispatch.
pub fn account(mut record: Record) -> Record {
    let replicas: Vec<ServerUuid> =
        record.payload.inventory.replicas.iter().map(|m| m.server_uuid.clone()).collect();
    let last = record.payload.dispatches.last_mut().expect("a dispatch");
    last.entry = Some(Binding { entry: entry_name(last.epoch), query_digest: Digest::of_bytes(b"q") });
    last.receipt = Some(Receipt::of(replicas.into_iter().map(|s| (s, 0)).collect()));
    record
}

pub fn entry_name(n: u64) -> String {
    format!("query-{n:010}")
}

fn quote(name: &str) -> String {
    format!("`{}`", name.replace('\\', "\\\\").replace('`', "\\`"))
}

fn quote_table(name: &TableName) -> String {
    format!("{}.{}", quote(&name.database), quote(&name.table))
}

/// A statement as a server stores it.
pub fn render(statement: &Statement) -> String {
    let text = match &statement.ddl {
        Ddl::Exchange { target, candidate } => {
            format!("EXCHANGE TABLES {} AND {}", quote_table(target), quote_table(candidate))
        }
        Ddl::Rename { from, to } => format!("RENAME TABLE {} TO {}", quote_table(from), quote_table(to)),
        Ddl::DropIfExists { table } => format!("DROP TABLE IF EXISTS {}", quote_table(table)),
        Ddl::CreateIfNotExists { table } => format!("CREATE TABLE IF NOT EXISTS {}", quote_table(table)),
    };
    format!("{text} ON CLUSTER {}", quote(&statement.cluster))
}

/// The queue's row of one dispatch on one replica: finished with a code, or not finished.
pub fn queue_row(record: &Record, dispatch: &Dispatch, at: u32, code: Option<u32>) -> QueueRow {
    QueueRow {
        entry: entry_name(dispatch.epoch),
        token: dispatch.token.as_str().to_owned(),
        cluster: "c".into(),
        query: render(&record.statement(dispatch)),
        host: Some(format!("h{at}")),
        port: Some(9000),
        status: Some(if code.is_some() { "Finished" } else { "Active" }.into()),
        exception_code: code.map(i64::from),
        exception_text: match code {
            None => ExceptionText::Null,
            Some(0) => ExceptionText::Empty,
            Some(_) => ExceptionText::Some,
        },
    }
}

pub fn healthy(replicas: u32) -> Health {
    let n = u64::from(replicas);
    Health { active_replicas: n, total_replicas: n, log_max_index: 4, log_pointer: 5, ..Health::default() }
}

/// Replica `at` with these generations under these names; every other name is absent.
pub fn answer(replicas: u32, at: u32, tables: &[(&str, Option<u64>)]) -> ReplicaAnswer {
    let tables: BTreeMap<String, TableFact> = tables
        .iter()
        .map(|(name, n)| ((*name).to_owned(), n.map_or(TableFact::Absent, |n| fact(n, at))))
        .collect();
    ReplicaAnswer {
        server_uuid: server(at),
        server_version: "25.8".into(),
        view: view(replicas, at),
        database_engine: Some("Atomic".into()),
        tables,
        health: Some(healthy(replicas)),
        count: Some(10),
    }
}

/// Everybody healthy, before a publication over an existing target.
pub fn admissible(replicas: u32) -> ReplicasAnswer {
    let tables = [(TARGET, Some(OLD)), (CANDIDATE, Some(NEW))];
    ReplicasAnswer {
        replicas: (1..=replicas).map(|at| answer(replicas, at, &tables)).collect(),
        failures: vec![],
    }
}

pub fn now(ms: u64) -> Now {
    Now { boot_ms: ms, wall_ms: 1_700_000_000_000 + ms }
}
