//! The last check (D-1): the record is held, and what admission found must still be true before the statement is sent.

use super::steps::{complete, writers};
use super::{Examination, Read, Stop, admission_ask};
use crate::admission::checks::{ContentAsk, recheck};
use crate::admission::distribution::outdated;
use crate::admission::placed::appeared;
use crate::admission::references::{Standing, Survey};
use crate::admission::revalidation::{Revalidation, revalidate};
use crate::admission::rollups::Computation;
use crate::admission::{inventory, partitions, rebuild};
use crate::driver::intent::invariant;
use crate::observation::database::is_replicated;
use crate::observation::rebuild::SnapshotRequest;
use crate::record::rebuild::{Rebuild, rebuild_key};
use crate::record::{Group, Partial, Record, Watch};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;

/// What the last check has read of the target's writes. It replaces what admission has stored (G-7, T-6).
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct LastSeen {
    watch: Option<Box<Watch>>,
    /// Only if the author has waived the writes so far.
    groups: Option<Vec<Group>>,
}

impl LastSeen {
    pub(crate) fn store_in(self, record: &mut Record) {
        let extension = &mut record.extension;
        extension.watch = self.watch.or(extension.watch.take());
        if let (Some(partial), Some(groups)) = (&mut extension.partial, self.groups) {
            partial.groups = groups;
        }
    }
}

/// The order of the last check. It scans no rows, because it holds the record. `warnings` gets the target's writers.
pub(crate) fn last_check(
    it: &Examination<'_>,
    record: &Record,
    set_has_committed: bool,
    warnings: &mut Vec<Finding>,
) -> Result<LastSeen, Objection> {
    let rebuild = sealed_rebuild(it, record)?;
    same_tables(it, record, warnings)?;
    let groups = same_partitions(it, record, set_has_committed)?;
    same_distribution(it, record)?;
    same_contents(it, record)?;
    same_rebuild(it, rebuild)?;
    // Once a set has committed, its other tables change as they should.
    if set_has_committed {
        return Ok(LastSeen::default());
    }
    same_references(it, record)?;
    same_sources(it)?;
    // Last, so that a write has the least time to go unnoticed.
    no_new_writes(it, record, warnings)?;
    Ok(LastSeen {
        watch: it.watch(&it.intent.names, &record.tables())?,
        groups: groups.filter(|_| it.intent.terms.discards_writes),
    })
}

/// Why the statement is not sent now.
pub(crate) enum Objection {
    Needs(Read),
    /// A replica did not answer. The publication keeps the record and waits.
    Unreadable(Finding),
    /// The publication releases the record and is admitted again.
    Changed(Finding),
    /// The same, and the results of its checks are void.
    ResultsOutdated(Finding),
}

impl From<Stop> for Objection {
    fn from(stop: Stop) -> Self {
        match stop {
            Stop::Needs(read) => Self::Needs(read),
            Stop::Against(findings) => match findings.into_iter().next().unwrap_or_else(invariant) {
                worst if worst.is_about(Rule::B2) => Self::Unreadable(worst),
                worst => Self::Changed(worst),
            },
        }
    }
}

fn same_tables(it: &Examination<'_>, record: &Record, warnings: &mut Vec<Finding>) -> Result<(), Objection> {
    let (names, others) = (&record.payload.names, &record.extension.others);
    let declared = it.intent.declared_internal_replication;
    let ask = || Objection::Needs(Read::Replicas(admission_ask(&it.intent.names)));
    let replicas = it.facts.replicas.as_ref().ok_or_else(ask)?;
    if let Some(finding) = appeared(names, others, &record.payload.inventory, replicas) {
        return Err(Objection::Changed(finding));
    }
    let mut against = Vec::new();
    if let Ok(now) = inventory(&names.cluster, declared, replicas) {
        (*warnings, against) = writers(names, &others.whole(&now), it.activity());
    }
    // Without `ON CLUSTER`, an `Atomic` database would run the statement on one replica only.
    if is_replicated(replicas) != record.extension.database.is_some() {
        let message = "database: its engine changed after the publication was admitted";
        against.push(Rule::D1.waits(ErrorCode::IdentityDrift, message));
    }
    let tables = revalidate(record, declared, &it.intent.terms, replicas);
    holds(tables.and(against.into_iter().next()), Objection::Changed)
}

/// Y-7: a replica that cannot say whether the pause still holds releases the record too, because writers are waiting.
fn sealed_rebuild(it: &Examination<'_>, record: &Record) -> Result<Option<Rebuild>, Objection> {
    if record.extension.rebuild.is_none() || it.facts.replicas.is_none() {
        return Ok(None);
    }
    let read = it.facts.record(rebuild_key(it.intent.root, &it.intent.names)).map_err(Objection::Needs)?;
    rebuild::still_sealed(&record.extension, read).map(Some).map_err(Objection::Changed)
}

