//! The ports of a rebuild and of its publication. Each call gives way, so a pass can be interleaved or dropped there.

use super::copies::{adapt_preflight, adapt_replicas, adapt_table};
use super::queries::Query;
use super::servers::{Servers, number_of};
use super::table::{Replica, hash};
use super::task::{DISTRIBUTED, FEEDER, SOURCE, Task, VIEW, distributed, shard_of_server};
use crate::support::build::{self, NEW, OLD, TARGET};
use crate::support::facts::table;
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::ports::{Worker, give_way};
use crate::support::world::{Fault, Inner};
use publication_protocol::admission::activity::{ActivityAnswer, ReplicaActivity, RunningQuery};
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::distribution::{Layout, LayoutAnswer, LayoutAsk};
use publication_protocol::admission::preflight::{Grant, PreflightAnswer, PreflightAsk};
use publication_protocol::authority::Now;
use publication_protocol::authority::local::{LocalOutcome, SyncAsk};
use publication_protocol::driver::ports::{ControlTable, Environment};
use publication_protocol::driver::rebuild::View;
use publication_protocol::driver::rebuild::port::{
    Change, Description, Dictionary, Effort, Logged, Merges, Order, Process, Queries, QueryLog, RollupAsk,
    RollupRows, Rows, Statement, Statements, Tables, Workloads,
};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::mutation::Mutation;
use publication_protocol::observation::parts::{Part, PartFacts, Parts};
use publication_protocol::observation::rebuild::{Both, Server, SnapshotRequest, Table, TableSnapshot};
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::observation::unread::read_failure;
use publication_protocol::rebuild::candidate::redesign::clue::Clue;
use publication_protocol::rebuild::comparison::identity::Scan;
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::rollup::{Mismatch, Mismatches, Question, Sample, Scope};
use publication_protocol::rebuild::space::storage::Storage;
use publication_protocol::rebuild::table::side::Structure;
use publication_protocol::rebuild::variants::replicate::readers::Configuration;
use publication_protocol::rebuild::writers::query_log::{RefusedInserts, Seen, Writer};
use publication_protocol::rebuild::writers::refresh::Refresh;
use publication_protocol::rebuild::writers::workload::{Occupant, Scheduler, Traffic};
use publication_protocol::record::VersionedRow;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::column::Column;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{Names, Random, ServerUuid};
use publication_protocol::types::server_error::{ALL_CONNECTION_TRIES_FAILED, QueryError};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// Section K leaves out an ALTER that arrives later than this after its permit has expired.
const ALTER_LATE_MS_MAX: u64 = 1_900;

#[derive(Clone)]
pub struct Ports {
    pub worker: Worker,
    pub task: Task,
    pub servers: Arc<Mutex<Servers>>,
    /// The column of the partition key becomes a float, so only the whole table can be copied again.
    pub retyped: bool,
    /// The tables have a TTL, so their versions have no row count. No row is old enough for it.
    pub expiring: bool,
}

impl Ports {
    pub fn with<T>(&self, effect: impl FnOnce(&mut Inner, &mut Servers) -> T) -> T {
        effect(&mut self.worker.world.lock(), &mut self.servers.lock().unwrap())
    }

    /// None if the server is down.
    pub async fn on<T>(
        &self,
        server: &ServerUuid,
        effect: impl FnOnce(&mut Inner, &mut Servers, usize) -> T + Send,
    ) -> Option<T> {
        give_way().await;
        let at = (0..self.task.servers()).find(|at| uuid(*at) == *server).unwrap();
        self.with(|world, servers| world.replicas[at].up.then(|| effect(world, servers, at)))
    }

    /// The servers answer at different times.
    async fn on_each<T: Send>(
        &self,
        read: impl Fn(&Inner, &Servers, usize) -> T + Sync,
    ) -> (Vec<T>, Vec<(String, ReadFailure)>) {
        let (mut answers, mut failures) = (Vec::new(), Vec::new());
        for at in 0..self.task.servers() {
            match self.on(&uuid(at), |world, servers, at| read(world, servers, at)).await {
                Some(answer) => answers.push(answer),
                None => failures.push((label(at), ReadFailure::Unavailable)),
            }
        }
        (answers, failures)
    }

