//! What the operator would say of a publication before its first write, all of it at once. `plan` shows it.

use super::{Examination, Examined, Facts, Purpose, Read, Topic, admission};
use crate::admission::Admitted;
use crate::admission::preflight::PreflightAnswer;
use crate::authority::Now;
use crate::authority::read::AuthorityRead;
use crate::driver::intent::{Intent, abandoned};
use crate::driver::record_read::read_record;
use crate::driver::recreated::earlier_operation;
use crate::observation::replicas::{ReplicaAnswer, ReplicasAnswer, ReplicasAsk, Scope};
use crate::observation::unread::read_failures;
use crate::record::{Ending, Owner, StoredRecord};
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, Random};
use crate::types::phase::Phase;
use crate::types::rule::Rule;

/// Whether the record is there to be taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Standing {
    /// It may be taken.
    Free,
    /// Another operation holds it.
    Held,
    /// This very operation holds it: there is nothing to admit any more.
    UnderWay,
    /// The operation is over: asked again, nothing is performed (H-2, H-3).
    Over(Ending),
    /// It could not be read.
    Unread,
}

/// An intent seen against the evidence.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Review {
    /// The record as every replica reads it; none if there is none yet, or [`Standing::Unread`].
    pub stored: Option<StoredRecord>,
    /// Whose it is.
    pub standing: Standing,
    /// What PREPARED would bind.
    pub bound: Option<Admitted>,
    /// Everything that was found, worst first; [`crate::types::finding::Severity::Warn`] stands against nothing.
    pub findings: Vec<Finding>,
}

/// What an admission reads of every replica (B-7, B-8).
pub fn admission_ask(names: &Names) -> ReplicasAsk {
    ReplicasAsk {
        scope: Scope::Each,
        cluster: names.cluster.clone(),
        database: names.database.clone(),
        names: vec![names.target.clone(), names.candidate.clone()],
        health_of: Some(names.candidate.clone()),
        count_of: Some(names.candidate.clone()),
    }
}

/// The whole examination, for `plan`.
#[derive(Debug, Clone)]
pub struct Preview {
    /// The Keeper record, with the findings of the steps from [`Topic::Database`] to [`Topic::ControlTable`] and of preflight.
    pub review: Review,
    /// Everything else.
    pub examined: Examined,
    /// The publication runs as a set, or is likely to because it has references (U-3).
    pub in_set: bool,
}

/// Runs every step of admission that the facts allow. `read` is none while the cluster has no control table. `owner_gone` says
/// whether the owner of a `Prepared` record has been deleted (C-11).
pub fn preview(
    intent: &Intent,
    in_set: bool,
    (read, owner_gone): (Option<&AuthorityRead>, Option<bool>),
    facts: &Facts,
) -> Preview {
    let mut findings = Vec::new();
    let found = read.map(|read| read_record(intent, read, 0));
    let stored = found.iter().flatten().find_map(|found| found.stored.as_ref());
    let operation = stored.and_then(|stored| earlier_operation(intent, stored)).unwrap_or(intent.operation);
    let intent = &Intent { operation, ..intent.clone() };
    let (stored, standing) = match found {
        Some(Ok(found)) => {
            findings.extend(found.missing);
            let standing = standing(intent, found.stored.as_ref(), owner_gone, &mut findings);
            (found.stored, standing)
        }
        unread => {
            findings.extend(unread.and_then(Result::err));
            (None, Standing::Unread)
        }
    };
    let examination = Examination {
        intent,
        stored: stored.as_ref(),
        control_tables: read
            .filter(|_| standing != Standing::Unread)
            .map(|read| read.control_tables.as_slice()),
        in_set,
        distribution_proved: None,
        purpose: Purpose::Plan,
        facts,
    };
    let mut examined = admission(&examination);
    let declares = intent.terms.references.declared.as_ref().map(|list| !list.is_empty());
    let likely = declares.unwrap_or(stored.iter().any(|it| !it.record.extension.references.is_default()));
    let has_guests = examined.references.as_ref().map_or(likely, |found| !found.guests.is_empty());
    if has_guests && !in_set {
        examined = admission(&Examination { in_set: true, ..examination });
    }
    let in_set = in_set || has_guests;
    if read.is_none() {
        examined
            .needs
            .retain(|read| matches!(read, Read::Replicas(_) | Read::Database(_) | Read::Preflight(_)));
    }
    if let Standing::Over(_) | Standing::UnderWay = standing {
        let own = stored.as_ref().filter(|stored| stored.record.operation == intent.operation);
        if standing == Standing::Over(Ending::Completed) {
            findings.extend(own.and_then(|stored| drifted(stored, &examined.holders)));
        }
        // There is nothing to admit any more.
        let Examined { mut needs, holders, located, .. } = examined;
        needs.retain(|read| matches!(read, Read::Replicas(_)));
        let examined = Examined { needs, holders, located, ..Examined::of(intent.names.clone()) };
        let review = Review { stored, standing, bound: None, findings };
        return Preview { review, examined, in_set };
    }
    match standing {
        Standing::Held => ignore_the_holder(intent, stored.as_ref(), &mut examined),
        Standing::Unread => examined.against.retain(|(topic, _)| *topic != Topic::History),
        _ => {}
    }
    findings.extend(expired(intent));
    findings.extend(take_reviewed(&mut examined));
    let admitted = examined.admitted.clone();
    if standing == Standing::Free {
        let renamed = Intent { names: examined.names.clone(), ..intent.clone() };
        findings.extend(refused(&renamed, stored.as_ref(), admitted.clone()));
    }
    let mut seen = Vec::new();
    findings.retain(|finding| {
        let new = !seen.contains(finding);
        seen.push(finding.clone());
        new
    });
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    let review = Review { stored, standing, bound: admitted, findings };
    Preview { review, examined, in_set }
}

