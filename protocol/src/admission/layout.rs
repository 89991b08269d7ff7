//! B-7, P-1, P-3: whether what the replicas have under one name is one table, and whether the candidate fits the target.

use super::Terms;
use crate::observation::generation::{GenerationIdentity, Part};
use crate::observation::inventory::{Inventory, Replica};
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::remedies;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// Which table of a publication.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Target,
    Candidate,
}

impl Side {
    pub(super) fn field(self) -> &'static str {
        match self {
            Self::Target => "target",
            Self::Candidate => "candidate",
        }
    }

    pub(super) fn code(self) -> ErrorCode {
        match self {
            Self::Target => ErrorCode::TargetInvalid,
            Self::Candidate => ErrorCode::CandidateInvalid,
        }
    }
}

/// What one of a table's replica groups is called.
pub(super) fn whole(groups: &[Vec<&Replica>], group: &[&Replica]) -> String {
    match group.first() {
        Some(replica) if groups.len() > 1 => format!("shard {}", replica.shard),
        _ => "the cluster".to_owned(),
    }
}

/// A replica, and the table that it has under a name.
type Held<'a> = (&'a Replica, &'a GenerationIdentity);

/// A name that is a generation on every replica.
pub(super) struct Layout<'a> {
    pub(super) side: Side,
    pub(super) name: &'a str,
    pub(super) inventory: &'a Inventory,
    /// In the order of the inventory.
    pub(super) identities: Vec<&'a GenerationIdentity>,
}