    async fn send_one(&self, order: &Order) -> LocalOutcome {
        let arrive = |world: &mut Inner, servers: &mut Servers, at: usize| {
            let mut fault = None;
            world.watched(|watch, _| fault = watch.fault(0, "statement", self.task.servers()));
            match fault {
                _ if world.now.boot_ms > order.by_ms => LocalOutcome::NotSent,
                None => servers.execute(world, at, order),
                Some(Fault::LostBefore) => LocalOutcome::Unknown,
                Some(fault) => {
                    let due_ms = world.now.boot_ms + if let Fault::Delayed(ms) = fault { ms } else { 0 };
                    let is_alter = matches!(
                        order.statement,
                        Statement::Set { .. }
                            | Statement::Reset { .. }
                            | Statement::Workload(_)
                            | Statement::ModifyQuery { .. }
                            | Statement::Link { .. }
                            | Statement::Create(_)
                    );
                    let latest_ms = if is_alter { order.by_ms + ALTER_LATE_MS_MAX } else { u64::MAX };
                    servers.late.push((due_ms.min(latest_ms), at, order.clone()));
                    LocalOutcome::Unknown
                }
            }
        };
        let outcome = self.on(&order.server, arrive).await.unwrap_or(LocalOutcome::NotSent);
        let go_on = |_: &mut Inner, servers: &mut Servers, _| match servers.copies.get(&order.query_id) {
            None => Some(LocalOutcome::Unknown),
            Some(copy) if copy.has_failed => Some(LocalOutcome::Failed(ALL_CONNECTION_TRIES_FAILED)),
            Some(_) => (!servers.copy_on(&order.query_id)).then_some(LocalOutcome::Done),
        };
        if outcome != LocalOutcome::Done
            || !matches!(order.statement, Statement::Rows { change: Change::Copy { .. }, .. })
        {
            return outcome;
        }
        loop {
            if let Some(end) = self.on(&order.server, go_on).await.unwrap_or(Some(LocalOutcome::Unknown)) {
                return end;
            }
        }
    }
}

fn columns(type_of_day: &str) -> Vec<Column> {
    let column = |name: &str, data_type: &str| Column {
        name: name.into(),
        data_type: data_type.into(),
        ..Column::default()
    };
    vec![column("id", "UInt64"), column("day", type_of_day)]
}

fn uuid(at: usize) -> ServerUuid {
    build::server(at as u32 + 1)
}

fn label(at: usize) -> String {
    format!("h{}:8123", at + 1)
}

fn shown((name, number): (&str, u64), shard: usize, ttl: &str, replica: &Replica, with_parts: bool) -> Table {
    let settings = replica.settings.iter().map(|(mark, value)| format!(", {} = {value}", mark.setting()));
    let engine_full = format!(
        "ReplicatedMergeTree('/{shard}/{number}', 'r') ORDER BY id {ttl}SETTINGS index_granularity = 8{}",
        String::from_iter(settings)
    );
    let quoted = if name.starts_with('.') { &format!("`{name}`") } else { name };
    let mut shown = Table {
        uuid: number.to_string(),
        engine: "ReplicatedMergeTree".into(),
        create_query: format!("CREATE TABLE db.{quoted} (`id` UInt64) ENGINE = {engine_full}"),
        engine_full,
        keeper_path: Some(format!("/{shard}/{number}")),
        parts: Parts { mutating: replica.is_mutating(), ..Parts::default() },
        name: table("db", name),
        ..Table::default()
    };
    for part in replica.parts.iter().filter(|_| with_parts) {
        let (min_block, max_block) = part.blocks;
        let rows = part.rows.len() as u64;
        let listed = PartFacts {
            name: part.name(),
            partition: part.partition.to_string(),
            min_block,
            max_block,
            rows,
            bytes: rows * 8,
            checksum: hash(&part.rows),
            ..PartFacts::default()
        };
        shown.parts.add(listed, part.mutation.max(min_block));
    }
    shown
}

