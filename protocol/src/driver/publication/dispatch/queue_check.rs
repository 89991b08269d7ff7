//! N-7: nothing is dispatched while the DDL queue cannot be read, because only the queue can prove what a statement did.

use crate::driver::examination::Facts;
use crate::driver::publication::{After, Call, Driver, Next, State, Tick};
use crate::observation::failure::ReadFailure;
use crate::observation::queue::{QueueDoubt, QueueRow, QueueView};
use crate::observation::unread::read_failure;
use crate::record::{FullRecord, FullSlot};
use crate::types::code::ErrorCode;
use crate::types::identity::{Action, CorrelationToken, Random};
use crate::types::rule::Rule;

const SYNTAX_ERROR: u32 = 62;
const UNPARSABLE_ENTRY: &str = "SELECT from system.distributed_ddl_queue as the operator's user: the error names the entry. \
    If it is too long, raise that user's max_query_size. Otherwise delete it from Keeper once every host has finished it.";

impl Driver {
    /// Runs the scan that would follow the dispatch, for a token that no statement has (epochs start at 1).
    /// `cleanup` is the record to write next; the publication itself goes on with D-1.
    pub(crate) fn check_queue(&mut self, slot: FullSlot, cleanup: Option<Box<FullRecord>>) -> Next {
        let unused = CorrelationToken::draw(self.intent.operation, Action::Publish, 0, &Random([0; 32]));
        self.state = State::CheckingQueue(slot, cleanup);
        Call::Scan(self.intent.names.cluster.clone(), vec![unused]).into()
    }

    /// A scan costs thousands of Keeper requests, so it is not repeated if this observation has made one.
    pub(crate) fn check_queue_for_cleanup(
        &mut self,
        slot: FullSlot,
        next: Box<FullRecord>,
        tick: &Tick,
    ) -> Next {
        let scanned =
            self.observed.queues.values().any(|view| *view != QueueView::Unknown(QueueDoubt::Unreadable));
        if scanned {
            return self.dispatch_cleanup(&slot, *next, tick);
        }
        self.check_queue(slot, Some(next))
    }

    pub(crate) fn queue_checked(
        &mut self,
        slot: FullSlot,
        cleanup: Option<Box<FullRecord>>,
        rows: &Result<Vec<QueueRow>, ReadFailure>,
        tick: &Tick,
    ) -> Next {
        match (rows, cleanup) {
            (Err(failure), _) => self.queue_unreadable(*failure, tick),
            (_, Some(next)) => self.dispatch_cleanup(&slot, *next, tick),
            (_, None) => self.check_last(slot, Facts::default(), tick),
        }
    }

    pub(crate) fn dispatch_cleanup(&mut self, slot: &FullSlot, next: FullRecord, tick: &Tick) -> Next {
        if tick.stopping {
            self.held_back(tick)
        } else {
            self.write_record(slot, next, After::Dispatch, tick)
        }
    }

    pub(crate) fn queue_unreadable(&mut self, failure: ReadFailure, tick: &Tick) -> Next {
        let source = if self.extension.database.is_some() {
            "the database's log"
        } else {
            "system.distributed_ddl_queue"
        };
        let waits = format!("No statement is sent while {source} cannot be read");
        let finding = if failure == ReadFailure::Lacks(SYNTAX_ERROR) {
            let message = format!(
                "{waits}: the servers cannot parse one of its entries, ClickHouse error 62 (SYNTAX_ERROR)"
            );
            Rule::N7.waits(ErrorCode::CapabilityMissing, message).remedied(UNPARSABLE_ENTRY)
        } else {
            let cause = read_failure(&format!("in cluster {}", self.intent.names.cluster), failure);
            Rule::N7.waits(cause.code, format!("{waits}; {}", cause.message)).remedied(cause.remedy)
        };
        self.end_with(finding, tick)
    }
}
