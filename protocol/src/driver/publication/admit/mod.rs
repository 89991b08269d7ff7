//! Runs [`admission`] for the driver, and turns its result into the next step or the end of the pass.

pub(super) mod absence;
pub(super) mod first_look;
pub(super) mod moving;
pub(super) mod owner;
pub(super) mod ownership;
pub(super) mod placement;
pub(super) mod prepare;
pub(super) mod upkeep;

use super::{BACKOFF_DOUBLINGS_MAX, End, Held, Pass, PortAnswer, PortCall, Requeue, Stage, Then, Tick};
use crate::admission::checks::Audit;
use crate::admission::preflight::PreflightAsk;
use crate::admission::retention::is_emptied;
use crate::admission::rollups::Link;
use crate::driver::examination::{Answer, Examination, Examined, Facts, Purpose, Read, Topic, admission};
use crate::driver::ports::ExtraReads;
use crate::driver::publication::in_set::guest;
use crate::driver::publication::observe::torn_reads::Confirming;
use crate::record::StoredRecord;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::limits::STALLED_REOBSERVE_MS;
use crate::types::rule::Rule;
use first_look::FirstLook;
use std::collections::BTreeSet;

/// Up to 9 minutes. Nothing tells the operator that an author has corrected the table, which most do soon or never.
const BLOCKED_DOUBLINGS_MAX: u32 = 11;
/// How long a check waits for a connection between servers before it blocks. A server remembers the old address of a restarted pod.
const CONNECTION_GRACE_MS: u64 = 5 * 60_000;
/// The end of the queries and a new approval both start a pass, so polling is only for a candidate that changes.
const POLL_MS_MIN: u64 = 2_000;
/// A rebuild starts a pass of its publication whenever it gets further, so polling is only for tables that change.
const REBUILD_POLL_MS_MIN: u64 = 5_000;

/// What a pass keeps of its admission.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Admission {
    pub(crate) audit: Option<Box<Audit>>,
    /// The tables on the other side of a reference, whose records the publication must hold too (U-3).
    pub(crate) guests: Vec<TableName>,
    /// H-2: the operation has completed, and another has taken the record since.
    pub(crate) listed: Option<Box<crate::driver::recreated::Listed>>,
    /// The ways from the target to the rollups that follow it (Z-1).
    pub(crate) links: BTreeSet<Link>,
    /// The tables that the target will refer to.
    pub(crate) parents: Vec<TableName>,
    /// The replicas that a rollback goes without.
    excused: Option<Box<absence::Excused>>,
    /// A rollback's candidate name, while the intent has the retained table's present name in its place.
    pub(crate) final_name: Option<String>,
}

/// Makes the reads of admission, while the record is free.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Admitting {
    stored: Option<StoredRecord>,
    facts: Box<Facts>,
}

impl Admitting {
    pub(crate) fn resume(mut self, pass: &mut Pass, reply: PortAnswer, tick: &Tick) -> Then {
        if add_reply(pass, &mut self.facts, reply) { self.judge(pass, tick) } else { Then::halt() }
    }

