//! Servers in memory, in the state that a stored record describes. Real servers cannot take the record's hosts, ports and DDL
//! entries; the suite `upgrade` covers them with records that the released operator writes on the spot.

use super::fake_catalog::{FakeCatalog, catalog_port};
use publication_protocol::admission::preflight::{
    Grant, Limits, PreflightAnswer, PreflightAsk, ReplicaFacts, ReplicaSet, TableUse,
};
use publication_protocol::authority::control_table::ControlTableSeen;
use publication_protocol::authority::local::{LocalOutcome, LocalPermit};
use publication_protocol::authority::read::AuthorityRead;
use publication_protocol::authority::refusal::Refusal;
use publication_protocol::authority::{DispatchPermit, Mutation, MutationAnswer, MutationOutcome, Now};
use publication_protocol::driver::ports::{ControlTable, Ddl, Environment, Order, Owners, SendOutcome};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::{GenerationIdentity, TableFact};
use publication_protocol::observation::inventory::{ClusterRow, Replica};
use publication_protocol::observation::queue::{ExceptionText, QueueRow};
use publication_protocol::observation::replicas::{Health, ReplicaAnswer, ReplicasAnswer, ReplicasAsk};
use publication_protocol::record::{Owner, Payload, StoredRecord, VersionedRow};
use publication_protocol::sql::parse::{Ddl as Kind, Statement, TableName};
use publication_protocol::types::identity::{CorrelationToken, Random, RootId, ServerUuid};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

pub type Tables = BTreeMap<String, GenerationIdentity>;

pub struct State {
    /// By replica, in the order of the inventory.
    pub tables: Vec<Tables>,
    /// The stored record, and each version that was written after it.
    pub rows: Vec<VersionedRow>,
    /// What today's driver sent.
    pub sent: Vec<Kind>,
    queue: Vec<QueueRow>,
    ticks: u64,
}

pub struct Servers {
    stored: Payload,
    state: Mutex<State>,
}

