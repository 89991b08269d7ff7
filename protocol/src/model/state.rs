//! A state of the model: small numbers only (see [`super::engine::Engine`]), so that it is cheap to clone and to keep.

use super::engine::Engine;
use super::input::Exec;
use super::real;
use super::writes::Insert;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Replica {
    pub(crate) tables: u32,
    pub(crate) up: bool,
    /// It rebuilds its replica of a `Replicated` database.
    pub(crate) recovering: bool,
    /// Its tables before its last changes, where [`super::repair`] lets a power failure take those back.
    pub(crate) unsynced: Vec<u32>,
}

/// An entry of the DDL queue. Its number is its place; it stays here when retention has removed it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Entry {
    pub(crate) stmt: u32,
    pub(crate) hosts: Vec<Exec>,
    pub(crate) gone: bool,
}

/// What a network holds back after its sender gave it up.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Held {
    /// A pending `Mutate` call.
    Mutation(u32),
    Statement(u32),
    /// A statement of a repair.
    Local(u32),
}

/// How the last pass of a worker ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Last {
    /// Nothing final, or forgotten in a crash.
    Waiting,
    /// A declared fail-closed report.
    Stalled,
    Succeeded,
    /// Refused for good, or gone.
    Over,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Stage {
    Idle(Last),
    Busy(Busy),
}

/// In the middle of a pass, before the pending call has taken effect.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Busy {
    pub(crate) driver: u32,
    pub(crate) call: u32,
    /// More than every wait has passed since the pass began.
    pub(crate) late: bool,
    /// A permit, or the CAS that may yield one, is too old by now.
    pub(crate) expired: bool,
    /// Ghost: the last mutation took effect and was acknowledged to this worker.
    pub(crate) applied: bool,
    /// Replicas read so far, where replicas are read one by one.
    pub(crate) partial: Vec<Option<u32>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Worker {
    pub(crate) op: u8,
    pub(crate) stage: Stage,
    /// Memory between passes: the version first seen long enough ago or not, and whether replicas disagreed.
    pub(crate) seen: Option<u64>,
    pub(crate) stale: bool,
    /// Its `Retries`; none = empty.
    pub(crate) retries: Option<u32>,
}

/// An operation's object, and what a judge remembers of the operation.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Operation {
    pub(crate) witness: Option<u64>,
    pub(crate) deleted: bool,
    /// See [`Config::foreign`].
    pub(crate) foreign: bool,
    /// Ghost: generation of the target when the record was taken last.
    pub(crate) predecessor: Option<u8>,
    /// Ghost: generation of the candidate at that moment.
    pub(crate) desired: Option<u8>,
    /// Ghost: a verdict has ended it; no statement of it may do anything any more (J).
    pub(crate) settled: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct State {
    pub(crate) replicas: Vec<Replica>,
    /// The newest row, and the one before for stale reads.
    pub(crate) stored: Vec<u32>,
    pub(crate) queue: Vec<Entry>,
    pub(crate) network: Vec<Held>,
    pub(crate) workers: Vec<Worker>,
    pub(crate) operations: Vec<Operation>,
    /// A verdict that was judged and is not stored yet: its pending `Mutate` call.
    pub(crate) verdict: Option<u32>,
    /// How many replicas the control table's binding row names (J-4).
    pub(crate) bound: u8,
    /// See [`Config::late_write`].
    pub(crate) insert: Insert,
    /// The platform lets nothing be dispatched for now.
    pub(crate) suspended: bool,
    /// Left of the shared budget.
    pub(crate) faults: u8,
    /// Mutations held back so far: later draws differ from those in the network.
    pub(crate) nonce: u8,
    /// Ghost: a server lost or repeated an acknowledged effect (K: known residue).
    pub(crate) residue: bool,
    /// See [`Config::snapshot`]; the same in all states.
    pub(crate) snapshot: bool,
}

