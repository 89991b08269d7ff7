//! Brings a table onto the replicas that its TablePlacement asks for. It reads the servers, takes the next step that
//! `crate::placement` decides, and reads them again. Section V of the protocol.
//!
//! Dropping the future is as safe as a crash. Every statement but a sync needs a permit from a verified write of the record.

mod look;
mod outcome;
mod record;
mod verdict;

pub use crate::placement::Goal;
pub use outcome::{Outcome, Preview, State, View};
pub use verdict::{Finalize, finalize};

use crate::admission::activity::ActivityAnswer;
use crate::admission::preflight::hidden::hidden_definitions;
use crate::authority::local::{LocalOrder, LocalOutcome, SyncAsk};
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment};
use crate::driver::verdict::RecordName;
use crate::placement::{Aim, At, Proofs, Round, Situation, Subject, Survey, evidence, planned};
use crate::record::Owner;
use crate::sql::local::Local;
use crate::types::canonical::Digest;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{Action, CorrelationToken, ServerUuid};
use crate::types::server_error::TIMEOUT_EXCEEDED;
use look::Held;
use record::Change;
use std::collections::{BTreeMap, BTreeSet};

/// A whole move takes about ten rounds.
const ROUNDS_MAX: usize = 24;
/// How long one sync may wait. The status is written between two of them.
const SYNC_WAIT_SECONDS: u64 = 3;
/// Under steady inserts a replica is always a little behind, and a shorter sync never succeeds. So the wait doubles.
const SYNC_DOUBLINGS_MAX: u32 = 4;

/// What [`pass`] is asked to do.
#[derive(Debug, Clone)]
pub struct Request {
    /// The target.
    pub stored: RecordName,
    /// Whom the record names while the transition holds it.
    pub owner: Owner,
    /// What is to be.
    pub goal: Goal,
    /// The caller has made sure that it will end a transition. Otherwise the pass stops with [`State::WouldOpen`].
    pub may_open: bool,
}

impl Request {
    /// A request that may open a transition.
    pub fn new(stored: RecordName, owner: Owner, goal: Goal) -> Self {
        Self { stored, owner, goal, may_open: true }
    }
}

/// What a process remembers of one table between passes. Losing it is safe.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Remembered {
    proofs: Proofs,
    /// Passes in a row that got no further.
    idle: u32,
    /// Syncs in a row that timed out although no new replica was known to lack a part.
    timeouts: u32,
}

/// The ports of a pass.
#[derive(Debug)]
pub struct Ports<'a, C, K, D, E> {
    /// KeeperMap.
    pub control: &'a C,
    /// Facts about replicas, and syncs.
    pub catalog: &'a K,
    /// Statements for single servers.
    pub ddl: &'a D,
    /// Time and randomness.
    pub environment: &'a E,
}

/// What the earlier rounds of a pass have tried.
#[derive(Debug, Default)]
struct Tried {
    /// Since the last write.
    synced: BTreeSet<At>,
    unsynced: BTreeSet<At>,
    /// Servers that get no further statement in this pass, and why.
    failed: BTreeMap<ServerUuid, Finding>,
}

/// Runs one pass. `stopping` is asked before each write: once true, nothing is written or sent.
pub async fn pass<C: ControlTable, K: Catalog, D: Ddl, E: Environment>(
    request: &Request,
    remembered: &mut Remembered,
    ports: &Ports<'_, C, K, D, E>,
    stopping: impl Fn() -> bool,
) -> Outcome {
    let mut outcome = Outcome::new();
    let mut held = match Held::read(&request.stored, ports.control).await {
        Ok(held) => held,
        Err(finding) => return outcome.stopped_by(finding).paced(remembered),
    };
    outcome.open = Some(held.is_open_for(&request.owner));
    let mut tried = Tried::default();
    for _ in 0..ROUNDS_MAX {
        let run = Run { request, ports, held: &mut held, tried: &mut tried, outcome: &mut outcome };
        match run.round(remembered, &stopping).await {
            Ok(true) => {}
            Ok(false) => break,
            Err(finding) => {
                // A publication may have begun since the record was read, and half a swap looks like a broken table.
                let moved = finding.severity == Severity::Block
                    && held.has_moved(&request.stored, ports.control).await;
                outcome = outcome.stopped_by(if moved { super::cas::conflict() } else { finding });
                break;
            }
        }
    }
    outcome.paced(remembered)
}