impl Servers {
    /// Every statement of the record has run, except on a replica where its stored result is an error.
    pub fn of(current: &StoredRecord) -> Self {
        let stored = current.record.payload.clone();
        let old = stored.predecessor.clone().map(|old| (stored.names.target.clone(), old));
        let tables =
            old.into_iter().chain([(stored.names.candidate.clone(), stored.desired.clone())]).collect();
        let state = State {
            tables: vec![tables; stored.inventory.replicas.len()],
            rows: vec![VersionedRow { row: current.record.encode(), version: current.version }],
            sent: Vec::new(),
            queue: Vec::new(),
            ticks: 0,
        };
        let servers = Self { stored, state: Mutex::new(state) };
        for dispatch in &current.record.payload.dispatches {
            let entry = dispatch.entry.as_ref().map(|bound| bound.entry.clone());
            let codes = dispatch.receipt.as_ref().map(|receipt| receipt.codes.clone()).unwrap_or_default();
            servers.run(&dispatch.token, &current.record.statement(dispatch), entry, &codes);
            // The entry also names the replicas that a Rebound has removed since.
            let is_gone =
                |host: &&String| servers.replicas().iter().all(|replica| replica.endpoint() != **host);
            for gone in dispatch.hosts.iter().flatten().filter(is_gone) {
                let (host, port) = gone.split_once(':').unwrap();
                let mut state = servers.state();
                let row = state.queue.last().unwrap().clone();
                state.queue.push(QueueRow { host: Some(host.into()), port: port.parse().ok(), ..row });
            }
        }
        servers
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn replicas(&self) -> &[Replica] {
        &self.stored.inventory.replicas
    }

    fn run(
        &self,
        token: &CorrelationToken,
        statement: &Statement,
        entry: Option<String>,
        codes: &BTreeMap<ServerUuid, u32>,
    ) {
        let mut state = self.state();
        let entry = entry.unwrap_or_else(|| format!("query-9{:09}", state.queue.len()));
        for (at, replica) in self.replicas().iter().enumerate() {
            let code = codes.get(&replica.server_uuid).copied().unwrap_or(0);
            if code == 0 {
                apply(&mut state.tables[at], &statement.ddl);
            }
            state.queue.push(QueueRow {
                entry: entry.clone(),
                token: token.as_str().to_owned(),
                cluster: statement.cluster.clone(),
                query: printed(statement),
                host: Some(replica.host.clone()),
                port: Some(replica.port),
                status: Some("Finished".into()),
                exception_code: Some(code.into()),
                exception_text: if code == 0 { ExceptionText::Empty } else { ExceptionText::Some },
            });
        }
    }
}

fn apply(tables: &mut Tables, ddl: &Kind) {
    let mut take = |name: &TableName| tables.remove(&name.table).unwrap();
    let moved = match ddl {
        Kind::Exchange { target, candidate } => vec![(candidate, take(target)), (target, take(candidate))],
        Kind::Rename { from, to } => vec![(to, take(from))],
        Kind::DropIfExists { table } => {
            take(table);
            Vec::new()
        }
        Kind::CreateIfNotExists { .. } => panic!("a publication creates nothing"),
    };
    tables.extend(moved.into_iter().map(|(name, generation)| (name.table.clone(), generation)));
}

/// The text that the server stored. The record holds its digest.
fn printed(statement: &Statement) -> String {
    let name = |name: &TableName| match name.table.is_ascii() {
        true => format!("{}.{}", name.database, name.table),
        false => format!("{}.`{}`", name.database, name.table),
    };
    let text = match &statement.ddl {
        Kind::Exchange { target, candidate } => {
            format!("EXCHANGE TABLES {} AND {}", name(target), name(candidate))
        }
        Kind::Rename { from, to } => format!("RENAME TABLE {} TO {}", name(from), name(to)),
        Kind::DropIfExists { table } => format!("DROP TABLE IF EXISTS {}", name(table)),
        Kind::CreateIfNotExists { .. } => panic!("a publication creates nothing"),
    };
    format!("{text} ON CLUSTER {}", statement.cluster)
}

impl ControlTable for Servers {
    async fn read_all(&self, key: &str) -> AuthorityRead {
        let row = self.state().rows.last().filter(|last| last.row.target_key == key).cloned();
        let seen = ControlTableSeen::of("publication", self.stored.root, &self.stored.inventory);
        let servers = || self.replicas().iter().map(|replica| replica.server_uuid.clone());
        AuthorityRead {
            rows: servers().map(|server| (server, row.clone())).collect(),
            control_tables: servers().map(|server| (server, seen.clone())).collect(),
            failures: Vec::new(),
        }
    }

    async fn read_exact(&self, server: &ServerUuid, _: &str) -> Option<(ServerUuid, Option<VersionedRow>)> {
        Some((server.clone(), self.state().rows.last().cloned()))
    }

