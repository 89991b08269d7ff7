//! The steps of [`super::admission`]. Each fetches its facts and hands them to a rule in `admission/`.
//!
//! Only `plan` reaches a step after another has objected. The step then judges as much as it can.

use super::{Examination, Examined, Facts, Purpose, Read, Stop, admission_ask};
use crate::admission::activity::{self, ActivityAnswer};
use crate::admission::checks::{self, ContentAsk, audit};
use crate::admission::deletions::{self, DeletionsAsk};
use crate::admission::distribution::{self, Distribution};
use crate::admission::partitions::{self, is_a_target};
use crate::admission::placed::{in_force, locate};
use crate::admission::rebuild::{self, Gate};
use crate::admission::references::{self, Survey};
use crate::admission::writes::{ProtectedSince, Writes, in_flight, twin_hides_writes};
use crate::admission::{Admitted, admit, age, inventory, preflight, retention, rollups};
use crate::authority::control_table::bound_to;
use crate::authority::read::AuthorityRead;
use crate::driver::intent::Intent;
use crate::driver::record_read::read_record;
use crate::observation::database::{DatabaseAsk, LogEntries, is_replicated};
use crate::observation::inventory::Inventory;
use crate::observation::partitions::{PartitionAnswer, PartitionAsk};
use crate::record::{Recent, ReplicaTables, Retained, StoredRecord, Swap, Watch};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::{Names, target_key};
use crate::types::rule::Rule;
use std::cmp::Reverse;

pub(super) fn history(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let Examination { intent, stored, .. } = *it;
    let terms = &intent.terms;
    let generations = it.generations();
    let restored = retention::restored(&intent.names, &terms.retention, &generations).and_then(|kept| {
        let recorded = kept.zip(stored).map(|(kept, stored)| (kept, &stored.record.payload.inventory));
        recorded
            .map_or(Ok(()), |(kept, inventory)| retention::check_undivided(kept, inventory))
            .map(|()| kept)
    });
    let kept = restored.as_ref().ok().copied().flatten();
    if let Some(kept) = kept {
        found.names.candidate.clone_from(&kept.name);
    }
    // A superseded rollback has spent its name by moving the table back. That must not keep it from ending.
    let superseded = terms.retention.restores.and(stored).and_then(|stored| intent.check_newer(stored).err());
    let ended = terms.rebuild.as_ref().and_then(Gate::ended);
    let used = intent.check_record(stored).err().filter(|finding| Some(finding) != superseded.as_ref());
    pass_unless(
        [ended, superseded, restored.err(), partitions_in_history(it, kept), used]
            .into_iter()
            .flatten()
            .collect(),
    )
}

/// What the spec and the record say against the list of partitions. `kept` is the table that a rollback restores.
fn partitions_in_history(it: &Examination<'_>, kept: Option<&Retained>) -> Option<Finding> {
    let asked = &it.intent.terms.partitions;
    if let Some(fault) = asked.faults(&it.intent.names).into_iter().next() {
        return Some(fault);
    }
    let StoredRecord { record, version } = it.stored?;
    if asked.apply() && record.extension.placement.is_some() {
        let message = "partitions: the target has a TablePlacement, so it can be published only as a whole";
        return Some(Rule::T2.blocks(ErrorCode::UnsupportedTopology, message));
    }
    if let Some(other) = kept.and_then(|kept| asked.cannot_restore(kept)) {
        return Some(other);
    }
    // Publications of different partitions do not supersede each other.
    let spans = record.spans();
    let overlaps = |recent: &Recent| {
        let span = spans.iter().find(|span| span.operation == recent.operation);
        asked.list.iter().any(|id| span.is_none_or(|span| span.first <= *id && *id <= span.last))
    };
    let recent = record.recent_with_self(*version);
    let newer = recent.iter().find(|r| it.intent.is_older_than(r) && overlaps(r))?;
    let message = format!(
        "a newer object has published these partitions, or a range around them (operation {}); to publish this candidate anyway, create a new object",
        newer.operation.short()
    );
    Some(Rule::Api.blocks(ErrorCode::Superseded, message))
}

pub(super) fn replicas(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let (declared, restores) = (it.intent.declared_internal_replication, it.intent.terms.retention.restores);
    found.holders = it.facts.replicas.clone().ok_or_else(|| Read::Replicas(admission_ask(&found.names)))?;
    if let Some(placement) = in_force(it.stored, restores) {
        found.located = locate(&found.names, (declared, restores.is_some()), &placement, &mut found.holders);
    }
    found.subject = preflight::Subject::seen(&found.names, declared, &found.holders)
        .map(|subject| subject.under(it.intent.rows, &it.intent.terms).beside(found.located.others.clone()));
    Ok(())
}

