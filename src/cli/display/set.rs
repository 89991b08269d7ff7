//! What `status` shows of a PublicationSet: the set, and a line for each table.

use super::screen::{condition_rows, error_part, stuck_part};
use super::view::{ConditionView, ErrorView, View};
use super::watch::{Followed, Shown};
use crate::api::{ClusterPublication, Outcome, PublicationSet};
use crate::presentation::audit::{AuditView, Audited, rollup_row};
use crate::presentation::text::columns;
use publication_protocol::types::text::amount;
use serde::Serialize;

#[derive(Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::cli) struct SetView {
    /// Namespace and name.
    set: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    outcome: Option<Outcome>,
    #[serde(skip_serializing_if = "Option::is_none")]
    tables_committed: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<ErrorView>,
    conditions: Vec<ConditionView>,
    #[serde(flatten)]
    approval: AuditView,
    /// Each as `status` shows a publication.
    tables: Vec<Audited<View>>,
    #[serde(skip)]
    whole: View,
}

impl Followed for PublicationSet {
    type Shown = SetView;

    fn shown(&self) -> SetView {
        let table = |table: &ClusterPublication| {
            let audit = AuditView {
                approval_digest: None,
                approved_by: None,
                ..AuditView::of(table.status.as_ref())
            };
            Audited { report: View::of(table), audit }
        };
        let object = self.as_whole();
        let tables_committed = self.status.as_ref().and_then(|status| status.tables_committed.clone());
        let whole = View {
            phase: tables_committed.as_ref().map(|count| format!("{count} tables")),
            ..View::of(&object)
        };
        SetView {
            set: whole.publication.clone(),
            outcome: whole.outcome,
            tables_committed,
            error: whole.error.clone(),
            conditions: whole.conditions.clone(),
            approval: AuditView::of(object.status.as_ref()),
            tables: self.tables().iter().map(table).collect(),
            whole,
        }
    }

    fn publications(&self) -> Vec<ClusterPublication> {
        self.tables()
    }
}

impl SetView {
    /// What an approver reviews: each table's change and checks, and the one digest.
    pub(in crate::cli) fn review(&self) -> String {
        let table = |Audited { report, audit }: &Audited<View>| {
            let body: String =
                audit.screen().lines().filter(|l| !l.is_empty()).map(|l| format!("  {l}\n")).collect();
            if body.is_empty() {
                body
            } else {
                format!("\n{}\n{body}", crate::cli::named::effect(&report.candidate, &report.target))
            }
        };
        self.tables.iter().map(table).chain([self.approval.screen()]).collect()
    }

    fn table_rows(&self) -> Vec<[String; 6]> {
        let heading = ["TARGET", "CANDIDATE", "PHASE", "REPLICAS", "OUTCOME", "REASON"].map(str::to_owned);
        let row = |Audited { report: view, .. }: &Audited<View>| {
            let cell = |text: Option<&str>| text.unwrap_or("-").to_owned();
            [
                view.target.clone(),
                view.candidate.clone(),
                cell(view.phase.as_deref()),
                cell(view.replicas_committed.as_deref()),
                cell(view.outcome.map(Into::into)),
                cell(view.error.as_ref().map(|error| error.code.as_str()).or(view.cause.as_deref())),
            ]
        };
        std::iter::once(heading).chain(self.tables.iter().map(row)).collect()
    }
}

impl Shown for SetView {
    fn whole(&self) -> &View {
        &self.whole
    }

    fn rollups(&self) -> String {
        let line = |rollup| format!("Rollup {}.\n", rollup_row(rollup).join(": "));
        self.approval.rollups.iter().map(line).collect()
    }

    fn title(&self) -> String {
        let count = self.tables.len();
        format!("{}: a set of {}\n", self.set, amount(count, "table"))
    }

    fn screen(&self) -> String {
        let whole = &self.whole;
        let times = [
            ("started", &whole.started),
            ("dispatched", &whole.dispatched),
            ("completed", &whole.completed),
            ("deleted", &whole.deleted),
        ];
        let times =
            times.into_iter().filter_map(|(name, at)| Some([name.to_owned(), at.as_ref()?.0.to_string()]));
        let outcome = ["outcome", self.outcome.map_or("-", Into::into)].map(str::to_owned);
        let mut out =
            self.title() + &columns("  ", &std::iter::once(outcome).chain(times).collect::<Vec<_>>());
        out.push_str(&format!(
            "\nTables ({} published)\n",
            self.tables_committed.as_deref().unwrap_or("none")
        ));
        out.push_str(&columns("  ", &self.table_rows()));
        let stuck = self.tables.iter().map(|table| stuck_part(&table.report));
        for part in std::iter::once(error_part(whole)).chain(stuck).filter(|part| !part.is_empty()) {
            out.push_str(&format!("\n{part}"));
        }
        out.push_str(&self.review());
        if !whole.conditions.is_empty() {
            out.push_str(&format!("\nConditions\n{}", columns("  ", &condition_rows(whole))));
        }
        out
    }
}
