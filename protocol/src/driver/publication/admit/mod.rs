//! Runs [`admission`] for the driver, and turns its result into the next step or the end of the pass.

mod absence;
pub(super) mod activity;
pub(super) mod first_look;
pub(super) mod owner;
pub(super) mod ownership;
pub(super) mod placement;
pub(super) mod prepare;
pub(super) mod retention;

use crate::admission::checks::Audit;
use crate::driver::examination::{Examination, Examined, Facts, Purpose, Stage, admission};
use crate::driver::publication::{
    BACKOFF_DOUBLINGS_MAX, Driver, End, Held, Input, Next, Reply, Requeue, State, Tick,
};
use crate::observation::generation::GenerationIdentity;
use crate::record::FullSlot;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;

/// Up to 9 minutes. Nothing tells the operator that an author has corrected the table, which most do soon or never.
const BLOCKED_DOUBLINGS_MAX: u32 = 11;
/// The end of the queries and a new approval both start a pass, so polling is only for a candidate that changes.
const POLL_MS_MIN: u64 = 2_000;

/// What a pass keeps of its admission.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Admission {
    /// The candidate is ready, so newer publications of the target wait behind this one.
    pub(crate) converged: bool,
    /// The two tables, until the record names them.
    pub(crate) target: Option<GenerationIdentity>,
    pub(crate) candidate: Option<GenerationIdentity>,
    pub(crate) audit: Option<Box<Audit>>,
    /// The tables on the other side of a reference, whose records the publication must hold too (U-3).
    pub(crate) guests: Vec<TableName>,
    /// H-2: the operation has completed, and another has taken the record since.
    pub(crate) listed: Option<Box<crate::driver::rebuilt::Listed>>,
    /// The tables that the target will refer to.
    parents: Vec<TableName>,
    /// The replicas that a rollback goes without.
    excused: Option<Box<absence::Excused>>,
}

impl Driver {
    /// What this pass found of the checks, if it got that far.
    pub(crate) fn audit(&self) -> Option<&Audit> {
        self.admission.audit.as_deref()
    }

    /// Whether the target will refer to this table. Known once it has passed its checks.
    pub(crate) fn refers_to(&self, table: &TableName) -> bool {
        self.admission.parents.contains(table)
    }

