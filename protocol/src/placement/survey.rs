//! V-1: what the replicas' answers say about one table, and which tables cannot be placed.

use super::names::{Role, Subject};
use super::{CopiesAnswer, Found, ReplicaCopies};
use crate::observation::generation::{GenerationIdentity, NotAGeneration, TableFact};
use crate::observation::inventory::{Inventory, Replica};
use crate::sql::local::GUARD_ENGINE;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;

/// One replica that answered.
#[derive(Debug)]
pub(super) struct Surveyed<'a> {
    /// Its row of the inventory.
    pub(super) listed: &'a Replica,
    pub(super) facts: &'a ReplicaCopies,
    pub(super) live: Option<&'a Found>,
    /// Copies under a staging or a surplus name. Nobody reads them.
    pub(super) spares: Vec<(&'a str, &'a Found)>,
    /// The unique parts of the names of its unused guards, and of its used ones.
    pub(super) guards: Vec<&'a str>,
    pub(super) spent: Vec<&'a str>,
}

impl<'a> Surveyed<'a> {
    pub(super) fn server(&self) -> &'a ServerUuid {
        &self.listed.server_uuid
    }

    /// The live table, if no statement that is still on its way can take it away. A RENAME that has used its guard may still
    /// be running, until that guard is dropped.
    pub(super) fn holds(&self) -> Option<&'a Found> {
        self.live.filter(|live| live.writable && self.guards.is_empty() && self.spent.is_empty())
    }

    pub(super) fn has_leftovers(&self) -> bool {
        !(self.spares.is_empty() && self.guards.is_empty() && self.spent.is_empty())
    }

    fn copies(&self, live: &'a str) -> impl Iterator<Item = (&'a str, &'a Found)> + use<'a, '_> {
        self.live.map(|found| (live, found)).into_iter().chain(self.spares.iter().copied())
    }
}

/// One copy of the table.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source<'a> {
    pub(super) facts: &'a ReplicaCopies,
    pub(super) name: &'a str,
    pub(super) found: &'a Found,
}

/// The table on every replica that answered.
#[derive(Debug)]
pub(crate) struct Survey<'a> {
    pub(crate) inventory: &'a Inventory,
    pub(crate) subject: &'a Subject,
    pub(super) replicas: Vec<Surveyed<'a>>,
}

impl<'a> Survey<'a> {
    /// Without an `open` transition, a spare copy counts only beside a live table: it must not bring a dropped table back.
    pub(crate) fn of(
        inventory: &'a Inventory,
        subject: &'a Subject,
        answer: &'a CopiesAnswer,
        open: bool,
    ) -> Result<Self, Finding> {
        let mut survey = Self { inventory, subject, replicas: Vec::new() };
        for server in &inventory.replicas {
            if let Some(facts) = answer.replicas.iter().find(|its| its.server_uuid == server.server_uuid) {
                let replica = survey.replica_of(server, facts)?;
                survey.replicas.push(replica);
            }
        }
        for shard in survey.replicas.chunk_by_mut(|a, b| a.listed.shard == b.listed.shard) {
            let spare = shard.iter().find_map(|replica| replica.spares.first()).map(|(_, found)| *found);
            let table = shard.iter().find_map(|replica| replica.live).or(spare.filter(|_| open));
            let is_copy = |found: &Found| table.is_some_and(|table| table.replicates_with(found));
            if let Some(other) = shard.iter().find(|replica| replica.live.is_some_and(|live| !is_copy(live)))
            {
                let (table, server) = (subject.live(), inventory.name_of(other.listed));
                return Err(invalid(format!(
                    "table: {table} on {server} has another Keeper path than on the other replicas of its shard; keep one of the two tables"
                )));
            }
            // Whatever else has such a name is not ours to rename or drop.
            shard.iter_mut().for_each(|replica| replica.spares.retain(|(_, found)| is_copy(found)));
        }
        Ok(survey)
    }

