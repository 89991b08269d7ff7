//! What a survey reads first: the two tables, and everything through which rows reach the target.

use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::request::Request;
use crate::observation::rebuild::TableSnapshot;
use crate::record::rebuild::{Backfilling, Variant};
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use std::collections::BTreeSet;

pub(super) struct Scene<'a, P> {
    pub(super) port: &'a P,
    pub(super) request: &'a Request,
    pub(super) activity: ActivityAnswer,
    pub(super) inlets: Inlets,
    /// It has the tables of `inlets` too.
    pub(super) snapshot: TableSnapshot,
    /// A backfill has its views by now, and a rebalance only the name of its Distributed table.
    pub(super) variant: Variant<Backfilling, TableName>,
}

impl<P> Scene<'_, P> {
    pub(super) fn pairs(&self) -> Result<Vec<Pair<'_>>, Finding> {
        Pair::all(&self.request.names, &self.snapshot)
    }
}

/// Makes a warning that names these tables, if there are any.
pub(super) fn listed(what: &str, tables: &BTreeSet<TableName>) -> Option<String> {
    let names = Vec::from_iter(tables.iter().map(|it| format!("{}.{}", it.database, it.table)));
    (!names.is_empty()).then(|| format!("{what}: {}", names.join(", ")))
}
