//! The real driver behind numbers. A step of it is computed once, and looked up when it comes up again in another
//! state: `Driver::step` is a function of driver, input and tick (it has no other way to know anything).

use super::input::{InputKey, Sent, Tick};
use super::intern::Interner;
use super::real;
use super::state::Config;
use crate::admission::preflight::PreflightAsk;
use crate::authority::refusal::Refusal;
use crate::authority::{DispatchPermit, Mutation};
use crate::driver::examination::Read;
use crate::driver::intent::Intent;
use crate::driver::ports::SendOutcome;
use crate::driver::{Driver, End, Memory, Pass, PortCall, Retries, Stage};
use crate::observation::database::DatabaseAsk;
use crate::observation::replicas::ReplicasAsk;
use crate::record::{Record, VersionedRow};
use crate::sql::parse::Statement;
use crate::strategy::exchange::classify::Classification;
use crate::types::code::ErrorCode;
use crate::types::identity::{Action, CorrelationToken, ServerUuid};
use std::collections::{BTreeSet, HashMap};
use std::rc::Rc;

/// A pending call as data. The permit of a `Send` is not part of it: it is issued anew, by the real code, from where
/// the call came from, when it is needed.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum CallData {
    ReadRecord,
    Replicas {
        ask: ReplicasAsk,
        with_activity: bool,
    },
    Activity,
    /// The creations of these tables, and the last writes to them.
    LastWrites(Vec<String>),
    /// The model has no asynchronous inserts, so none is lost.
    OldTable(Vec<String>),
    Preflight(PreflightAsk),
    Scan(Vec<CorrelationToken>),
    Backlog,
    Database(DatabaseAsk),
    Mutate(ServerUuid, Mutation),
    ReadExact(ServerUuid),
    Witness(u64),
    OwnerGone(String),
    Send(Origin, u32),
    /// Statements of a repair.
    Local(Vec<u32>),
    Finish(Ended),
}

/// The step that issued a permit.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Origin {
    pub(crate) driver: u32,
    pub(crate) input: Box<InputKey>,
    pub(crate) tick: Tick,
}

/// What a model keeps of a report.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Ended {
    pub(crate) end: End,
    pub(crate) class: Option<Classification>,
    pub(crate) codes: Vec<ErrorCode>,
    pub(crate) seen: Option<u64>,
    pub(crate) stale: bool,
}

/// A statement that was ordered with a permit.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Stmt {
    pub(crate) op: u8,
    pub(crate) action: Action,
    pub(crate) epoch: u64,
    pub(crate) token: String,
    pub(crate) statement: Statement,
}

#[derive(Debug)]
pub(crate) struct Engine {
    pub(crate) intents: Vec<Intent>,
    /// How many replicas there are before any joins or leaves.
    pub(crate) first_replicas: usize,
    pub(crate) sharded: bool,
    follows: bool,
    pub(crate) replicated: bool,
    pub(crate) retains: Option<super::retention::Retains>,
    pub(crate) retains_by_default: bool,
    pub(crate) late_write: bool,
    pub(crate) excuses: Vec<crate::admission::absence::Excuse>,
    pub(crate) repair: super::repair::Known,
    /// A pass and a stage. They take most of the memory, and many drivers differ in only one of them.
    drivers: Interner<(u32, u32)>,
    passes: Interner<Pass>,
    stages: Interner<Stage>,
    pub(crate) retries: Interner<Retries>,
    pub(crate) calls: Interner<CallData>,
    pub(crate) rows: Interner<VersionedRow>,
    pub(crate) stmts: Interner<Stmt>,
    /// Tables of a replica: name to generation.
    pub(crate) tables: Interner<Vec<(String, u8)>>,
    records: HashMap<u32, Rc<Record>>,
    steps: HashMap<(u32, InputKey, Tick), (u32, u32)>,
    /// What was reached, for the tests' table of what must be.
    pub(crate) reached: BTreeSet<String>,
}

impl Engine {
    pub(crate) fn new(operations: u8, config: &Config) -> Self {
        let Config { one_name, sharded, replicated, .. } = *config;
        let candidate = |op| real::candidate(if one_name { 0 } else { op });
        Self {
            intents: (0..operations).filter_map(|op| real::intent(op, &candidate(op))).collect(),
            first_replicas: config.replicas,
            sharded,
            follows: config.follows,
            replicated,
            retains: None,
            retains_by_default: config.retains_by_default,
            late_write: config.late_write,
            excuses: Vec::new(),
            repair: super::repair::Known::new(config.repairs),
            drivers: Interner::new(),
            passes: Interner::new(),
            stages: Interner::new(),
            retries: Interner::new(),
            calls: Interner::new(),
            rows: Interner::new(),
            stmts: Interner::new(),
            tables: Interner::new(),
            records: HashMap::new(),
            steps: HashMap::new(),
            reached: BTreeSet::new(),
        }
    }