/// Drops the findings that may be gone when the operation that holds the record has ended.
fn ignore_the_holder(intent: &Intent, stored: Option<&StoredRecord>, examined: &mut Examined) {
    let lasts =
        |it: &Finding| intent.terms.retention.restores.is_some() && it.code == ErrorCode::CandidateNameSpent;
    let history = intent.check_record(stored).err().filter(|finding| !lasts(finding));
    // While its statement is on the way, the target may differ between replicas.
    let is_swapping = stored.is_some_and(|stored| stored.record.phase != Phase::Prepared);
    for (topic, findings) in &mut examined.against {
        findings.retain(|finding| match topic {
            Topic::History => history.as_ref() != Some(finding),
            Topic::Tables => !is_swapping || finding.code != ErrorCode::TargetInvalid,
            _ => true,
        });
    }
}

/// Moves out the findings that a [`Review`] has, and adds what the operator would do about a placement first.
fn take_reviewed(examined: &mut Examined) -> Vec<Finding> {
    use Topic::{ControlTable, Database, Placement, Preflight, Tables};
    let is_reviewed =
        |topic: Topic| matches!(topic, Database | Placement | Tables | ControlTable | Preflight);
    let against = examined.against.extract_if(.., |(topic, _)| is_reviewed(*topic));
    let mut findings: Vec<Finding> = against.flat_map(|(_, findings)| findings).collect();
    findings.extend(examined.subject.iter().flat_map(|it| examined.located.transition(&it.cluster())));
    let is_of_checks = |finding: &Finding| examined.audit.iter().any(|it| it.findings.contains(finding));
    findings.extend(examined.warnings.iter().filter(|warning| !is_of_checks(warning)).cloned());
    findings.retain(|finding| !examined.located.resolves(finding));
    findings
}

/// Judges the record, the tables and preflight; a pass stops at the first thing that stands against it. `owner_gone`: C-11, of
/// the record's owner. `preflight`: what was read of [`crate::admission::preflight::Subject::seen`], admissible or not.
pub fn review(
    intent: &Intent,
    read: &AuthorityRead,
    owner_gone: Option<bool>,
    answer: &ReplicasAnswer,
    preflight: Option<&PreflightAnswer>,
) -> Review {
    let mut facts = Facts::default();
    (facts.replicas, facts.preflight) = (Some(answer.clone()), preflight.cloned());
    preview(intent, false, (Some(read), owner_gone), &facts).review
}

/// As [`crate::driver::Driver`] takes it: own, foreign or free.
fn standing(
    intent: &Intent,
    stored: Option<&StoredRecord>,
    owner_gone: Option<bool>,
    findings: &mut Vec<Finding>,
) -> Standing {
    let Some(stored) = stored else { return Standing::Free };
    let record = &stored.record;
    let own = record.operation == intent.operation;
    let listed = record.payload.recent.iter().rev().find(|r| r.operation == intent.operation);
    let ending = match (own, record.phase) {
        (true, Phase::Completed) => Some(Ending::Completed),
        (true, Phase::Abandoned) => Some(Ending::Abandoned),
        (true, _) => None,
        (false, _) => listed.map(|recent| recent.ending).filter(|ending| *ending != Ending::Released),
    };
    match ending {
        Some(ending) => {
            if ending == Ending::Abandoned {
                findings.push(abandoned());
            }
            return Standing::Over(ending);
        }
        None if record.phase.is_final() => return Standing::Free,
        None => {}
    }
    let orphaned = record.phase == Phase::Prepared
        && record.payload.owner.kube_uid == intent.owner.kube_uid
        && owner_gone == Some(true);
    if !own && orphaned {
        return Standing::Free;
    }
    if own {
        findings.push(under_way(stored));
        return Standing::UnderWay;
    }
    findings.push(held_against(stored, &intent.owner));
    Standing::Held
}

