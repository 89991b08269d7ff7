//! The queries about a rollup and its views. They run as the `rebuildUser` (Z-3, Z-4).

use super::Reply;
use crate::rebuild::rollup::{Bound, Mismatches, Question, Scope};
use crate::types::identity::ServerUuid;
use crate::types::server_error::QueryError;

pub trait RollupRows {
    fn rollup(
        &self,
        server: &ServerUuid,
        scope: &Scope,
        ask: &RollupAsk,
    ) -> impl Reply<Vec<String>, QueryError>;
    /// How the stored rows differ from what the views give over their sources as they are now.
    fn mismatches(
        &self,
        server: &ServerUuid,
        scope: &Scope,
        question: &Question,
    ) -> impl Reply<Vec<Mismatches>, QueryError>;
}

/// A question whose answer is a list of texts. All but the first two are about the rows inside the box.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RollupAsk {
    /// The lowest and the highest value of each element in the results for the old and the new rows. There is no answer without a result.
    Extremes(Vec<Bound>),
    /// The same for the stored rows of these partitions.
    StoredExtremes { bounds: Vec<Bound>, partitions: Vec<String> },
    /// The partitions in which the rollup has rows.
    StoredPartitions,
    /// The partitions in which the views give rows over their sources as they will be.
    ComputedPartitions,
    /// The partitions of this table, inside the box or not.
    PartitionsOf(crate::sql::parse::TableName),
    /// There is an answer if a source row that stays gives a result.
    UnchangedRow,
    /// There is an answer if only the order of the inserts decides which of the new results a merge keeps for some key.
    Tie,
}

/// The rows that one INSERT gives a rollup's candidate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Filling {
    /// What the view at this position gives inside the box, over its source as it will be.
    Results(usize),
    /// The stored rows outside of the box, in these partitions, or else in all.
    Others(Vec<String>),
}