pub(super) fn database(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    if !is_replicated(&found.holders) {
        return Ok(());
    }
    let name = &found.names.database;
    let database = it.facts.database.as_ref();
    let database = database.ok_or_else(|| Read::Database(DatabaseAsk::new(name, LogEntries::NONE)))?;
    if let Some(subject) = &found.subject {
        found.database = Some(database.admit(&format!("database: {name}"), &subject.inventory)?);
    }
    Ok(())
}

pub(super) fn placement(_: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    found.warnings.extend(found.located.warnings.iter().cloned());
    // Holders lack a rollback's table if the placement has changed since it was retained. The operator copies it first.
    match found.located.against.is_empty() && found.located.lacking.is_empty() {
        true => Ok(()),
        false => Err(found.located.against.clone().into()),
    }
}

pub(super) fn tables(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let (intent, terms) = (it.intent, &it.intent.terms);
    let (names, holders, located) = (&found.names, &found.holders, &found.located);
    let mut against = Vec::new();
    // `admit` reports replicas that do not agree on who they are.
    if let Ok(now) = inventory(&names.cluster, intent.declared_internal_replication, holders) {
        if let Some(stored) = it.stored {
            let inventories = (&stored.record.payload.inventory, &now);
            against = retention::judge_candidate(names, &it.generations(), inventories, holders);
        }
        let (warnings, writers) = writers(names, &located.others.whole(&now), it.activity());
        found.warnings.splice(..0, warnings);
        against.extend(writers);
    }
    match admit(names, intent.rows, intent.declared_internal_replication, terms, holders) {
        Ok(admitted) => {
            let (database, others) = (found.database.clone(), located.others.clone());
            found.admitted = Some(Admitted { database, others, ..admitted });
        }
        // The tables can be judged only when they are on the holders.
        Err(_) if !located.lacking.is_empty() || !located.against.is_empty() => {}
        Err(findings) => {
            // A writer explains a queue or a short count, so it is named before them.
            against.extend(findings);
            against.sort_by_key(|finding| Reverse(finding.severity));
            return Err(against.into());
        }
    }
    pass_unless(against)
}

/// The PublicationCluster was Ready some time ago. This is the probe before each admission.
pub(super) fn control_table(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let Some((subject, control_tables)) = found.subject.as_ref().zip(it.control_tables) else {
        return Ok(());
    };
    Ok(bound_to(&subject.cluster(), control_tables)?)
}

pub(super) fn turn(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    match it.purpose == Purpose::Wait || !found.located.surplus.is_empty() {
        true => Err(Stop::Against(Vec::new())),
        false => Ok(()),
    }
}

/// The last check does not repeat this step: it finds the same two tables, or releases the record.
pub(super) fn age(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let is_exempt = it.intent.terms.retention.restores.is_some() || it.intent.terms.partitions.apply();
    let replaces = |admitted: &&Admitted| admitted.predecessor.is_some();
    let Some(admitted) =
        found.admitted.as_ref().filter(replaces).filter(|_| it.intent.terms.refuses_stale && !is_exempt)
    else {
        return Ok(());
    };
    let creations = it.facts.creations.as_ref().ok_or_else(|| Read::Creations(found.names.clone()))?;
    // After an exchange by hand the candidate is the older table too, and D-1 has the better remedy for that.
    let exchanged = || it.intent.check_direction(&[], &admitted.by_replica).err();
    Ok(age::judge(&found.names, admitted, creations).map_err(|stale| exchanged().unwrap_or(stale))?)
}

pub(super) fn target_writes(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let Some(admitted) = &mut found.admitted else { return Ok(()) };
    it.keeps_writes(&found.names, &admitted.by_replica, &found.warnings)?;
    admitted.watch = it.watch(&found.names, &admitted.by_replica)?;
    let terms = &it.intent.terms;
    // Partitions do not become the live table.
    if terms.refuses_writes && !terms.partitions.apply() && !terms.is_filling() {
        let writes = it.writes(&found.names, &admitted.by_replica)?;
        let rebuild = terms.rebuild.is_some().then_some(it.intent.operation);
        admitted.overtaken = Some(writes.overtaken(rebuild.map_or(Swap::Publication, |_| Swap::Rebuild)));
        // A rollback brings no new load.
        admitted.loads = terms.retention.restores.is_none().then(|| writes.loads(rebuild));
    }
    Ok(())
}