    pub(crate) fn shape(&self, replicas: usize) -> real::Shape {
        real::Shape { replicas, sharded: self.sharded, copied: self.follows }
    }

    /// A new pass and its first call.
    pub(crate) fn begin(
        &mut self,
        intent: Intent,
        memory: Memory,
        retries: Option<u32>,
        tick: Tick,
    ) -> Result<(u32, u32), String> {
        let retries = retries.map(|id| (*self.retries.get(id)).clone()).unwrap_or_default();
        let driver =
            super::retention::equip(self, intent, |intent| Driver::new(intent, memory).with_retries(retries));
        let driver = self.driver_id(driver);
        self.step(driver, InputKey::Begin, tick)
    }

    fn driver_id(&mut self, Driver { pass, stage }: Driver) -> u32 {
        self.drivers.id((self.passes.id(pass), self.stages.id(stage)))
    }

    /// What a finished pass leaves to the next.
    pub(crate) fn retries_of(&mut self, driver: u32) -> Option<u32> {
        let (pass, _) = *self.drivers.get(driver);
        let retries = self.passes.get(pass).retries.clone();
        (retries != Retries::default()).then(|| self.retries.id(retries))
    }

    /// One step of the real driver.
    pub(crate) fn step(&mut self, driver: u32, input: InputKey, tick: Tick) -> Result<(u32, u32), String> {
        let key = (driver, input, tick);
        if let Some(known) = self.steps.get(&key) {
            return Ok(*known);
        }
        let (next, call) = self.run(driver, &key.1, tick)?;
        let origin = Origin { driver, input: Box::new(key.1.clone()), tick };
        let call = self.data(call, origin)?;
        let result = (self.driver_id(next), self.calls.id(call));
        self.steps.insert(key, result);
        Ok(result)
    }

    fn run(&mut self, driver: u32, key: &InputKey, tick: Tick) -> Result<(Driver, PortCall), String> {
        let reply = super::input::real(self, key)?;
        let (pass, stage) = *self.drivers.get(driver);
        let mut next =
            Driver { pass: (*self.passes.get(pass)).clone(), stage: (*self.stages.get(stage)).clone() };
        self.reached.insert(format!("stage {}", <&str>::from(&next.stage)));
        let call = next.step(reply, &tick.real());
        let earlier_writes = std::mem::take(&mut next.pass.retries.earlier_writes);
        if let Some(class) = next.pass.forget_what_only_reports_show() {
            self.note_class(class);
            self.judge_decision(class, key, &call)?;
        }
        // G-7: the wait for writers is remembered between its reads. Each pass begins it again, as after a restart.
        if matches!(call, PortCall::Examine(Read::Activity)) {
            next.pass.retries.earlier_writes = earlier_writes;
        }
        Ok((next, call))
    }

    /// F-2: what a pass does right after it classified what it saw. Only proof leads to a statement.
    fn judge_decision(
        &mut self,
        class: Classification,
        key: &InputKey,
        call: &PortCall,
    ) -> Result<(), String> {
        let InputKey::StoredRecord(rows, _) = key else { return Ok(()) };
        let epoch = rows.iter().flatten().flatten().next().map(|row| self.rows.get(*row).row.dispatch_epoch);
        let decision = match call {
            PortCall::Mutate(_, Mutation::Update { row, .. }) if Some(row.dispatch_epoch) == epoch => "Store",
            // The scans of N-6 and N-7 come between the decision and its write.
            PortCall::Mutate(..) | PortCall::Scan { .. } => "Dispatch",
            PortCall::Finish(report) => match report.end {
                End::Waiting => "Wait",
                End::Stalled => "FailClosed",
                _ => "Done",
            },
            _ => return Ok(()),
        };
        if decision == "Dispatch" && !matches!(class, Classification::Committed | Classification::Cleanup) {
            return Err(format!("F-2: {} led to a statement", class.as_str()));
        }
        self.reached.insert(format!("decision {decision}"));
        Ok(())
    }

    /// The permit of a pending `Send`, issued by the real code again.
    fn permit(&mut self, origin: &Origin) -> Result<DispatchPermit, String> {
        match self.run(origin.driver, &origin.input, origin.tick)? {
            (_, PortCall::Send(permit, _)) => Ok(permit),
            (_, other) => Err(format!("no permit where one was issued before: {other:?}")),
        }
    }