impl<'a> Layout<'a> {
    pub(super) fn groups(&self) -> Vec<Vec<&'a Replica>> {
        self.inventory.groups(self.identities.iter().copied())
    }

    fn held(&self) -> impl Iterator<Item = Held<'a>> {
        self.inventory.replicas.iter().zip(self.identities.iter().copied())
    }

    /// The first two replicas for which `is` holds.
    fn pair(&self, is: impl Fn(Held<'a>, Held<'a>) -> bool) -> Option<(Held<'a>, Held<'a>)> {
        self.held().enumerate().find_map(|(at, later)| {
            self.held().take(at).find(|earlier| is(*earlier, later)).map(|earlier| (earlier, later))
        })
    }

    /// Two replicas of different shards that replicate with each other.
    fn across_shards(&self) -> Option<(&'a Replica, &'a Replica)> {
        let (one, other) =
            self.pair(|(a, its), (b, other)| a.shard != b.shard && its.replicates_with(other))?;
        Some((one.0, other.0))
    }

    /// Why it is not one table.
    pub(super) fn faults(&self, terms: &Terms) -> Vec<Finding> {
        let mut faults = Vec::from_iter(self.differs());
        if faults.is_empty() {
            faults.extend(self.unreplicated(terms));
            faults.extend(self.partly_shared());
        }
        faults
    }

    /// P-3: a shard has one Keeper path, all replicas have the same columns, and the candidate's replicas have the same settings.
    fn differs(&self) -> Option<Finding> {
        let ((one, first), (other, second)) = self.pair(|(a, its), (b, other)| {
            its.differs_in(other).into_iter().any(|part| match part {
                Part::Uuid => false,
                Part::Ensemble | Part::Path => a.shard == b.shard,
                Part::Engine => self.side == Side::Candidate && its.replicates_with(other),
                Part::Schema => true,
            })
        })?;
        let in_one_shard = one.shard == other.shard;
        let two_paths =
            in_one_shard && self.inventory.is_sharded() && first.zookeeper_path != second.zookeeper_path;
        let concerned = |(replica, _): &Held<'_>| match in_one_shard {
            true => replica.shard == one.shard,
            false => *replica == one || *replica == other,
        };
        let message = format!(
            "{}: {} is not the same table on {} as on {}: {}{}",
            self.side.field(),
            self.name,
            self.inventory.name_of(other),
            self.inventory.name_of(one),
            if two_paths { "the shard has two Keeper paths; " } else { "" },
            self.who_has_what(&self.held().filter(concerned).collect::<Vec<_>>(), first, in_one_shard)
        );
        let finding = Rule::B7.blocks(self.side.code(), message);
        Some(match self.side {
            Side::Target => finding.because(FindingCause::TargetDiffers),
            Side::Candidate => finding.remedied(remedies::CANDIDATE_DIFFERS),
        })
    }

    /// What differs, and who has which, for a person who has to put it right. Texts of definitions are not shown.
    fn who_has_what(&self, held: &[Held<'_>], first: &GenerationIdentity, in_one_shard: bool) -> String {
        let mut parts: BTreeSet<Part> = held.iter().flat_map(|(_, other)| first.differs_in(other)).collect();
        if !in_one_shard {
            parts.retain(|part| matches!(part, Part::Engine | Part::Schema));
        } else if parts.contains(&Part::Uuid) {
            // It follows the UUID, as a rule.
            parts.remove(&Part::Path);
        }
        let each = |value: fn(&GenerationIdentity) -> &str| -> String {
            let each = held.iter().map(|(replica, identity)| {
                let value = Some(value(identity)).filter(|value| !value.is_empty());
                format!("{} on {}", value.unwrap_or("none"), self.inventory.name_of(replica))
            });
            each.collect::<Vec<_>>().join(", ")
        };
        let told = parts.iter().map(|part| match part {
            Part::Uuid => format!("UUID {}", each(|i| i.uuid.as_str())),
            Part::Ensemble => format!("zookeeper_name {}", each(|i| &i.zookeeper_name)),
            Part::Path => format!("zookeeper_path {}", each(|i| &i.zookeeper_path)),
            Part::Engine => "its engine_full differs".to_owned(),
            Part::Schema => "its columns, keys, indices, projections or constraints differ".to_owned(),
        });
        told.collect::<Vec<_>>().join("; ")
    }

    /// P-1, P-3: a plain table in a shard of several replicas has other rows on each of them, for all that anybody knows.
    fn unreplicated(&self, terms: &Terms) -> Vec<Finding> {
        let (rule, remedy) = match self.side {
            Side::Target if terms.unreplicated_targets => return Vec::new(),
            Side::Target => (Rule::P3, remedies::UNREPLICATED_TARGET),
            Side::Candidate => (Rule::B7, remedies::UNREPLICATED_CANDIDATE),
        };
        let has_peers = |replica: &Replica| {
            self.inventory.replicas.iter().any(|it| it.shard == replica.shard && it != replica)
        };
        let plain = self.held().filter(|(replica, its)| !its.is_replicated() && has_peers(replica));
        let finding = |(replica, _): Held<'_>| {
            let (field, replica) = (self.side.field(), self.inventory.name_of(replica));
            let message = format!(
                "{field}: {} is a MergeTree, not a Replicated*MergeTree table, on {replica}",
                self.name
            );
            rule.blocks(self.side.code(), message).remedied(remedy)
        };
        plain.map(finding).collect()
    }

    /// P-1: the groups are the shards, or one group has all replicas.
    fn partly_shared(&self) -> Option<Finding> {
        let (one, other) = self.across_shards().filter(|_| self.groups().len() > 1)?;
        let message = format!(
            "{}: {} has the same Keeper path on {} and {}, but not on every shard",
            self.side.field(),
            self.name,
            self.inventory.name_of(one),
            self.inventory.name_of(other)
        );
        Some(Rule::P1.blocks(self.side.code(), message).remedied(remedies::PARTLY_SHARED))
    }

    /// What stands against replacing `target` by this candidate. Neither has [`Self::faults`].
    pub(super) fn against(&self, target: &Self, terms: &Terms) -> Vec<Finding> {
        let block = |message: &str| Rule::B7.blocks(ErrorCode::CandidateInvalid, message);
        let both = || self.identities.iter().zip(&target.identities);
        let mut findings = Vec::new();
        if both().any(|(new, old)| new.uuid == old.uuid) {
            let finding = block("candidate: is the target itself (same UUID)");
            findings.push(finding.remedied(remedies::CANDIDATE_IS_TARGET));
        }
        if both().any(|(new, old)| new.replicates_with(old)) {
            findings.push(block(
                "candidate: has the target's replication path; give it its own path, preferably with {uuid}",
            ));
        }
        if findings.is_empty() {
            findings.extend(self.half_swapped(target).or_else(|| self.other_groups(target, terms)));
        }
        findings
    }

    /// P-3: each shard is consistent in itself, but some have swapped. One more EXCHANGE would turn both halves around.
    fn half_swapped(&self, target: &Self) -> Option<Finding> {
        let (here, there) = self.held().find_map(|(here, new)| {
            let is_same = |(_, old): &Held<'_>| old.uuid == new.uuid || old.replicates_with(new);
            target.held().find(is_same).map(|(there, _)| (here, there))
        })?;
        let message = format!(
            "target: {} on {} is the table that is {} on {}; only some shards have swapped them",
            target.name,
            self.inventory.name_of(there),
            self.name,
            self.inventory.name_of(here)
        );
        Some(Rule::P3.blocks(ErrorCode::TargetInvalid, message).remedied(remedies::TARGET_UUIDS))
    }

    /// P-1: readers would count every row once for each shard, or miss the rows of the other shards.
    fn other_groups(&self, target: &Self, terms: &Terms) -> Option<Finding> {
        // Plain tables may be shards, or copies of one table. Only the platform can say that they may go.
        let is_sharded =
            !terms.unreplicated_targets || target.identities.iter().any(|old| old.is_replicated());
        let (whole, sharded, (one, other), remedy) = match (self.across_shards(), target.across_shards()) {
            (Some(pair), None) if is_sharded => (self.name, target.name, pair, remedies::PATH_WITH_SHARD),
            (None, Some(pair)) => (target.name, self.name, pair, remedies::PATH_WITHOUT_SHARD),
            _ => return None,
        };
        let message = format!(
            "candidate: {whole} has one Keeper path on {} and {}, but {sharded} is a separate table on each shard",
            self.inventory.name_of(one),
            self.inventory.name_of(other)
        );
        Some(Rule::P1.blocks(ErrorCode::CandidateInvalid, message).remedied(remedy))
    }
}
