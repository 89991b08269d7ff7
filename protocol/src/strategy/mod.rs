//! Ways to publish a candidate. Each strategy owns its statements, its proof and its cleanup.
//!
//! The driver owns what all strategies share: the Keeper record, the permit and the order of reads.

pub mod decision;
pub(crate) mod dispatches;
pub mod exchange;
pub(crate) mod partitions;
pub mod planned;
pub(crate) mod repair;

pub(crate) use exchange::{
    begin, cleanup_health::unfit as cleanup_findings, evidence, statement, step::step,
};

use crate::sql::parse::Statement;
use crate::types::identity::{Action, Names};

/// The statements that publishing a whole table sends when nothing fails, in order.
///
/// The retired name ends in `<random>`, because it is drawn only when the retire is dispatched.
pub fn planned_statements(names: &Names, target_exists: bool) -> Vec<(Action, Statement)> {
    exchange::statements::plan(names, target_exists)
}
