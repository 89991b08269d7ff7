//! Partitions behind the world's tables, and a network that loses, delays and cuts statements for single servers.

use crate::support::build::{self, NEW, OLD, TARGET};
use crate::support::facts::granted;
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::ports::Worker;
use crate::support::world::{Fault, Inner, Watch, World};
use publication_protocol::admission::activity::ActivityAnswer;
use publication_protocol::admission::preflight::rights::Right;
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::authority::local::{LocalOutcome, LocalPermit, SyncAsk};
use publication_protocol::authority::refusal::Refusal;
use publication_protocol::authority::{DispatchPermit, Mutation};
use publication_protocol::driver::ports::{Ddl, Order, Processes, SendOutcome};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::generation::TableFact;
use publication_protocol::observation::partitions::{
    PartedTable, PartitionAnswer, PartitionAsk, Parts, ReplicaPartitions, TableLog,
};
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::record::VersionedRow;
use publication_protocol::sql::local::Local;
use publication_protocol::sql::parse;
use publication_protocol::sql::parse::Statement;
use publication_protocol::types::identity::{CorrelationToken, ServerUuid};
use publication_protocol::types::phase::Phase;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

pub const SOURCE: &str = "t__part_1";

/// What becomes of one statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    Done,
    AnswerLost,
    Lost,
    /// It reaches the server only at [`Servers::deliver`].
    Late,
    /// It has found its tables, and takes effect at [`Servers::finish`].
    Running,
    /// It replaces one partition, and then fails.
    Half,
    Refused,
    /// For lack of a grant.
    Denied,
    /// For a reason that does not pass.
    Invalid,
}

/// One table in one shard. A part has a block number and one row.
#[derive(Debug, Clone, Default)]
pub struct Table {
    partitions: BTreeMap<String, Vec<(i64, &'static str)>>,
    blocks: i64,
    /// For each entry, the partition and the source of a replacement.
    log: Vec<Option<(String, String)>>,
    trimmed: usize,
}

impl Table {
    fn insert(&mut self, id: &str, row: &'static str) {
        self.blocks += 1;
        self.partitions.entry(id.to_owned()).or_default().push((self.blocks, row));
        self.log.push(None);
    }

