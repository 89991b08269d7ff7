//! What a pass would say of an intent before its first write, all of it at once: `plan` shows it. Pure.

use super::authority_read::{SlotRead, judge};
use super::prepare::abandoned;
use crate::admission::placed::{Located, in_force, locate};
use crate::admission::preflight::{PreflightAnswer, Subject};
use crate::admission::retention::restored;
use crate::admission::{Admitted, Bound, Terms, admit_with, read_failures};
use crate::authority::Now;
use crate::authority::control_table::bound_to;
use crate::authority::read::AuthorityRead;
use crate::driver::intent::Intent;
use crate::observation::members::{MemberAnswer, MembersAnswer, MembersAsk, Scope};
use crate::record::{Ending, Extension, SCHEMA_VERSION, Slot};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, Random};
use crate::types::phase::Phase;
use crate::types::remedies;
use crate::types::rule::Rule;

/// Whether the slot is there to be taken.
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
    /// The slot as every member reads it; none = no record yet, or [`Standing::Unread`].
    pub slot: Option<Slot>,
    /// Whose it is.
    pub standing: Standing,
    /// What PREPARED would bind.
    pub bound: Option<Bound>,
    /// Everything that was found, worst first; [`crate::types::finding::Severity::Warn`] stands against nothing.
    pub findings: Vec<Finding>,
}

/// What an admission reads of every member (B-7, B-8).
pub fn admission_ask(names: &Names) -> MembersAsk {
    MembersAsk {
        scope: Scope::Each,
        cluster: names.cluster.clone(),
        database: names.database.clone(),
        names: vec![names.target.clone(), names.candidate.clone()],
        health_of: Some(names.candidate.clone()),
        count_of: Some(names.candidate.clone()),
    }
}

/// [`review_with`] the default terms.
pub fn review(
    intent: &Intent,
    read: &AuthorityRead,
    owner_gone: Option<bool>,
    answer: &MembersAnswer,
    preflight: Option<&PreflightAnswer>,
) -> Review {
    review_with(intent, &Terms::default(), read, owner_gone, answer, preflight)
}

/// Judges everything; a pass stops at the first thing that stands against it. `owner_gone`: C-11, of the slot's owner.
/// `preflight`: what was read of [`Subject::seen`], admissible or not, so that everything is said at once.
pub fn review_with(
    intent: &Intent,
    terms: &Terms,
    read: &AuthorityRead,
    owner_gone: Option<bool>,
    answer: &MembersAnswer,
    preflight: Option<&PreflightAnswer>,
) -> Review {
    let mut findings = Vec::new();
    let mut answer = answer.clone();
    let located = where_placed(intent, terms, read, &mut answer);
    let answer = &answer;
    let (slot, extension, standing) = match judge(intent, read, 0) {
        Ok(found) => {
            findings.extend(found.missing);
            let standing = standing(intent, found.slot.as_ref(), owner_gone, &mut findings);
            (found.slot, found.extension, standing)
        }
        Err(finding) => {
            findings.push(finding);
            (None, Extension::default(), Standing::Unread)
        }
    };
    if let Standing::Over(_) | Standing::UnderWay = standing {
        let own = slot.as_ref().filter(|slot| slot.record.operation == intent.operation);
        if standing == Standing::Over(Ending::Completed) {
            findings.extend(own.and_then(|slot| drifted(slot, &extension, answer)));
        }
        return Review { slot, standing, bound: None, findings };
    }
    findings.extend(expired(intent));
    let declared = intent.declared_internal_replication;
    let bound = match admit_with(&intent.names, intent.rows, declared, terms, answer) {
        Ok(bound) => Some(Admitted { others: located.others.clone(), ..bound }),
        // V-4: the tables can only be judged when they are on the holders.
        Err(_) if !located.lacking.is_empty() || !located.against.is_empty() => None,
        Err(found) => {
            // While another operation's statement is on its way the target may differ between members: nobody's fault,
            // and nothing to mend by hand.
            let moving = standing == Standing::Held
                && slot.as_ref().is_some_and(|slot| slot.record.phase != Phase::Prepared);
            findings.extend(found.into_iter().filter(|f| !moving || f.code != ErrorCode::TargetInvalid));
            None
        }
    };
    let subject = Subject::seen(&intent.names, declared, answer).map(|seen| seen.under(intent.rows, terms));
    let subject = subject.map(|subject| subject.beside(located.others.clone()));
    if let (Some(subject), true) = (&subject, standing != Standing::Unread) {
        findings.extend(bound_to(&subject.cluster(), &read.facades).err());
        findings.extend(located.transition(&subject.cluster()));
    }
    if let (Some(subject), Some(answer)) = (&subject, preflight) {
        findings.extend(subject.judge(&intent.names, &intent.accepted, answer));
    }
    findings.retain(|finding| !located.resolves(finding));
    findings.extend(located.against.into_iter().chain(located.warnings));
    if standing == Standing::Free {
        findings.extend(refused(intent, slot.as_ref(), &extension, bound.clone()));
    }
    let mut seen = Vec::new();
    findings.retain(|finding| {
        let new = !seen.contains(finding);
        seen.push(finding.clone());
        new
    });
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    Review { slot, standing, bound: bound.map(|admitted| admitted.bound), findings }
}