    /// Asks for the next read, or acts on the result.
    fn judge(self, pass: &mut Pass, tick: &Tick) -> Then {
        let is_held = pass.intent.suspended || tick.stopping;
        let purpose = if is_held || pass.intent.behind.is_some() { Purpose::Wait } else { Purpose::Publish };
        let mut found =
            admission(&Examination { purpose, ..examination(pass, self.stored.as_ref(), &self.facts) });
        if let Some(read) = found.needs.pop() {
            if pass.set.is_guest() {
                return guest::admit(pass, self.stored);
            }
            return Stage::Admitting(self).asks(call_for(read, extra_reads(pass, purpose)));
        }
        if self.facts.are_unordered && matches!(found.against.last(), Some((Topic::Tables, _))) {
            // Only reads in their order tell a wrong count from a replica that was still fetching (B-8).
            pass.retries.reads_in_order = true;
            return Self { facts: Box::default(), ..self }.judge(pass, tick);
        }
        let objection = found.against.pop();
        if let Some((Topic::History, findings)) = objection {
            return refused_by_history(pass, findings);
        }
        keep(pass, &mut found, objection.as_ref());
        let Some((topic, findings)) = objection else {
            return found.admitted.map_or_else(Then::halt, |admitted| Then::Take(self.stored, admitted));
        };
        match (topic, pass.intent.behind.clone()) {
            (Topic::Turn, _) if is_held => Then::HoldBack,
            (Topic::Turn, Some(older)) => pass.hold(Held::Behind(older), tick),
            (Topic::Turn | Topic::Placement, _) if findings.is_empty() => {
                placement::fit_candidate(pass, self.stored.as_ref(), tick)
            }
            // Nobody answered this read, but a smaller one may still show what the names are.
            (Topic::Tables, _) if found.holders.replicas.is_empty() => {
                FirstLook::before_ending(pass, findings)
            }
            (Topic::Tables, _) if findings.iter().any(is_emptied) => Then::fail(findings),
            (Topic::Placement | Topic::Tables | Topic::Age, _) => Confirming::before_ending(findings),
            (Topic::Checks, _) if found.audit.is_some() => wait_for_checks(pass, &found, findings, tick),
            (Topic::Rebuild, _) if findings.iter().all(|it| it.severity == Severity::Wait) => {
                pass.memory.trouble_since = None;
                // The end of the copy starts a pass, and nothing that admission could find before it would shorten the copy.
                let least =
                    if pass.intent.terms.is_copying() { STALLED_REOBSERVE_MS } else { REBUILD_POLL_MS_MIN };
                let pause = pass.memory.backoff(BACKOFF_DOUBLINGS_MAX, &tick.random).max(least);
                Then::end(End::Waiting, findings, Requeue::AfterMs(pause))
            }
            _ => Then::Trouble(findings),
        }
    }
}

pub(super) fn examination<'a>(
    pass: &'a Pass,
    stored: Option<&'a StoredRecord>,
    facts: &'a Facts,
) -> Examination<'a> {
    Examination {
        intent: &pass.intent,
        stored,
        // X-4 has compared them with the whole cluster.
        control_tables: pass.admission.excused.is_none().then_some(&pass.control_tables),
        in_set: pass.set.is_member(),
        distribution_proved: pass.retries.distribution_proved,
        purpose: Purpose::Publish,
        facts,
    }
}

/// Most publications pass, so what the later steps need is read at once. The last check then reads the tables in order (D-1).
fn extra_reads(pass: &Pass, purpose: Purpose) -> ExtraReads {
    let Pass { intent, retries, .. } = pass;
    let terms = &intent.terms;
    // A rebuild deals with the writers itself (Y-6).
    let is_rebuild = terms.rebuild.is_some();
    let is_plain = terms.retention.restores.is_none() && !terms.partitions.apply();
    let at_once = is_plain && purpose == Purpose::Publish && !retries.reads_in_order;
    ExtraReads {
        activity: !is_rebuild,
        creations: at_once && (terms.refuses_stale || (terms.refuses_writes && !terms.is_filling())),
        preflight: at_once.then(|| PreflightAsk::of(&intent.names, String::new(), None)),
        stored_rows: is_rebuild,
        record: None,
    }
}

/// The call for a read of admission or of the last check.
pub(super) fn call_for(read: Read, extra: ExtraReads) -> PortCall {
    match read {
        Read::Replicas(ask) => PortCall::Replicas { ask, extra },
        Read::Database(ask) => PortCall::Database(ask),
        other => PortCall::Examine(other),
    }
}

