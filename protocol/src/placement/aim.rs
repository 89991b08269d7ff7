//! V-1: from what is asked for to the servers that are to hold the table.

use super::Survey;
use crate::observation::inventory::Replica;
use crate::record::{Placement, Transition};
use crate::types::canonical::Canonical;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::cmp::Reverse;

/// Which replicas a TablePlacement selects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Selection {
    /// So many in each shard.
    Copies(u32),
    /// These, each as `host:port`.
    Replicas(Vec<String>),
}

/// What a pass works towards.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Goal {
    /// The target is on the selected replicas.
    Place {
        /// Which those are.
        selection: Selection,
        /// V-3: other copies are dropped.
        reclaim: bool,
    },
    /// V-4: this candidate is on exactly the replicas that serve the target.
    Candidate(String),
    /// The owner's open transition ends where it is. No live table is added or taken away.
    End,
}

/// A goal, resolved to servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Aim {
    /// In the order of the inventory.
    pub(crate) wanted: Vec<ServerUuid>,
    pub(crate) pinned: bool,
    pub(crate) reclaim: bool,
}

impl Aim {
    pub(crate) fn of(
        goal: &Goal,
        survey: &Survey<'_>,
        placement: Option<&Placement>,
        open: Option<&Transition>,
    ) -> Result<Self, Finding> {
        let inventory = survey.inventory;
        let all = || inventory.replicas.iter().collect();
        let holders: Vec<&Replica> = placement.map_or_else(all, |stored| stored.holders_in(inventory));
        let before = open.map_or(&[][..], |open| &open.wanted);
        let (chosen, pinned, reclaim) = match goal {
            Goal::Place { selection: Selection::Replicas(names), reclaim } => {
                (named(names, survey)?, true, *reclaim)
            }
            Goal::Place { selection: Selection::Copies(copies), reclaim } => {
                // A pin that was never reached says nothing about where the table should be now.
                let before = if open.is_some_and(|open| open.pinned) { &[] } else { before };
                (counted(*copies, survey, &holders, before)?, false, *reclaim)
            }
            Goal::Candidate(_) => {
                let mut serving = placement.map_or_else(all, |stored| stored.serving_in(inventory));
                // Somebody has dropped the candidate during its transition, which must still end.
                serving.retain(|replica| open.is_none() || !survey.is_gone(replica.shard));
                (serving, false, true)
            }
            Goal::End => (staying(survey, &holders, before), placement.is_some_and(|p| p.pinned), false),
        };
        let wanted = inventory.replicas.iter().filter(|replica| chosen.contains(replica));
        Ok(Self { wanted: wanted.map(|replica| replica.server_uuid.clone()).collect(), pinned, reclaim })
    }
}

fn invalid(message: String) -> Finding {
    Rule::V1.blocks(ErrorCode::SpecInvalid, message)
}

fn named<'a>(names: &[String], survey: &Survey<'a>) -> Result<Vec<&'a Replica>, Finding> {
    let replicas = &survey.inventory.replicas;
    let listed = |replicas: &[&Replica]| replicas.iter().map(|m| m.endpoint()).collect::<Vec<_>>().join(", ");
    let mut chosen = Vec::new();
    for name in names {
        chosen.push(replicas.iter().find(|replica| replica.endpoint() == *name).ok_or_else(|| {
            let (cluster, known) = (&survey.inventory.cluster, listed(&replicas.iter().collect::<Vec<_>>()));
            invalid(format!(
                "members: {name} is not a replica of the cluster {cluster}; use host and port from system.clusters: {known}"
            ))
        })?);
    }
    for shard in survey.inventory.shards() {
        if let Some(first) = shard.first().filter(|_| !shard.iter().any(|replica| chosen.contains(replica))) {
            let (number, known) = (first.shard, listed(&shard));
            return Err(invalid(format!("members: shard {number} would have no holder; add one of {known}")));
        }
    }
    Ok(chosen)
}

/// A holder that is down stays a holder. Among equals a digest decides, so that tables spread over the replicas.
fn counted<'a>(
    copies: u32,
    survey: &Survey<'a>,
    holders: &[&Replica],
    before: &[ServerUuid],
) -> Result<Vec<&'a Replica>, Finding> {
    if copies == 0 {
        return Err(invalid("replication: must be at least 1; a placement never drops the last copy".into()));
    }
    let table =
        Canonical::new("placement-rank/v1").text(survey.subject.database()).text(survey.subject.live());
    let table = table.digest();
    let rank = |replica: &&Replica| {
        let server = &replica.server_uuid;
        let lot = Canonical::new("placement-lot/v1").bytes(table.bytes()).text(&replica.endpoint()).digest();
        let (is_holder, serves) = (holders.contains(replica), survey.serves(server));
        Reverse((before.contains(server), is_holder, serves, survey.answers(server), lot))
    };
    let mut chosen = Vec::new();
    for mut shard in survey.inventory.shards() {
        shard.sort_by_cached_key(rank);
        chosen.extend(shard.into_iter().take(copies as usize));
    }
    Ok(chosen)
}

/// Old and new holders that serve the table. In a shard without one, whoever has a copy left must serve it again.
fn staying<'a>(survey: &Survey<'a>, holders: &[&Replica], before: &[ServerUuid]) -> Vec<&'a Replica> {
    let is_meant = |replica: &Replica| holders.contains(&replica) || before.contains(&replica.server_uuid);
    let tests: [&dyn Fn(&Replica) -> bool; 4] = [
        &|replica| is_meant(replica) && survey.serves(&replica.server_uuid),
        &|replica| survey.serves(&replica.server_uuid),
        &|replica| is_meant(replica) && !survey.answers(&replica.server_uuid),
        &|replica| survey.has_copy(&replica.server_uuid),
    ];
    let of_shard = |shard: Vec<&'a Replica>| {
        let passing = tests.iter().map(|test| shard.iter().copied().filter(|m| test(m)).collect::<Vec<_>>());
        passing.into_iter().find(|replicas| !replicas.is_empty()).unwrap_or_default()
    };
    survey.inventory.shards().into_iter().flat_map(of_shard).collect()
}
