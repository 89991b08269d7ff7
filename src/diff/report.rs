//! What a comparison has found. `-o json` prints these types, so their fields are a promise.

use super::rules::pair::Pair;
use crate::author::Error;
use publication_protocol::rebuild::rollup::{Mismatch, Mismatches};
use publication_protocol::sql::parse::TableName;
use serde::Serialize;
use std::collections::BTreeMap;

/// The later ones weigh more: a certain difference is the answer even if something else could not be compared.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) enum Verdict {
    #[default]
    Equal,
    CouldNotTell,
    Different,
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Report {
    pub verdict: Verdict,
    pub tables: Vec<TableReport>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rollups: Vec<RollupReport>,
    /// These objects of a database store no rows. Each name has its engine.
    pub not_compared: BTreeMap<String, String>,
    /// These reasons concern no single table.
    pub could_not_tell: Vec<String>,
    pub warnings: Vec<String>,
}

impl Report {
    pub(crate) fn unknown(why: &Error) -> Self {
        Self { verdict: Verdict::CouldNotTell, could_not_tell: vec![why.to_string()], ..Self::default() }
    }
}

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct TableReport {
    pub verdict: Verdict,
    pub left: SideReport,
    pub right: SideReport,
    pub only_left: u64,
    pub only_right: u64,
    pub changed: u64,
    /// Not all differences were examined, so the counts are lower bounds.
    pub at_least: bool,
    /// These rows are only on the right side, and were allowed.
    pub new_rows: u64,
    pub key: Vec<String>,
    /// Each column has the number of rows in which it has changed.
    pub changed_columns: BTreeMap<String, u64>,
    pub ignored_columns: Vec<String>,
    pub could_not_tell: Vec<String>,
    pub notes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rows: Vec<RowReport>,
    /// Otherwise the key alone does not say which row has changed.
    #[serde(skip)]
    pub key_is_unique: bool,
    /// These are the names for the values of `rows`, in the order of the left table.
    #[serde(skip)]
    pub columns: Vec<String>,
}

impl TableReport {
    pub(super) fn of(Pair { left, right }: Pair<SideReport>) -> Self {
        Self { left, right, ..Self::default() }
    }

    pub(crate) fn sides(&self) -> Pair<&SideReport> {
        Pair { left: &self.left, right: &self.right }
    }

    pub(super) fn differs(&mut self) {
        self.verdict = Verdict::Different;
    }

    pub(super) fn cannot_tell(&mut self, why: &Error) {
        self.verdict = self.verdict.max(Verdict::CouldNotTell);
        self.could_not_tell.push(why.to_string());
    }
}

#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SideReport {
    pub table: String,
    /// Only the other side has the table.
    pub missing: bool,
    pub servers: Vec<String>,
    /// It is none if the rows were not read.
    pub rows: Option<u64>,
    /// These further rows were left out, because the TTLs of both tables have expired them, or will within the hour.
    pub rows_expiring: u64,
    /// Only this side has these columns.
    pub own_columns: Vec<String>,
    /// It was written to during the comparison.
    pub written: bool,
}

/// A changed row has both sides. Each value is its text in SQL.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RowReport {
    pub left: Option<BTreeMap<String, String>>,
    pub right: Option<BTreeMap<String, String>>,
    pub changed_columns: Vec<String>,
    /// This many equal rows differ in this way.
    pub times: u64,
}

/// How a table compares with the materialized views that write to it.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct RollupReport {
    pub verdict: Verdict,
    pub table: String,
    pub views: Vec<String>,
    pub differences: Vec<KeysReport>,
    /// These keys differ because a TTL has deleted rows of a source.
    pub history: Vec<KeysReport>,
    /// So many keys differed in another way at the second read.
    pub changing_keys: u64,
    pub could_not_tell: Vec<String>,
    #[serde(skip)]
    pub name: TableName,
    /// A view reads a dictionary or a further table.
    #[serde(skip)]
    pub looks_up: bool,
}

/// The keys of one partition that differ in one way.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct KeysReport {
    pub partition: String,
    pub difference: Mismatch,
    pub keys: u64,
    /// Some of them, as text.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub samples: Vec<String>,
}

impl KeysReport {
    pub(super) fn of(Mismatches { partition, kind, keys, samples }: Mismatches, shown: usize) -> Self {
        let mut samples = Vec::from_iter(samples.into_iter().map(|sample| sample.key));
        samples.sort();
        samples.truncate(shown);
        Self { partition, difference: kind, keys, samples }
    }
}