    fn shown(&self, wanted: impl Fn(&String) -> bool) -> PartedTable {
        let mut table = PartedTable::default();
        table.engine = "ReplicatedMergeTree".into();
        for (id, held) in self.partitions.iter().filter(|(id, held)| wanted(id) && !held.is_empty()) {
            let mut parts = Parts::default();
            (parts.rows, parts.lowest, parts.highest) =
                (held.len() as u64, held[0].0, held[held.len() - 1].0);
            table.partitions.insert(id.clone(), parts);
        }
        table
    }
}

/// A REPLACE that has found its tables.
#[derive(Debug, Clone)]
struct Replace {
    replica: usize,
    into: u64,
    from: (u64, String),
    partitions: Vec<String>,
}

#[derive(Default)]
pub struct State {
    /// By generation and shard.
    tables: BTreeMap<(u64, usize), Table>,
    /// By generation and replica: what a replica that has stopped fetching still shows.
    pub stale: BTreeMap<(u64, usize), Table>,
    /// For the next REPLACE statements, or with `any_statement` for the next statements.
    pub fates: VecDeque<Fate>,
    pub any_statement: bool,
    late: Vec<(usize, Local)>,
    running: Vec<Replace>,
    /// How often each partition of the target was replaced, by shard.
    pub replaced: BTreeMap<(usize, String), u32>,
    pub ungranted: bool,
    /// No sync succeeds once a partition of the target has been replaced.
    pub lags_after_a_replace: bool,
    /// Every partition of the target has an unfinished mutation.
    pub mutating: bool,
    /// The tables show a plain engine, and the target's first part is still on disk.
    pub keeps_old_parts: bool,
    /// So many reads after the commit catch the first replica in a statement, and find no target there.
    pub torn_reads: u32,
    twins: u64,
    last_twin: (String, u64),
}

#[derive(Clone)]
pub struct Servers {
    pub world: World,
    pub shards: usize,
    state: Arc<Mutex<State>>,
}

/// The world's own judge knows only the exchange of whole tables.
struct Unjudged;

impl Watch for Unjudged {
    fn fault(&mut self, _: u32, _: &'static str, _: usize) -> Option<Fault> {
        None
    }
    fn gone(&self, _: &str) -> bool {
        false
    }
    fn row(&mut self, _: &mut Inner, _: &VersionedRow) {}
    fn acknowledged(&mut self, _: u32, _: &Mutation) {}
    fn sent(&mut self, _: &mut Inner, _: &str) {}
    fn queued(&mut self, _: &mut Inner, _: &str, statement: &Statement) {
        assert!(!matches!(statement.ddl, parse::Ddl::Exchange { .. }), "partitions were swapped in whole");
    }
    fn runs(&mut self, _: &mut Inner, _: u32, _: &str, _: &parse::Ddl) {}
}

impl Servers {
    /// Two replicas in each shard. The target has the partitions `a` and `z`, and the source `a` and `b`.
    pub fn new(shards: usize) -> Self {
        let world = World::new(2 * shards as u32, true);
        world.lock().shards = (shards == 2).then_some(&[2, 2][..]);
        world.lock().watch = Some(Box::new(Unjudged));
        for replica in &mut world.lock().replicas {
            replica.tables = BTreeMap::from([(TARGET.to_owned(), OLD), (SOURCE.to_owned(), NEW)]);
        }
        let servers = Self { world, shards, state: Arc::default() };
        for (table, id, row) in [(OLD, "a", "old"), (OLD, "z", "old"), (NEW, "a", "new"), (NEW, "b", "new")] {
            servers.insert(table, id, row);
        }
        servers
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic while locked")
    }

    /// In every shard.
    pub fn insert(&self, table: u64, id: &str, row: &'static str) {
        (0..self.shards)
            .for_each(|shard| self.state().tables.entry((table, shard)).or_default().insert(id, row));
    }

    pub fn remove(&self, table: u64, shard: usize, id: &str) {
        self.state().tables.entry((table, shard)).or_default().partitions.remove(id);
    }

    /// Keeper keeps only the newest entry of each log.
    pub fn trim_logs(&self) {
        for table in self.state().tables.values_mut() {
            table.log.push(None);
            table.trimmed = table.log.len() - 1;
        }
    }

    pub fn stop_fetching(&self, table: u64, replica: usize) {
        let now = self.seen(table, replica);
        self.state().stale.insert((table, replica), now);
    }

    /// A table's rows on one replica, such as `a:old z:old`.
    pub fn rows(&self, table: u64, replica: usize) -> String {
        let partitions = self.seen(table, replica).partitions;
        let rows =
            partitions.iter().flat_map(|(id, parts)| parts.iter().map(move |(_, row)| format!("{id}:{row}")));
        rows.collect::<Vec<_>>().join(" ")
    }

    pub fn deliver(&self) {
        let late = std::mem::take(&mut self.state().late);
        late.into_iter().for_each(|(replica, statement)| _ = self.run(replica, &statement, Fate::Done));
    }

    pub fn finish(&self) {
        let running = std::mem::take(&mut self.state().running);
        running.iter().for_each(|replace| self.replace(replace));
    }

    fn worker(&self) -> Worker {
        Worker::new(&self.world)
    }

    fn named(&self, replica: usize, name: &str) -> Option<u64> {
        self.world.lock().replicas[replica].tables.get(name).copied()
    }

    fn seen(&self, table: u64, replica: usize) -> Table {
        let state = self.state();
        state
            .stale
            .get(&(table, replica))
            .or(state.tables.get(&(table, replica / 2)))
            .cloned()
            .unwrap_or_default()
    }

