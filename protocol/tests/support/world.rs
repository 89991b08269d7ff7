//! The world that the protocol acts on: replicas with tables, one Keeper, one DDL queue, two clocks. It executes
//! what is asked of it and judges: invariants are read here, never from a report.

use super::build::{self, NEW, OLD, TARGET};
pub use super::ddl_queue::{Entry, Execution};
use publication_protocol::authority::control_table::{BINDING_KEY, ControlTableBinding, ControlTableSeen};
use publication_protocol::authority::refusal::ErrorResponse;
use publication_protocol::authority::{Mutation, MutationOutcome, Now};
use publication_protocol::observation::backlog::Backlog;
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::queue::QueueRow;
use publication_protocol::record::{Record, VersionedRow};
use publication_protocol::sql::parse::{Ddl, Statement};
use publication_protocol::types::identity::RootId;
use publication_protocol::types::phase::Phase;
use publication_protocol::verdict::follow::MEMBERSHIP_KEY;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

/// What happens at one port call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The answer is lost; the effect did not happen.
    LostBefore,
    /// The answer is lost; the effect happened.
    LostAfter,
    /// The worker dies before the effect.
    CrashBefore,
    /// The worker dies after the effect.
    CrashAfter,
    /// The answer is lost, and the effect comes this much later.
    Delayed(u64),
    /// The worker dies, and the effect comes this much later.
    CrashDelayed(u64),
    /// This replica does not answer this read.
    Silent(usize),
    /// A scan shows the queue as it was this long ago.
    Stale(u64),
    /// A statement gets an error response.
    Error(SendError),
}

/// An error response to a statement, and what really happened to the statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SendError {
    pub response: ErrorResponse,
    pub enqueued: bool,
}

impl Fault {
    pub fn is_crash(self) -> bool {
        matches!(self, Self::CrashBefore | Self::CrashAfter | Self::CrashDelayed(_))
    }

    pub fn is_before(self) -> bool {
        matches!(self, Self::LostBefore | Self::CrashBefore)
    }

    /// The call is answered all the same.
    pub fn is_answered(self) -> bool {
        matches!(self, Self::Silent(_) | Self::Stale(_) | Self::Error(_))
    }
}

/// What a network holds back after its sender gave it up; with the worker that sent it.
#[derive(Debug, Clone)]
pub enum Late {
    Mutation(u32, Mutation),
    Statement(u32, String, Statement),
}

/// What a simulation adds: faults drawn as they come, and a judge of every effect, from outside the protocol.
pub trait Watch: Send {
    /// What goes wrong at this call of a worker.
    fn fault(&mut self, worker: u32, kind: &'static str, replicas: usize) -> Option<Fault>;
    /// Whether the object with this UID is gone from the API.
    fn gone(&self, uid: &str) -> bool;
    /// Whether the object has ended, so that a pass that read it earlier cannot write its status.
    fn ended(&self, _uid: &str) -> bool {
        false
    }
    /// Keeper took a row.
    fn row(&mut self, inner: &mut Inner, row: &VersionedRow);
    /// A worker was told that its mutation was acknowledged.
    fn acknowledged(&mut self, worker: u32, mutation: &Mutation);
    /// A permit was redeemed.
    fn sent(&mut self, inner: &mut Inner, token: &str);
    /// A statement became an entry.
    fn queued(&mut self, inner: &mut Inner, token: &str, statement: &Statement);
    /// A replica is about to run a statement.
    fn runs(&mut self, inner: &mut Inner, number: u32, token: &str, ddl: &Ddl);
}

pub struct ReplicaSim {
    pub number: u32,
    pub tables: BTreeMap<String, u64>,
    pub up: bool,
    /// Reads of the record show this many versions less than there are.
    pub lag: usize,
    /// By action text (`drop`): the code that this replica answers instead of executing.
    pub refuses: BTreeMap<&'static str, u32>,
    pub unhealthy: bool,
    pub readonly: bool,
    /// Tables that an INSERT is running into, with the time at which it began.
    pub writing: BTreeMap<String, u64>,
    /// Its own row is local in its own `system.clusters`.
    pub local: bool,
    /// It can read what lies in Keeper.
    pub keeper: bool,
    /// What is not finished there has begun.
    pub begun: bool,
}

impl ReplicaSim {
    /// Nothing is wrong with it.
    pub fn new(number: u32, tables: BTreeMap<String, u64>) -> Self {
        Self {
            number,
            tables,
            up: true,
            lag: 0,
            refuses: BTreeMap::new(),
            unhealthy: false,
            readonly: false,
            writing: BTreeMap::new(),
            local: true,
            keeper: true,
            begun: false,
        }
    }
}

impl ReplicaSim {
    /// Its loads end, and its tables are healthy again.
    pub fn calm(&mut self) {
        (self.unhealthy, self.readonly) = (false, false);
        self.writing.clear();
    }