    pub(crate) fn examination<'a>(&'a self, slot: Option<&'a FullSlot>, facts: &'a Facts) -> Examination<'a> {
        Examination {
            intent: &self.intent,
            terms: &self.terms,
            slot,
            // X-4 has compared them with the whole cluster.
            control_tables: self.admission.excused.is_none().then_some(&self.facades),
            in_set: self.is_in_set(),
            distribution_proved: self.retries.distribution_proved,
            purpose: Purpose::Publish,
            facts,
        }
    }

    /// The facts with this reply; none if no examination has asked for it.
    pub(crate) fn facts_with(&mut self, mut facts: Facts, reply: Reply) -> Option<Facts> {
        match (reply, &facts.members) {
            (Reply::Input(Input::Members(members)), None) => {
                facts.activity = self.activity.take().map(|activity| *activity);
                facts.members = Some(members);
            }
            (Reply::Input(Input::Preflight(preflight)), Some(_)) => facts.preflight = Some(preflight),
            (Reply::Read(answer), _) => facts.add(answer),
            _ => return None,
        }
        Some(facts)
    }

    /// Asks for the next read, or acts on the result. `slot` is free.
    pub(crate) fn admit(&mut self, slot: Option<FullSlot>, facts: Facts, tick: &Tick) -> Next {
        let is_held = self.intent.suspended || tick.stopping;
        let purpose = if is_held || self.intent.behind.is_some() { Purpose::Wait } else { Purpose::Publish };
        let mut found = admission(&Examination { purpose, ..self.examination(slot.as_ref(), &facts) });
        if let Some(read) = found.needs.pop() {
            if self.is_guest() {
                return self.admit_guest(slot, tick);
            }
            self.state = State::Admitting(slot, Box::new(facts));
            return read.into();
        }
        let objection = found.against.pop();
        if let Some((Stage::History, findings)) = objection {
            return self.refused_by_history(findings, tick);
        }
        self.keep(&mut found, objection.as_ref());
        let Some((stage, findings)) = objection else {
            let Some(admitted) = found.admitted else { return self.halt() };
            return self.prepare(slot.as_ref(), admitted, tick);
        };
        match (stage, self.intent.behind.clone()) {
            (Stage::Turn, _) if is_held => self.held_back(tick),
            (Stage::Turn, Some(older)) => self.hold(Held::Behind(older), tick),
            (Stage::Turn | Stage::Placement, _) if findings.is_empty() => {
                self.fit_candidate(slot.as_ref(), tick)
            }
            // Nobody answered this read, but a smaller one may still show what the names are.
            (Stage::Tables, _) if found.holders.members.is_empty() => self.wait_outside(findings, tick),
            (Stage::Placement | Stage::Tables | Stage::Age, _) => self.end_unheld(findings, tick),
            (Stage::Checks, _) if found.audit.is_some() => self.wait_for_checks(findings, tick),
            _ => self.end_with_all(findings, tick),
        }
    }

    /// Keeps what the report, a set's coordinator and later passes need.
    fn keep(&mut self, found: &mut Examined, objection: Option<&(Stage, Vec<Finding>)>) {
        self.look_under(&found.names.candidate);
        self.note_versions(&found.holders);
        self.note_names(&found.holders);
        self.warnings = std::mem::take(&mut found.warnings);
        self.retries.distribution_proved = found.distribution_proved.or(self.retries.distribution_proved);
        let kept = &mut self.admission;
        if let Some(holds_up_others) = objection.map_or(Some(true), holds_up_others) {
            kept.converged = holds_up_others;
        }
        if let Some(audit) = &found.audit {
            kept.audit = Some(Box::new(audit.clone()));
        }
        if let Some(assessed) = &found.references {
            kept.parents = assessed.references.wanted().iter().map(|it| it.parent.clone()).collect();
            kept.guests.clone_from(&assessed.guests);
        }
    }

    fn refused_by_history(&mut self, mut findings: Vec<Finding>, tick: &Tick) -> Next {
        findings.truncate(1);
        match findings.first().map(|finding| finding.code) {
            Some(
                ErrorCode::Superseded | ErrorCode::GenerationNotRetained | ErrorCode::UnsupportedTopology,
            ) => self.finish(End::Failed, findings, Requeue::Never),
            Some(ErrorCode::SpecInvalid) => self.end_with_all(findings, tick),
            _ => self.wait_outside(findings, tick),
        }
    }

    fn wait_for_checks(&mut self, findings: Vec<Finding>, tick: &Tick) -> Next {
        self.memory.trouble_since = None;
        let blocked = findings.iter().any(|finding| finding.severity == Severity::Block);
        let (end, doublings) = if blocked {
            (End::Stalled, BLOCKED_DOUBLINGS_MAX)
        } else {
            (End::Waiting, BACKOFF_DOUBLINGS_MAX)
        };
        if findings.iter().any(|finding| finding.code == ErrorCode::ChecksRunning) {
            // The content is new, so whatever follows is looked at often again.
            self.memory.attempt = self.memory.attempt.min(BACKOFF_DOUBLINGS_MAX - 2);
        }
        let pause = self.memory.backoff(doublings, &tick.random).max(POLL_MS_MIN);
        self.finish(end, findings, Requeue::AfterMs(pause))
    }
}

/// Whether newer publications of the target wait behind one that a stage has refused. None if the tables were not admitted.
fn holds_up_others((stage, findings): &(Stage, Vec<Finding>)) -> Option<bool> {
    match stage {
        Stage::History | Stage::Replicas | Stage::Database | Stage::Placement | Stage::Tables => None,
        // A candidate that has to be loaded again must not hold up a newer one.
        Stage::Age | Stage::CandidateName | Stage::Partitions | Stage::Distribution => Some(false),
        Stage::Preflight => Some(!findings.iter().any(|finding| finding.is_about(Rule::P2))),
        Stage::ControlTable | Stage::Turn | Stage::References | Stage::Checks | Stage::Rebuild => Some(true),
    }
}