pub(super) fn candidate_name(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    match found.admitted.is_some() && it.intent.terms.partitions.apply() {
        true => it.is_no_target(&found.names),
        false => Ok(()),
    }
}

pub(super) fn partitions(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let Some(admitted) = found.admitted.as_mut().filter(|_| it.intent.terms.partitions.apply()) else {
        return Ok(());
    };
    let parts = it.parts(&found.names)?;
    let replicated = is_replicated(&found.holders);
    let subject =
        partitions::Subject::new((&found.names, it.intent.rows), &it.intent.terms, admitted, replicated);
    let partial = partitions::Subject { in_set: it.in_set, ..subject }.judge(parts)?;
    // The twin is retained. The candidate is dropped.
    admitted.retention.seconds = None;
    admitted.partial = Some(Box::new(partial));
    Ok(())
}

/// The last check does not repeat this step: it finds the same parts and the same TTL, or releases the record.
pub(super) fn deadlines(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let Some(admitted) = found.admitted.as_ref().filter(|admitted| admitted.partial.is_some()) else {
        return Ok(());
    };
    let names = &found.names;
    if it.parts(names)?.replicas.iter().all(|(_, its)| its.target.ttls_with_deadline().is_empty()) {
        return Ok(());
    }
    let ask = PartitionAsk {
        zones: false,
        deadlines: true,
        ..PartitionAsk::new(names, &it.intent.terms.partitions.list)
    };
    let answer = it.facts.deadlines.as_ref().ok_or(Read::Deadlines(ask))?;
    let groups = answer.by_group(&admitted.inventory, &admitted.groups())?;
    let mut replicas = groups.iter().flatten();
    let other =
        replicas.find_map(|(_, its)| partitions::ttl::other_deadline(its, &names.target, &names.candidate));
    pass_unless(other.into_iter().collect())
}

pub(super) fn distribution(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let Some(admitted) = &found.admitted else { return Ok(()) };
    let Some(layout) = it.unproved_distribution(&found.names, &admitted.inventory)? else { return Ok(()) };
    let scanned = it.facts.misplaced_rows.as_ref().ok_or_else(|| Read::MisplacedRows(layout.scans()))?;
    pass_unless(layout.judge(scanned))?;
    found.distribution_proved = Some(layout.version());
    Ok(())
}

/// X-6 for a rollback of partitions, whose block numbers the step before has read.
pub(super) fn partition_writes(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let restores = |kept: &Retained| Some(kept.operation) == it.intent.terms.retention.restores;
    let partial = found.admitted.as_ref().and_then(|admitted| admitted.partial.as_ref());
    let Some((partial, twin)) = partial.zip(it.generations().into_iter().find(restores)) else {
        return Ok(());
    };
    let now =
        partitions::highest_blocks(&partial.partitions, partial.groups.iter().map(|it| it.marks.as_slice()));
    let parts = it.parts(&found.names)?;
    let since =
        |(before, admitted)| partitions::mutations_since(before, &partial.partitions, admitted, parts);
    let mutations =
        Vec::from_iter(twin.keeping.replaced_by.zip(found.admitted.as_ref()).into_iter().flat_map(since));
    pass_unless(Vec::from_iter(twin_hides_writes(
        &it.intent.terms,
        &twin,
        &found.names.target,
        now,
        &mutations,
    )))
}

/// The record still lists a table that a person has dropped, so the servers are asked before the publication is blocked.
pub(super) fn room(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let Some(StoredRecord { record, .. }) = it.stored else { return Ok(()) };
    let generations = it.generations();
    let staying = retention::in_the_way(&it.intent.terms.retention, record, &generations);
    let Some(oldest) = staying.first() else { return Ok(()) };
    let sizes = it.facts.retained_sizes.as_ref().ok_or_else(|| Read::RetainedSizes(found.names.clone()))?;
    match staying.iter().any(|kept| sizes.lacks(kept)) {
        true => Ok(()),
        false => Err(retention::no_room(record, oldest).into()),
    }
}

/// The last check does not repeat this step: nothing in it can make a statement hit the wrong table.
pub(super) fn preflight(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let restores_same_rows = it.restores_same_rows(found)?;
    let Some(subject) = &mut found.subject else { return Ok(()) };
    if restores_same_rows {
        subject.keeps_the_rows();
    }
    let facts = it.facts.preflight.as_ref().ok_or_else(|| Read::Preflight(subject.ask(&found.names)))?;
    let mut findings = subject.judge(&found.names, &it.intent.accepted, facts);
    findings.splice(..0, rebuild::marked(&found.names, facts).filter(|_| it.intent.terms.rebuild.is_none()));
    if findings.iter().any(|finding| finding.severity > Severity::Warn) {
        return Err(findings.into());
    }
    found.warnings.extend(findings);
    let views = subject.following_views(&found.names, facts);
    if !views.is_empty() {
        let activity = it.facts.activity.as_ref().ok_or(Read::Activity)?;
        found.links = rollups::links(&found.names.target_name(), &views, activity)?;
    }
    Ok(())
}