    pub fn refusal(&self, token: &str) -> Option<u32> {
        self.refuses.iter().find(|(action, _)| token.contains(&format!(":{action}:"))).map(|(_, code)| *code)
    }
}

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Counts {
    pub mutations: u32,
    pub sends: u32,
    pub scans: u32,
    pub backlogs: u32,
    pub member_reads: u32,
    pub preflights: u32,
    pub slot_reads: u32,
    pub exact_reads: u32,
    pub witnesses: u32,
    pub owner_reads: u32,
}

pub struct Inner {
    pub replicas: Vec<ReplicaSim>,
    /// Every version of the one record, oldest first; the version is the index.
    pub stored: Vec<VersionedRow>,
    /// The same of the control table's binding row.
    pub binding: Vec<VersionedRow>,
    /// Replicas whose control table was made anew under another root.
    pub remade: BTreeMap<u32, RootId>,
    /// Nobody has a control table.
    pub no_facade: bool,
    /// J-3: what the replicas' process lists say.
    pub running: Option<bool>,
    pub queue: Vec<Entry>,
    /// Unfinished entries of others.
    pub foreign: Vec<Backlog>,
    pub now: Now,
    pub tick_ms: u64,
    pub seed: u64,
    pub execution: Execution,
    pub calls: u32,
    pub faults: BTreeMap<u32, Fault>,
    pub counts: Counts,
    /// By UID of the object.
    pub witnesses: BTreeMap<String, (RootId, u64)>,
    pub witness_refused: bool,
    pub owner_gone: Option<bool>,
    /// New entries are not yet visible to a scan.
    pub invisible: bool,
    /// The send path cannot write a byte.
    pub unsendable: bool,
    /// By action text (`drop`): how the initiator answers.
    pub send_errors: BTreeMap<&'static str, SendError>,
    /// How every scan of the queue fails.
    pub scan_failure: Option<ReadFailure>,
    /// What the initiator answers to a scan, where it differs from the other servers.
    pub initiator_scan: Option<Result<Vec<QueueRow>, ReadFailure>>,
    /// Before each host's name in `system.clusters`.
    pub host_prefix: String,
    /// The number of replicas of each shard, if the replicas have tables of their own (see [`super::shards`]).
    pub shards: Option<&'static [u32]>,
    /// Kind of each port call, in order.
    pub trace: Vec<&'static str>,
    pub violations: Vec<String>,
    /// Histories of further records, by key.
    pub others: BTreeMap<String, Vec<VersionedRow>>,
    /// With when it is due.
    pub held: Vec<(u64, Late)>,
    /// Workers that a fault killed.
    pub crashed: BTreeSet<u32>,
    pub watch: Option<Box<dyn Watch>>,
    // Of the call that is being served.
    pub acting: u32,
    pub delaying_ms: Option<u64>,
    pub silent: Option<usize>,
    pub stale_ms: u64,
    pub send_error: Option<SendError>,
}

#[derive(Clone)]
pub struct World(Arc<Mutex<Inner>>);

impl World {
    /// N replicas; the candidate is built, the target is there if `existing`.
    pub fn new(replicas: u32, existing: bool) -> Self {
        let tables: BTreeMap<String, u64> = [(build::CANDIDATE.to_owned(), NEW)]
            .into_iter()
            .chain(existing.then(|| (TARGET.to_owned(), OLD)))
            .collect();
        let replica = |number| ReplicaSim::new(number, tables.clone());
        Self(Arc::new(Mutex::new(Inner {
            replicas: (1..=replicas).map(replica).collect(),
            stored: Vec::new(),
            binding: vec![VersionedRow {
                row: ControlTableBinding::of(&build::inventory(replicas)).encode(),
                version: 0,
            }],
            remade: BTreeMap::new(),
            no_facade: false,
            running: Some(false),
            queue: Vec::new(),
            foreign: Vec::new(),
            now: build::now(1_000),
            tick_ms: 1,
            seed: 0,
            execution: Execution::AtOnce,
            calls: 0,
            faults: BTreeMap::new(),
            counts: Counts::default(),
            witnesses: BTreeMap::new(),
            witness_refused: false,
            owner_gone: Some(false),
            invisible: false,
            unsendable: false,
            send_errors: BTreeMap::new(),
            scan_failure: None,
            initiator_scan: None,
            host_prefix: String::new(),
            shards: None,
            trace: Vec::new(),
            violations: Vec::new(),
            others: BTreeMap::new(),
            held: Vec::new(),
            crashed: BTreeSet::new(),
            watch: None,
            acting: 0,
            delaying_ms: None,
            silent: None,
            stale_ms: 0,
            send_error: None,
        })))
    }

