//! B-4, B-6: the control table's CREATE. The machine reads the DDL queue for earlier attempts, sends the statement once,
//! and waits for its entry.

use super::retry::{Attempt, Circumstances};
use super::{Bootstrap, Call, CreateOutcome, Input, Next, State, not_ready, stopping, unexpected_input};
use crate::authority::control_table::{
    Bootstraps, CONTROL_TABLE_NAME, ControlTableDecision, ControlTableFact, ControlTableMemory,
    bootstrap_operation, bootstraps, decide, last_bootstrap, refused,
};
use crate::driver::Tick;
use crate::observation::failure::ReadFailure;
use crate::observation::queue::{QueueDoubt, QueueRow, QueueView, Sought, view};
use crate::observation::unread::read_failure;
use crate::sql::parse::{Ddl, Statement, TableName};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Action, CorrelationToken, RootId};
use crate::types::rule::Rule;
use crate::types::server_error::{ACCESS_DENIED, QUERY_IS_PROHIBITED, READONLY, server_error};

/// One pass waits about ten seconds for the entry.
const SCANS_MAX: u32 = 40;
const SCAN_EVERY_MS: u64 = 250;

const GRANT: &str = "On every replica, grant the user what `publication-operator grants --cluster NAME` prints. The operator retries within 10 minutes, or at once when you edit the spec.";