/// Reads nothing if the table has no references and nobody refers to it. [`checks()`] reports the findings.
pub(super) fn references(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let Some(admitted) = &mut found.admitted else { return Ok(()) };
    let standing = it.stored.map(|stored| references::Standing::of(&stored.record));
    let survey =
        Survey::new(&found.names, &it.intent.terms, &admitted.inventory, standing.unwrap_or_default());
    let assessed = complete(survey, it.intent, it.facts)?.assess(it.intent.terms.checks.measured.as_ref());
    admitted.assessed = Some(Box::new(assessed.clone()));
    found.references = Some(assessed);
    Ok(())
}

pub(super) fn rebuild_proof(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let Some(gate) = &it.intent.terms.rebuild else { return Ok(()) };
    let is_referenced =
        found.references.as_ref().is_some_and(|it| !it.guests.is_empty() || !it.results.is_empty());
    pass_unless(is_referenced.then(rebuild::referenced).or_else(|| gate.unproved()).into_iter().collect())
}

pub(super) fn rebuild_pause(it: &Examination<'_>, _: &mut Examined) -> Result<(), Stop> {
    pass_unless(it.intent.terms.rebuild.iter().filter_map(|gate| gate.sealed().err()).collect())
}

/// Judges the results that the terms have. The audit lists the queries that the caller still has to run.
pub(super) fn checks(it: &Examination<'_>, found: &mut Examined) -> Result<(), Stop> {
    let (terms, references) = (&it.intent.terms.checks, found.references.as_ref());
    let applies = terms.apply() || references.is_some_and(|assessed| !assessed.results.is_empty());
    let Some(admitted) = found.admitted.as_mut().filter(|_| applies) else { return Ok(()) };
    let contents = it.facts.contents(ContentAsk::new(&found.names, terms))?;
    let subject = checks::Subject::admitted(it.intent.operation, &found.names, admitted);
    let mut audit = audit(&subject, terms, contents)?;
    references.iter().for_each(|assessed| assessed.add_to(&mut audit));
    let (warnings, against) = by_severity(audit.findings.clone());
    found.warnings.splice(..0, warnings);
    admitted.checked = against.is_empty().then(|| Box::new(audit.checked.clone()));
    found.audit = Some(audit);
    pass_unless(against)
}

