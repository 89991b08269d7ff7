//! V-2: a `PlacementFinalized` verdict gives up the former holders that do not respond.

use super::Survey;
use crate::observation::inventory::Replica;
use crate::record::{Lost, Transition};
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// The replicas that keep the transition open and are not wanted.
fn absent<'a>(survey: &Survey<'a>, transition: &Transition) -> Vec<&'a Replica> {
    let is_absent = |replica: &&Replica| {
        let server = &replica.server_uuid;
        transition.involved.contains(server) && !transition.wanted.contains(server) && !survey.answers(server)
    };
    survey.inventory.replicas.iter().filter(is_absent).collect()
}

/// J-1: who is to hold the table, and who would be given up. None if nobody would.
pub(crate) fn evidence(operation: Digest, survey: &Survey<'_>, transition: &Transition) -> Option<Digest> {
    let absent = absent(survey, transition);
    let start = Canonical::new("placement-evidence/v1").bytes(operation.bytes()).number(absent.len() as u64);
    let servers = absent.iter().map(|replica| &replica.server_uuid).chain(&transition.wanted);
    (!absent.is_empty()).then(|| servers.fold(start, |digest, server| digest.text(server.as_str())).digest())
}

/// The transition without them.
pub(crate) fn give_up(survey: &Survey<'_>, transition: &Transition) -> Result<Transition, Finding> {
    let mut next = transition.clone();
    let absent = absent(survey, transition);
    if let Some(server) = transition.wanted.iter().find(|server| !survey.answers(server)) {
        let message =
            format!("{} is to hold the table and does not respond", survey.inventory.name_of_server(server));
        return Err(Rule::V2.waits(ErrorCode::EndpointUnavailable, message));
    }
    for node in &absent {
        let name = survey.inventory.name_of(node);
        let sources = survey.sources(node.shard);
        let Some(source) = sources.first().filter(|it| it.name == survey.subject.live() && it.found.writable)
        else {
            let message = format!(
                "no other replica of its shard serves the table, so {name} may have the only complete copy; restore it, or create the table on a wanted replica"
            );
            return Err(Rule::V2.blocks(ErrorCode::VerdictStale, message));
        };
        let unclaimed = survey.unclaimed(source.found);
        if let Some((replica, _)) = unclaimed.iter().find(|(_, active)| *active) {
            let message =
                format!("the replica {replica} is still active in Keeper, so {name} may be running");
            return Err(Rule::V2.waits(ErrorCode::VerdictStale, message));
        }
        let replicas: Vec<String> = unclaimed.into_iter().map(|(replica, _)| replica.to_owned()).collect();
        if replicas.len() > absent.len() {
            let message = format!(
                "Keeper lists more inactive replicas than members are missing ({}); remove the others with SYSTEM DROP REPLICA",
                replicas.join(", ")
            );
            return Err(Rule::V2.waits(ErrorCode::VerdictStale, message));
        }
        next.involved.retain(|server| *server != node.server_uuid);
        next.lost.push(Lost { server: node.server_uuid.clone(), replicas });
    }
    Ok(next)
}
