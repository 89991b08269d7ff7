//! `--dry-run` asks the operator for the plan of the publication, and shows what it would do to the rows.

use super::before_load::{REPLICATION_WAIT, blocks_among, listed};
use super::{Spec, Submission};
use crate::api::{ChangeStatus, CheckStatus, PlanMode};
use crate::cli::display::brief::check_row;
use crate::cli::display::watch::Followed;
use crate::cli::failure::Stop;
use crate::cli::output::{note, tell};
use crate::cli::remote_plan::ask;
use crate::loader::Adjustment;
use crate::planner::ReportedFinding;
use crate::planner::report::Verdict;
use crate::presentation::audit::change_rows;
use crate::presentation::note::Level;
use crate::presentation::text::columns;
use crate::wait::Wait;
use publication_protocol::types::code::ErrorCode;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The operator compares the two tables only for a publication that has a check. This one always passes.
const COMPARISON: &str = "dry-run";

#[derive(Serialize)]
struct Report {
    verdict: Verdict,
    tables: Vec<Table>,
    /// The ALTERs of Distributed tables that would come first.
    statements: Vec<String>,
}

/// The part of a plan that a dry run shows.
#[derive(Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Table {
    target: String,
    change: Option<ChangeStatus>,
    /// The rows of the live table that would go.
    replaced_rows: Option<i64>,
    checks: Vec<CheckStatus>,
    findings: Vec<ReportedFinding>,
}

impl<K: Followed> Submission<'_, K> {
    /// Creates no publication, and gives the exit code of `plan`.
    pub(in crate::cli) async fn dry_run(&self, spec: &Spec, to_alter: &[Adjustment]) -> Result<u8, Stop> {
        self.rehearse(spec).await?;
        let mut tables = self.unless_interrupted(self.planned(spec)).await?;
        for table in &mut tables {
            let blocks = blocks_among(&table.findings, to_alter);
            table.findings.retain(|it| it.level != Level::Block || blocks.contains(it));
            table.checks.retain(|check| check.name != COMPARISON);
            table.change = table.change.take().or_else(|| self.counted.get().cloned());
            table.replaced_rows = table.change.as_ref().and_then(|change| replaced_rows(change, spec));
        }
        let verdict = match tables.iter().flat_map(|table| &table.findings).map(|it| it.level).min() {
            Some(Level::Block) => Verdict::Blocked,
            Some(Level::Unknown) => Verdict::Unknown,
            Some(Level::Wait) => Verdict::Waiting,
            _ => Verdict::Admissible,
        };
        let statements = to_alter.iter().map(|it| it.sql.clone()).collect();
        tell(&Report { verdict, tables, statements }, self.options.output, Report::screen)?;
        Ok(verdict.exit_code())
    }

    /// Asks until every replica has fetched the candidate, because the checks run only then.
    async fn planned(&self, spec: &Spec) -> Result<Vec<Table>, Stop> {
        let manifest = self.manifest(&with_comparison(spec.clone()));
        let (mut wait, limit) = (Wait::every_ms(500), self.options.timeout.unwrap_or(REPLICATION_WAIT));
        let mut has_told = false;
        loop {
            let answer = ask(self.client(), self.namespace(), &manifest, PlanMode::Full).await;
            let answer = answer.map_err(|why| Stop::Unknown(format!("the operator gave no plan: {why}")))?;
            let plans = answer.report["tables"].as_sequence().filter(|tables| !tables.is_empty());
            let plans = plans.map_or(std::slice::from_ref(&answer.report), Vec::as_slice);
            let tables: Result<Vec<Table>, _> = plans.iter().map(Table::deserialize).collect();
            let tables =
                tables.map_err(|why| Stop::Unknown(format!("cannot read the operator's plan: {why}")))?;
            let mut findings = tables.iter().flat_map(|table| &table.findings);
            let lag = findings.find(|it| it.level == Level::Wait && it.is(ErrorCode::CandidateNotConverged));
            let Some(lag) =
                lag.filter(|_| answer.verdict != Verdict::Blocked || self.counted.get().is_some())
            else {
                return Ok(tables);
            };
            if !std::mem::replace(&mut has_told, true) {
                note(&format!("Waiting for the replicas: {}.", lag.message));
            }
            if wait.times_out(limit).await {
                return Ok(tables);
            }
        }
    }
}

fn with_comparison(mut spec: Spec) -> Spec {
    if spec.tables.is_empty() && spec.checks.is_empty() {
        spec.checks.push(json!({"name": COMPARISON, "maxShrinkPercent": 100}));
    }
    Spec { tables: spec.tables.into_iter().map(with_comparison).collect(), ..spec }
}

/// Of partitions, it is known only if the candidate's rows are.
fn replaced_rows(change: &ChangeStatus, spec: &Spec) -> Option<i64> {
    let before = change.previous_rows?;
    if spec.tables.iter().chain([spec]).all(|table| table.partitions.is_empty()) {
        return Some(before);
    }
    Some(before + spec.rows?.exact?.cast_signed() - change.rows)
}

impl Report {
    fn screen(&self) -> String {
        let mut text = String::new();
        for table in &self.tables {
            let mut rows = table.change.as_ref().map(change_rows).unwrap_or_default();
            rows.extend(
                table
                    .replaced_rows
                    .map(|count| ["replaced".to_owned(), format!("{count} of the present rows")]),
            );
            rows.extend(table.checks.iter().map(check_row));
            text += &format!("{}:\n{}{}", table.target, columns("  ", &rows), listed(&table.findings));
        }
        text.extend(self.statements.iter().map(|sql| format!("It would run {sql}\n")));
        let result = match self.verdict {
            Verdict::Admissible | Verdict::Done => "the operator would publish this",
            Verdict::Blocked => "the operator would refuse this",
            Verdict::Waiting => "the operator would wait",
            Verdict::Unknown => "the operator could not tell",
        };
        text + &format!("Dry run: {result}. Nothing was changed.\n")
    }
}
