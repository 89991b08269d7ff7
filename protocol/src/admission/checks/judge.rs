//! whether the candidate has passed its checks and has its approval, before the record is taken and at D-1.

use super::content::{Content, ContentAnswer, ContentAsk, Subject};
use super::queries::{Job, Measurement, Planned, Query};
use super::unmeasured::{explain, lacks_connection};
use super::{Change, CheckTerms};
use crate::admission::revalidation::Revalidation;
use crate::record::{Approval, CheckKind, CheckOutcome, CheckResult, Checked, Record};
use crate::types::canonical::Digest;
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::types::text::amount;
use std::collections::BTreeMap;

/// The state of a candidate's checks and approval.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Audit {
    /// What the record will keep, once nothing stands against it.
    pub checked: Checked,
    /// Why a check could not run, by its name.
    pub not_run: BTreeMap<String, String>,
    /// What the publication would change.
    pub change: Change,
    /// The queries of each check that has not passed. The caller decides when one that has a result is run again.
    pub jobs: Vec<Job>,
    /// what an approval must quote; none = none is needed, or the checks have not passed.
    pub approval_digest: Option<Digest>,
    /// U-1, U-2: the references from and to the target.
    pub references: Vec<crate::admission::references::ReferenceResult>,
    /// Worst first.
    pub findings: Vec<Finding>,
    /// One of the findings waits for a connection between servers.
    pub(crate) lacks_connection: bool,
}

impl Audit {
    /// what the results are bound to.
    pub fn binding(&self) -> Digest {
        self.checked.binding
    }

    /// Whether the publication may take the record.
    pub fn is_passed(&self) -> bool {
        self.findings.iter().all(|finding| finding.severity == Severity::Warn)
    }
}

/// Judges the checks, and then the approval.
pub fn audit(subject: &Subject<'_>, terms: &CheckTerms, answer: &ContentAnswer) -> Result<Audit, Finding> {
    let content = Content::of(subject, terms, answer)?;
    let ask = ContentAsk::new(subject.names(), terms);
    let measured = terms.measured.as_ref().filter(|measured| measured.binding == content.binding);
    let mut audit = Audit {
        checked: Checked { binding: content.binding, own: None, results: Vec::new(), approval: None },
        not_run: BTreeMap::new(),
        change: change(&content),
        jobs: Vec::new(),
        approval_digest: None,
        references: Vec::new(),
        findings: Vec::new(),
        lacks_connection: false,
    };
    if !ask.words.is_empty() {
        audit.checked.own = Some(content.own);
    }
    for check in &terms.list {
        let planned = Planned { check, content: &content, ask: &ask, cluster: &subject.names().cluster };
        let measurement = measured.and_then(|measured| measured.by_check.get(&check.name));
        audit.add(&planned, impossible(&planned, terms), measurement);
    }
    audit.findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    let running = audit.checked.results.iter().filter(|check| check.result == CheckOutcome::Running).count();
    if running > 0 {
        // One report, when all results are there: an author should not have to fix them one at a time.
        let message = format!("checks: running {running} of {}", terms.list.len());
        audit.findings = vec![Rule::R1.waits(ErrorCode::ChecksRunning, message)];
        audit.lacks_connection = false;
    }
    if audit.is_passed() && terms.approval.applies(&audit.checked.results) {
        let digest = audit.checked.approval_digest();
        audit.approval_digest = Some(digest);
        audit.checked.approval = approval(terms, digest).cloned();
        if audit.checked.approval.is_none() {
            audit.findings.insert(0, unapproved(terms));
        }
    }
    Ok(audit)
}

impl Audit {
    fn add(&mut self, planned: &Planned<'_>, impossible: Option<String>, measurement: Option<&Measurement>) {
        let check = planned.check;
        let queries = if impossible.is_some() { Vec::new() } else { planned.queries() };
        let found = match impossible {
            Some(why) => Some(Err((Severity::Block, why))),
            None if queries.is_empty() => Some(Ok(planned.count(&[]))),
            None => measurement.map(|measurement| found(planned, &queries, measurement)),
        };
        let (result, count) = match &found {
            None => (CheckOutcome::Running, 0),
            Some(Err(_)) => (CheckOutcome::NotRun, 0),
            Some(Ok(0)) => (CheckOutcome::Passed, 0),
            Some(Ok(count)) if check.warns => (CheckOutcome::Warned, *count),
            Some(Ok(count)) => (CheckOutcome::Failed, *count),
        };
        let result = CheckResult { name: check.name.clone(), kind: check.kind(), result, count };
        if let Some(what) = result.found() {
            let severity = if check.warns { Severity::Warn } else { Severity::Block };
            let limit = match check.test {
                super::Test::MaxShrinkPercent(percent) => format!(" of {percent}%"),
                _ => String::new(),
            };
            let message = format!("check {}: {what}{limit}", check.name);
            self.findings.push(Finding::new(severity, ErrorCode::CheckFailed, Rule::R1.id(), message));
        }
        // Whatever its severity: nobody knows what it would have found.
        if let Some(Err((severity, why))) = found {
            let message = format!("check {}: {why}", check.name);
            let is_denied = matches!(measurement, Some(Err(super::Unmeasured::User(why))) if why.code == ErrorCode::ReferenceDenied);
            let finding = Finding::new(severity, ErrorCode::CheckNotRun, Rule::R1.id(), message);
            self.findings.push(finding.because(is_denied.then_some(FindingCause::CheckUserUnreadable)));
            let scan = queries.first().map(|query| &query.scan);
            self.lacks_connection |= matches!(measurement, Some(Err(why)) if lacks_connection(why, scan));
            self.not_run.insert(check.name.clone(), why);
        }
        if result.result != CheckOutcome::Passed && !queries.is_empty() {
            self.jobs.push(Job { name: check.name.clone(), kind: check.kind(), queries });
        }
        self.checked.results.push(result);
    }
}

