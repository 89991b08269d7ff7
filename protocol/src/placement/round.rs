//! V-2, V-3: what follows from one look at the replicas.

use super::names::Role;
use super::survey::Surveyed;
use super::{Aim, Found, Part, Survey, join, reclaim};
use crate::admission::activity::ActivityAnswer;
use crate::observation::inventory::Replica;
use crate::record::{Placement, Transition};
use crate::sql::local::Local;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// A table by server and name.
pub(crate) type At = (ServerUuid, String);

/// How far a process has got with the proofs about spare copies. Losing this only makes them start over.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Proofs {
    /// V-2: the parts that the other copies had when this one was first seen.
    pub(super) filling: BTreeMap<At, Vec<Part>>,
    pub(super) leaving: BTreeMap<At, reclaim::Proof>,
}

/// Everything that one round is decided from.
#[derive(Debug)]
pub(crate) struct Situation<'a> {
    pub(crate) survey: &'a Survey<'a>,
    pub(crate) aim: &'a Aim,
    pub(crate) transition: &'a Transition,
    /// Read after the survey, if [`Self::needs_activity`].
    pub(crate) activity: &'a ActivityAnswer,
    /// The tables whose sync succeeded just before the survey.
    pub(crate) synced: &'a BTreeSet<At>,
    /// For the names that this round creates.
    pub(crate) unique: &'a str,
}

/// What to do now.
#[derive(Debug, Default)]
pub(crate) struct Round {
    /// Statements that need a permit.
    pub(crate) send: Vec<(ServerUuid, Local)>,
    pub(crate) sync: BTreeSet<At>,
    /// A proof goes on with the next look.
    pub(crate) look_again: bool,
    /// What stands in the way.
    pub(crate) findings: Vec<Finding>,
    /// What ClickHouse is still doing.
    pub(crate) progress: Vec<String>,
    /// V-2: every wanted replica holds the table, and every involved one has answered.
    pub(crate) finalized: bool,
    /// A new replica lacks parts that it is known to need.
    pub(crate) filling: bool,
    /// A wanted replica cannot get the table.
    pub(crate) hindered: bool,
    /// A surplus copy is on its way out.
    pub(super) reclaiming: bool,
    /// Nothing is left for the transition to do.
    pub(crate) done: bool,
}

impl<'a> Situation<'a> {
    /// V-3 needs the writes in flight, and V-2 the views.
    pub(crate) fn needs_activity(survey: &Survey<'_>, aim: &Aim) -> bool {
        survey.replicas.iter().any(|replica| {
            let is_wanted = aim.wanted.contains(replica.server());
            let leaves = aim.reclaim && !is_wanted && replica.live.is_some();
            leaves || !replica.spares.is_empty()
        })
    }

    pub(crate) fn decide(&self, proofs: &mut Proofs) -> Round {
        let survey = self.survey;
        let exists =
            |(server, name): &At| survey.replica(server).is_none_or(|r| r.facts.tables.contains_key(name));
        proofs.filling.retain(|at, _| exists(at));
        proofs.leaving.retain(|at, _| exists(at));

        let mut round = Round::default();
        let silent = self.silent();
        round.findings.extend(silent.iter().map(|node| self.awaited(node)));
        let holds =
            |server: &ServerUuid| survey.replica(server).is_some_and(|replica| replica.holds().is_some());
        round.finalized = silent.is_empty() && self.aim.wanted.iter().all(holds);
        self.forget_lost(&mut round);
        for replica in &survey.replicas {
            if replica.facts.busy {
                round.progress.push(format!("a statement is still running on {}", self.name(replica)));
            } else {
                self.advance(replica, proofs, &mut round);
            }
        }
        let busy = survey.replicas.iter().any(|replica| replica.facts.busy);
        round.done =
            round.finalized && !(busy || round.reclaiming || survey.has_leftovers()) && round.send.is_empty();
        round
    }

    fn advance(&self, replica: &Surveyed<'a>, proofs: &mut Proofs, round: &mut Round) {
        let is_wanted = self.aim.wanted.contains(replica.server());
        let leaves =
            !is_wanted && self.aim.reclaim && round.finalized && reclaim::take_name(self, replica, round);
        // Dropping a guard is what makes a late RENAME of the live table fail.
        let guards = replica.guards.iter().skip(usize::from(leaves)).map(|unique| (Role::Guard, unique));
        for (role, unique) in guards.chain(replica.spent.iter().map(|unique| (Role::Spent, unique))) {
            round
                .send
                .push((replica.server().clone(), Local::DropSync(self.survey.subject.named(role, unique))));
        }
        match replica.live {
            None if is_wanted => return join::advance(self, replica, proofs, round),
            Some(live) if is_wanted && !live.writable => {
                round.findings.push(self.read_only(replica, self.survey.subject.live()));
            }
            _ => {}
        }
        for (name, found) in &replica.spares {
            reclaim::dispose(self, replica, (name, found), proofs, round);
        }
    }