/// The reads that admission and the last check share.
impl<'a> Examination<'a> {
    /// A rebuild deals with the writers itself (Y-6). Inserts that its pause refuses must not hold up the switch.
    pub(super) fn activity(&self) -> Option<&'a ActivityAnswer> {
        self.facts.activity.as_ref().filter(|_| self.intent.terms.rebuild.is_none())
    }

    fn generations(&self) -> Vec<Retained> {
        self.stored.map(|stored| stored.record.generations()).unwrap_or_default()
    }

    fn writes(&self, names: &Names, tables: &[ReplicaTables]) -> Result<Writes<'a>, Stop> {
        let answer = self.facts.creations.as_ref().ok_or_else(|| Read::Creations(names.clone()))?;
        Ok(Writes::of(tables, self.stored.map(|stored| &stored.record), answer)?)
    }

    /// N-10: whether this is the rollback of a rebuild that has changed no row, and whose table has had no write since.
    fn restores_same_rows(&self, found: &Examined) -> Result<bool, Stop> {
        let restores = self.intent.terms.retention.restores;
        let kept = self.generations().into_iter().find(|kept| Some(kept.operation) == restores);
        let kept = kept.filter(|kept| kept.rebuilt && !kept.keeping.rows_changed);
        let Some((kept, admitted)) = kept.zip(found.admitted.as_ref()) else { return Ok(false) };
        Ok(self.writes(&found.names, &admitted.by_replica)?.is_as_rebuilt(kept.operation))
    }

    /// G-7: the positions that the record keeps. None for partitions, which are guarded by a delay.
    pub(super) fn watch(&self, names: &Names, tables: &[ReplicaTables]) -> Result<Option<Box<Watch>>, Stop> {
        let is_watched = self.intent.terms.watches_writes() && !self.intent.terms.partitions.apply();
        is_watched.then(|| Ok(Box::new(self.writes(names, tables)?.watch()))).transpose()
    }

    /// `warnings` has the writers that are in flight.
    pub(super) fn keeps_writes(
        &self,
        names: &Names,
        tables: &[ReplicaTables],
        warnings: &[Finding],
    ) -> Result<(), Stop> {
        let Some(protected) = ProtectedSince::by(&self.intent.terms, &self.generations()) else {
            return Ok(());
        };
        let (writes, partitions) = (self.writes(names, tables)?, &self.intent.terms.partitions.list);
        writes.judge(protected, names, partitions)?;
        if let ProtectedSince::Candidate { .. } = protected
            && let Some(creations) = &self.facts.creations
            && let Some(filled) = deletions::Filled::if_in_doubt(tables, (creations, &writes), partitions)
        {
            let ask = || DeletionsAsk { names: names.clone(), since_seconds: writes.created.seconds };
            let answer = self.facts.deletions.as_ref().ok_or_else(|| Read::Deletions(ask()))?;
            deletions::judge(names, &filled, answer)?;
        }
        // Nothing tells which partitions a running INSERT will reach. It takes its block numbers last, so T-6 sees them.
        if names.is_partial() {
            let change = self.activity().and_then(|answer| activity::running_change(names, answer));
            return pass_unless(change.into_iter().collect());
        }
        let writers = warnings.iter().filter(|it| it.is_about(Rule::N3));
        pass_unless(writers.cloned().map(in_flight).collect())
    }

    pub(super) fn is_no_target(&self, names: &Names) -> Result<(), Stop> {
        let key = target_key(self.intent.root, &names.cluster, &names.database, &names.candidate);
        pass_unless(is_a_target(names, self.facts.record(key.to_string())?).into_iter().collect())
    }

    pub(super) fn parts(&self, names: &Names) -> Result<&'a PartitionAnswer, Stop> {
        let (list, mutations) =
            (&self.intent.terms.partitions.list, self.intent.terms.retention.restores.is_some());
        let ask = || Read::Partitions(PartitionAsk { mutations, ..PartitionAsk::new(names, list) });
        Ok(self.facts.partitions.as_ref().ok_or_else(ask)?)
    }

    /// Where the rows belong. None if nobody asks for the proof, or if an earlier scan has given it.
    pub(super) fn unproved_distribution(
        &self,
        names: &Names,
        inventory: &Inventory,
    ) -> Result<Option<Distribution>, Stop> {
        let Some(ask) = distribution::ask(names, &self.intent.terms) else { return Ok(None) };
        let layouts = self.facts.layouts.as_ref().ok_or_else(|| Read::Layouts(ask.clone()))?;
        let layout = Distribution::of(names, &ask, inventory, layouts)?;
        Ok((self.distribution_proved != Some(layout.version())).then_some(layout))
    }
}

/// Gives a survey the records and tables on the other side of each reference.
pub(super) fn complete(mut survey: Survey, intent: &Intent, facts: &Facts) -> Result<Survey, Stop> {
    while let Some(read) = survey.next() {
        match read {
            references::Read::Record(table) => {
                let key = target_key(intent.root, &intent.names.cluster, &table.database, &table.table);
                survey.record_read(standing(intent, facts.record(key.to_string())?)?)?;
            }
            references::Read::Contents(ask) => survey.contents_read(facts.contents(ask)?.clone()),
        }
    }
    Ok(survey)
}

/// What any table's record says of references. Every replica must have read the same record.
pub(super) fn standing(intent: &Intent, read: &AuthorityRead) -> Result<references::Standing, Finding> {
    let found = read_record(&Intent { witnessed: None, ..intent.clone() }, read, 0)?;
    found.missing.map_or(Ok(()), Err)?;
    Ok(found.stored.map(|stored| references::Standing::of(&stored.record)).unwrap_or_default())
}

/// The warnings about writes in flight, and the findings that hold the publication back (N-2, N-3).
pub(crate) fn writers(
    names: &Names,
    cluster: &Inventory,
    activity: Option<&ActivityAnswer>,
) -> (Vec<Finding>, Vec<Finding>) {
    by_severity(activity.map(|activity| activity::judge(names, cluster, activity)).unwrap_or_default())
}

fn by_severity(findings: Vec<Finding>) -> (Vec<Finding>, Vec<Finding>) {
    findings.into_iter().partition(|finding| finding.severity == Severity::Warn)
}

fn pass_unless(findings: Vec<Finding>) -> Result<(), Stop> {
    if findings.is_empty() { Ok(()) } else { Err(findings.into()) }
}