impl Environment for Ports {
    fn now(&self) -> Now {
        self.worker.now()
    }

    fn random(&self) -> Random {
        self.worker.random()
    }
}

impl FakeCatalog for Ports {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        adapt_replicas(self.task, self.worker.replicas(ask).await)
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        let answer = self.worker.preflight(ask).await;
        self.with(|world, _| adapt_preflight(self.task, world, answer))
    }

    async fn activity(&self) -> ActivityAnswer {
        let read = |_: &Inner, servers: &Servers, at: usize| {
            let mut its = ReplicaActivity::idle(uuid(at));
            for insert in servers.clients.inserts.iter().filter(|insert| insert.at == at) {
                let head = format!("INSERT INTO db.{} VALUES", insert.into);
                its.queries.push(RunningQuery { id: insert.id.to_string(), head, ..RunningQuery::default() });
            }
            its.forwarders = self.task.forwarders();
            its.triggers.push((table("db", FEEDER), table("db", VIEW)));
            for (name, view) in &servers.clients.views[at] {
                its.forwarders.push(view.forwarder(name));
                its.triggers.extend((name != VIEW).then(|| (table("db", FEEDER), table("db", name))));
            }
            its.holding.extend(
                servers.clients.queued.iter().any(|it| it.at == at).then(|| table("db", DISTRIBUTED)),
            );
            its
        };
        let (replicas, failures) = self.on_each(read).await;
        ActivityAnswer { replicas, failures }
    }

    async fn layouts(&self, _: &LayoutAsk) -> LayoutAnswer {
        let (mut answer, mut layout, own) = (LayoutAnswer::default(), Layout::default(), distributed());
        layout.tables.insert(own.name.table, (own.uuid, own.create_query));
        layout.weights = [(1, 1), (2, 1)].into();
        let (replicas, failures) = self.on_each(|_, _, at| (uuid(at), layout.clone())).await;
        (answer.replicas, answer.failures) = (replicas.into_iter().collect(), failures);
        answer
    }

    async fn snapshot(&self, ask: &SnapshotRequest) -> TableSnapshot {
        let ttl = if self.expiring { "TTL toDateTime(id) " } else { "" };
        let read = |world: &Inner, servers: &Servers, at: usize| {
            let is_source = |name: &String| ask.sources.iter().any(|it| it.table == *name);
            let is_asked = |name: &String| {
                name.starts_with(TARGET) || is_source(name) || ask.others.iter().any(|it| it.table == *name)
            };
            let stored =
                world.replicas[at].tables.iter().filter(|(name, _)| is_asked(name)).map(|(name, &number)| {
                    let with_parts = ask.parts_of.contains(name) || is_source(name);
                    let replica = servers.tables.replica(number, at);
                    let mut table = shown((name, number), shard_of_server(at), ttl, replica, with_parts);
                    let stored = servers.tables.get(number, at);
                    let elements = format!("UInt64{}", stored.index);
                    table.create_query = table.create_query.replace("UInt64", &elements) + stored.comment;
                    adapt_table(self.task, number, at, &mut table);
                    table.uuid = servers.created_uuid.clone().filter(|_| number == NEW).unwrap_or(table.uuid);
                    table
                });
            let mut passing = self.task.passing_tables();
            if let Some(query) = servers.clients.queries.get(&at) {
                let (start, _) = passing[0].create_query.split_once("SELECT").unwrap();
                passing[0].create_query = format!("{start}{query}");
            }
            passing.extend(servers.clients.views[at].iter().map(|(name, view)| view.shown(name)));
            let tables = stored.chain(passing.into_iter().filter(|it| is_asked(&it.name.table)));
            let running =
                servers.copies.iter().filter(|(_, copy)| copy.runs_on(at)).map(|(id, _)| (id.clone(), 0));
            Server {
                uuid: uuid(at),
                label: label(at),
                version: "25.8".into(),
                now_ms: world.now.wall_ms,
                tables: tables.collect(),
                running: running.collect(),
            }
        };
        let (servers, failures) = self.on_each(read).await;
        TableSnapshot { servers, failures }
    }

    async fn sync(&self, asks: &[SyncAsk]) -> Vec<LocalOutcome> {
        let mut outcomes = Vec::new();
        for ask in asks {
            let sync = |world: &mut Inner, servers: &mut Servers, at: usize| {
                let number = world.replicas[at].tables.get(&ask.table.table);
                number.map_or(LocalOutcome::Failed(60), |number| {
                    // An operator that has hung during the swap finds the plain copy under the candidate's name.
                    if self.task.is_plain(*number) {
                        let is_swapped = world.replicas[at].tables[TARGET] != *number;
                        assert!(is_swapped, "a plain table has no replica to sync");
                        return LocalOutcome::Failed(36);
                    }
                    servers.tables.replica_mut(*number, at).sync();
                    LocalOutcome::Done
                })
            };
            outcomes.push(self.on(&ask.server, sync).await.unwrap_or(LocalOutcome::NotSent));
        }
        outcomes
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.worker.creations(database, names).await
    }
}