/// Why no query can be sent for a check.
fn impossible(planned: &Planned<'_>, terms: &CheckTerms) -> Option<String> {
    if planned.check.kind() == CheckKind::Sql && terms.sql_user.is_none() {
        return Some(
            "sql needs a checkUser in the PublicationCluster's access entry; ask the platform".to_owned(),
        );
    }
    if planned.is_filtered() {
        return Some(
            "a row policy hides rows of the candidate from the operator's user; exempt that user".to_owned(),
        );
    }
    planned.unusable_column()
}

/// How much a check found, or why that is not known.
fn found(
    planned: &Planned<'_>,
    queries: &[Query],
    measured: &Measurement,
) -> Result<u64, (Severity, String)> {
    let readings = measured.as_ref().map_err(|why| explain(why, queries.first().map(|query| &query.scan)))?;
    if readings.len() != queries.len() {
        return Err((Severity::Block, format!("{} of {} queries answered", readings.len(), queries.len())));
    }
    if let Some((read, stored)) = planned.missed_rows(readings) {
        let why = format!(
            "the query read {read} of the candidate's {}; a row policy may hide rows from it",
            amount(stored, "row")
        );
        return Err((Severity::Block, why));
    }
    Ok(planned.count(readings))
}

fn change(content: &Content<'_>) -> Change {
    let first = content.first;
    let rows = content.total(|replica| replica.table.rows.saturating_add(replica.kept_rows));
    let previous = content.groups.iter().map(|group| group.target_rows).fold(0, u64::saturating_add);
    let old = first.target.as_ref().map(|target| (previous, target.columns.as_slice()));
    Change::of((rows, &first.table.columns), old)
}

pub(crate) fn approval(terms: &CheckTerms, digest: Digest) -> Option<&Approval> {
    terms.approvals.iter().filter(|approval| approval.digest == digest).min()
}

pub(crate) fn unapproved(terms: &CheckTerms) -> Finding {
    let message = match terms.approvals.iter().min() {
        None if terms.approvals_unread => {
            "approval: the operator has not been able to list PublicationApprovals; \
            if this lasts, let its role list and watch them"
                .to_owned()
        }
        None => "approval: waiting for a person to approve this candidate".to_owned(),
        Some(stale) => format!(
            "approval: PublicationApproval {} is stale, because the tables or the check results have changed; approve again",
            stale.name
        ),
    };
    Rule::R4.waits(ErrorCode::ApprovalRequired, message)
}

/// D-1: whether the record's results and approval still hold, now that the record is held.
pub fn recheck(
    record: &Record,
    checked: Option<&Checked>,
    terms: &CheckTerms,
    answer: &ContentAnswer,
) -> Revalidation {
    let (binding, own) = match Content::of(&Subject::prepared(record), terms, answer) {
        Ok(content) => (content.binding, content.own),
        Err(finding) if finding.is_about(Rule::R2) => return Revalidation::Changed(finding),
        Err(finding) => return Revalidation::Unreadable(finding),
    };
    // Without the checks, the other tables that they read are not known: in a committed set (S-4), which may itself have
    // replaced them, and in a repair without its object.
    let holds = |checked: &&Checked| {
        checked.binding == binding || (terms.list.is_empty() && checked.own == Some(own))
    };
    let Some(checked) = checked.filter(holds) else {
        let message = "checks: the tables changed after they were checked; checking again";
        return Revalidation::Changed(Rule::R2.waits(ErrorCode::ChecksRunning, message));
    };
    // The approval may have been deleted, or the platform may have begun to demand one.
    let approved = checked.approval.is_some() && approval(terms, checked.approval_digest()).is_some();
    if terms.approval.applies(&checked.results) && !approved {
        return Revalidation::Changed(unapproved(terms));
    }
    Revalidation::Holds
}
