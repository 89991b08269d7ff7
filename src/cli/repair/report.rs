//! What `repair` says, as data and for people.

use crate::cli::failure::Failure;
use crate::cli::inspect::{report::Report, screen};
use crate::clickhouse::sql;
use crate::presentation::text::wrapped;
use publication_protocol::record::{Direction, Ending, Record};
use publication_protocol::types::finding::Finding;
use publication_protocol::verdict::repair::Plan;
use serde::Serialize;

const WIDTH: usize = 110;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Answer {
    direction: &'static str,
    #[serde(flatten)]
    pub(super) end: Option<End>,
    /// As `inspect` shows it. None if not every replica could be read.
    pub(super) evidence: Option<Report>,
    /// In order.
    statements: Vec<Step>,
    /// What follows a finished swap.
    cleanup: Vec<String>,
    /// how the new table differs from what was admitted.
    pub(super) warnings: Vec<String>,
    /// S-4: the verdict also reverts the other tables of a set.
    whole_set: bool,
    /// Where a revert leaves the new table.
    pub(super) new_table_kept_as: Option<String>,
    /// Namespace and name of the PublicationVerdict, if it was created.
    pub(super) verdict: Option<String>,
}

#[derive(Debug, Serialize)]
struct Step {
    replica: String,
    sql: String,
}

/// How the command ended.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "result", content = "message")]
pub(super) enum End {
    Finished,
    Reverted,
    /// A set is reverted, and rows that were written to its partitions may no longer be live.
    RowsHidden(String),
    /// Another verdict ended the operation the other way.
    Overruled(String),
    Refused(String),
    NotConfirmed(String),
    NotFinished(String),
    Blocked(String),
}

impl End {
    pub(super) fn refused(finding: &Finding) -> Self {
        let remedy = finding.remedy.map(|remedy| format!(". {remedy}")).unwrap_or_default();
        Self::Refused(told(finding) + &remedy)
    }

    pub(super) fn of(ending: Ending, asked: Direction) -> Self {
        match (ending == Ending::Completed, asked == Direction::Finish) {
            (true, true) => Self::Finished,
            (false, false) => Self::Reverted,
            (true, false) => Self::Overruled("the operation ended with the new table".to_owned()),
            (false, true) => Self::Overruled("the operation ended with the old table".to_owned()),
        }
    }

    pub(super) fn exit_code(&self) -> u8 {
        match self {
            Self::Finished | Self::Reverted => 0,
            Self::RowsHidden(_) | Self::Overruled(_) | Self::Refused(_) | Self::NotConfirmed(_) => 1,
            Self::NotFinished(_) => 2,
            Self::Blocked(_) => 4,
        }
    }
}

pub(super) fn told(finding: &Finding) -> String {
    format!("{}: {} ({})", finding.code.as_str(), finding.message, finding.rule)
}

impl Answer {
    pub(super) fn new(direction: Direction) -> Self {
        Self {
            direction: direction.as_str(),
            end: None,
            evidence: None,
            statements: Vec::new(),
            cleanup: Vec::new(),
            warnings: Vec::new(),
            whole_set: false,
            new_table_kept_as: None,
            verdict: None,
        }
    }

    /// Renders the statements with the code that sends them.
    pub(super) fn show(&mut self, plan: &Plan, record: &Record) -> Result<(), Failure> {
        const UNKNOWN: &str = "a statement of the repair cannot be shown; report this as a bug";
        for (replica, statement) in &plan.statements {
            let sql = sql::local::statement(statement).text().to_owned();
            self.statements.push(Step { replica: record.payload.inventory.name_of(replica), sql });
        }
        for (_, statement) in &plan.cleanup {
            self.cleanup.push(sql::statement(statement).ok_or(UNKNOWN)?.text().to_owned());
        }
        // The table of a reverted rollback is retained again.
        self.new_table_kept_as =
            plan.kept_as.clone().filter(|_| record.extension.retention.restores.is_none());
        self.whole_set = plan.whole_set;
        Ok(())
    }
}

/// What a person reads before they decide.
pub(super) fn preview(answer: &Answer) -> String {
    let mut out = answer.evidence.as_ref().map(screen::table).unwrap_or_default();
    if !answer.statements.is_empty() {
        out.push_str(&format!("\nTo {} the swap, the operator sends\n", answer.direction.to_lowercase()));
    }
    for same in answer.statements.chunk_by(|a, b| a.sql == b.sql) {
        let replicas: Vec<&str> = same.iter().map(|step| step.replica.as_str()).collect();
        out.push_str(&format!("  {}\n", same[0].sql));
        out.push_str(&wrapped("      ", &format!("to {}", replicas.join(", ")), WIDTH));
    }
    if !answer.cleanup.is_empty() {
        out.push_str("\nWhen every replica serves the new table, it cleans up\n");
        answer.cleanup.iter().for_each(|sql| out.push_str(&format!("  {sql}\n")));
    }
    if let Some(name) = &answer.new_table_kept_as {
        out.push_str(&format!("\nThe publication then fails. The new table is kept as {name}.\n"));
    }
    if answer.whole_set {
        out.push_str("\nThis table belongs to a set. EVERY table of the set is reverted in the same way.\n");
    }
    if !answer.warnings.is_empty() {
        out.push_str("\nWarnings: the new table may not be what was admitted\n");
        answer.warnings.iter().for_each(|warning| out.push_str(&wrapped("  ! ", warning, WIDTH)));
    }
    out
}

/// The last lines.
pub(super) fn ending(answer: &Answer) -> String {
    match &answer.end {
        None => String::new(),
        Some(End::Finished) => "Finished: every replica serves the new table.".to_owned(),
        Some(End::Reverted) => {
            let kept = |name| format!(" It is kept as {name}: publish it again, or drop it.");
            let kept = answer.new_table_kept_as.as_ref().map(kept).unwrap_or_default();
            format!("Reverted: no replica serves the new table.{kept}")
        }
        Some(End::RowsHidden(why)) => format!("Rows are hidden: {why}\nSee docs/guides/sets.md"),
        Some(End::Overruled(why)) => format!("Overruled by another verdict: {why}"),
        Some(End::Refused(why)) => {
            format!("Refused, and nothing was changed: {why}\nSee docs/operations/recovery.md")
        }
        Some(End::NotConfirmed(why)) => format!("Not confirmed, and nothing was changed: {why}"),
        Some(End::NotFinished(last)) => {
            format!("Not finished yet; the operator continues. Last seen: {last}")
        }
        Some(End::Blocked(why)) => format!("Blocked: {why}\nSee docs/operations/recovery.md"),
    }
}
