//! The record's list of dispatches: adding one, and finding and storing what the DDL queue shows of it. All strategies
//! share this.

use crate::authority::Now;
use crate::observation::queue::{QueueDoubt, QueueRow, QueueView, Sought, view, view_of_survivors};
use crate::record::{Dispatch, Record};
use crate::sql::parse::{Ddl, Statement, TableName};
use crate::strategy;
use crate::strategy::decision::Evidence;
use crate::types::identity::{Action, CorrelationToken, Random};
use crate::types::limits::Deadlines;

impl Record {
    /// The statement of a dispatch, rebuilt from the record. The dispatch's queue entry must parse to it.
    ///
    /// A dispatch that is not consistent with the record has no statement, and [`Self::decode`] refuses such a record.
    /// For one that was built by hand the result is a [`Ddl::CreateIfNotExists`], for which no permit is ever issued.
    pub fn statement(&self, dispatch: &Dispatch) -> Statement {
        strategy::statement(self, dispatch).unwrap_or_else(|| {
            let names = &self.payload.names;
            let table = TableName { database: names.database.clone(), table: dispatch.from.clone() };
            Statement { ddl: Ddl::CreateIfNotExists { table }, cluster: names.cluster.clone() }
        })
    }

    /// D-3..D-6: what the rows of a scan say of one dispatch; after a Rebound, of its own hosts that survive.
    pub fn queue_view(&self, dispatch: &Dispatch, rows: &[QueueRow]) -> QueueView {
        let Some(statement) = strategy::statement(self, dispatch) else {
            return QueueView::Unknown(QueueDoubt::ForeignStatement);
        };
        let sought = Sought {
            token: &dispatch.token,
            statement: &statement,
            bound: dispatch.entry.as_ref(),
            inventory: &self.payload.inventory,
        };
        match &dispatch.hosts {
            Some(hosts) => view_of_survivors(rows, sought, hosts),
            None => view(rows, sought),
        }
    }
}

/// Adds the dispatch of the next epoch, with a token of its own.
pub(super) fn with_dispatch(
    mut record: Record,
    (action, from, to): (Action, String, Option<String>),
    deadlines: Deadlines,
    now: Now,
    random: &Random,
) -> Record {
    // The one that is added is whole too.
    fold_older(&mut record.payload.dispatches, 1);
    record.epoch += 1;
    record.payload.updated_ms = now.wall_ms;
    record.payload.dispatches.push(Dispatch {
        epoch: record.epoch,
        action,
        token: CorrelationToken::draw(record.operation, action, record.epoch, random),
        from,
        to,
        at_ms: now.wall_ms,
        timeout_ms: Some(deadlines.statement_timeout_ms),
        entry: None,
        receipt: None,
        cleared: false,
        hosts: None,
    });
    record
}

/// D-4, D-6: puts bindings and terminal receipts that the queue shows into a copy of the record.
pub(super) fn absorb(record: &Record, evidence: &Evidence) -> Record {
    let mut absorbed = record.clone();
    for dispatch in &mut absorbed.payload.dispatches {
        match evidence.queues.get(&dispatch.epoch) {
            Some(QueueView::Terminal { binding, receipt }) if dispatch.receipt.is_none() => {
                dispatch.entry = Some(binding.clone());
                dispatch.receipt = Some(receipt.clone());
            }
            Some(QueueView::InProgress { binding, .. }) => dispatch.entry = Some(binding.clone()),
            _ => {}
        }
    }
    // C-9: also receipts that come late and together.
    fold_older(&mut absorbed.payload.dispatches, 2);
    absorbed
}

/// C-9: older epochs keep only digests; the publication's receipt and those of the last epochs stay whole.
pub(crate) fn fold_older(dispatches: &mut [Dispatch], whole: usize) {
    for old in dispatches.iter_mut().rev().skip(whole).filter(|d| d.action != Action::Publish) {
        if let Some(receipt) = &mut old.receipt {
            receipt.fold();
        }
    }
}