    async fn mutate(&self, _: &ServerUuid, mutation: &Mutation) -> MutationAnswer {
        let Mutation::Update { row, expected } = mutation else { panic!("the record exists") };
        let mut state = self.state();
        assert_eq!(Some(expected.version), state.rows.last().map(|last| last.version));
        state.rows.push(VersionedRow { row: row.clone(), version: expected.version + 1 });
        MutationAnswer { outcome: MutationOutcome::Acknowledged, transport_calls: 1 }
    }
}

impl FakeCatalog for Servers {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        let replicas = self.replicas().len() as u64;
        let healthy = Health {
            active_replicas: replicas,
            total_replicas: replicas,
            log_pointer: 1,
            ..Health::default()
        };
        let answer = |(replica, tables): (&Replica, &Tables)| {
            let row = |other: &Replica| ClusterRow {
                shard: other.shard,
                replica: other.number,
                host: other.host.clone(),
                port: other.port,
                is_local: other == replica,
                internal_replication: Some(true),
            };
            let fact = |name: &String| match tables.get(name).cloned() {
                Some(identity) => TableFact::Generation {
                    identity,
                    replica_name: replica.endpoint(),
                    path_macros: Vec::new(),
                },
                None => TableFact::Absent,
            };
            let has = |name: &Option<String>| name.as_ref().is_some_and(|name| tables.contains_key(name));
            ReplicaAnswer {
                server_uuid: replica.server_uuid.clone(),
                server_version: "25.8".into(),
                view: self.replicas().iter().map(row).collect(),
                database_engine: Some("Atomic".into()),
                tables: ask.names.iter().map(|name| (name.clone(), fact(name))).collect(),
                health: has(&ask.health_of).then(|| healthy.clone()),
                count: has(&ask.count_of).then_some(self.stored.row_count),
            }
        };
        let servers = self.replicas().iter().zip(&self.state().tables).map(answer).collect();
        ReplicasAnswer { replicas: servers, failures: Vec::new() }
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        let names = [&ask.target, &ask.candidate];
        let replicas = |replica: &Replica, table: &String| ReplicaSet {
            table: table.clone(),
            own: replica.endpoint(),
            total: self.replicas().len() as u64,
            names: self.replicas().iter().map(Replica::endpoint).collect(),
        };
        let all = Grant {
            grantee: "publisher".into(),
            own: true,
            access: "ALL".into(),
            database: None,
            table: None,
            column: None,
            revoked: false,
            wildcard: false,
        };
        let facts = |replica: &Replica| ReplicaFacts {
            server_uuid: replica.server_uuid.clone(),
            server_version: "25.8".into(),
            definitions: Vec::new(),
            configured: Vec::new(),
            tables: names
                .map(|name| TableUse {
                    has_detached_parts: false,
                    name: name.clone(),
                    bytes: 1,
                    loading_dependents: vec![],
                })
                .into(),
            policies: Vec::new(),
            grants: vec![all.clone()],
            same_path: vec![TableName {
                database: self.stored.names.database.clone(),
                table: ask.candidate.clone(),
            }],
            below_target: Vec::new(),
            replicas: names.map(|name| replicas(replica, name)).into(),
            limits: Limits {
                drop_bytes_max: 50_000,
                checks_loading: true,
                checks_references: false,
                entry_format: Some(5),
            },
        };
        PreflightAnswer {
            replicas: self.replicas().iter().map(facts).collect(),
            failures: Vec::new(),
            control_table: TableName {
                database: "publication".into(),
                table: "publication_authority".into(),
            },
            backlog: Vec::new(),
        }
    }
}

catalog_port!(Servers);

impl Ddl for Servers {
    async fn send(&self, permit: DispatchPermit, order: &Order) -> (SendOutcome, Option<Refusal>) {
        self.run(permit.token(), &order.statement, None, &BTreeMap::new());
        self.state().sent.push(order.statement.ddl.clone());
        (SendOutcome::Answered, None)
    }

    async fn scan(&self, _: &str, tokens: &[CorrelationToken]) -> Result<Vec<QueueRow>, ReadFailure> {
        let is_asked = |row: &&QueueRow| tokens.iter().any(|token| token.as_str() == row.token);
        Ok(self.state().queue.iter().filter(is_asked).cloned().collect())
    }

    async fn backlog(&self, _: &str) -> Result<Vec<Backlog>, ReadFailure> {
        Ok(Vec::new())
    }

    async fn scan_on(
        &self,
        _: &ServerUuid,
        _: &str,
        _: &[CorrelationToken],
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        Err(ReadFailure::Unavailable)
    }

    async fn send_local(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        vec![LocalOutcome::NotSent; permits.len()]
    }
}

impl Owners for Servers {
    async fn witness(&self, _: RootId, _: u64) -> bool {
        true
    }

    async fn owner_gone(&self, _: &Owner) -> Option<bool> {
        Some(false)
    }
}

impl Environment for Servers {
    fn now(&self) -> Now {
        let ticks = self.state().ticks;
        Now { boot_ms: ticks, wall_ms: self.stored.updated_ms + ticks }
    }

    fn random(&self) -> Random {
        let mut state = self.state();
        state.ticks += 1;
        Random([state.ticks as u8; 32])
    }
}