/// The target no longer is what a completed operation published, or not every replica could say (H-2).
pub(crate) fn drifted(stored: &StoredRecord, answer: &ReplicasAnswer) -> Option<Finding> {
    let payload = &stored.record.payload;
    let target = &payload.names.target;
    let is = |replica: &ReplicaAnswer| {
        let own = stored.record.tables_of(&replica.server_uuid);
        replica.tables.get(target).and_then(|fact| fact.identity()) == Some(&own.desired)
    };
    if answer.replicas.iter().all(is) {
        return read_failures(&answer.failures).map(|unread| {
            let message = format!(
                "{}; so the operator cannot confirm that every replica still serves the published table",
                unread.message
            );
            Finding::new(unread.severity, unread.code, Rule::H2.id(), message).retelling(&unread)
        });
    }
    let message = format!("target: {target} is no longer the table that this operation published");
    Some(Rule::H2.blocks(ErrorCode::IdentityDrift, message))
}

fn under_way(stored: &StoredRecord) -> Finding {
    let message =
        format!("this publication already holds the Keeper record ({}); see its status", stored.record.phase);
    Rule::C8.waits(ErrorCode::AuthorityConflict, message).because(FindingCause::AlreadyRunning)
}

/// api: nothing was dispatched in time.
pub(crate) fn expired(intent: &Intent) -> Option<Finding> {
    let message = "admissionDeadlineSeconds passed before dispatch; create a new object";
    intent.deadline_passed.then(|| Rule::Api.blocks(ErrorCode::AdmissionDeadline, message))
}

/// Who holds the record, for people (C-8).
pub(crate) fn held_by(stored: &StoredRecord) -> Finding {
    let payload = &stored.record.payload;
    let holder = match stored.record.is_move() {
        true if stored.record.is_transition() => {
            format!("a change of placement for {}/{}", payload.owner.namespace, payload.owner.name)
        }
        true => format!("the expiry, rollback or pruning of {}", payload.names.candidate),
        false => format!("{}/{}", payload.owner.namespace, payload.owner.name),
    };
    held(stored, &holder, "")
}

/// The same for an object that may have the holder's name, because it was created again.
pub(crate) fn held_against(stored: &StoredRecord, asking: &Owner) -> Finding {
    let owner = &stored.record.payload.owner;
    let is_namesake = (&owner.namespace, &owner.name) == (&asking.namespace, &asking.name);
    let holder = match is_namesake {
        true => "an earlier object with this name".to_owned(),
        false => format!("{}/{}", owner.namespace, owner.name),
    };
    if stored.record.is_move() || owner.uid == asking.uid {
        return held_by(stored);
    }
    // `plan` may be unable to read which Kubernetes cluster it runs in.
    if owner.kube_uid == asking.kube_uid || asking.kube_uid.is_empty() {
        return held(stored, &holder, "");
    }
    let next = match stored.record.phase {
        Phase::Prepared => "; if that cluster is lost, the operator goes on by itself after a minute",
        _ => {
            "; if that cluster is lost, the operator finishes a set, or with `recovery: Automatic` any swap, after a minute; otherwise run `repair` with --cluster, --database and --target"
        }
    };
    held(stored, &format!("{holder} in another Kubernetes cluster"), next)
}

fn held(StoredRecord { record, .. }: &StoredRecord, holder: &str, next: &str) -> Finding {
    let (operation, phase) = (record.operation.short(), record.phase);
    let message =
        format!("the target's Keeper record is held by {holder} (operation {operation}, {phase}){next}");
    Rule::C8.waits(ErrorCode::AuthorityConflict, message)
}

/// B-7 (m), C-9, api: what the record's history and size refuse.
fn refused(intent: &Intent, stored: Option<&StoredRecord>, bound: Option<Admitted>) -> Option<Finding> {
    // A record's size depends on no clock and no token's value.
    let (now, random) = (Now { boot_ms: 0, wall_ms: 0 }, Random([0; 32]));
    match bound {
        None => intent.check_record(stored).err(),
        // A record that is taken over by C-11 is PREPARED; its next version is as long over a final one.
        Some(bound) => intent.check_record(stored).err().or_else(|| {
            let over = stored.filter(|stored| stored.record.phase.is_final());
            intent.prepare(over, bound, now, &random).err()
        }),
    }
}