catalog_port!(Ports);

impl Process for Ports {
    async fn sleep(&self, ms: u64) {
        let until_ms = self.now().boot_ms + ms;
        while self.now().boot_ms < until_ms {
            give_way().await;
        }
    }

    async fn wait_for_the_publication(&self) {
        self.sleep(80).await;
    }

    fn announce(&self, _: &View) {}

    fn shows_the_pause(&self) -> bool {
        true
    }

    fn is_interrupted(&self) -> bool {
        false
    }
}

impl Tables for Ports {
    fn catalog(&self) -> &(impl publication_protocol::driver::ports::Catalog + Sync) {
        self
    }

    async fn describe(&self, _: &Names, others: &[TableName]) -> Result<Description, Finding> {
        let structure = |data_type: &str| Structure {
            columns: columns(data_type),
            partition_key: "day".into(),
            ..Structure::default()
        };
        let structures =
            Both { old: "UInt8", new: if self.retyped { "Float64" } else { "UInt8" } }.map(structure);
        Ok(Description {
            structures,
            others: vec![structure("UInt8"); others.len()],
            ..Description::default()
        })
    }

    async fn storage(&self, _: &Names) -> Result<BTreeMap<ServerUuid, Storage>, Finding> {
        Ok(BTreeMap::new())
    }

    async fn dictionary(&self, _: &ServerUuid, name: &TableName) -> Result<Option<Dictionary>, Finding> {
        panic!("no expression reads {name:?}")
    }

    async fn has_table_setting(&self, _: &str) -> bool {
        false
    }

    async fn configurations(&self) -> Result<BTreeMap<ServerUuid, Configuration>, Finding> {
        let (all, failures) = self.on_each(|_, _, at| (uuid(at), Configuration::default())).await;
        failures
            .first()
            .map_or(Ok(all.into_iter().collect()), |(label, failure)| Err(read_failure(label, *failure)))
    }

    async fn filtered(&self, tables: &[TableName]) -> Result<Option<TableName>, Finding> {
        panic!("no view joins {tables:?}")
    }

    async fn parts(&self, _: &ServerUuid, table: &TableName, _: &[&str]) -> Result<Vec<Part>, Finding> {
        panic!("the comparison covers every row of {table:?}")
    }

    /// Only a rest lets the candidate merge, and no simulated table has enough parts for one.
    async fn merging_parts(&self, _: &ServerUuid, _: &TableName) -> Result<BTreeMap<String, usize>, Finding> {
        Ok(BTreeMap::new())
    }

