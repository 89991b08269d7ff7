//! The change of the table, its rollups and the check results, as `status`, `plan` and `approve` show them.

use super::text::columns;
use crate::api::{ChangeStatus, CheckStatus, ClusterPublicationStatus, RollupStatus};
use crate::kubernetes::audit::checks;
use crate::kubernetes::room::Room;
use publication_protocol::record::Checked;
use publication_protocol::types::text::amount;
use serde::Serialize;
use std::collections::BTreeMap;

/// Empty for a publication without rollups, checks or approval.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AuditView {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) change: Option<ChangeStatus>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) rollups: Vec<RollupStatus>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) checks: Vec<CheckStatus>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) references: Vec<CheckStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) approval_digest: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) approved_by: Option<String>,
}

/// A publication's view, with the audit's keys beside its own.
#[derive(Debug, PartialEq, Serialize)]
pub(crate) struct Audited<T> {
    #[serde(flatten)]
    pub(crate) report: T,
    #[serde(flatten)]
    pub(crate) audit: AuditView,
}

impl AuditView {
    /// Of a receipt.
    pub(crate) fn of_record(checked: Option<&Checked>) -> Self {
        checked.map_or_else(Self::default, |checked| Self {
            change: None,
            rollups: Vec::new(),
            references: Vec::new(),
            checks: checks(&checked.results, &BTreeMap::new(), Room::FULL),
            approval_digest: checked.approval.as_ref().map(|approval| approval.digest.to_string()),
            approved_by: checked.approval.as_ref().map(|approval| approval.name.clone()),
        })
    }

    /// A screen with the audit's sections before the one with this heading, or at its end.
    pub(crate) fn within(&self, screen: &str, heading: &str) -> String {
        let (before, after) = screen.split_at(screen.find(&format!("\n{heading}\n")).unwrap_or(screen.len()));
        format!("{before}{}{after}", self.screen())
    }

    pub(crate) fn of(status: Option<&ClusterPublicationStatus>) -> Self {
        status.map_or_else(Self::default, |status| Self {
            change: status.change.clone(),
            rollups: status.rollups.clone(),
            checks: status.checks.clone(),
            references: status.references.clone(),
            approval_digest: status.approval_digest.clone(),
            approved_by: status.approved_by.clone(),
        })
    }

    /// Each section begins with an empty line.
    pub(crate) fn screen(&self) -> String {
        let mut out = String::new();
        if let Some(change) = &self.change {
            out.push_str(&format!("\nChange\n{}", columns("  ", &change_rows(change))));
        }
        if !self.rollups.is_empty() {
            let rows = Vec::from_iter(self.rollups.iter().map(rollup_row));
            out.push_str(&format!("\nRollups\n{}", columns("  ", &rows)));
        }
        let results = [("Checks", &self.checks), ("References", &self.references)];
        for (heading, results) in results.into_iter().filter(|(_, results)| !results.is_empty()) {
            let row = |check: &CheckStatus| {
                [check.name.clone(), check.result.clone(), check.message.clone().unwrap_or_default()]
            };
            let rows: Vec<_> = results.iter().map(row).collect();
            out.push_str(&format!("\n{heading}\n{}", columns("  ", &rows)));
        }
        let approval = [("digest", &self.approval_digest), ("approved by", &self.approved_by)];
        let approval: Vec<_> = approval
            .into_iter()
            .filter_map(|(name, value)| Some([name.to_owned(), value.clone()?]))
            .collect();
        if !approval.is_empty() {
            out.push_str(&format!("\nApproval\n{}", columns("  ", &approval)));
        }
        out
    }
}

/// The rollup's name, and what becomes of it.
pub(crate) fn rollup_row(rollup: &RollupStatus) -> [String; 2] {
    let count = |number: i64, what: &str| amount(number.unsigned_abs(), what);
    let partitions = rollup.partition_count.map(|number| format!(" in {}", count(number, "partition")));
    let state = match (&rollup.content, rollup.rows) {
        (None, _) => "follows the publication".to_owned(),
        (Some(_), Some(rows)) => format!("{} computed", count(rows, "row")),
        (Some(content), None) => content.to_lowercase(),
    };
    [format!("{}.{}", rollup.database, rollup.table), state + &partitions.unwrap_or_default()]
}

pub(crate) fn change_rows(change: &ChangeStatus) -> Vec<[String; 2]> {
    let row = |name: &str, value: String| [name.to_owned(), value];
    let Some(before) = change.previous_rows else {
        return vec![row("rows", format!("{} in a new table", change.rows))];
    };
    let difference = i128::from(change.rows) - i128::from(before);
    let mut rows = vec![row("rows", format!("{before} -> {} ({difference:+})", change.rows))];
    let lists = [
        ("added", &change.added_columns),
        ("removed", &change.removed_columns),
        ("changed", &change.changed_columns),
    ];
    for (name, list) in lists {
        rows.extend(list.iter().map(|column| row(name, column.clone())));
    }
    if rows.len() == 1 {
        rows.push(row("columns", "same names and types".to_owned()));
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_screen_shows_rows_columns_and_results() {
        assert_eq!(AuditView::of(Some(&ClusterPublicationStatus::default())).screen(), "");
        let status = json!({
            "change": {"rows": 8, "previousRows": 10, "addedColumns": ["note String"], "changedColumns": ["id UInt32 -> UInt64"]},
            "checks": [{"name": "key", "result": "Passed"}, {"name": "positive", "result": "Warned", "count": 1, "message": "1 row matches the query"}],
            "approvalDigest": "abc",
        });
        let screen = AuditView::of(Some(&serde_json::from_value(status).unwrap())).screen();
        let wanted = "
Change
  rows     10 -> 8 (-2)
  added    note String
  changed  id UInt32 -> UInt64

Checks
  key       Passed
  positive  Warned  1 row matches the query

Approval
  digest  abc
";
        assert_eq!(screen, wanted);
    }
}
