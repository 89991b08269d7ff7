//! V-3: a surplus replica loses the live name behind a guard, and is dropped when every holder has its data.

use super::names::{Role, Subject};
use super::survey::Surveyed;
use super::{Found, Part, Proofs, Round, Situation, blocked};
use crate::admission::activity::{ReplicaActivity, feeders};
use crate::observation::unread::read_failures;
use crate::sql::local::Local;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use crate::types::text::printable;
use std::collections::BTreeSet;

/// Clients choose query ids, and a long one must not fill a status message.
const ID_BYTES_MAX: usize = 80;

/// The stages of the proof for one spare copy.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Proof {
    /// These writes began while the copy may still have had the live name.
    Draining(BTreeSet<String>),
    /// They have ended, so the next look shows every part that was ever inserted here.
    Drained,
    /// Those parts.
    Owed(Vec<Part>),
}

/// The first pair fails once the guard is gone, and no guard is ever created twice. So this runs at most once.
pub(super) fn guarded_rename(subject: &Subject, unique: &str) -> Local {
    Local::Rename(vec![
        (subject.named(Role::Guard, unique), subject.named(Role::Spent, unique)),
        (subject.table(subject.live()), subject.named(Role::Surplus, unique)),
    ])
}

/// Works on taking the live name away. False if the replica has none, or must keep it.
pub(super) fn take_name(now: &Situation<'_>, replica: &Surveyed<'_>, round: &mut Round) -> bool {
    let Some(live) = replica.live else { return false };
    let subject = now.survey.subject;
    let Some(holders) = now.holders(replica.listed.shard) else { return false };
    let unneeded = no_view_needs(now, replica, &holders);
    if let Err(finding) = unneeded.and_then(|()| droppable(now, replica, (subject.live(), live), &holders)) {
        round.findings.push(finding);
        return false;
    }
    round.reclaiming = true;
    let Some(unique) = replica.guards.first() else {
        // The RENAME waits until the guard has been seen: one that is still on its way could not be dropped.
        round
            .send
            .push((replica.server().clone(), Local::CreateGuard(subject.named(Role::Guard, now.unique))));
        return true;
    };
    // Readers move to the holders now.
    if sync_holders(now, &holders, round) {
        round.send.push((replica.server().clone(), guarded_rename(subject, unique)));
    } else {
        round.progress.push(format!("the holders are catching up with {}", now.name(replica)));
    }
    true
}