    /// As ClickHouse does it: whatever the executing replica has of the source, even nothing, replaces the partition everywhere.
    fn replace(&self, Replace { replica, into, from, partitions }: &Replace) {
        let (source, mut state) = (self.seen(from.0, *replica), self.state());
        for id in partitions {
            let table = state.tables.entry((*into, replica / 2)).or_default();
            table.partitions.remove(id);
            source.partitions.get(id).into_iter().flatten().for_each(|(_, row)| table.insert(id, row));
            table.log.push(Some((id.clone(), from.1.clone())));
            if *into == OLD {
                *state.replaced.entry((replica / 2, id.clone())).or_default() += 1;
            }
        }
    }

    /// Whether the statement found its tables.
    fn run(&self, replica: usize, statement: &Local, fate: Fate) -> bool {
        match statement {
            Local::Rename(pairs) => {
                let (tables, (from, to)) = (&mut self.world.lock().replicas[replica].tables, &pairs[0]);
                tables.remove(&from.table).map(|table| tables.insert(to.table.clone(), table)).is_some()
            }
            Local::CreateTwin { table, .. } => {
                let mut state = self.state();
                if state.last_twin.0 != table.table {
                    state.twins += 1;
                    state.last_twin = (table.table.clone(), 20 + state.twins);
                }
                let tables = &mut self.world.lock().replicas[replica].tables;
                let is_new = tables.values().all(|known| *known != state.last_twin.1);
                is_new && tables.insert(table.table.clone(), state.last_twin.1).is_none()
            }
            Local::ReplacePartitions { table, from, partitions } => {
                let found = self.named(replica, &table.table).zip(self.named(replica, &from.table));
                let Some((into, source)) = found else { return false };
                let partitions = partitions[..if fate == Fate::Half { 1 } else { partitions.len() }].to_vec();
                let replace = Replace { replica, into, from: (source, from.table.clone()), partitions };
                if fate == Fate::Running {
                    self.state().running.push(replace);
                } else {
                    self.replace(&replace);
                }
                true
            }
            Local::DropTwin(twin) => self.world.lock().replicas[replica].tables.remove(&twin.table).is_some(),
            other => unreachable!("{other:?}"),
        }
    }

    fn send_one(&self, permit: LocalPermit) -> LocalOutcome {
        let (replica, statement) = (position(&permit.order().server), permit.order().statement.clone());
        assert!(permit.redeem(self.world.lock().now));
        let fated = self.state().any_statement || matches!(statement, Local::ReplacePartitions { .. });
        let fate = fated.then(|| self.state().fates.pop_front()).flatten().unwrap_or(Fate::Done);
        match fate {
            Fate::Refused => return LocalOutcome::Failed(241),
            Fate::Denied => return LocalOutcome::Failed(497),
            Fate::Invalid => return LocalOutcome::Failed(36),
            Fate::Lost => {}
            Fate::Late => self.state().late.push((replica, statement)),
            _ if !self.run(replica, &statement, fate) => return LocalOutcome::Failed(60),
            Fate::Done => return LocalOutcome::Done,
            Fate::Half => return LocalOutcome::Failed(999),
            Fate::AnswerLost | Fate::Running => {}
        }
        LocalOutcome::Unknown
    }