const PROFILE: &str = "On every replica, give the user a profile with readonly = 0, allow_ddl = 1 and allow_distributed_ddl = 1. The operator retries within 10 minutes, or at once when you edit the spec.";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Creation {
    root: RootId,
    purpose: Purpose,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Purpose {
    /// A replica lacks the table.
    CreateTable,
    /// B-4: every replica has the table. The statement changes nothing and tests the DDL queue.
    ProveQueue,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Step {
    SeekingProof,
    ReadingEarlierAttempts,
    Sending(CorrelationToken, Circumstances),
    Scanning(Sent),
    Pausing(Sent),
    CheckingReplicas(Circumstances),
}

/// A CREATE that may have reached the server.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Sent {
    token: CorrelationToken,
    circumstances: Circumstances,
    scans: u32,
    /// What the pass reports if the entry does not finish in time.
    on_timeout: Finding,
}

impl Bootstrap {
    pub(super) fn create(&mut self, root: RootId, tick: &Tick) -> Next {
        self.read_earlier_attempts(Creation { root, purpose: Purpose::CreateTable }, tick)
    }

    /// B-4: an earlier CREATE is the proof while the DDL queue still has it. Otherwise the CREATE is repeated.
    pub(super) fn prove_queue(&mut self, root: RootId) -> Next {
        let creation = Creation { root, purpose: Purpose::ProveQueue };
        self.ask(State::Create(creation, Step::SeekingProof), Call::ScanCreates)
    }

    pub(super) fn resume_create(
        &mut self,
        creation: Creation,
        step: Step,
        input: Input,
        tick: &Tick,
    ) -> Next {
        match (step, input) {
            (Step::SeekingProof, Input::Queue(rows)) => {
                let rows = rows.map_err(unreadable_queue)?;
                match last_bootstrap(creation.root, &rows).map(|token| self.entry(&rows, &token)) {
                    // An entry that failed has passed through the queue too.
                    Some(QueueView::Terminal { .. }) => self.ready(),
                    _ => self.read_earlier_attempts(creation, tick),
                }
            }
            (Step::ReadingEarlierAttempts, Input::Queue(rows)) => {
                self.send(creation, &rows.map_err(unreadable_queue)?, tick)
            }
            (Step::Sending(token, circumstances), Input::Sent(outcome)) => {
                let code = match outcome {
                    CreateOutcome::OneShotViolation => return Err(self.halt()),
                    CreateOutcome::NotSent => {
                        return Err(not_ready("the operator could not send its CREATE"));
                    }
                    CreateOutcome::Answered(code) => code,
                    CreateOutcome::Unknown => None,
                };
                self.scan(creation, Sent { token, circumstances, scans: 0, on_timeout: not_queued(code) })
            }
            (Step::Scanning(sent), Input::Queue(rows)) => {
                self.scanned(creation, sent, &rows.unwrap_or_default())
            }
            (Step::Pausing(sent), Input::Paused) if sent.scans < SCANS_MAX => self.scan(creation, sent),
            (Step::Pausing(sent), Input::Paused) => self.attempt_failed(sent.circumstances, sent.on_timeout),
            (Step::CheckingReplicas(circumstances), Input::ControlTables(facts)) => {
                if let Err(finding) = self.check_replicas(creation.root, &facts) {
                    return self.attempt_failed(circumstances, finding);
                }
                self.report.memory.attempt = None;
                match creation.purpose {
                    Purpose::CreateTable => self.table_exists(creation.root),
                    Purpose::ProveQueue => self.ready(),
                }
            }
            _ => Err(unexpected_input()),
        }
    }

    fn read_earlier_attempts(&mut self, creation: Creation, tick: &Tick) -> Next {
        if tick.stopping {
            return Err(stopping());
        }
        self.ask(State::Create(creation, Step::ReadingEarlierAttempts), Call::ScanCreates)
    }

    fn send(&mut self, creation: Creation, rows: &[QueueRow], tick: &Tick) -> Next {
        let now = Circumstances {
            root: creation.root,
            generation: self.task.generation,
            started: self.task.started.clone(),
            at_ms: tick.now.boot_ms,
        };
        self.check_earlier_attempts(&now, rows)?;
        if tick.stopping {
            return Err(stopping());
        }
        let first =
            self.task.inventory.replicas.first().ok_or_else(|| not_ready("the cluster has no replica"))?;
        let token =
            CorrelationToken::draw(bootstrap_operation(creation.root), Action::Bootstrap, 0, &tick.random);
        let call = Call::Create(first.server_uuid.clone(), creation.root, token.clone());
        self.ask(State::Create(creation, Step::Sending(token, now)), call)
    }

    /// B-6: no CREATE is sent while an earlier one may still run, or after a failure while nothing has changed. The DDL
    /// queue also shows the attempts of other processes.
    fn check_earlier_attempts(&mut self, now: &Circumstances, rows: &[QueueRow]) -> Result<(), Finding> {
        let failure = match bootstraps(now.root, rows, &self.task.inventory) {
            Bootstraps::Open(replicas) => return Err(still_running(&replicas)),
            Bootstraps::Failed(finding) => Some(finding),
            Bootstraps::Over => None,
        };
        let own = self.report.memory.attempt.take().filter(|attempt| attempt.is_of(now.root));
        let inherited = || failure.clone().map(|finding| Attempt::inherited(now.clone(), finding));
        self.report.memory.attempt = own.or_else(inherited);
        match &self.report.memory.attempt {
            Some(last) if !last.may_be_repeated(now, failure.is_some()) => {
                Err(failure.unwrap_or_else(|| last.finding.clone()))
            }
            _ => Ok(()),
        }
    }

    fn scan(&mut self, creation: Creation, sent: Sent) -> Next {
        let call = Call::ScanEntry(sent.token.clone());
        self.ask(State::Create(creation, Step::Scanning(Sent { scans: sent.scans + 1, ..sent })), call)
    }

    /// B-4, B-6: the entry must be found by its token, and must succeed on every replica.
    fn scanned(&mut self, creation: Creation, mut sent: Sent, rows: &[QueueRow]) -> Next {
        let failure = match self.entry(rows, &sent.token) {
            QueueView::Terminal { receipt, .. } if receipt.is_success() => {
                let step = Step::CheckingReplicas(sent.circumstances);
                return self.ask(State::Create(creation, step), Call::ProbeControlTables);
            }
            QueueView::Terminal { receipt, .. } => {
                let code = |server| receipt.codes.get(server).copied().unwrap_or_default();
                refused(
                    self.task
                        .inventory
                        .replicas
                        .iter()
                        .map(|m| (self.task.inventory.name_of(m), code(&m.server_uuid)))
                        .collect(),
                )
            }
            QueueView::Unknown(QueueDoubt::SeveralEntries) => changed_in_queue("more than once"),
            QueueView::Unknown(QueueDoubt::ForeignStatement) => changed_in_queue("with a different text"),
            QueueView::Unknown(QueueDoubt::Hosts) => changed_in_queue("with hosts other than the replicas"),
            QueueView::InProgress { .. } | QueueView::Unknown(_) => {
                if let Bootstraps::Open(replicas) = bootstraps(creation.root, rows, &self.task.inventory) {
                    sent.on_timeout = still_running(&replicas);
                }
                return self.ask(State::Create(creation, Step::Pausing(sent)), Call::Pause(SCAN_EVERY_MS));
            }
        };
        self.attempt_failed(sent.circumstances, failure)
    }

    fn entry(&self, rows: &[QueueRow], token: &CorrelationToken) -> QueueView {
        let inventory = &self.task.inventory;
        let table =
            TableName { database: self.task.control_database.clone(), table: CONTROL_TABLE_NAME.to_owned() };
        let statement =
            Statement { ddl: Ddl::CreateIfNotExists { table }, cluster: inventory.cluster.clone() };
        view(rows, Sought { token, statement: &statement, bound: None, inventory })
    }

    /// B-6: a finished entry is not enough. Every replica's catalog must show the table.
    fn check_replicas(&self, root: RootId, facts: &[ControlTableFact]) -> Result<(), Finding> {
        match decide(
            &self.task.control_database,
            facts,
            ControlTableMemory { root: Some(root), was_ready: true },
        ) {
            ControlTableDecision::Ready(_) if facts.len() == self.task.inventory.replicas.len() => Ok(()),
            ControlTableDecision::Blocked(finding) => Err(finding),
            _ => Err(not_ready("not every replica has it yet")),
        }
    }

    fn attempt_failed(&mut self, circumstances: Circumstances, finding: Finding) -> Next {
        let last = self.report.memory.attempt.take();
        self.report.memory.attempt = Some(Attempt::after(last.as_ref(), circumstances, finding.clone()));
        Err(finding)
    }
}

pub(super) fn unreadable_queue(failure: ReadFailure) -> Finding {
    read_failure("system.distributed_ddl_queue (or a Replicated database's log)", failure)
}

/// A server that rejects the statement puts nothing into the DDL queue, so only its error code says why.
fn not_queued(code: Option<u32>) -> Finding {
    let denied = |why: &str| {
        Rule::B6
            .blocks(ErrorCode::AccessDenied, format!("ClickHouse refused to create the control table: {why}"))
    };
    match code {
        Some(ACCESS_DENIED) => denied("the user lacks a grant").remedied(GRANT),
        Some(code @ (READONLY | QUERY_IS_PROHIBITED)) => {
            denied(&format!("the user's profile forbids it, {}", server_error(code))).remedied(PROFILE)
        }
        Some(code) => not_ready(&format!(
            "its CREATE is not in the DDL queue. The server returned {}",
            server_error(code)
        )),
        None => not_ready("its CREATE is not in the DDL queue"),
    }
}

fn still_running(replicas: &[String]) -> Finding {
    not_ready(&format!("its CREATE has not finished on {}", replicas.join(", ")))
}

fn changed_in_queue(how: &str) -> Finding {
    let message =
        format!("the DDL queue (or a Replicated database's log) shows the control table's CREATE {how}");
    Rule::B4.blocks(ErrorCode::CapabilityMissing, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each has its own remedy, and nothing in the queue tells them apart.
    // proves: B-6
    #[test]
    fn a_missing_grant_and_a_forbidding_profile_are_told_apart() {
        let told = |code| {
            let finding = not_queued(Some(code));
            (finding.code, finding.remedy)
        };
        assert_eq!(told(497), (ErrorCode::AccessDenied, Some(GRANT)));
        for code in [164, 392] {
            assert_eq!(told(code), (ErrorCode::AccessDenied, Some(PROFILE)));
        }
        assert_eq!(told(36), (ErrorCode::AuthorityUnavailable, None));
    }
}
