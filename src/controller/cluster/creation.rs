//! B-6: the facade's CREATE: what the queue shows of earlier ones is read first, then it is sent once and settled.

use super::Context;
use super::attempts::{Attempt, Circumstances, Lives};
use crate::api::PublicationCluster;
use crate::clickhouse::catalog::probe::{ServerProbe, probe};
use crate::clickhouse::{BootstrapOutcome, Connection, DistributedDdl};
use crate::cluster_access::examination::facade_facts;
use crate::environment::{System, now};
use crate::telemetry::metered::Dispatched;
use kube::ResourceExt;
use publication_protocol::admission::read_failure;
use publication_protocol::code::ErrorCode;
use publication_protocol::facade::{
    Bootstraps, FACADE_TABLE, FacadeDecision, FacadeMemory, bootstrap_operation, bootstraps, decide,
    last_bootstrap, refused,
};
use publication_protocol::finding::Finding;
use publication_protocol::identity::{Action, CorrelationToken, RootId};
use publication_protocol::inventory::Inventory;
use publication_protocol::ports::{Ddl, Environment};
use publication_protocol::queue::{QueueDoubt, QueueRow, QueueView, Sought, view};
use publication_protocol::sqltext::{Ddl as Statement, Statement as Full, TableName};
use std::sync::Arc;
use std::time::Duration;

/// How often the bootstrap's entry is looked for in one pass, and how far apart.
const LOOKS_MAX: u32 = 40;
const LOOK_EVERY: Duration = Duration::from_millis(250);

const GRANT: &str = "Grant the user what `publication-operator grants --cluster NAME` prints, on every member; it is tried again within 10 minutes, or at once when the spec is edited.";

const PROFILE: &str = "Give the user a profile that lets it write on every member (readonly = 0, allow_ddl = 1, allow_distributed_ddl = 1); it is tried again within 10 minutes, or at once when the spec is edited.";

const QUEUE: &str = "system.distributed_ddl_queue";

/// One facade to be created, or to be filled where it is missing.
pub(crate) struct Creation<'a> {
    pub(crate) ctx: &'a Context,
    pub(crate) cluster: &'a PublicationCluster,
    pub(crate) connection: &'a Arc<Connection>,
    pub(crate) inventory: &'a Inventory,
    pub(crate) lives: &'a Lives,
    pub(crate) root: RootId,
}

