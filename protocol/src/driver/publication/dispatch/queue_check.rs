//! N-7: nothing is dispatched while the DDL queue cannot be read, because only the queue can prove what a statement did.

use crate::driver::publication::dispatch::last_check::LastCheck;
use crate::driver::publication::observe::database::queue_rows;
use crate::driver::publication::{After, Pass, PortAnswer, Stage, Then, Tick};
use crate::observation::database::DatabaseAnswer;
use crate::observation::failure::ReadFailure;
use crate::observation::queue::{QueueDoubt, QueueView};
use crate::observation::unread::read_failure;
use crate::record::{Record, StoredRecord};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{Action, CorrelationToken, Random};
use crate::types::rule::Rule;
use crate::types::server_error::SYNTAX_ERROR;

const UNPARSABLE_ENTRY: &str = "SELECT from system.distributed_ddl_queue as the operator's user: the error names the entry. \
    If it is too long, raise that user's max_query_size. Otherwise delete it from Keeper once every host has finished it.";

/// Runs the scan that would follow the dispatch.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct QueueCheck {
    stored: StoredRecord,
    /// The record to write next. Without it the last check follows.
    cleanup: Option<Box<Record>>,
}

impl QueueCheck {
    pub(crate) fn begin(pass: &Pass, stored: StoredRecord, cleanup: Option<Box<Record>>) -> Then {
        Stage::QueueCheck(Self { stored, cleanup }).asks(pass.scan(vec![unused_token(pass)]))
    }

    /// A scan costs thousands of Keeper requests, so it is not repeated if this observation has made one.
    pub(crate) fn before_cleanup(pass: &Pass, stored: StoredRecord, next: Record, tick: &Tick) -> Then {
        let scanned =
            pass.report.queues.values().any(|view| *view != QueueView::Unknown(QueueDoubt::Unreadable));
        if scanned {
            return dispatch_cleanup(&stored, next, tick);
        }
        Self::begin(pass, stored, Some(Box::new(next)))
    }

    pub(crate) fn resume(self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        if let PortAnswer::Database(answer) = &reply
            && let Some(then) = self.against_log(pass, answer)
        {
            return then;
        }
        let Some(rows) = queue_rows(&self.stored.record, reply) else { return Then::halt() };
        match (rows, self.cleanup) {
            (Err(failure), _) => queue_unreadable(&self.stored.record, failure).into(),
            (_, Some(next)) => dispatch_cleanup(&self.stored, *next, tick),
            (_, None) => LastCheck::judge(pass, self.stored, Box::default(), tick),
        }
    }

    /// Every replica must follow the recorded log of a `Replicated` database before a statement goes into it (D-1).
    fn against_log(&self, pass: &Pass, answer: &DatabaseAnswer) -> Option<Then> {
        let inventory = &self.stored.record.payload.inventory;
        let give_back = |why| Some(Then::Release(self.stored.clone(), Some(why)));
        if self.cleanup.is_none() && answer.has_other_servers(inventory) {
            let message = "members: a replica's server was replaced after the publication was admitted";
            return give_back(Rule::D1.waits(ErrorCode::IdentityDrift, message));
        }
        let findings = answer.admit(&pass.subject(), inventory).err()?;
        match findings.first().filter(|worst| worst.is_about(Rule::P6) && worst.severity == Severity::Block) {
            Some(changed) if self.cleanup.is_none() => give_back(changed.clone()),
            _ => Some(Then::Trouble(findings)),
        }
    }
}

/// Epochs start at 1, so no statement has this token.
pub(crate) fn unused_token(pass: &Pass) -> CorrelationToken {
    CorrelationToken::draw(pass.intent.operation, Action::Publish, 0, &Random([0; 32]))
}

pub(super) fn dispatch_cleanup(stored: &StoredRecord, next: Record, tick: &Tick) -> Then {
    if tick.stopping { Then::HoldBack } else { Then::write(stored, next, After::Dispatch) }
}

pub(super) fn queue_unreadable(record: &Record, failure: ReadFailure) -> Finding {
    let source = if record.extension.database.is_some() {
        "the database's log"
    } else {
        "system.distributed_ddl_queue"
    };
    let waits = format!("No statement is sent while {source} cannot be read");
    if failure == ReadFailure::Lacks(SYNTAX_ERROR) {
        let message = format!(
            "{waits}: the servers cannot parse one of its entries, ClickHouse error 62 (SYNTAX_ERROR)"
        );
        Rule::N7.waits(ErrorCode::CapabilityMissing, message).remedied(UNPARSABLE_ENTRY)
    } else {
        let cause = read_failure(&format!("in cluster {}", record.payload.names.cluster), failure);
        Rule::N7.waits(cause.code, format!("{waits}; {}", cause.message)).retelling(&cause)
    }
}
