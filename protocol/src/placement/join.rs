//! V-2: a wanted replica gets a replica under a staging name, and the live name when that has filled.

use super::names::Role;
use super::reclaim::activity;
use super::survey::Surveyed;
use super::{Found, Proofs, Round, Situation, Survey, blocked, definition};
use crate::sql::local::Local;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;

const VIEW_LAST: &str = "The new copy is filled. Stop the table's writers, and run DETACH TABLE for the view on each replica. When the placement is ready, attach it again, create it on the new holder, and start the writers.";

/// The statements that add an empty replica.
pub(super) struct Creation {
    /// For a server that has the table: takes an earlier replica of the same name out of Keeper.
    pub(super) forget: Option<(ServerUuid, Local)>,
    pub(super) create: Local,
}

pub(super) fn advance(now: &Situation<'_>, replica: &Surveyed<'_>, proofs: &mut Proofs, round: &mut Round) {
    if let Some((name, found)) = replica.spares.first() {
        return fill(now, replica, (name, found), proofs, round);
    }
    match create(now.survey, replica, now.unique, now.silent().is_empty()) {
        // The two go to different servers, so the CREATE waits for the next round.
        Ok(Creation { forget: Some(forget), .. }) => round.send.push(forget),
        Ok(Creation { create, .. }) => round.send.push((replica.server().clone(), create)),
        Err(finding) => {
            round.hindered = true;
            round.findings.push(finding);
        }
    }
}

/// A name is created only once: if the answer is lost, the next round has another.
pub(super) fn create(
    survey: &Survey<'_>,
    replica: &Surveyed<'_>,
    unique: &str,
    all_answer: bool,
) -> Result<Creation, Finding> {
    let (subject, at) = (survey.subject, survey.inventory.name_of(replica.listed));
    let cannot = |why: &str| blocked(Rule::V2, format!("{} cannot be added to {at}: {why}", subject.live()));
    let Some(source) = survey.sources(replica.listed.shard).first().copied() else {
        let (database, table, shard) = (subject.database(), subject.live(), replica.listed.shard);
        if !all_answer {
            let message = format!("no replica of shard {shard} that has {database}.{table} responds");
            return Err(Rule::V2.waits(ErrorCode::EndpointUnavailable, message));
        }
        let message = format!(
            "table: no replica of shard {shard} that responds has {database}.{table}; check the name and the grants, or create or restore the table on one replica"
        );
        return Err(Rule::V1.blocks(ErrorCode::TargetInvalid, message));
    };
    if replica.facts.database_engine.is_none() {
        return Err(cannot(&format!("the database {} does not exist there; create it", subject.database())));
    }
    let (definition, replica_name) =
        definition::for_replica(&source.found.definition, &source.facts.macros, &replica.facts.macros)
            .map_err(cannot)?;
    let uuid = source.found.fact.identity().ok_or_else(|| cannot("it has no UUID"))?.uuid.clone();
    let create = Local::CreateReplica(subject.named(Role::Staging, unique), uuid, definition);
    if !source.found.replicas.contains_key(&replica_name) {
        return Ok(Creation { forget: None, create });
    }
    // Only such a replica can be a detached table's. 24.8 also lists every table that was renamed or dropped as detached.
    if let Some(name) = replica.facts.hidden.first() {
        return Err(cannot(&format!(
            "{name} is detached there, or was dropped without SYNC; attach it, or wait until the server has removed it"
        )));
    }
    // A rebuilt server finds its predecessor's name in Keeper. It may also be that of a replica that did not answer.
    if !all_answer || !survey.unclaimed(source.found).contains(&(replica_name.as_str(), false)) {
        return Err(cannot(&format!(
            "Keeper lists a replica {replica_name} that may be in use; check the macros"
        )));
    }
    let forget = Local::DropReplica(replica_name, subject.table(source.name));
    Ok(Creation { forget: Some((source.facts.server_uuid.clone(), forget)), create })
}

/// The copy must have every part that another copy had when it was first seen, and must have synced just now.
fn fill(
    now: &Situation<'_>,
    replica: &Surveyed<'_>,
    (name, found): (&str, &Found),
    proofs: &mut Proofs,
    round: &mut Round,
) {
    let (subject, sources) = (now.survey.subject, now.survey.sources(replica.listed.shard));
    let others = || sources.iter().map(|source| source.found).filter(|other| other.writable);
    let is_new = |name: &str| subject.role_of(name).is_some_and(|(role, _)| role == Role::Staging);
    let has_source = sources.iter().any(|source| source.found.writable && !is_new(source.name));
    if !found.writable {
        // A server that died while it committed its first part refuses to load the table for good. It starts over.
        if is_new(name) && has_source && found.parts.iter().next().is_none() {
            round.send.push((replica.server().clone(), Local::DropSync(subject.table(name))));
        }
        return round.findings.push(now.read_only(replica, name));
    }
    // Once Keeper no longer lists the source, ClickHouse gives up the parts that it could not fetch, and a sync succeeds.
    if is_new(name) && !has_source {
        let message = format!(
            "{name} on {} may lack rows, and no replica that it could fetch them from is available; restore one",
            now.name(replica)
        );
        return round.findings.push(Rule::V2.waits(ErrorCode::PlacementBlocked, message));
    }
    let owed = proofs.filling.entry((replica.server().clone(), name.to_owned())).or_insert_with(|| {
        others()
            .flat_map(|other| other.parts.iter())
            .filter(|part| !found.parts.covers(part))
            .cloned()
            .collect()
    });
    // A part that nobody has any more was dropped or has expired.
    let lacks = owed.iter().any(|part| !found.parts.covers(part) && others().any(|o| o.parts.covers(part)));
    round.filling |= lacks;
    let synced = now.is_synced(replica, name, round);
    if synced && !lacks {
        if let Err(finding) = skips_no_view(now, replica) {
            return round.findings.push(finding);
        }
        let rename = Local::Rename(vec![(subject.table(name), subject.table(subject.live()))]);
        return round.send.push((replica.server().clone(), rename));
    }
    let inactive = found.replicas.iter().find(|(_, active)| !**active);
    let hint =
        inactive.map(|(name, _)| format!(", perhaps from the inactive replica {name}")).unwrap_or_default();
    round.progress.push(format!("{} is fetching parts{hint}", now.name(replica)));
}

/// Inserts reach a holder as soon as it has the live name, and a view can be created there only after that.
fn skips_no_view(now: &Situation<'_>, joining: &Surveyed<'_>) -> Result<(), Finding> {
    let live = now.survey.subject.table(now.survey.subject.live());
    let shard = now.survey.replicas.iter().filter(|other| other.listed.shard == joining.listed.shard);
    for other in shard.filter(|other| other.live.is_some()) {
        if let Some((_, view)) = activity(now, other)?.triggers.iter().find(|(source, _)| *source == live) {
            let message = format!(
                "{}.{} reads from {} on {}, and would miss the inserts into {}",
                view.database,
                view.table,
                live.table,
                now.name(other),
                now.name(joining)
            );
            return Err(blocked(Rule::V2, message).remedied(VIEW_LAST));
        }
    }
    Ok(())
}