/// False if no examination can have asked for this reply.
pub(super) fn add_reply(pass: &Pass, facts: &mut Facts, reply: PortAnswer) -> bool {
    let mut answer = match (reply, &facts.replicas) {
        (PortAnswer::Replicas { replicas, activity, further }, None) => {
            facts.activity = activity;
            further.into_iter().for_each(|answer| facts.add(answer));
            facts.are_unordered = facts.preflight.is_some();
            Answer::Replicas(replicas)
        }
        (PortAnswer::Database(database), _) => Answer::Database(database),
        (PortAnswer::Examined(Answer::Preflight(_)), None) => return false,
        (PortAnswer::Examined(answer), _) => answer,
        _ => return false,
    };
    if let Some(excused) = &pass.admission.excused {
        excused.narrow(facts, &mut answer);
    }
    facts.add(answer);
    true
}

/// Keeps what the report, a set's coordinator and later passes need.
fn keep(pass: &mut Pass, found: &mut Examined, objection: Option<&(Topic, Vec<Finding>)>) {
    moving::look_under(pass, &found.names.candidate);
    pass.note_versions(&found.holders);
    first_look::note_names(pass, &found.holders);
    pass.report.warnings = std::mem::take(&mut found.warnings);
    pass.retries.distribution_proved = found.distribution_proved.or(pass.retries.distribution_proved);
    let kept = &mut pass.admission;
    if let Some(holds_up_others) = objection.map_or(Some(true), holds_up_others) {
        pass.report.converged = holds_up_others;
    }
    kept.links = std::mem::take(&mut found.links);
    if let Some(audit) = &found.audit {
        kept.audit = Some(Box::new(audit.clone()));
    }
    if let Some(assessed) = &found.references {
        kept.parents = assessed.references.wanted().iter().map(|it| it.parent.clone()).collect();
        kept.guests.clone_from(&assessed.guests);
    }
}

fn refused_by_history(pass: &Pass, mut findings: Vec<Finding>) -> Then {
    findings.truncate(1);
    match findings.first().map(|finding| finding.code) {
        Some(ErrorCode::Superseded | ErrorCode::GenerationNotRetained | ErrorCode::UnsupportedTopology) => {
            Then::fail(findings)
        }
        Some(ErrorCode::SpecInvalid) => Then::Trouble(findings),
        _ => FirstLook::before_ending(pass, findings),
    }
}

fn wait_for_checks(pass: &mut Pass, found: &Examined, findings: Vec<Finding>, tick: &Tick) -> Then {
    let now_ms = tick.now.boot_ms;
    let since = found
        .audit
        .as_ref()
        .is_some_and(|it| it.lacks_connection)
        .then(|| pass.memory.trouble_since.unwrap_or(now_ms));
    pass.memory.trouble_since = since;
    let is_overdue = since.is_some_and(|since| now_ms.saturating_sub(since) > CONNECTION_GRACE_MS);
    let blocked = is_overdue || findings.iter().any(|finding| finding.severity == Severity::Block);
    let (end, doublings) =
        if blocked { (End::Stalled, BLOCKED_DOUBLINGS_MAX) } else { (End::Waiting, BACKOFF_DOUBLINGS_MAX) };
    if findings.iter().any(|finding| finding.code == ErrorCode::ChecksRunning) {
        // The content is new, so whatever follows is looked at often again.
        pass.memory.attempt = pass.memory.attempt.min(BACKOFF_DOUBLINGS_MAX - 2);
    }
    let pause = pass.memory.backoff(doublings, &tick.random).max(POLL_MS_MIN);
    Then::end(end, findings, Requeue::AfterMs(pause))
}

/// Whether newer publications of the target wait behind one that a step of admission has refused. None if the tables were not admitted.
fn holds_up_others((topic, findings): &(Topic, Vec<Finding>)) -> Option<bool> {
    match topic {
        Topic::History | Topic::Replicas | Topic::Database | Topic::Placement | Topic::Tables => None,
        // A candidate that has to be loaded again must not hold up a newer one.
        Topic::Age | Topic::CandidateName | Topic::Partitions | Topic::Distribution => Some(false),
        Topic::Preflight => Some(!findings.iter().any(|finding| finding.is_about(Rule::P2))),
        Topic::ControlTable | Topic::Turn | Topic::References | Topic::Checks | Topic::Rebuild => Some(true),
    }
}