impl Creation<'_> {
    /// B-4: that a statement comes through the queue as it was sent. The facade's CREATE shows it, as long as the queue
    /// has it; then its repetition, which is harmless.
    pub(crate) async fn shown(&self) -> Result<(), Finding> {
        let ddl = self.ddl();
        let rows = ddl.bootstraps().await;
        self.ctx.shared.metrics.scanned(ddl.scans());
        let rows = rows.map_err(|failure| read_failure(QUEUE, failure))?;
        // What became of it is another matter: the facade is there.
        match last_bootstrap(self.root, &rows).map(|token| self.look(&rows, &token)) {
            Some(QueueView::Terminal { .. }) => Ok(()),
            _ => self.create().await.map(|_| ()),
        }
    }

    pub(crate) async fn create(&self) -> Result<RootId, Finding> {
        if self.ctx.shared.stop.is_set() {
            return Err(Finding::wait(ErrorCode::AuthorityUnavailable, "B-6", "the operator is stopping"));
        }
        let ddl = self.ddl();
        let created = self.once(&ddl).await;
        self.ctx.shared.metrics.scanned(ddl.scans());
        created
    }

    fn ddl(&self) -> DistributedDdl {
        DistributedDdl::new(Arc::clone(self.connection), Arc::new(now))
    }

    async fn once(&self, ddl: &DistributedDdl) -> Result<RootId, Finding> {
        let last = self.may_send(ddl).await?;
        let operation = bootstrap_operation(self.root);
        let token = CorrelationToken::draw(operation, Action::Bootstrap, 0, &System.random());
        let Some(first) = self.inventory.members.first() else { return Err(unfinished("no member")) };
        let with = self.circumstances();
        let outcome = ddl.bootstrap(&first.server_uuid, self.root, &token).await;
        self.ctx.shared.metrics.dispatched(Action::Bootstrap, sent(&outcome));
        let code = match outcome {
            BootstrapOutcome::OneShotViolation => {
                self.ctx.shared.halt();
                return Err(not_once());
            }
            BootstrapOutcome::NotSent => return Err(unfinished("the statement could not be sent")),
            BootstrapOutcome::Answered(code) => code,
            BootstrapOutcome::Unknown => None,
        };
        let created = match self.settle(ddl, &token, code).await {
            Ok(()) => self.complete().await,
            Err(finding) => Err(finding),
        };
        let failed = created.as_ref().err().cloned();
        self.remember(failed.map(|finding| Attempt::next(last.as_ref(), with, finding)));
        created
    }

    /// Nothing is sent beside an entry that may still run, nor over a known failure while nothing changed. The queue is
    /// the memory that outlives a process; gives the last attempt of this one.
    async fn may_send(&self, ddl: &DistributedDdl) -> Result<Option<Attempt>, Finding> {
        let rows = ddl.bootstraps().await;
        let rows = rows.map_err(|failure| read_failure(QUEUE, failure))?;
        let last = self.ctx.remembered.get(&self.uid()).attempt.filter(|attempt| attempt.is_of(self.root));
        let (last, failure) = match bootstraps(self.root, &rows, self.inventory) {
            Bootstraps::Open(members) => return Err(still_on(&members)),
            Bootstraps::Failed(finding) => {
                let first_seen = || Attempt::inherited(self.circumstances(), finding.clone());
                (Some(last.unwrap_or_else(first_seen)), Some(finding))
            }
            Bootstraps::Over => (last, None),
        };
        let held = last.as_ref().filter(|a| !a.may_be_repeated(&self.circumstances(), failure.is_some()));
        let Some(attempt) = held else { return Ok(last) };
        self.remember(Some(attempt.clone()));
        Err(failure.unwrap_or_else(|| attempt.said.clone()))
    }

    fn uid(&self) -> String {
        self.cluster.uid().unwrap_or_default()
    }

    fn circumstances(&self) -> Circumstances {
        Circumstances {
            root: self.root,
            generation: self.cluster.metadata.generation,
            lives: self.lives.clone(),
            at_ms: now().boot_ms,
        }
    }

    fn remember(&self, attempt: Option<Attempt>) {
        let mut remembered = self.ctx.remembered.get(&self.uid());
        remembered.attempt = attempt;
        self.ctx.remembered.set(&self.uid(), remembered);
    }

    fn look(&self, rows: &[QueueRow], token: &CorrelationToken) -> QueueView {
        let table = TableName {
            database: self.connection.control_database().to_owned(),
            table: FACADE_TABLE.to_owned(),
        };
        let cluster = self.connection.cluster().to_owned();
        let statement = Full { ddl: Statement::CreateIfNotExists { table }, cluster };
        view(rows, Sought { token, statement: &statement, bound: None, inventory: self.inventory })
    }

    /// B-4, B-6: the entry is found by its token, and finished on every member.
    async fn settle(
        &self,
        ddl: &DistributedDdl,
        token: &CorrelationToken,
        code: Option<u32>,
    ) -> Result<(), Finding> {
        let mut last = not_queued(code);
        for _ in 0..LOOKS_MAX {
            let rows =
                ddl.scan(self.connection.cluster(), std::slice::from_ref(token)).await.unwrap_or_default();
            match self.look(&rows, token) {
                QueueView::Terminal { receipt, .. } if receipt.is_success() => return Ok(()),
                QueueView::Terminal { receipt, .. } => {
                    let code = |server| receipt.codes.get(server).copied().unwrap_or_default();
                    let members = self.inventory.members.iter();
                    return Err(refused(members.map(|m| (m.name(), code(&m.server_uuid))).collect()));
                }
                QueueView::Unknown(
                    doubt @ (QueueDoubt::SeveralEntries | QueueDoubt::ForeignStatement | QueueDoubt::Hosts),
                ) => {
                    let message = format!("the queue does not show the bootstrap as it was sent ({doubt:?})");
                    return Err(Finding::block(ErrorCode::CapabilityMissing, "B-4", message));
                }
                QueueView::InProgress { .. } | QueueView::Unknown(_) => {
                    if let Bootstraps::Open(members) = bootstraps(self.root, &rows, self.inventory) {
                        last = still_on(&members);
                    }
                    tokio::time::sleep(LOOK_EVERY).await;
                }
            }
        }
        Err(last)
    }

    /// B-6: the catalogs as well, before going on.
    async fn complete(&self) -> Result<RootId, Finding> {
        let answers = probe(self.connection).await.into_iter();
        let servers: Vec<ServerProbe> = answers.filter_map(|p| p.answer.ok()).collect();
        let database = self.connection.control_database();
        let memory = FacadeMemory { root: Some(self.root), was_ready: true };
        match decide(database, &facade_facts(database, &servers), memory) {
            FacadeDecision::Ready(root) if servers.len() == self.inventory.members.len() => Ok(root),
            FacadeDecision::Blocked(finding) => Err(finding),
            _ => Err(unfinished("the facade is not on every member yet")),
        }
    }
}

fn sent(outcome: &BootstrapOutcome) -> Dispatched {
    match outcome {
        BootstrapOutcome::Answered(_) => Dispatched::Answered,
        BootstrapOutcome::Unknown => Dispatched::Unknown,
        BootstrapOutcome::NotSent => Dispatched::NotSent,
        BootstrapOutcome::OneShotViolation => Dispatched::Violation,
    }
}

pub(crate) fn not_once() -> Finding {
    Finding::block(ErrorCode::InternalInvariant, "C-4", "the transport did not call once")
}

/// A server that refuses the statement puts nothing into the queue: its answer is all there is to say why.
fn not_queued(code: Option<u32>) -> Finding {
    const ACCESS_DENIED: u32 = 497;
    const BY_PROFILE: [u32; 2] = [164, 392];
    let refused = |why: &str| {
        let message = format!("the facade could not be created: the server refuses the statement {why}");
        Finding::block(ErrorCode::AccessDenied, "B-6", message)
    };
    match code {
        Some(ACCESS_DENIED) => refused("for want of a right").remedied(GRANT),
        Some(code) if BY_PROFILE.contains(&code) => {
            refused(&format!("because of the user's profile (code {code})")).remedied(PROFILE)
        }
        Some(code) => {
            unfinished(&format!("its statement is not in the queue; the server answered with code {code}"))
        }
        None => unfinished("its statement is not in the queue"),
    }
}

fn still_on(members: &[String]) -> Finding {
    unfinished(&format!("its statement is not finished on {}", members.join(", ")))
}

pub(crate) fn unfinished(what: &str) -> Finding {
    Finding::wait(ErrorCode::AuthorityUnavailable, "B-6", format!("the facade is not ready: {what}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each has another remedy, and nothing in the queue tells them apart.
    // proves: B-6
    #[test]
    fn a_missing_right_and_a_forbidding_profile_are_told_apart() {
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