/// What a configuration lets happen.
#[derive(Debug, Clone, Default)]
pub(crate) struct Config {
    pub(crate) name: &'static str,
    pub(crate) replicas: usize,
    /// Two shards, and other identities on each replica (see [`real::Shape`]).
    pub(crate) sharded: bool,
    /// By worker: the operation it works for.
    pub(crate) workers: Vec<u8>,
    pub(crate) absent_target: bool,
    /// The database is `Replicated`: see [`super::database`].
    pub(crate) replicated: bool,
    /// Its replicas lose their place in the log, and recover.
    pub(crate) recovery: bool,
    pub(crate) faults: u8,
    pub(crate) loss: bool,
    pub(crate) crash: bool,
    pub(crate) stale: bool,
    /// Replicas are read one by one.
    pub(crate) split: bool,
    /// All reads up to the next effect are one step: what is read is true at one moment.
    pub(crate) snapshot: bool,
    /// A replica runs and marks an entry in one step.
    pub(crate) coarse: bool,
    pub(crate) permit: bool,
    pub(crate) delay: bool,
    pub(crate) down: bool,
    pub(crate) refuse: bool,
    /// Initiators answer with errors, before or after they enqueue (N-6), and the errors of hosts are transient.
    pub(crate) busy: bool,
    pub(crate) twice: bool,
    pub(crate) undo: bool,
    pub(crate) removal: bool,
    /// The loader drops whatever has the candidate's name, on any replica that has run the swap.
    pub(crate) loader_drops: bool,
    pub(crate) deletion: bool,
    /// C-11: operation 0 is another Kubernetes cluster's. It counts as gone at any time, and goes on working.
    pub(crate) foreign: bool,
    pub(crate) again: bool,
    /// All operations name one candidate, and what comes after the first is built under that name again.
    pub(crate) one_name: bool,
    /// The platform suspends dispatching, and lets it go on.
    pub(crate) suspend: bool,
    /// An upgrade: replicas print definitions differently from now on, one after the other.
    pub(crate) reprint: bool,
    /// Replicas are removed for good, or join with the tables of another.
    pub(crate) membership: bool,
    /// `membership: Follow`: see [`super::membership`].
    pub(crate) follows: bool,
    /// A person works on what has stopped, and decides.
    pub(crate) verdicts: bool,
    /// Operation 0 has retained the old table. See [`super::retention`].
    pub(crate) retains: Option<super::retention::Retains>,
    /// The upkeep also joins a rollback that is in the middle of a pass and holds the record.
    pub(crate) eager_upkeep: bool,
    /// The last replica is down when the rollback begins. See [`super::absence`].
    pub(crate) absence: bool,
    /// A client may insert into the old table. See [`super::writes`].
    pub(crate) late_write: bool,
    /// The publications have no `retain`, so they keep the old table. Otherwise they have `retain.seconds: 0`, and drop it.
    pub(crate) retains_by_default: bool,
    pub(crate) repairs: super::repair::Repairs,
}

impl Operation {
    pub(crate) fn counts_as_gone(&self) -> bool {
        self.deleted || self.foreign
    }
}

impl State {
    pub(crate) fn initial(engine: &mut Engine, config: &Config) -> Self {
        let operations = engine.intents.len() as u8;
        let built = if config.one_name || config.retains.is_some() { 1 } else { operations };
        let mut tables: Vec<(String, u8)> =
            (0..built).map(|op| (real::candidate(op), real::desired(op))).collect();
        if !config.absent_target {
            tables.push((real::TARGET.into(), real::OLD));
        }
        tables.sort();
        let tables = engine.tables.id(tables);
        let idle = |op: &u8| Worker {
            op: *op,
            stage: Stage::Idle(Last::Waiting),
            seen: None,
            stale: false,
            retries: None,
        };
        let operation = Operation {
            witness: None,
            deleted: false,
            foreign: false,
            predecessor: None,
            desired: None,
            settled: false,
        };
        let mut state = Self {
            replicas: vec![
                Replica { tables, up: true, recovering: false, unsynced: Vec::new() };
                config.replicas
            ],
            stored: Vec::new(),
            queue: Vec::new(),
            network: Vec::new(),
            workers: config.workers.iter().map(idle).collect(),
            operations: vec![operation; usize::from(operations)],
            verdict: None,
            bound: config.replicas as u8,
            insert: Insert::NotBegun,
            suspended: false,
            faults: config.faults,
            nonce: 0,
            residue: false,
            snapshot: config.snapshot,
        };
        state.operations[0].foreign = config.foreign;
        engine.retains = config.retains;
        if config.retains.is_some() {
            super::retention::after_publication(engine, config, state)
        } else {
            state
        }
    }

    /// By replica: it is down, or its tables.
    pub(crate) fn tables_shown(&self) -> Vec<Option<u32>> {
        self.replicas.iter().map(|replica| replica.up.then_some(replica.tables)).collect()
    }

    pub(crate) fn row(&self) -> Option<u32> {
        self.stored.last().copied()
    }

    /// The row before the newest; none inside = there was none yet.
    pub(crate) fn older_row(&self) -> Option<Option<u32>> {
        match self.stored.as_slice() {
            [] => None,
            [_] => Some(None),
            [older, ..] => Some(Some(*older)),
        }
    }

    pub(crate) fn version(&self, engine: &Engine) -> u64 {
        self.row().map_or(0, |row| engine.rows.get(row).version + 1)
    }
}