    fn member_partitions(&self, replica: usize, ask: &PartitionAsk) -> ReplicaPartitions {
        let of =
            |name: &str| self.named(replica, name).map(|table| self.seen(table, replica)).unwrap_or_default();
        let (target, listed) = (of(&ask.target), |id: &String| ask.partitions.contains(id));
        let mut its = ReplicaPartitions::default();
        (its.target, its.source) = (target.shown(listed), of(&ask.source).shown(|_| true));
        its.target.partitions.values_mut().for_each(|parts| parts.mutating = self.state().mutating);
        if self.state().keeps_old_parts {
            (its.target.engine, its.source.engine) = ("MergeTree".into(), "MergeTree".into());
            its.outdated.insert("a".into(), 1);
        }
        its.twin = of(ask.twin.as_deref().unwrap_or_default()).shown(listed);
        let running = self.state().running.iter().filter(|replace| replace.replica == replica).count();
        its.running = ask.running.as_ref().map_or(0, |_| running as u64);
        if ask.logs.contains_key(&build::server(replica as u32 + 1)) {
            let is_source =
                |name: &String| ask.former_source.iter().chain([&ask.source]).any(|own| own == name);
            let mut log = TableLog::default();
            for (entry, replaced) in (0..).zip(&target.log).skip(target.trimmed) {
                log.entries.push(entry);
                log.replacements.extend(replaced.clone().map(|(id, from)| (entry, id, is_source(&from))));
            }
            its.log = Some(log);
        }
        its
    }
}

pub fn position(server: &ServerUuid) -> usize {
    (0..4).find(|at| build::server(*at as u32 + 1) == *server).expect("a member")
}

impl FakeCatalog for Servers {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        let mut answer = self.worker().replicas(ask).await;
        for replica in answer.replicas.iter_mut().filter(|_| ask.health_of.as_deref() == Some(TARGET)) {
            let newest = self.seen(OLD, position(&replica.server_uuid)).log.len() as u64 - 1;
            replica.health.iter_mut().for_each(|health| health.log_max_index = newest);
        }
        if self.world.phase().is_some_and(Phase::is_dispatched) && self.state().torn_reads > 0 {
            self.state().torn_reads -= 1;
            answer.replicas[0].tables.insert(TARGET.to_owned(), TableFact::Absent);
        }
        answer
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        let mut answer = self.worker().preflight(ask).await;
        let rights = if self.state().ungranted { &[][..] } else { &["ALTER DELETE", "SYSTEM SYNC REPLICA"] };
        let plain = Right::ALL.map(Right::access);
        for facts in &mut answer.replicas {
            facts.grants = plain.iter().chain(rights).map(|right| granted(right)).collect();
        }
        answer
    }

    async fn activity(&self) -> ActivityAnswer {
        self.worker().activity().await
    }

    async fn partitions(&self, ask: &PartitionAsk) -> PartitionAnswer {
        let mut answer = PartitionAnswer::default();
        let one = |replica: usize| (build::server(replica as u32 + 1), self.member_partitions(replica, ask));
        answer.replicas = (0..2 * self.shards).map(one).collect();
        answer
    }

    async fn sync(&self, asks: &[SyncAsk]) -> Vec<LocalOutcome> {
        let has_replaced = !self.state().replaced.is_empty();
        let outcome = |ask: &SyncAsk| match self.named(position(&ask.server), &ask.table.table) {
            _ if has_replaced && self.state().lags_after_a_replace => LocalOutcome::Failed(159),
            None => LocalOutcome::Failed(60),
            Some(table) if self.state().stale.contains_key(&(table, position(&ask.server))) => {
                LocalOutcome::Failed(159)
            }
            Some(_) => LocalOutcome::Done,
        };
        asks.iter().map(outcome).collect()
    }
}

catalog_port!(Servers);

impl Processes for Servers {
    async fn running(&self, _: &[String]) -> Option<bool> {
        None
    }
}

impl Ddl for Servers {
    async fn send(&self, permit: DispatchPermit, order: &Order) -> (SendOutcome, Option<Refusal>) {
        (self.worker().send(permit, order).await.0, None)
    }

    async fn scan(&self, cluster: &str, tokens: &[CorrelationToken]) -> Result<Vec<QueueRow>, ReadFailure> {
        self.worker().scan(cluster, tokens).await
    }

    async fn backlog(&self, cluster: &str) -> Result<Vec<Backlog>, ReadFailure> {
        self.worker().backlog(cluster).await
    }

    async fn send_local(&self, permits: Vec<LocalPermit>) -> Vec<LocalOutcome> {
        permits.into_iter().map(|permit| self.send_one(permit)).collect()
    }

    async fn scan_on(
        &self,
        _: &ServerUuid,
        _: &str,
        _: &[CorrelationToken],
    ) -> Result<Vec<QueueRow>, ReadFailure> {
        Err(ReadFailure::Unavailable)
    }
}