    pub fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no panic while locked")
    }

    pub fn advance(&self, ms: u64) {
        self.lock().advance(ms);
    }

    /// What was held back and is due by now.
    pub fn arrivals(&self) {
        let mut inner = self.lock();
        while let Some(at) = inner.held.iter().position(|(due, _)| *due <= inner.now.boot_ms) {
            inner.arrive(at);
        }
    }

    pub fn record(&self) -> Option<Record> {
        let inner = self.lock();
        inner.stored.last().map(|row| Record::decode(&row.row).expect("the world holds decodable records"))
    }

    pub fn phase(&self) -> Option<Phase> {
        self.record().map(|record| record.phase)
    }

    pub fn counts(&self) -> Counts {
        self.lock().counts.clone()
    }

    /// Phases of all versions of the record.
    pub fn phases(&self) -> Vec<String> {
        self.lock().stored.iter().map(|row| row.row.phase.clone()).collect()
    }

    /// Entries that publish, whatever came of them.
    pub fn publications(&self) -> usize {
        self.lock().queue.iter().filter(|e| e.token.contains(":publish:")).count()
    }

    pub fn entries(&self, action: &str) -> usize {
        self.lock().queue.iter().filter(|e| e.token.contains(&format!(":{action}:"))).count()
    }

    /// What `name` is on each replica.
    pub fn at(&self, name: &str) -> Vec<Option<u64>> {
        self.lock().replicas.iter().map(|m| m.tables.get(name).copied()).collect()
    }

    /// The invariants that hold at any time: no second publication, no drop of anything but a proved predecessor,
    /// no statement without its verified record, and no generation lost that nobody dropped.
    pub fn judge(&self) {
        assert!(self.publications() <= 1, "{} publication entries", self.publications());
        let inner = self.lock();
        assert!(inner.violations.is_empty(), "{:?}", inner.violations);
        for replica in &inner.replicas {
            let held: Vec<u64> = replica.tables.values().copied().collect();
            assert_eq!(held.iter().filter(|g| **g == NEW).count(), 1, "h{} lost the new one", replica.number);
        }
    }
}