/// A view that writes to the copy would fail without it. One that reads from it would miss the inserts into a holder that lacks
/// the view.
fn no_view_needs(
    now: &Situation<'_>,
    replica: &Surveyed<'_>,
    holders: &[(&Surveyed<'_>, &Found)],
) -> Result<(), Finding> {
    let (subject, its) = (now.survey.subject, activity(now, replica)?);
    let live = subject.table(subject.live());
    let kept = |TableName { database, table }: &TableName, why: &str| {
        let at = now.name(replica);
        Err(blocked(Rule::V3, format!("{} is kept on {at}, because {database}.{table} {why}", live.table)))
    };
    if let Some(feeder) = feeders(its, &live).first() {
        return kept(feeder, "writes to it there; drop that table or view on this replica");
    }
    for trigger in its.triggers.iter().filter(|(source, _)| *source == live) {
        for (holder, _) in holders {
            if !activity(now, holder)?.triggers.contains(trigger) {
                let holder = now.name(holder);
                return kept(
                    &trigger.1,
                    &format!("reads from it there; create that view on {holder}, or drop it"),
                );
            }
        }
    }
    Ok(())
}

/// Works on dropping a spare copy.
pub(super) fn dispose(
    now: &Situation<'_>,
    replica: &Surveyed<'_>,
    (name, found): (&str, &Found),
    proofs: &mut Proofs,
    round: &mut Round,
) {
    let at = (replica.server().clone(), name.to_owned());
    let owed = match proofs.leaving.remove(&at) {
        Some(Proof::Owed(parts)) => parts,
        Some(Proof::Drained) => found.parts.iter().cloned().collect(),
        earlier => {
            proofs.leaving.extend(drain(now, replica, name, earlier, round).map(|proof| (at, proof)));
            return;
        }
    };
    if let Some(holders) = now.holders(replica.listed.shard) {
        // A part that the copy itself no longer has was dropped or has expired.
        let lacks =
            |holder: &Found| owed.iter().any(|part| !holder.parts.covers(part) && found.parts.covers(part));
        let behind = holders.iter().find(|(_, holder)| lacks(holder));
        match (droppable(now, replica, (name, found), &holders), behind) {
            (Err(finding), _) => round.findings.push(finding),
            (Ok(()), None) => {
                round.send.push((at.0.clone(), Local::DropSync(now.survey.subject.table(name))));
            }
            (Ok(()), Some((holder, _))) => {
                sync_holders(now, &holders, round);
                let (holder, surplus) = (now.name(holder), now.name(replica));
                round.progress.push(format!("{holder} has yet to fetch or merge parts that {surplus} has"));
            }
        }
    }
    proofs.leaving.insert(at, Proof::Owed(owed));
}

/// Waits for every write on the server, whatever it names: a view or another table may pass its rows on.
fn drain(
    now: &Situation<'_>,
    replica: &Surveyed<'_>,
    name: &str,
    earlier: Option<Proof>,
    round: &mut Round,
) -> Option<Proof> {
    let its = match activity(now, replica) {
        Ok(its) => its,
        Err(finding) => {
            round.findings.push(finding);
            return earlier;
        }
    };
    let subject = now.survey.subject;
    let names = [subject.table(name), subject.table(subject.live())];
    // Its flush will be a new query, so the list of writes is made after it.
    if replica.live.is_none() && its.queued.iter().any(|insert| names.contains(&insert.table)) {
        round.progress.push(format!("waiting for an asynchronous insert on {}", now.name(replica)));
        return None;
    }
    let mut running: BTreeSet<String> = its.queries.iter().map(|query| query.id.clone()).collect();
    if let Some(Proof::Draining(before)) = earlier {
        running.retain(|id| before.contains(id));
    }
    let Some(first) = running.first() else {
        round.look_again = true;
        return Some(Proof::Drained);
    };
    round.progress.push(format!(
        "waiting for query {} on {}",
        printable(first, ID_BYTES_MAX),
        now.name(replica)
    ));
    Some(Proof::Draining(running))
}

/// B-2: a server that could not be read is never taken to be idle.
pub(super) fn activity<'a>(
    now: &Situation<'a>,
    replica: &Surveyed<'_>,
) -> Result<&'a ReplicaActivity, Finding> {
    now.activity.replicas.iter().find(|its| its.server_uuid == *replica.server()).ok_or_else(|| {
        read_failures(&now.activity.failures).unwrap_or_else(|| {
            let message = format!("{} did not list its running inserts; retrying", now.name(replica));
            Rule::V3.waits(ErrorCode::EndpointUnavailable, message)
        })
    })
}

/// What block numbers cannot show: detached parts, and parts of a replica that Keeper no longer lists.
fn droppable(
    now: &Situation<'_>,
    replica: &Surveyed<'_>,
    (name, found): (&str, &Found),
    holders: &[(&Surveyed<'_>, &Found)],
) -> Result<(), Finding> {
    if !found.writable {
        return Err(now.read_only(replica, name));
    }
    let is_last = |part: &&String| !holders.iter().any(|(_, holder)| holder.detached.contains(part));
    let Some(part) = found.detached.iter().find(is_last) else { return Ok(()) };
    let message = format!(
        "{name} is kept on {}, because no holder has its detached part {part}; attach or drop that part",
        now.name(replica)
    );
    Err(blocked(Rule::V3, message))
}

fn sync_holders(now: &Situation<'_>, holders: &[(&Surveyed<'_>, &Found)], round: &mut Round) -> bool {
    let live = now.survey.subject.live();
    holders.iter().filter(|(holder, _)| !now.is_synced(holder, live, round)).count() == 0
}
