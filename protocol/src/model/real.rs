//! Real values of the protocol for the model's small numbers: replicas, generations, names, intents.

use crate::admission;
use crate::admission::preflight::{
    Accepted, Grant, Limits, PreflightAnswer, PreflightAsk, ReplicaFacts, ReplicaSet, TableUse,
};
use crate::authority::Now;
use crate::driver::intent::Intent;
use crate::observation::generation::{GenerationIdentity, NotAGeneration, TableFact};
use crate::observation::inventory::{ClusterRow, Inventory, Replica};
use crate::observation::replicas::Health;
use crate::record::Owner;
use crate::sql::parse::{Ddl, Statement, TableName};
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::{
    Invocation, Names, Random, RootId, RowExpectation, ServerUuid, TableUuid, operation_id, plan_digest,
};
use crate::types::limits::Deadlines;

pub(crate) const TARGET: &str = "t";
/// The predecessor of the first operation.
pub(crate) const OLD: u8 = 1;
/// Added to a generation's number: the same table, printed differently (J-5).
pub(crate) const REPRINTED: u8 = 16;
const DEADLINES: Deadlines = Deadlines { statement_timeout_ms: 180_000 };
/// Later than the longest pause between two cleanup statements.
const START_MS: u64 = 1_000_000;

/// What operation `op` (0, 1, …) is to publish.
pub(crate) fn desired(op: u8) -> u8 {
    op + 2
}

pub(crate) fn candidate(op: u8) -> String {
    format!("{TARGET}__pub_{}", op + 1)
}

/// Two instants only: everything happens at once, or after every wait of the protocol.
pub(crate) fn now(late: bool) -> Now {
    let ms = START_MS + if late { 2 * DEADLINES.visibility_wait_ms() } else { 0 };
    Now { boot_ms: ms, wall_ms: 1_700_000_000_000 + ms }
}

/// The first instant at which a permit is too old.
pub(crate) fn later(begun: Now) -> Now {
    let ms = crate::types::limits::DISPATCH_PERMIT_MS_MAX + 1;
    Now { boot_ms: begun.boot_ms + ms, wall_ms: begun.wall_ms + ms }
}

pub(crate) fn random(worker: u8, nonce: u8, version: u64) -> Random {
    let seed = Canonical::new("model-random").number(worker.into()).number(nonce.into()).number(version);
    Random(*seed.digest().bytes())
}

pub(crate) fn server(at: usize) -> Option<ServerUuid> {
    ServerUuid::parse(&format!("00000000-0000-0000-0000-{:012}", at + 1))
}

/// How the replicas are spread. Sharded: the first replica is shard 1, and all others are shard 2. Every replica then has its own
/// UUID for each generation, and every shard its own path.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shape {
    pub(crate) replicas: usize,
    pub(crate) sharded: bool,
    /// An installer has copied the tables with their UUIDs.
    pub(crate) copied: bool,
}

impl Shape {
    /// Shard and replica number.
    fn place(self, at: usize) -> (u32, u32) {
        if self.sharded && at > 0 { (2, at as u32) } else { (1, at as u32 + 1) }
    }

    /// The replicas of this one's shard.
    pub(crate) fn peers(self, at: usize) -> impl Iterator<Item = usize> {
        (0..self.replicas).filter(move |other| self.place(*other).0 == self.place(at).0)
    }

    /// Rows of a table on each replica; there are ten in all.
    pub(crate) fn rows(self) -> u64 {
        if self.sharded && self.replicas > 1 { 5 } else { 10 }
    }

    pub(crate) fn generation(self, n: u8, at: usize) -> Option<GenerationIdentity> {
        let mut identity = generation(n)?;
        if self.sharded && at > 0 {
            if !self.copied {
                identity.uuid = TableUuid::parse(&format!("11111111-0000-0000-{at:04}-{:012}", plain(n)))?;
            }
            identity.zookeeper_path.push_str("-shard-2");
        }
        Some(identity)
    }
}

fn view(shape: Shape, local: usize) -> Vec<ClusterRow> {
    (0..shape.replicas)
        .map(|n| ClusterRow {
            shard: shape.place(n).0,
            replica: shape.place(n).1,
            host: host(n),
            port: 9000,
            is_local: n == local,
            internal_replication: Some(true),
        })
        .collect()
}

/// The replicas that the control table is bound to.
pub(crate) fn inventory(shape: Shape) -> Option<Inventory> {
    let node = |n: usize| {
        let (shard, replica) = shape.place(n);
        Some(Replica { shard, number: replica, host: host(n), port: 9000, server_uuid: server(n)? })
    };
    let replicas = (0..shape.replicas).map(node).collect::<Option<_>>()?;
    Some(Inventory { cluster: "c".into(), replicas })
}

pub(crate) fn host(at: usize) -> String {
    format!("h{}", at + 1)
}

pub(crate) fn label(at: usize) -> String {
    format!("{}:9000", host(at))
}

pub(crate) fn generation(n: u8) -> Option<GenerationIdentity> {
    if n >= REPRINTED {
        let engine_digest = Digest::of_bytes(b"engine, printed differently");
        return Some(GenerationIdentity { engine_digest, ..generation(n - REPRINTED)? });
    }
    Some(GenerationIdentity {
        uuid: TableUuid::parse(&format!("11111111-0000-0000-0000-{n:012}"))?,
        engine_digest: Digest::of_bytes(b"engine"),
        schema_digest: Digest::of_bytes(b"schema"),
        zookeeper_name: "default".into(),
        zookeeper_path: format!("/clickhouse/tables/{n}"),
    })
}