impl Inner {
    pub fn advance(&mut self, ms: u64) {
        self.now.boot_ms += ms;
        self.now.wall_ms += ms;
    }

    /// The history of a row.
    pub fn history(&mut self, key: &str) -> &mut Vec<VersionedRow> {
        if key == MEMBERSHIP_KEY {
            return self.others.entry(key.to_owned()).or_default();
        }
        match self.others.get_mut(key) {
            _ if key == BINDING_KEY => &mut self.binding,
            Some(rows) => rows,
            None => &mut self.stored,
        }
    }

    /// Asks the judge, if there is one.
    pub fn watched(&mut self, ask: impl FnOnce(&mut dyn Watch, &mut Self)) {
        if let Some(mut watch) = self.watch.take() {
            ask(watch.as_mut(), self);
            self.watch = Some(watch);
        }
    }

    /// The control table as a replica shows it.
    pub fn control_table(&self, number: u32) -> ControlTableSeen {
        let root = self.remade.get(&number).copied().unwrap_or_else(build::root);
        let seen = ControlTableSeen::of("publication", root, &build::inventory(1));
        ControlTableSeen { binding: self.binding.last().cloned(), ..seen }
    }

    /// Keeper's part of a mutation: conditional, atomic, acknowledged even when nothing matched.
    pub fn apply(&mut self, mutation: &Mutation) -> MutationOutcome {
        let (Mutation::Insert(row) | Mutation::Update { row, .. }) = mutation;
        if let Some(due) = self.delaying_ms {
            self.held.push((due, Late::Mutation(self.acting, mutation.clone())));
            return MutationOutcome::Unknown;
        }
        let before = self.history(&row.target_key).len();
        let outcome = self.swap(mutation);
        let taken = self.history(&row.target_key).get(before).cloned();
        if let Some(taken) = taken {
            self.watched(|watch, inner| watch.row(inner, &taken));
        }
        outcome
    }

    fn swap(&mut self, mutation: &Mutation) -> MutationOutcome {
        let (Mutation::Insert(row) | Mutation::Update { row, .. }) = mutation;
        let rows = self.history(&row.target_key);
        let latest = rows.last();
        match mutation {
            Mutation::Insert(row) if latest.is_none() => {
                rows.push(VersionedRow { row: row.clone(), version: 0 });
                MutationOutcome::Acknowledged
            }
            Mutation::Insert(_) => MutationOutcome::Conflict,
            Mutation::Update { row, expected } => {
                let matches = latest.is_some_and(|now| {
                    now.version == expected.version
                        && now.row.target_key == row.target_key
                        && now.row.operation_id == expected.operation_id
                        && now.row.fence_token == expected.fence_token
                        && now.row.phase == expected.phase
                });
                if matches {
                    let version = rows.len() as u64;
                    rows.push(VersionedRow { row: row.clone(), version });
                }
                MutationOutcome::Acknowledged
            }
        }
    }

    /// Queues a statement, after judging whether it may exist at all.
    pub fn enqueue(&mut self, token: &str, statement: &Statement) {
        if let Some(due) = self.delaying_ms {
            self.held.push((due, Late::Statement(self.acting, token.to_owned(), statement.clone())));
            return;
        }
        if self.watch.is_some() {
            self.watched(|watch, inner| watch.queued(inner, token, statement));
        } else {
            self.judge_entry(token, statement);
        }
        self.push_entry(token, statement);
        if self.execution == Execution::AtOnce {
            self.execute_all();
        }
    }

    /// What was held back arrives.
    pub fn arrive(&mut self, at: usize) {
        let (_, late) = self.held.remove(at);
        match late {
            Late::Mutation(worker, mutation) => {
                self.acting = worker;
                self.apply(&mutation);
            }
            Late::Statement(worker, token, statement) => {
                self.acting = worker;
                self.enqueue(&token, &statement);
            }
        }
    }
}