/// What a pass would do. It only reads.
pub async fn preview<C: ControlTable, K: Catalog>(
    request: &Request,
    control: &C,
    catalog: &K,
) -> Result<Preview, Finding> {
    let held = Held::read(&request.stored, control).await?;
    let (subject, goal) = held.task(request)?;
    let (inventory, answer) = held.look(&request.stored, &subject, catalog).await?;
    let survey = Survey::of(&inventory, &subject, &answer, held.open().is_some())?;
    let aim = Aim::of(&goal, &survey, held.placement(), held.open())?;
    let view = View::of(&survey, &aim, &held.transition(&survey, &aim));
    Ok(Preview { view, statements: planned(&survey, &aim)? })
}

/// One round of a pass.
struct Run<'a, 'p, C, K, D, E> {
    request: &'a Request,
    ports: &'a Ports<'p, C, K, D, E>,
    held: &'a mut Held,
    tried: &'a mut Tried,
    outcome: &'a mut Outcome,
}

impl<C: ControlTable, K: Catalog, D: Ddl, E: Environment> Run<'_, '_, C, K, D, E> {
    /// True if another round follows.
    async fn round(
        mut self,
        remembered: &mut Remembered,
        stopping: &impl Fn() -> bool,
    ) -> Result<bool, Finding> {
        let (request, ports) = (self.request, self.ports);
        if request.goal == Goal::End && !self.held.is_open_for(&request.owner) {
            self.outcome.state = State::Settled;
            return Ok(false);
        }
        let (subject, goal) = self.held.task(request)?;
        let (inventory, answer) = self.held.look(&request.stored, &subject, ports.catalog).await?;
        let survey = Survey::of(&inventory, &subject, &answer, self.held.open().is_some())?;
        let aim = Aim::of(&goal, &survey, self.held.placement(), self.held.open())?;
        let activity = match Situation::needs_activity(&survey, &aim) {
            true => ports.catalog.activity().await,
            false => ActivityAnswer::default(),
        };
        // V-3: a view whose definition is hidden may write to the copy that is about to go.
        hidden_definitions(activity.replicas.iter().flat_map(|its| &its.hidden)).map_or(Ok(()), Err)?;
        let transition = self.held.transition(&survey, &aim);
        let operation = self.held.operation(&request.stored, &ports.environment.random());
        let unique = Subject::unique(operation, transition.round);
        let situation = Situation {
            survey: &survey,
            aim: &aim,
            transition: &transition,
            activity: &activity,
            synced: &self.tried.synced,
            unique: &unique,
        };
        let mut round = situation.decide(&mut remembered.proofs);
        round.send.retain(|(server, _)| !self.tried.failed.contains_key(server));
        let is_own = goal == request.goal;
        let change = Change::of(self.held, is_own.then_some(&request.owner), operation, &situation, &round);

        self.outcome.view = is_own.then(|| View {
            operation: self.held.open().map(|_| operation),
            evidence: self.held.open().and_then(|_| evidence(operation, &survey, &transition)),
            ..View::of(&survey, &aim, &transition)
        });
        self.outcome.note(&round, self.tried.failed.values());
        if stopping() && (change.is_some() || !round.done) {
            self.outcome.state = State::Held;
            return Ok(false);
        }
        let Some(change) = change else {
            let acts = self.held.open().is_some();
            return Ok(
                acts && (round.look_again || self.sync(&survey, &round, &mut remembered.timeouts).await)
            );
        };
        if !round.done && self.held.open().is_none() && !request.may_open {
            self.outcome.state = State::WouldOpen;
            return Ok(false);
        }
        let written = self.write(&change, &survey, round.send).await?;
        if let Some(view) = self.outcome.view.as_mut().filter(|_| round.done) {
            view.operation = None;
        }
        // Another's transition has ended, so the request's own goal has its turn.
        Ok(written && (!round.done || !is_own))
    }