/// the intent to review, in which a rollback's candidate is the table under its present name. Also what the retained
/// generations say against the operation.
pub fn where_retained(intent: &Intent, terms: &Terms, read: &AuthorityRead) -> (Intent, Option<Finding>) {
    let mut located = intent.clone();
    let Ok(SlotRead { slot, extension, .. }) = judge(intent, read, 0) else { return (located, None) };
    if matches!(
        standing(intent, slot.as_ref(), None, &mut Vec::new()),
        Standing::Over(_) | Standing::UnderWay
    ) {
        return (located, None);
    }
    let generations = slot.as_ref().map(|slot| slot.record.generations(&extension)).unwrap_or_default();
    let against = match restored(&intent.names, &terms.retention, &generations) {
        Ok(Some(kept)) if kept.name != intent.names.candidate => {
            located.names.candidate.clone_from(&kept.name);
            intent.check_slot(slot.as_ref()).err().filter(|why| why.code == ErrorCode::CandidateNameSpent)
        }
        other => other.err(),
    };
    (located, against.or_else(|| super::partitions::refusal(intent, terms, slot.as_ref(), &extension)))
}

/// V-4: leaves in the answer of an admission what the holders show, if the target is placed. [`review_with`] does that itself.
pub fn where_placed(
    intent: &Intent,
    terms: &Terms,
    read: &AuthorityRead,
    answer: &mut MembersAnswer,
) -> Located {
    let placement = judge(intent, read, 0)
        .ok()
        .and_then(|found| in_force(found.slot.as_ref(), &found.extension, terms.retention.restores));
    let asked = (intent.declared_internal_replication, terms.retention.restores.is_some());
    placement.map(|placement| locate(&intent.names, asked, &placement, answer)).unwrap_or_default()
}

/// As [`super::Driver`] takes it: own, foreign or free.
fn standing(
    intent: &Intent,
    slot: Option<&Slot>,
    owner_gone: Option<bool>,
    findings: &mut Vec<Finding>,
) -> Standing {
    let Some(slot) = slot else { return Standing::Free };
    let record = &slot.record;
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
        findings.push(under_way(slot));
        return Standing::UnderWay;
    }
    findings.push(held_by(slot));
    Standing::Held
}

/// H-2: the target no longer is what a completed operation published, or not every member could say.
pub(super) fn drifted(slot: &Slot, extension: &Extension, answer: &MembersAnswer) -> Option<Finding> {
    let payload = &slot.record.payload;
    let target = &payload.names.target;
    let is = |member: &MemberAnswer| {
        let own = extension.tables_of(payload, &member.server_uuid);
        member.tables.get(target).and_then(|fact| fact.identity()) == Some(&own.desired)
    };
    if answer.members.iter().all(is) {
        return read_failures(&answer.failures).map(|unread| {
            let message = format!(
                "{}; so the operator cannot confirm that every replica still serves the published table",
                unread.message
            );
            Finding::new(unread.severity, unread.code, Rule::H2.id(), message).remedied(unread.remedy)
        });
    }
    let message = format!("target: {target} is no longer the table that this operation published");
    Some(Rule::H2.blocks(ErrorCode::IdentityDrift, message))
}

fn under_way(slot: &Slot) -> Finding {
    let message =
        format!("this publication already holds the Keeper record ({}); see its status", slot.record.phase);
    Rule::C8.waits(ErrorCode::AuthorityConflict, message).remedied(remedies::UNDER_WAY)
}

/// api: nothing was dispatched in time.
pub(super) fn expired(intent: &Intent) -> Option<Finding> {
    let message = "admissionDeadlineSeconds passed before dispatch; create a new object";
    intent.deadline_passed.then(|| Rule::Api.blocks(ErrorCode::AdmissionDeadline, message))
}

/// C-8: who holds the slot, for people.
pub(crate) fn held_by(slot: &Slot) -> Finding {
    let payload = &slot.record.payload;
    let holder = match slot.record.is_move() {
        true if slot.record.is_transition() => {
            format!("a change of placement for {}/{}", payload.owner.namespace, payload.owner.name)
        }
        true => format!("the expiry or rollback of {}", payload.names.candidate),
        false => format!("{}/{}", payload.owner.namespace, payload.owner.name),
    };
    let message = format!(
        "the target's Keeper record is held by {holder} (operation {}, {})",
        slot.record.operation.short(),
        slot.record.phase
    );
    Rule::C8.waits(ErrorCode::AuthorityConflict, message)
}

/// B-7 (m), C-9, api: what the slot's history and the record's size refuse.
fn refused(
    intent: &Intent,
    slot: Option<&Slot>,
    extension: &Extension,
    bound: Option<Admitted>,
) -> Option<Finding> {
    // A record's size depends on no clock and no token's value.
    let (now, random) = (Now { boot_ms: 0, wall_ms: 0 }, Random([0; 32]));
    match bound {
        None => intent.check_slot(slot).err(),
        // A slot that is taken over by C-11 is PREPARED; the next record is as long over a final one.
        Some(bound) => intent.check_slot(slot).err().or_else(|| {
            let over = slot.filter(|slot| slot.record.phase.is_final());
            intent.prepare(over, extension, bound, SCHEMA_VERSION, now, &random).err()
        }),
    }
}