    /// The involved replicas that did not answer.
    pub(crate) fn silent(&self) -> Vec<&'a Replica> {
        let is_silent = |replica: &&Replica| {
            self.transition.involved.contains(&replica.server_uuid)
                && !self.survey.answers(&replica.server_uuid)
        };
        self.survey.inventory.replicas.iter().filter(is_silent).collect()
    }

    fn awaited(&self, replica: &Replica) -> Finding {
        let way_out = match self.aim.wanted.contains(&replica.server_uuid) {
            true => "if it is gone for good, select other replicas with members",
            false => "if it is gone for good, apply a PlacementFinalized verdict",
        };
        let message = format!("{} does not respond; {way_out}", self.survey.inventory.name_of(replica));
        Rule::V2.waits(ErrorCode::EndpointUnavailable, message)
    }

    /// V-2: while Keeper lists a lost replica, the others wait for the parts that only it had.
    fn forget_lost(&self, round: &mut Round) {
        for lost in &self.transition.lost {
            let Some(replica) = self.survey.inventory.by_uuid(&lost.server) else { continue };
            let Some(source) = self.survey.sources(replica.shard).first().copied() else { continue };
            for (name, active) in self.survey.unclaimed(source.found) {
                let statement = Local::DropReplica(name.to_owned(), self.survey.subject.table(source.name));
                let order = (source.facts.server_uuid.clone(), statement);
                if !active && lost.replicas.iter().any(|known| known == name) && !round.send.contains(&order)
                {
                    round.send.push(order);
                }
            }
        }
    }

    /// The wanted replicas of a shard with their live tables. None unless there is one and all hold the table.
    pub(super) fn holders(&self, shard: u32) -> Option<Vec<(&'a Surveyed<'a>, &'a Found)>> {
        let replicas = self.survey.inventory.replicas.iter();
        let wanted =
            replicas.filter(|server| server.shard == shard && self.aim.wanted.contains(&server.server_uuid));
        let holder = |server: &Replica| {
            let replica = self.survey.replica(&server.server_uuid)?;
            Some((replica, replica.holds()?))
        };
        wanted.map(holder).collect::<Option<Vec<_>>>().filter(|holders| !holders.is_empty())
    }

    /// Whether the table was synced just now. If not, that is asked for.
    pub(super) fn is_synced(&self, replica: &Surveyed<'_>, name: &str, round: &mut Round) -> bool {
        let at = (replica.server().clone(), name.to_owned());
        let synced = self.synced.contains(&at);
        round.sync.extend((!synced).then_some(at));
        synced
    }

    pub(super) fn name(&self, replica: &Surveyed<'_>) -> String {
        self.survey.inventory.name_of(replica.listed)
    }

    pub(super) fn read_only(&self, replica: &Surveyed<'_>, table: &str) -> Finding {
        let message = format!(
            "{table} on {} is read-only or has no Keeper session; if that lasts, restore the replica",
            self.name(replica)
        );
        Rule::V2.waits(ErrorCode::PlacementBlocked, message)
    }

    /// Whether the aim asks for more than the stored placement says. A holder that is merely down needs no transition.
    pub(crate) fn departs_from(&self, stored: Option<&Placement>) -> bool {
        let inventory = self.survey.inventory;
        let holders =
            stored.map_or_else(|| inventory.replicas.iter().collect(), |it| it.holders_in(inventory));
        let is_surplus = |replica: &&Replica| !self.aim.wanted.contains(&replica.server_uuid);
        self.survey.subject.candidate.is_none()
            && (!holders.iter().map(|replica| &replica.server_uuid).eq(&self.aim.wanted)
                || stored.is_some_and(|it| it.pinned) != self.aim.pinned
                || (self.aim.reclaim && self.silent().iter().any(is_surplus)))
    }

    /// Whether a stored pin is no longer asked for, and no replica that had the table is silent.
    pub(crate) fn may_unpin(&self, stored: Option<&Placement>) -> bool {
        let is_target = self.survey.subject.candidate.is_none();
        is_target && stored.is_some_and(|it| it.pinned) && !self.aim.pinned && self.silent().is_empty()
    }

    /// What a finalized round stores. A table that is on every replica needs no placement, unless it is pinned.
    pub(crate) fn placement(&self) -> Option<Placement> {
        let replicas = || self.survey.inventory.replicas.iter().cloned();
        let (holders, others): (Vec<Replica>, Vec<Replica>) =
            replicas().partition(|replica| self.aim.wanted.contains(&replica.server_uuid));
        if holders.is_empty() || (others.is_empty() && !self.aim.pinned) {
            return None;
        }
        let surplus = others.into_iter().filter(|replica| self.survey.serves(&replica.server_uuid)).collect();
        Some(Placement { holders, surplus, pinned: self.aim.pinned })
    }
}