    async fn unstored_columns(
        &self,
        _: &ServerUuid,
        _: &TableName,
        columns: &[&str],
    ) -> Result<Vec<String>, Finding> {
        panic!("{columns:?} have no default")
    }

    async fn finished_mutations(&self, server: &ServerUuid, _: &TableName) -> Result<Vec<Mutation>, Finding> {
        let found = self.on(server, |_, servers, at| servers.tables.replica(OLD, at).finished.clone()).await;
        found.ok_or_else(|| read_failure("h1", ReadFailure::Unavailable))
    }

    async fn uncommitted(
        &self,
        paths: &[(ServerUuid, String)],
    ) -> Result<Vec<BTreeMap<String, u64>>, Finding> {
        let mut all = Vec::new();
        for (server, path) in paths {
            let lowest = |_: &mut Inner, servers: &mut Servers, at| {
                let (_, number) = path.rsplit_once('/').unwrap();
                let held = servers.tables.on(number.parse().unwrap(), at).uncommitted.iter().rev();
                held.map(|(partition, block)| (partition.to_string(), *block)).collect()
            };
            all.push(
                self.on(server, lowest).await.ok_or_else(|| read_failure("h1", ReadFailure::Unavailable))?,
            );
        }
        Ok(all)
    }

    async fn paused_tables(&self) -> Result<BTreeSet<TableName>, Finding> {
        Ok(BTreeSet::new())
    }

    async fn has_backlog(&self) -> Result<bool, Finding> {
        Ok(self.with(|world, _| !world.unfinished().is_empty()))
    }

    async fn refreshes(&self, views: &[TableName]) -> Result<Vec<Refresh>, Finding> {
        panic!("{views:?} are not refreshable")
    }

    async fn grants(&self, _: &ServerUuid, _: Option<&str>) -> Result<Vec<Grant>, Finding> {
        let (grantee, access) = ("operator".into(), "ALL".into());
        Ok(vec![Grant {
            grantee,
            own: true,
            access,
            database: None,
            table: None,
            column: None,
            revoked: false,
            wildcard: false,
        }])
    }

    async fn mentions(&self, _: &[TableName]) -> Result<Vec<String>, Finding> {
        Ok(Vec::new())
    }

    async fn merges(&self, tables: &[TableName]) -> Result<Merges, Finding> {
        let mut all = Merges::new();
        self.with(|world, servers| {
            for at in 0..self.task.servers() {
                for number in tables.iter().flat_map(|name| number_of(world, at, name)) {
                    all.extend(
                        servers
                            .tables
                            .replica(number, at)
                            .merges()
                            .map(|part| (uuid(at), format!("{number}/{part}"))),
                    );
                }
            }
        });
        Ok(all)
    }
}

impl QueryLog for Ports {
    async fn flush_logs(&self) -> Vec<(String, LocalOutcome)> {
        Vec::new()
    }

    async fn logs_queries(&self, _: u64) -> Result<bool, Finding> {
        Ok(true)
    }

    async fn writers(&self, _: &[TableName], _: u64, _: Option<u64>) -> Result<Vec<(Writer, Seen)>, Finding> {
        Ok(Vec::new())
    }

    async fn refused_inserts(&self, _: u64, _: Option<&str>) -> Result<Vec<RefusedInserts>, Finding> {
        Ok(Vec::new())
    }

    /// Two plain tables must not depend on the log.
    async fn hidden_changes(&self, _: &Names, _: u64) -> Result<Vec<Logged>, Finding> {
        Ok(Vec::new())
    }

    async fn policies_changed(&self, tables: &[TableName], _: u64) -> Result<bool, Finding> {
        panic!("no view joins {tables:?}")
    }

    /// The simulated tables are older than the log.
    async fn logged_creation(&self, _: &TableName) -> Result<Option<u64>, Finding> {
        Ok(None)
    }