    fn replica_of(&self, server: &'a Replica, facts: &'a ReplicaCopies) -> Result<Surveyed<'a>, Finding> {
        let at = self.inventory.name_of(server);
        if let Some(engine) = facts.database_engine.as_deref().filter(|engine| *engine != "Atomic") {
            return Err(invalid(format!(
                "database: {} has the engine {engine} on {at}; only tables of an Atomic database can be placed",
                self.subject.database()
            )));
        }
        let is_changing = |found: &Found| found.fact == TableFact::Other(NotAGeneration::NotInReplicas);
        if facts.tables.values().any(is_changing) {
            let message = format!("a table on {at} was being created or renamed; retrying");
            return Err(Rule::V2.waits(ErrorCode::EndpointUnavailable, message));
        }
        let live = facts.tables.get(self.subject.live());
        if let Some(why) = live.and_then(|live| unfit(&live.fact)) {
            return Err(invalid(format!("table: {} on {at} {why}", self.subject.live())));
        }
        let mut replica =
            Surveyed { listed: server, facts, live, spares: vec![], guards: vec![], spent: vec![] };
        for (name, found) in &facts.tables {
            let is_guard =
                matches!(&found.fact, TableFact::Other(NotAGeneration::Engine(e)) if e == GUARD_ENGINE);
            match self.subject.role_of(name) {
                Some((Role::Staging | Role::Surplus, _)) => replica.spares.push((name, found)),
                Some((Role::Guard, unique)) if is_guard => replica.guards.push(unique),
                Some((Role::Spent, unique)) if is_guard => replica.spent.push(unique),
                _ => {}
            }
        }
        Ok(replica)
    }

    pub(super) fn replica(&self, server: &ServerUuid) -> Option<&Surveyed<'a>> {
        self.replicas.iter().find(|replica| replica.server() == server)
    }

    pub(crate) fn answers(&self, server: &ServerUuid) -> bool {
        self.replica(server).is_some()
    }

    pub(crate) fn serves(&self, server: &ServerUuid) -> bool {
        self.replica(server).is_some_and(|replica| replica.live.is_some())
    }

    /// Whether the replica has a copy, under any name.
    pub(crate) fn has_copy(&self, server: &ServerUuid) -> bool {
        self.replica(server).is_some_and(|replica| replica.live.is_some() || !replica.spares.is_empty())
    }

    /// Whether every replica of the shard has answered, and none has a copy.
    pub(super) fn is_gone(&self, shard: u32) -> bool {
        let mut replicas = self.inventory.replicas.iter().filter(|replica| replica.shard == shard);
        replicas.all(|replica| self.answers(&replica.server_uuid) && !self.has_copy(&replica.server_uuid))
    }

    /// Whether the replica has a copy or a guard.
    pub(crate) fn has_tables(&self, server: &ServerUuid) -> bool {
        self.replica(server).is_some_and(|replica| replica.live.is_some() || replica.has_leftovers())
    }

    /// Whether any replica has a table with a single-use name.
    pub(crate) fn has_leftovers(&self) -> bool {
        self.replicas.iter().any(Surveyed::has_leftovers)
    }

    /// The copies in a shard, live ones first.
    pub(super) fn sources(&self, shard: u32) -> Vec<Source<'a>> {
        let live = self.subject.live();
        let mut all = Vec::new();
        for replica in self.replicas.iter().filter(|replica| replica.listed.shard == shard) {
            all.extend(replica.copies(live).map(|(name, found)| Source {
                facts: replica.facts,
                name,
                found,
            }));
        }
        all.sort_by_key(|source| (!source.found.writable, source.name != live));
        all
    }

    /// The replicas that Keeper lists for this table and that belong to no replica that answered, and whether each is active.
    pub(super) fn unclaimed(&self, table: &'a Found) -> Vec<(&'a str, bool)> {
        let copies = self.replicas.iter().flat_map(|replica| replica.copies(self.subject.live()));
        let claimed: Vec<&str> = copies
            .filter(|(_, found)| found.replicates_with(table))
            .filter_map(|(_, found)| found.replica_name())
            .collect();
        let listed = table.replicas.iter().map(|(name, active)| (name.as_str(), *active));
        listed.filter(|(name, _)| !claimed.contains(name)).collect()
    }

    /// The replica's live table, and any copy in its shard.
    pub(crate) fn identities(&self, server: &Replica) -> [Option<&'a GenerationIdentity>; 2] {
        let own = self.replica(&server.server_uuid).and_then(|replica| replica.live);
        let any = self.sources(server.shard).first().map(|source| source.found);
        [own, any].map(|found| found?.fact.identity())
    }

    /// What the wanted replicas without the live table lack, each measured against its fullest source.
    pub(crate) fn bytes_to_fetch(&self, wanted: &[ServerUuid]) -> u64 {
        let joining = self.replicas.iter().filter(|its| its.live.is_none() && wanted.contains(its.server()));
        let nothing = super::Parts::default();
        let lacks = |replica: &Surveyed<'a>| {
            let own = replica.spares.first().map_or(&nothing, |(_, found)| &found.parts);
            let sources = self.sources(replica.listed.shard);
            sources.iter().map(|source| source.found.parts.bytes_missing_from(own)).max()
        };
        joining.filter_map(lacks).sum()
    }
}

fn invalid(message: String) -> Finding {
    Rule::V1.blocks(ErrorCode::TargetInvalid, message)
}

fn unfit(fact: &TableFact) -> Option<String> {
    const REPLICATED: &str = "only a Replicated*MergeTree table can be placed";
    match fact {
        TableFact::Generation { identity, .. } if !identity.is_replicated() => {
            Some(format!("is not replicated; {REPLICATED}"))
        }
        TableFact::Generation { path_macros, .. } => {
            let name = path_macros.iter().find(|name| matches!(name.as_str(), "{table}" | "{database}"))?;
            Some(format!("has {name} in its Keeper path, so ClickHouse refuses to rename it; use {{uuid}}"))
        }
        TableFact::Other(NotAGeneration::Engine(engine)) => Some(format!("is a {engine}; {REPLICATED}")),
        TableFact::Absent | TableFact::Other(_) => Some("has a definition that cannot be read".to_owned()),
    }
}
