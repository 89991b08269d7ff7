//! The ports of a rebuild and of its publication. Each call gives way, so a pass can be interleaved or dropped there.

use super::servers::{FEEDER, Servers, hash};
use super::table::{REPLICAS, Replica};
use crate::support::build::{self, OLD, TARGET};
use crate::support::facts::table;
use crate::support::ports::{Worker, give_way};
use crate::support::world::{Fault, Inner};
use publication_protocol::activity::{ActivityAnswer, Forwarder, MemberActivity, RunningQuery};
use publication_protocol::admission::read_failure;
use publication_protocol::authority::Now;
use publication_protocol::authority::local::{LocalOutcome, SyncAsk};
use publication_protocol::finding::Finding;
use publication_protocol::identity::{Names, Random, ServerUuid};
use publication_protocol::ports::{
    Catalog, ControlTable, Environment, MembersAnswer, MembersAsk, ReadFailure,
};
use publication_protocol::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::sqltext::TableName;
use publication_protocol::unstable::rebuild::{
    Background, Both, Change, Column, Comparison, Description, Effort, Logged, Method, Mutation, Order, Part,
    Parts, Past, Question, Reading, RebuildPort, Server, SnapshotRequest, Statement, Structure, Table,
    TableSnapshot, Tally, View, Writer, Writes,
};
use publication_protocol::unstable::server_error::QueryError;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// Section K leaves out an ALTER that arrives later than this after its permit has expired.
const ALTER_LATE_MS_MAX: u64 = 1_900;

#[derive(Clone)]
pub struct Ports {
    pub worker: Worker,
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
    async fn on<T>(
        &self,
        server: &ServerUuid,
        effect: impl FnOnce(&mut Inner, &mut Servers, usize) -> T + Send,
    ) -> Option<T> {
        give_way().await;
        let at = (0..REPLICAS).find(|at| uuid(*at) == *server).unwrap();
        self.with(|world, servers| world.members[at].up.then(|| effect(world, servers, at)))
    }

    /// The servers answer at different times.
    async fn on_each<T: Send>(
        &self,
        read: impl Fn(&Inner, &Servers, usize) -> T + Sync,
    ) -> (Vec<T>, Vec<(String, ReadFailure)>) {
        let (mut answers, mut failures) = (Vec::new(), Vec::new());
        for at in 0..REPLICAS {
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
            world.watched(|watch, _| fault = watch.fault(0, "statement", REPLICAS));
            match fault {
                _ if world.now.boot_ms > order.by_ms => LocalOutcome::NotSent,
                None => servers.execute(world, at, order),
                Some(Fault::LostBefore) => LocalOutcome::Unknown,
                Some(fault) => {
                    let due_ms = world.now.boot_ms + if let Fault::Delayed(ms) = fault { ms } else { 0 };
                    let is_alter = matches!(order.statement, Statement::Set { .. });
                    let latest_ms = if is_alter { order.by_ms + ALTER_LATE_MS_MAX } else { u64::MAX };
                    servers.late.push((due_ms.min(latest_ms), at, order.clone()));
                    LocalOutcome::Unknown
                }
            }
        };
        let outcome = self.on(&order.server, arrive).await.unwrap_or(LocalOutcome::NotSent);
        let go_on = |_: &mut Inner, servers: &mut Servers, _| {
            servers.copies.contains_key(&order.query_id).then(|| servers.copy_on(&order.query_id))
        };
        let mut is_copying = outcome == LocalOutcome::Done
            && matches!(order.statement, Statement::Rows { change: Change::Copy { .. }, .. });
        while is_copying {
            let Some(has_more) = self.on(&order.server, go_on).await.flatten() else {
                return LocalOutcome::Unknown;
            };
            is_copying = has_more;
        }
        outcome
    }
}

fn uuid(at: usize) -> ServerUuid {
    build::server(at as u32 + 1)
}

fn label(at: usize) -> String {
    format!("h{}:8123", at + 1)
}

