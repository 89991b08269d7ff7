//! Ways to publish a candidate. Each strategy owns its statements, its proof and its cleanup.
//!
//! The driver owns what all strategies share: the Keeper record, the permit and the order of reads.

pub(crate) mod decision;
pub(crate) mod dispatches;
pub(crate) mod exchange;
pub(crate) mod partitions;
pub(crate) mod repair;

use crate::authority::Now;
use crate::observation::members::MembersAnswer;
use crate::observation::queue::QueueView;
use crate::record::{Dispatch, Extension, Record};
use crate::sql::parse::Statement;
use crate::types::finding::Finding;
use crate::types::identity::{Action, Names, Random};
use crate::types::limits::Deadlines;
use decision::{Allowance, Evidence, Step};
use exchange::Exchange;
use exchange::classify::Classification;
use std::collections::BTreeMap;

/// What the driver asks of a way to publish. Every method is pure.
pub(crate) trait Strategy {
    /// The statements of a publication in which nothing fails, in order.
    fn plan(&self, names: &Names, target_exists: bool) -> Vec<(Action, Statement)>;

    /// The record that follows a PREPARED one, with the first dispatch.
    fn begin(&self, prepared: &Record, deadlines: Deadlines, now: Now, random: &Random) -> Record;

    /// The statement of a dispatch, or `None` when the dispatch is not consistent with the record.
    fn statement(&self, record: &Record, dispatch: &Dispatch) -> Option<Statement>;

    /// What the replicas' answers and the DDL queue prove about the record.
    fn evidence(
        &self,
        record: &Record,
        extension: &Extension,
        answer: &MembersAnswer,
        queues: BTreeMap<u64, QueueView>,
    ) -> Evidence;

    /// The next step after the first dispatch, including cleanup.
    fn decide(
        &self,
        record: &Record,
        extension: &Extension,
        evidence: &Evidence,
        allowance: Allowance,
        now: Now,
        random: &Random,
    ) -> Step;

    /// One finding for each replica that holds back the cleanup.
    fn cleanup_findings(
        &self,
        record: &Record,
        class: Classification,
        answer: &MembersAnswer,
    ) -> Vec<Finding>;
}

/// The strategy of the operation in this record.
pub(crate) fn of(_record: &Record) -> &'static dyn Strategy {
    &Exchange
}

/// The statements that publishing a whole table sends when nothing fails, in order.
///
/// The retired name ends in `<random>`, because it is drawn only when the retire is dispatched.
pub fn planned_statements(names: &Names, target_exists: bool) -> Vec<(Action, Statement)> {
    Exchange.plan(names, target_exists)
}
