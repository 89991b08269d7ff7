//! Lets the rollups of a set's tables join it: asks for their computation, and adds each result as a further table (Z-2, Z-5).

use super::coordinator::Role;
use super::intents;
use super::pass::Pass;
use crate::admission::rollups::{
    Computation, Computed, Content, Job, Link, Replaced, RollupTerms, cannot_follow, computing, operation,
    order, outdated, shown,
};
use crate::driver::intent::{Intent, invariant};
use crate::driver::{End, Report, Requeue};
use crate::record::Membership;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{Names, Random};
use crate::types::limits::SET_TABLES_MAX;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// What one pass knows of the rollups.
#[derive(Debug, Default)]
pub(super) struct Rollups {
    /// Their positions among the tables of the pass.
    pub(super) positions: Vec<usize>,
    /// The results of a job are tables of this attempt.
    pub(super) have_joined: bool,
    pub(super) job: Option<Job>,
}

impl Pass {
    /// Reads the records of the rollups that the status lists. They tell how each has ended, also after a restart.
    pub(super) fn recall_rollups(&mut self) {
        for (name, _) in &self.tables[0].intent.terms.rollups.shown.clone() {
            let at = self.table(name);
            if self.role(at) == Role::Named {
                self.tables[at].intent.operation = operation(self.set, name);
                self.rollups.positions.push(at);
            }
        }
    }

    /// Says whether rollups have joined just now, and must be admitted first. It fails while the set has to wait for them.
    pub(super) fn follow(&mut self, random: &Random) -> Result<bool, Finding> {
        let drivers = self.tables[..self.asked].iter().filter_map(|table| table.driver.as_ref());
        let links =
            BTreeSet::from_iter(drivers.flat_map(|driver| driver.pass.admission.links.iter().cloned()));
        if links.is_empty() || self.rollups.have_joined {
            return Ok(false);
        }
        match self.tables[0].intent.terms.rollups.computation.clone() {
            Computation::Due(refusal) => {
                self.rollups.job = Some(self.job(links, random)?);
                Err(refusal.unwrap_or_else(|| computing("starting to compute them")))
            }
            Computation::Awaited(finding) => Err(finding),
            Computation::Done(computed) if computed.links == links => {
                self.join_rollups(&computed).map(|()| true)
            }
            Computation::Done(_) => Err(outdated("a view was created or dropped after they were computed")),
        }
    }

    /// Whether the caller has brought the result of a job.
    pub(super) fn has_result(&self) -> bool {
        matches!(self.tables[0].intent.terms.rollups.computation, Computation::Done(_))
    }

    fn job(&self, links: BTreeSet<Link>, random: &Random) -> Result<Job, Finding> {
        let asked = self.tables[..self.asked].iter().map(|table| {
            (&table.intent, &table.driver.as_ref().map_or(&table.intent, |own| &own.pass.intent).names)
        });
        job(&Vec::from_iter(asked), links, random)
    }

    /// Another process may drop every candidate that the status does not show. The witness is written over that status (Z-7).
    fn join_rollups(&mut self, computed: &Computed) -> Result<(), Finding> {
        let first = self.tables[0].intent.clone();
        let is_shown = |names: &Names| {
            first.terms.rollups.shown.contains(&(names.target_name(), names.candidate.clone()))
        };
        if !computed.rollups.iter().all(|filled| is_shown(&filled.names)) {
            return Err(outdated("another operator has begun to compute them"));
        }
        for filled in computed.rollups.iter().filter(|filled| filled.content != Content::Unchanged) {
            self.ask(intents::rollup(&first, self.set, filled));
        }
        self.rollups.have_joined = true;
        Ok(())
    }

    /// Gives a rollup's report the meaning that it has for the publication. `may_repeat` says that the set holds and has ended nothing.
    pub(super) fn retell(&self, at: usize, report: &mut Report, may_repeat: bool) {
        let (name, intent) = (shown(&self.tables[at].name), &self.tables[at].intent);
        report.warnings.retain(|warning| !warning.is_about(Rule::B9));
        let Some(first) = report.findings.first().cloned() else { return };
        if first.code == ErrorCode::LateWrites {
            let message = format!(
                "the new rows are live, but this rollup lacks rows that were inserted during the swap; run `publication-operator backfill {name} --accept RecomputedValues,StaleViews`"
            );
            report.findings.retain(|finding| finding.code != ErrorCode::LateWrites);
            report.findings.insert(0, Rule::Z5.blocks(ErrorCode::LateWrites, message).remedied(LATE_ROWS));
            return;
        }
        let is_of_candidate =
            [ErrorCode::CandidateInvalid, ErrorCode::CandidateNameSpent, ErrorCode::RowCountMismatch];
        let is_refused = first.severity == Severity::Block && intent.terms.retention.restores.is_some();
        let is_unusable = report.end == End::Failed || is_refused || is_of_candidate.contains(&first.code);
        if may_repeat && (is_unusable || first.code == ErrorCode::Superseded) {
            let why = match first.code {
                ErrorCode::Superseded => outdated("it was written to while it was computed"),
                _ => outdated(&first.message),
            };
            (report.end, report.requeue, report.findings) = (End::Waiting, Requeue::Now, vec![why]);
        }
    }
}

/// The job for the rollups of these tables. Each has the names that its admission has found, which in a rollback are not its own.
pub fn job(asked: &[(&Intent, &Names)], links: BTreeSet<Link>, random: &Random) -> Result<Job, Finding> {
    let (first, _) = asked.first().ok_or_else(invariant)?;
    let tables = Vec::from_iter(asked.iter().map(|(intent, present)| Replaced {
        names: intent.names.clone(),
        present_name: present.candidate.clone(),
        partitions: intent.terms.partitions.list.clone(),
        accepted: intent.terms.rollups.accepted.clone(),
    }));
    let rollups = order(&tables, &links, &first.owner, random)?;
    if let Some(names) = rollups.get(SET_TABLES_MAX - tables.len()) {
        let why = format!(
            "a set has at most {SET_TABLES_MAX} tables, and this one would have {}",
            tables.len() + rollups.len()
        );
        return Err(cannot_follow(&names.target_name(), why));
    }
    let undone: Option<Vec<_>> = asked.iter().map(|(intent, _)| intent.terms.retention.restores).collect();
    let RollupTerms { user, databases, need_approval, outdated, shown, .. } = first.terms.rollups.clone();
    Ok(Job {
        root: first.root,
        owner: first.owner.clone(),
        user,
        databases,
        need_approval,
        tables,
        links,
        rollups,
        earlier: shown,
        // A retained rollup that has been written to since is outdated, so the next job computes it.
        restores: undone.filter(|_| outdated == 0).map(Membership::id_of),
    })
}

const LATE_ROWS: &str = "The source has those rows, so the backfill brings them back. Afterwards, backfill the tables of the views that read the rollup, and drop the retained table that `history --live` lists for the rollup.";