fn same_rebuild(it: &Examination<'_>, sealed: Option<Rebuild>) -> Result<(), Objection> {
    let Some(sealed) = sealed else { return Ok(()) };
    let snapshot = it
        .facts
        .snapshot
        .as_ref()
        .ok_or_else(|| Objection::Needs(Read::Snapshot(SnapshotRequest::of(&sealed.names))))?;
    rebuild::unchanged(&sealed, snapshot).map_err(Objection::Changed)
}

fn same_partitions(
    it: &Examination<'_>,
    record: &Record,
    set_has_committed: bool,
) -> Result<Option<Vec<Group>>, Objection> {
    let Some(admitted) = &record.extension.partial else { return Ok(None) };
    it.is_no_target(&it.intent.names)?;
    let subject = partitions::Subject {
        names: &it.intent.names,
        rows: it.intent.rows,
        terms: &it.intent.terms,
        inventory: &record.payload.inventory,
        by_replica: &record.tables(),
        replicated_database: record.extension.database.is_some(),
        in_set: it.in_set,
    };
    let sources =
        |partial: &Partial| Vec::from_iter(partial.groups.iter().map(|group| (group.shard, group.source)));
    let now = subject.judge(it.parts(subject.names)?).map_err(Stop::Against)?;
    if sources(&now) == sources(admitted) {
        return Ok(Some(now.groups));
    }
    // A committed set admits nothing again, so waiting would not help.
    let code = if set_has_committed { ErrorCode::CandidateInvalid } else { ErrorCode::CandidateNotConverged };
    Err(Objection::Changed(
        Rule::T3.waits(code, "candidate: its parts changed after the publication was admitted"),
    ))
}

/// A restarted operator has forgotten the scan, so it admits the publication again too.
fn same_distribution(it: &Examination<'_>, record: &Record) -> Result<(), Objection> {
    match it.unproved_distribution(&it.intent.names, &record.payload.inventory)? {
        Some(_) => Err(Objection::Changed(outdated())),
        None => Ok(()),
    }
}

fn same_contents(it: &Examination<'_>, record: &Record) -> Result<(), Objection> {
    let terms = &it.intent.terms.checks;
    if !terms.apply() {
        return Ok(());
    }
    let contents = it.facts.contents(ContentAsk::new(&it.intent.names, terms)).map_err(Objection::Needs)?;
    holds(recheck(record, record.extension.checked.as_deref(), terms, contents), Objection::ResultsOutdated)
}

fn same_references(it: &Examination<'_>, record: &Record) -> Result<(), Objection> {
    let Some(scanned) = &record.extension.references.scanned else { return Ok(()) };
    // Objects that share an operation may differ in their spec, so the record says what is declared.
    let mut terms = it.intent.terms.clone();
    terms.references.declared.clone_from(&record.extension.references.declared);
    let standing = Standing::of(record);
    let survey = Survey::new(&it.intent.names, &terms, &record.payload.inventory, standing);
    if survey.next().is_none() {
        return Ok(());
    }
    match complete(survey, it.intent, it.facts).map_err(Objection::from) {
        Ok(survey) => holds(survey.confirm(scanned), Objection::ResultsOutdated),
        // Another table's record is in use or unreadable, which says nothing about this candidate.
        Err(Objection::Changed(finding)) => Err(Objection::Unreadable(finding)),
        Err(other) => Err(other),
    }
}

/// Z-5: the rollups' candidates still have what the views would give.
fn same_sources(it: &Examination<'_>) -> Result<(), Objection> {
    let Computation::Done(computed) = &it.intent.terms.rollups.computation else { return Ok(()) };
    let Some(request) = computed.binding.request() else { return Ok(()) };
    let snapshot = it.facts.snapshot.as_ref().ok_or(Objection::Needs(Read::Snapshot(request)))?;
    computed.binding.check(snapshot).map_err(Objection::Changed)
}

/// The next admission decides whether the publication fails.
fn no_new_writes(it: &Examination<'_>, record: &Record, writers: &[Finding]) -> Result<(), Objection> {
    let judged = it.keeps_writes(&it.intent.names, &record.tables(), writers);
    judged.map_err(|stop| match stop.into() {
        Objection::Changed(finding) => Objection::Changed(Finding { severity: Severity::Wait, ..finding }),
        other => other,
    })
}

fn holds(judged: Revalidation, changed: fn(Finding) -> Objection) -> Result<(), Objection> {
    match judged {
        Revalidation::Holds => Ok(()),
        Revalidation::Changed(finding) => Err(changed(finding)),
        Revalidation::Unreadable(finding) => Err(Objection::Unreadable(finding)),
    }
}