    /// C-12 by the real code: in time it is accepted, late it comes back.
    pub(crate) fn sent(&mut self, call: u32, sent: Sent) -> Result<(SendOutcome, Option<Refusal>), String> {
        let CallData::Send(origin, stmt) = (*self.calls.get(call)).clone() else {
            return Err("an answer to a statement that was not sent".into());
        };
        let permit = self.permit(&origin)?;
        let stmt = self.stmts.get(stmt);
        if permit.token().as_str() != stmt.token
            || permit.action() != stmt.action
            || !permit.allows(&stmt.statement)
        {
            return Err("a permit for another statement than the one ordered".into());
        }
        let begun = origin.tick.real().now;
        match sent {
            Sent::NotWritten => Ok((SendOutcome::NotSent(permit), None)),
            Sent::TooLate => match permit.redeem(real::later(begun)) {
                Err(permit) => Ok((SendOutcome::NotSent(permit), None)),
                Ok(_) => Err("C-12: a permit was accepted long after its time".into()),
            },
            Sent::Answered | Sent::Unknown | Sent::Error(_) => match (permit.redeem(begun), sent) {
                (Ok(redeemed), Sent::Error(response)) => {
                    Ok((SendOutcome::Answered, Refusal::new(redeemed, response)))
                }
                (Ok(_), Sent::Answered) => Ok((SendOutcome::Answered, None)),
                (Ok(_), _) => Ok((SendOutcome::Unknown, None)),
                (Err(_), _) => Err("C-12: a fresh permit was refused".into()),
            },
        }
    }

    fn data(&mut self, call: PortCall, origin: Origin) -> Result<CallData, String> {
        Ok(match call {
            PortCall::ReadRecord(_) => CallData::ReadRecord,
            PortCall::Replicas { ask, extra } => CallData::Replicas { ask, with_activity: extra.activity },
            PortCall::States { ask, with_activity } => CallData::Replicas { ask, with_activity },
            PortCall::Examine(Read::Activity) => CallData::Activity,
            PortCall::Examine(Read::Creations(names)) => {
                CallData::LastWrites(vec![names.target, names.candidate])
            }
            PortCall::Examine(Read::LastWrites(_, tables)) => CallData::LastWrites(tables),
            PortCall::Examine(Read::OldTable(tables, _)) => CallData::OldTable(tables),
            PortCall::Examine(Read::Preflight(ask)) => CallData::Preflight(ask),
            PortCall::Database(ask) => CallData::Database(ask),
            PortCall::SendLocal(permits) => self.repair.call(&permits)?,
            PortCall::Scan { .. } | PortCall::Backlog(_) if self.replicated => {
                return Err("P-6: the DDL queue was read for a Replicated database".into());
            }
            PortCall::Send(_, order) if order.statement.cluster.is_empty() != self.replicated => {
                return Err("P-6: a statement for another database engine".into());
            }
            PortCall::Scan { tokens, .. } => CallData::Scan(tokens),
            PortCall::Backlog(_) => CallData::Backlog,
            PortCall::Mutate(server, mutation) => CallData::Mutate(server, mutation),
            PortCall::ReadExact(server, _) => CallData::ReadExact(server),
            PortCall::Witness { version, .. } => CallData::Witness(version),
            PortCall::OwnerGone(owner) => CallData::OwnerGone(owner.uid),
            PortCall::Send(permit, order) => {
                let op = self.intents.iter().position(|i| i.operation == permit.operation());
                let op = op.or(self.retains.map(|_| super::retention::UPKEEP));
                let stmt = Stmt {
                    op: op.ok_or("a permit of nobody")? as u8,
                    action: permit.action(),
                    epoch: permit.epoch(),
                    token: permit.token().as_str().to_owned(),
                    statement: order.statement,
                };
                CallData::Send(origin, self.stmts.id(stmt))
            }
            PortCall::Finish(report) => {
                let ended = Ended {
                    end: report.end,
                    class: report.class,
                    codes: report.findings.iter().map(|f| f.code).collect(),
                    seen: report.memory.seen.map(|(version, _)| version),
                    stale: report.memory.stale_since.is_some(),
                };
                self.reached.insert(format!("end {:?}", ended.end));
                if let Some(class) = ended.class {
                    self.note_class(class);
                }
                CallData::Finish(ended)
            }
            other => return Err(format!("a call that the model does not have: {other:?}")),
        })
    }

    fn note_class(&mut self, class: Classification) {
        self.reached.insert(format!("class {}", class.as_str()));
        if let Some(cause) = class.cause() {
            self.reached.insert(format!("cause {}/{cause}", class.as_str()));
        }
    }

    /// The record of a row, by the real codec.
    pub(crate) fn record(&mut self, row: u32) -> Result<Rc<Record>, String> {
        if let Some(known) = self.records.get(&row) {
            return Ok(known.clone());
        }
        let record = Record::decode(&self.rows.get(row).row).map_err(|e| format!("C-9: {e}"))?;
        self.reached.insert(format!("phase {}", record.phase));
        if record.phase == crate::types::phase::Phase::Completed && record.epoch == 1 {
            self.reached.insert(super::configs::ENDS_WITHOUT_CLEANUP.into());
        }
        let record = Rc::new(record);
        self.records.insert(row, record.clone());
        Ok(record)
    }

    /// Whether a row says that nothing is under way in its record.
    pub(crate) fn is_final(&mut self, row: u32) -> bool {
        self.record(row).is_ok_and(|record| record.phase.is_final())
    }
}