    /// Writes the record, and sends what that permits. False if the process must halt.
    async fn write(
        &mut self,
        change: &Change,
        survey: &Survey<'_>,
        send: Vec<(ServerUuid, Local)>,
    ) -> Result<bool, Finding> {
        let (request, env) = (self.request, self.ports.environment);
        let next = change.record(self.held, request, survey, env.now(), &env.random())?;
        let orders = orders(change.operation, change.transition.round, send, env);
        self.outcome.open = None;
        let permits = match self.held.write(next, orders.clone(), self.ports.control, env.now()).await {
            Ok(permits) => permits,
            Err(why) => {
                super::cas::reason_to_wait(why).map_or(Ok(()), Err)?;
                self.outcome.state = State::Halted;
                return Ok(false);
            }
        };
        self.outcome.writes += 1;
        self.outcome.open = Some(self.held.is_open_for(&request.owner));
        self.tried.synced.clear();
        if permits.is_empty() {
            return Ok(true);
        }
        for (order, sent) in orders.iter().zip(self.ports.ddl.send_local(permits).await) {
            match sent {
                LocalOutcome::Done => self.outcome.advanced = true,
                LocalOutcome::OneShotViolation => self.outcome.state = State::Halted,
                _ => self.fail(survey, &order.server, outcome::verb(&order.statement), sent),
            }
        }
        Ok(self.outcome.state != State::Halted)
    }

    /// False if there was nothing left to try.
    async fn sync(&mut self, survey: &Survey<'_>, round: &Round, timeouts: &mut u32) -> bool {
        let open: Vec<At> = round.sync.difference(&self.tried.unsynced).cloned().collect();
        let ask = |(server, name): &At| SyncAsk {
            server: server.clone(),
            table: survey.subject.table(name),
            wait_seconds: SYNC_WAIT_SECONDS << *timeouts,
        };
        let asks: Vec<SyncAsk> = open.iter().map(ask).collect();
        if asks.is_empty() {
            return false;
        }
        let outcomes = self.ports.catalog.sync(&asks).await;
        let lags = !round.filling && outcomes.contains(&LocalOutcome::Failed(TIMEOUT_EXCEEDED));
        *timeouts = if lags { SYNC_DOUBLINGS_MAX.min(*timeouts + 1) } else { 0 };
        for (at, sent) in open.into_iter().zip(outcomes) {
            match sent {
                LocalOutcome::Done => {
                    self.tried.synced.insert(at);
                    continue;
                }
                // The wait itself has paced the pass.
                LocalOutcome::Failed(TIMEOUT_EXCEEDED) => self.outcome.advanced = true,
                _ => self.fail(survey, &at.0, "SYSTEM SYNC REPLICA", sent),
            }
            self.tried.unsynced.insert(at);
        }
        true
    }

    fn fail(&mut self, survey: &Survey<'_>, server: &ServerUuid, verb: &str, sent: LocalOutcome) {
        let finding = || outcome::failure(verb, &survey.inventory.name_of_server(server), sent);
        self.tried.failed.entry(server.clone()).or_insert_with(finding);
    }
}

fn orders(
    operation: Digest,
    round: u64,
    send: Vec<(ServerUuid, Local)>,
    env: &impl Environment,
) -> Vec<LocalOrder> {
    let order = |(server, statement)| {
        let action = if matches!(statement, Local::DropSync(_)) { Action::Drop } else { Action::Retire };
        LocalOrder {
            server,
            statement,
            token: CorrelationToken::draw(operation, action, round, &env.random()),
        }
    };
    send.into_iter().map(order).collect()
}