fn shown((name, number): (&str, u64), ttl: &str, replica: &Replica, with_parts: bool) -> Table {
    let settings = replica.settings.iter().map(|(mark, value)| format!(", {} = {value}", mark.setting()));
    let engine_full = format!(
        "ReplicatedMergeTree('/{number}', 'r') ORDER BY id {ttl}SETTINGS index_granularity = 8{}",
        String::from_iter(settings)
    );
    let mut shown = Table {
        uuid: number.to_string(),
        engine: "ReplicatedMergeTree".into(),
        create_query: format!("CREATE TABLE db.{name} (`id` UInt64) ENGINE = {engine_full}"),
        engine_full,
        keeper_path: Some(format!("/{number}")),
        parts: Parts { mutating: replica.is_mutating(), ..Parts::default() },
        name: table("db", name),
        ..Table::default()
    };
    for part in replica.parts.iter().filter(|_| with_parts) {
        let (min_block, max_block) = part.blocks;
        let rows = part.rows.len() as u64;
        let listed = Part {
            name: part.name(),
            partition: part.partition.to_string(),
            min_block,
            max_block,
            rows,
            bytes: rows * 8,
            checksum: hash(&part.rows),
            ..Part::default()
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

impl Catalog for Ports {
    async fn members(&self, ask: &MembersAsk) -> MembersAnswer {
        self.worker.members(ask).await
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.worker.preflight(ask).await
    }

    async fn activity(&self) -> ActivityAnswer {
        let read = |_: &Inner, servers: &Servers, at: usize| {
            let mut its = MemberActivity::idle(uuid(at));
            for insert in servers.inserts.iter().filter(|insert| insert.at == at) {
                let head = format!("INSERT INTO db.{} VALUES", insert.into);
                its.queries.push(RunningQuery { id: insert.id.to_string(), head, ..RunningQuery::default() });
            }
            let clause = format!("CREATE MATERIALIZED VIEW db.view TO db.{TARGET}");
            its.forwarders.push(Forwarder { name: table("db", "view"), clause });
            its.triggers.push((table("db", FEEDER.0), table("db", "view")));
            its
        };
        let (members, failures) = self.on_each(read).await;
        ActivityAnswer { members, failures }
    }

    async fn snapshot(&self, ask: &SnapshotRequest) -> TableSnapshot {
        let ttl = if self.expiring { "TTL toDateTime(id) " } else { "" };
        let read = |world: &Inner, servers: &Servers, at: usize| {
            let is_asked =
                |name: &String| name.starts_with(TARGET) || ask.others.iter().any(|it| it.table == *name);
            let tables =
                world.members[at].tables.iter().filter(|(name, _)| is_asked(name)).map(|(name, number)| {
                    let its = &servers.tables[number];
                    let mut table =
                        shown((name, *number), ttl, &its.replicas[at], ask.parts_of.contains(name));
                    table.create_query += its.comment;
                    table
                });
            let running =
                servers.copies.iter().filter(|(_, copy)| copy.at == at).map(|(id, _)| (id.clone(), 0));
            Server {
                uuid: uuid(at),
                label: label(at),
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
                let number = world.members[at].tables.get(&ask.table.table);
                number.map_or(LocalOutcome::Failed(60), |number| {
                    servers.table(*number).replicas[at].sync();
                    LocalOutcome::Done
                })
            };
            outcomes.push(self.on(&ask.server, sync).await.unwrap_or(LocalOutcome::NotSent));
        }
        outcomes
    }
}

impl RebuildPort for Ports {
    fn control(&self) -> &(impl ControlTable + Sync) {
        &self.worker
    }

    fn catalog(&self) -> &(impl Catalog + Sync) {
        self
    }

    async fn has_table_setting(&self, _: &str) -> bool {
        false
    }

    async fn output(&self, _: &ServerUuid, query: &str) -> Result<Vec<Column>, QueryError> {
        panic!("only a backfill describes {query}")
    }

    async fn describe(&self, _: &Names, _: &[TableName]) -> Result<Description, Finding> {
        let column = |name: &str, data_type: &str| Column {
            name: name.into(),
            data_type: data_type.into(),
            ..Column::default()
        };
        let structure = |data_type: &str| Structure {
            columns: vec![column("id", "UInt64"), column("day", data_type)],
            partition_key: "day".into(),
            ..Structure::default()
        };
        let structures =
            Both { old: "UInt8", new: if self.retyped { "Float64" } else { "UInt8" } }.map(structure);
        Ok(Description { structures, ..Description::default() })
    }

    async fn flush_logs(&self) -> Vec<(String, LocalOutcome)> {
        Vec::new()
    }

    async fn logs_queries(&self, _: u64) -> Result<bool, Finding> {
        Ok(true)
    }

    /// Two plain tables must not depend on the log.
    async fn hidden_changes(&self, _: &Names, _: u64) -> Result<Vec<Logged>, Finding> {
        Ok(Vec::new())
    }

    async fn logged_creation(&self, _: &ServerUuid, table: &TableName) -> Result<u64, Finding> {
        panic!("only a backfill reads when {table:?} was created")
    }

    async fn finished_mutations(&self, server: &ServerUuid, _: &TableName) -> Result<Vec<Mutation>, Finding> {
        let found = self.on(server, |_, servers, at| servers.table(OLD).replicas[at].finished.clone()).await;
        found.ok_or_else(|| read_failure("h1", ReadFailure::Unavailable))
    }

    async fn writers(&self, _: &[TableName], _: u64, _: Option<u64>) -> Result<Vec<(Writer, u64)>, Finding> {
        Ok(Vec::new())
    }

    async fn past(&self, _: &ServerUuid, view: &TableName, _: &Table, _: &Table) -> Result<Past, Finding> {
        panic!("only a backfill reads the past of {view:?}")
    }

    async fn paused_tables(&self) -> Result<BTreeSet<TableName>, Finding> {
        Ok(BTreeSet::new())
    }

    async fn has_backlog(&self) -> Result<bool, Finding> {
        Ok(self.with(|world, _| !world.unfinished().is_empty()))
    }

    async fn background_writes(&self, _: &Background) -> Result<Writes, Finding> {
        Ok(Writes::new())
    }

    async fn refused_inserts(&self, _: u64) -> Result<Vec<(RunningQuery, u64)>, Finding> {
        Ok(Vec::new())
    }

    async fn uncommitted(
        &self,
        paths: &[(ServerUuid, String)],
    ) -> Result<Vec<BTreeMap<String, u64>>, Finding> {
        let mut all = Vec::new();
        for (server, path) in paths {
            let lowest = |_: &mut Inner, servers: &mut Servers, _| {
                let held = servers.table(path[1..].parse().unwrap()).uncommitted.iter().rev();
                held.map(|(partition, block)| (partition.to_string(), *block)).collect()
            };
            all.push(
                self.on(server, lowest).await.ok_or_else(|| read_failure("h1", ReadFailure::Unavailable))?,
            );
        }
        Ok(all)
    }

    async fn ask(
        &self,
        method: &Method,
        server: &ServerUuid,
        question: Question,
        _: Effort,
    ) -> Result<Vec<Tally>, QueryError> {
        self.on(server, |world, servers, at| servers.answer(world, at, method, &question))
            .await
            .unwrap_or(Err(QueryError::NoAnswer))
    }

    async fn compare(
        &self,
        method: &Method,
        server: &ServerUuid,
        query: Comparison,
        _: Effort,
    ) -> Result<Vec<Reading>, QueryError> {
        let sums = self.on(server, |world, servers, at| servers.sums(world, at, method, &query));
        sums.await.unwrap_or(Err(QueryError::NoAnswer))
    }

    async fn send(&self, orders: &[Order]) -> Vec<LocalOutcome> {
        let mut outcomes = Vec::new();
        for order in orders {
            outcomes.push(self.send_one(order).await);
        }
        give_way().await;
        outcomes
    }

    async fn sleep(&self, ms: u64) {
        let until_ms = self.now().boot_ms + ms;
        while self.now().boot_ms < until_ms {
            give_way().await;
        }
    }

    fn announce(&self, _: &View) {}

    fn shows_the_pause(&self) -> bool {
        true
    }

    fn is_interrupted(&self) -> bool {
        false
    }
}