/// The small number of an identity, however it is printed.
pub(crate) fn number(identity: &GenerationIdentity) -> u8 {
    (1..REPRINTED).find(|n| generation(*n).is_some_and(|g| g.same_table(identity))).unwrap_or(0)
}

/// The generation, however it is printed.
pub(crate) fn plain(n: u8) -> u8 {
    n % REPRINTED
}

pub(crate) fn fact(shape: Shape, n: Option<u8>, at: usize) -> TableFact {
    if n == Some(super::repair::GUARD) {
        return TableFact::Other(NotAGeneration::Engine(crate::sql::local::GUARD_ENGINE.into()));
    }
    match n.and_then(|n| shape.generation(n, at)) {
        Some(identity) => TableFact::Generation {
            identity,
            replica_name: format!("r{}", at + 1),
            path_macros: vec!["{shard}".into()],
        },
        None => TableFact::Absent,
    }
}

pub(crate) fn healthy(replicas: usize) -> Health {
    let n = replicas as u64;
    let health = Health {
        active_replicas: n,
        total_replicas: n,
        log_max_index: 4,
        log_pointer: 5,
        ..Health::default()
    };
    debug_assert!(admission::unhealthy(&health, n).is_none());
    health
}

/// One replica's answer, without tables.
pub(crate) fn answer(shape: Shape, at: usize) -> Option<crate::observation::replicas::ReplicaAnswer> {
    Some(crate::observation::replicas::ReplicaAnswer {
        server_uuid: server(at)?,
        server_version: "25.8".into(),
        view: view(shape, at),
        database_engine: Some("Atomic".into()),
        tables: std::collections::BTreeMap::new(),
        health: None,
        count: None,
    })
}

pub(crate) fn root() -> RootId {
    RootId::draw(&random(255, 0, 0))
}

/// Operation `op` as its object asks for it; the objects are created in the order of the operations.
pub(crate) fn intent(op: u8, candidate: &str) -> Option<Intent> {
    let names = Names::new("c", "db", TARGET, candidate).ok()?;
    let rows = RowExpectation::Exact(10);
    let plan = plan_digest(&names.candidate, rows);
    let uid = format!("uid-{op}");
    Some(Intent {
        operation: operation_id("kube-1", "ns", &Invocation::Object(uid.clone()), plan, root(), &names),
        root: root(),
        names,
        rows,
        plan,
        owner: Owner {
            kube_uid: "kube-1".into(),
            namespace: "ns".into(),
            name: format!("pub-{op}"),
            uid,
            created_ms: 1_000 + u64::from(op),
        },
        declared_internal_replication: false,
        accepted: Accepted::default(),
        terms: crate::admission::Terms::default(),
        deadlines: DEADLINES,
        deleted: false,
        deadline_passed: false,
        suspended: false,
        behind: None,
        witnessed: None,
        changed: false,
        // A table that never is: the first look decides nothing, and would double the states of those who wait.
        replaces: TableUuid::parse("ffffffff-ffff-ffff-ffff-ffffffffffff"),
        publishes: TableUuid::parse("ffffffff-ffff-ffff-ffff-ffffffffffff"),
        denied: None,
        delay_round_ms: 0,
    })
}

fn quote_table(name: &TableName) -> String {
    format!("`{}`.`{}`", name.database, name.table)
}

/// A statement as a server stores it.
pub(crate) fn render(statement: &Statement) -> String {
    let text = match &statement.ddl {
        Ddl::Exchange { target, candidate } => {
            format!("EXCHANGE TABLES {} AND {}", quote_table(target), quote_table(candidate))
        }
        Ddl::Rename { from, to } => format!("RENAME TABLE {} TO {}", quote_table(from), quote_table(to)),
        Ddl::DropIfExists { table } => format!("DROP TABLE IF EXISTS {}", quote_table(table)),
        Ddl::CreateIfNotExists { table } => format!("CREATE TABLE IF NOT EXISTS {}", quote_table(table)),
    };
    format!("{text} ON CLUSTER `{}`", statement.cluster)
}

/// Nothing stands in the way of any operation; that is for other tests.
pub(crate) fn unobstructed(ask: &PreflightAsk, shape: Shape, target: bool) -> PreflightAnswer {
    let table = |database: &str, table: &str| TableName { database: database.into(), table: table.into() };
    let mut names = vec![ask.candidate.clone()];
    if target {
        names.push(ask.target.clone());
    }
    let facts = |at: usize| {
        Some(ReplicaFacts {
            server_uuid: server(at)?,
            server_version: "25.8".into(),
            definitions: vec![],
            configured: vec![],
            tables: names
                .iter()
                .map(|name| TableUse {
                    has_detached_parts: false,
                    name: name.clone(),
                    bytes: 1_000,
                    loading_dependents: vec![],
                })
                .collect(),
            policies: vec![],
            grants: vec![Grant {
                grantee: "publisher".into(),
                own: true,
                access: "ALL".into(),
                database: None,
                table: None,
                column: None,
                revoked: false,
                wildcard: false,
            }],
            same_path: vec![table("db", &ask.candidate)],
            below_target: vec![],
            replicas: names
                .iter()
                .map(|name| ReplicaSet {
                    table: name.clone(),
                    own: format!("r{}", at + 1),
                    total: shape.peers(at).count() as u64,
                    names: shape.peers(at).map(|n| format!("r{}", n + 1)).collect(),
                })
                .collect(),
            limits: Limits {
                drop_bytes_max: 50_000,
                checks_loading: true,
                checks_references: false,
                entry_format: Some(5),
            },
        })
    };
    PreflightAnswer {
        replicas: (0..shape.replicas).filter_map(facts).collect(),
        failures: vec![],
        control_table: table("publication", "publication_authority"),
        backlog: vec![],
    }
}