    async fn rollup_altered(
        &self,
        target: &TableName,
        _: &[TableName],
        _: &[TableName],
        _: u64,
    ) -> Result<bool, Finding> {
        panic!("no log has the creation of {target:?}")
    }

    async fn readers_of_all_replicas(&self, _: &Names, _: u64) -> Result<BTreeSet<String>, Finding> {
        Ok(BTreeSet::new())
    }
}

impl Rows for Ports {
    fn queries<'a>(&'a self, method: &'a Method, server: &'a ServerUuid, _: Effort) -> impl Queries + 'a {
        Query { ports: self, method, server }
    }

    async fn output(&self, _: &ServerUuid, _: &str) -> Result<Vec<Column>, QueryError> {
        Ok(columns("UInt8"))
    }

    fn clue(&self) -> Option<Clue> {
        None
    }

    fn listing(&self, _: &Method, _: &Scan) -> Option<String> {
        None
    }
}

/// Each id is a key.
impl RollupRows for Ports {
    async fn rollup(&self, _: &ServerUuid, _: &Scope, _: &RollupAsk) -> Result<Vec<String>, QueryError> {
        Ok(Vec::new())
    }

    async fn mismatches(
        &self,
        server: &ServerUuid,
        _: &Scope,
        _: &Question,
    ) -> Result<Vec<Mismatches>, QueryError> {
        let read = |_: &mut Inner, servers: &mut Servers, at: usize| {
            let [stored, source] =
                [OLD, SOURCE].map(|table| BTreeSet::from_iter(servers.tables.replica(table, at).ids(None)));
            let sample = |id: &u64| Sample { key_hash: *id, values_hash: 0, key: String::new() };
            let samples = Vec::from_iter(stored.difference(&source).map(sample));
            let (partition, keys) = ("0".to_owned(), samples.len() as u64);
            Vec::from_iter((keys > 0).then_some(Mismatches {
                partition,
                kind: Mismatch::OnlyStored,
                keys,
                samples,
            }))
        };
        self.on(server, read).await.ok_or(QueryError::NoAnswer)
    }
}

impl Workloads for Ports {
    async fn schedulers(&self) -> Result<Vec<Scheduler>, Finding> {
        let (all, failures) = self.on_each(|_, servers, at| servers.workloads[at].scheduler()).await;
        failures.first().map_or(Ok(all), |(label, failure)| Err(read_failure(label, *failure)))
    }

    async fn traffic(&self, server: &ServerUuid, _: &str) -> Result<Traffic, Finding> {
        let read = |_: &mut Inner, servers: &mut Servers, at: usize| {
            let own = servers.clients.inserts.iter().filter(|it| it.at == at);
            servers.workloads[at]
                .traffic(own.map(|it| Occupant { id: it.id.to_string(), ..Occupant::default() }).collect())
        };
        self.on(server, read).await.ok_or_else(|| read_failure("h1", ReadFailure::Unavailable))
    }

    async fn enter_workload(&self, server: &ServerUuid, _: &str) -> LocalOutcome {
        loop {
            match self.on(server, |_, servers, at| servers.workloads[at].admit()).await {
                Some(true) => return LocalOutcome::Done,
                Some(false) => {}
                None => return LocalOutcome::Unknown,
            }
        }
    }

    async fn flush_inserts(&self, server: &ServerUuid) -> LocalOutcome {
        self.on(server, |_, _, _| LocalOutcome::Done).await.unwrap_or(LocalOutcome::NotSent)
    }
}

impl Statements for Ports {
    fn control(&self) -> &(impl ControlTable + Sync) {
        &self.worker
    }

    async fn read_on_first(&self, key: &str) -> Option<(ServerUuid, Option<VersionedRow>)> {
        self.worker.read_exact(&uuid(0), key).await
    }

    async fn send(&self, orders: &[Order]) -> Vec<LocalOutcome> {
        let mut outcomes = Vec::new();
        for order in orders {
            outcomes.push(self.send_one(order).await);
        }
        give_way().await;
        outcomes
    }
}
