//! The control table is the KeeperMap table that stores the operator's records. This module says where it is, checks that an
//! existing table is the right one, and decides when it may be created. Rules B-5 and B-6.

mod bootstrap;
mod fence;
mod seen;

pub use bootstrap::{Bootstraps, bootstrap_operation, bootstraps, last_bootstrap, refused};
pub(crate) use fence::behind_the_fence;
pub use seen::{FacadeSeen, is_of_root, unbound};
pub(crate) use seen::{bound_to, still_there, under_root};

use crate::observation::inventory::Inventory;
use crate::record::{RawRow, RecordError};
use crate::types::canonical::Digest;
use crate::types::cause::FindingCause;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{RootId, ServerUuid};
use crate::types::limits::RECORD_BYTES_MAX;
use crate::types::remedies;
use crate::types::rule::Rule;
use serde::{Deserialize, Serialize};

/// Fixed name of the facade in the platform's control database.
pub const FACADE_TABLE: &str = "publication_authority";
/// Key of the reserved row that binds a facade to one cluster (B-5).
pub const BINDING_KEY: &str = "facade";

/// One facade table found on a member, over all its databases.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FacadeTable {
    /// Its database.
    pub database: String,
    /// The id that its Keeper root ends in; none = another kind of root.
    pub root: Option<RootId>,
    /// Columns and primary key are those of section C.
    pub schema_matches: bool,
}

/// What one member has.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FacadeFact {
    /// How the member is named to people.
    pub member: String,
    /// Facades, over all databases.
    pub tables: Vec<FacadeTable>,
}

/// What was known before looking.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct FacadeMemory {
    /// Root in the PublicationCluster's status.
    pub root: Option<RootId>,
    /// The facade was seen complete under that root, or a publication has shown a root.
    pub was_ready: bool,
}

/// What to do about the facade.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FacadeDecision {
    /// Complete and one.
    Ready(RootId),
    /// Absent everywhere and never known: draw a root and write it to the status first (B-6).
    Draw,
    /// Create where absent; harmless to repeat with the same root.
    Create(RootId),
    /// Absent everywhere although it was in use: no new root without the platform's word (B-6).
    Lost,
    /// Somebody must look.
    Blocked(Finding),
}

/// B-5, B-6. `facts` has one entry for every member.
pub fn decide(control_database: &str, facts: &[FacadeFact], memory: FacadeMemory) -> FacadeDecision {
    let mut roots: Vec<(&str, RootId)> = Vec::new();
    let mut absent = 0;
    for fact in facts {
        match fact.tables.as_slice() {
            [] => absent += 1,
            [table] => match check(control_database, &fact.member, table) {
                Ok(root) => roots.push((&fact.member, root)),
                Err(finding) => return FacadeDecision::Blocked(finding),
            },
            several => {
                let message = format!(
                    "{} has {} tables named {FACADE_TABLE}; only the one in controlDatabase {control_database} is allowed",
                    fact.member,
                    several.len()
                );
                let finding = Rule::B5.blocks(ErrorCode::CapabilityMissing, message);
                return FacadeDecision::Blocked(finding.remedied(remedies::FACADE_KEPT));
            }
        }
    }
    let Some((_, first)) = roots.first().copied() else {
        return match memory.root {
            None if !memory.was_ready => FacadeDecision::Draw,
            Some(root) if !memory.was_ready => FacadeDecision::Create(root),
            _ => FacadeDecision::Lost,
        };
    };
    let (root, known) = match memory.root {
        Some(root) => (root, "the status shows"),
        None => (first, "another replica has"),
    };
    if let Some((member, other)) = roots.iter().find(|(_, other)| *other != root) {
        let message = format!(
            "{member}: {FACADE_TABLE} has the Keeper root {other}, but {known} {root}; one of them belongs to another cluster"
        );
        let finding = Rule::B5.blocks(ErrorCode::CapabilityMissing, message);
        // The records are certain to be elsewhere only where a member has the root that the status shows.
        let elsewhere = memory.root.is_some() && roots.iter().any(|(_, found)| *found == root);
        let remedy = if elsewhere { remedies::FACADE_FOREIGN } else { remedies::FACADE_KEPT };
        return FacadeDecision::Blocked(finding.remedied(remedy));
    }
    if absent == 0 { FacadeDecision::Ready(root) } else { FacadeDecision::Create(root) }
}

fn check(control_database: &str, member: &str, table: &FacadeTable) -> Result<RootId, Finding> {
    let block = |what: &str, remedy: &'static str| {
        let message = format!("{member}: {FACADE_TABLE} {what}");
        Rule::B5.blocks(ErrorCode::CapabilityMissing, message).remedied(remedy)
    };
    if table.database != control_database {
        let what = format!(
            "exists in database {}, not in controlDatabase {control_database}; a PublicationCluster with that controlDatabase owns it",
            table.database
        );
        return Err(block(&what, remedies::FACADE_KEPT));
    }
    // The root first: what a schema must be follows from it.
    let root = table.root.ok_or_else(|| {
        block("has a Keeper root that the operator did not create; rename the table", remedies::FACADE_KEPT)
    })?;
    if !table.schema_matches {
        return Err(block(
            "has a different schema than this operator expects; run the operator version that created it",
            remedies::FACADE_SCHEMA,
        ));
    }
    Ok(root)
}

/// The format in which this operator writes the binding row. Format 1 has the same fields; see `fence.rs`.
const BINDING_SCHEMA: u32 = 2;

/// Payload of the reserved row.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FacadeBinding {
    /// Version of this payload.
    pub schema: u32,
    /// The one cluster name that this facade serves.
    pub cluster: String,
    /// The servers that have it, sorted.
    pub servers: Vec<ServerUuid>,
}

impl FacadeBinding {
    /// The binding of an inventory, in the current format.
    pub fn of(inventory: &Inventory) -> Self {
        let mut servers: Vec<ServerUuid> = inventory.members.iter().map(|m| m.server_uuid.clone()).collect();
        servers.sort();
        Self { schema: BINDING_SCHEMA, cluster: inventory.cluster.clone(), servers }
    }

    /// The reserved row (C-2 creates it; J-4 changes it).
    pub fn encode(&self) -> RawRow {
        let payload = serde_json::to_string(self).unwrap_or_default();
        RawRow {
            target_key: BINDING_KEY.to_owned(),
            operation_id: String::new(),
            fence_token: String::new(),
            phase: "FACADE".to_owned(),
            dispatch_epoch: 0,
            payload_sha256: Digest::of_bytes(payload.as_bytes()).to_string(),
            payload,
        }
    }

    /// Whether a facade that some members have may be filled on the others (B-6). Not where it serves these servers
    /// under another name: a facade is never left behind on servers of somebody else's cluster. Other servers under the
    /// same name are a member that came (J-4): it needs the facade before a Rebound can speak of it.
    pub fn admits_filling(&self, row: Option<&RawRow>) -> Result<(), Finding> {
        match row.map(|row| self.matches(row)) {
            Some(Err(finding)) if finding.code != ErrorCode::IncompleteInventory => Err(finding),
            _ => Ok(()),
        }
    }

    /// Whether every server that the row binds is one of these.
    pub(crate) fn includes(&self, row: &RawRow) -> bool {
        Self::decode(row).is_ok_and(|found| found.servers.iter().all(|server| self.servers.contains(server)))
    }

    /// The servers that the row binds under this cluster name, if none of them is one of these.
    pub(crate) fn strangers(&self, row: &RawRow) -> Option<Vec<ServerUuid>> {
        let found = Self::decode(row).ok().filter(|found| found.cluster == self.cluster)?;
        found.servers.iter().all(|server| !self.servers.contains(server)).then_some(found.servers)
    }

    /// Reads a row as strictly as a record (C-9).
    fn decode(row: &RawRow) -> Result<Self, RecordError> {
        if row.payload.len() > RECORD_BYTES_MAX {
            return Err(RecordError::Oversized(row.payload.len()));
        }
        if Digest::of_bytes(row.payload.as_bytes()).to_string() != row.payload_sha256 {
            return Err(RecordError::DigestMismatch);
        }
        let json: serde_json::Value =
            serde_json::from_str(&row.payload).map_err(|_| RecordError::Malformed("payload"))?;
        match json.get("schema").and_then(serde_json::Value::as_u64) {
            None => return Err(RecordError::Malformed("schema")),
            Some(known) if (1..=BINDING_SCHEMA.into()).contains(&known) => {}
            Some(other) => return Err(RecordError::UnknownVersion(other)),
        }
        serde_json::from_value(json).map_err(|_| RecordError::Malformed("payload"))
    }

    /// Whether a row that was read binds exactly this cluster name and these servers, in any format.
    pub fn matches(&self, row: &RawRow) -> Result<(), Finding> {
        let block = |code, message: String, remedy: Option<&'static str>| {
            Err(Rule::B5.blocks(code, message).remedied(remedy))
        };
        match Self::decode(row) {
            Ok(found) if found.cluster == self.cluster && found.servers == self.servers => Ok(()),
            Ok(found) if found.cluster != self.cluster => block(
                ErrorCode::AuthorityConflict,
                format!(
                    "clusterName: the control table on these servers is bound to the cluster name {}, not {}; publish under that name. If the cluster was renamed, keep that name in remote_servers beside the new one",
                    found.cluster, self.cluster
                ),
                Some(remedies::CLUSTER_NAME),
            ),
            Ok(_) if self.strangers(row).is_some() => block(
                ErrorCode::IncompleteInventory,
                "members: the control table is bound to other servers, and to none of these. A clone needs a control table of its own. Apply a Rebound verdict only if the cluster has moved and its old servers are gone, see docs/operations/restores.md".into(),
                Some(remedies::CLONE),
            ),
            Ok(_) => {
                let message = "members: the control table is bound to other servers. If a replica was replaced or added, apply a Rebound verdict, see docs/operations/recovery.md";
                Err(Rule::B5.blocks(ErrorCode::IncompleteInventory, message).because(FindingCause::ReplicasChanged))
            }
            Err(error) => block(
                ErrorCode::AuthorityMalformed,
                format!("the control table's binding row (target_key {BINDING_KEY}): {error}; the operator never overwrites it, see docs/operations/recovery.md"),
                None,
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::identity::Random;

    fn root(byte: u8) -> RootId {
        RootId::draw(&Random([byte; 32]))
    }

    fn members(roots: &[Option<RootId>]) -> Vec<FacadeFact> {
        let tables = |root: &Option<RootId>| {
            let table =
                |root: &RootId| FacadeTable { database: "p".into(), root: Some(*root), schema_matches: true };
            root.iter().map(table).collect()
        };
        roots.iter().map(|root| FacadeFact { member: "m".into(), tables: tables(root) }).collect()
    }

    fn memory(root: Option<RootId>, was_ready: bool) -> FacadeMemory {
        FacadeMemory { root, was_ready }
    }

    fn code(decision: FacadeDecision) -> Option<ErrorCode> {
        if let FacadeDecision::Blocked(finding) = decision { Some(finding.code) } else { None }
    }

    // proves: B-6
    #[test]
    fn a_root_is_drawn_only_where_none_was_ever_shown() {
        let absent = members(&[None, None]);
        assert_eq!(decide("p", &absent, memory(None, false)), FacadeDecision::Draw);
        assert_eq!(decide("p", &absent, memory(Some(root(1)), false)), FacadeDecision::Create(root(1)));
        assert_eq!(decide("p", &absent, memory(Some(root(1)), true)), FacadeDecision::Lost);
        // The cluster's object was made anew, but a publication has shown a root.
        assert_eq!(decide("p", &absent, memory(None, true)), FacadeDecision::Lost);
    }

    // proves: B-5, B-6, J-4
    #[test]
    fn a_facade_is_not_filled_over_somebody_elses() {
        let binding = |cluster: &str, servers: &[&str]| FacadeBinding {
            schema: 1,
            cluster: cluster.into(),
            servers: servers.iter().filter_map(|s| ServerUuid::parse(s)).collect(),
        };
        const A: &str = "00000000-0000-0000-0000-000000000001";
        const B: &str = "00000000-0000-0000-0000-000000000002";
        let wanted = binding("main", &[A, B]);
        // No row yet: a bootstrap that did not come to its end. Fewer servers: a member was added.
        assert_eq!(wanted.admits_filling(None), Ok(()));
        for fine in [binding("main", &[A, B]), binding("main", &[A])] {
            assert_eq!(wanted.admits_filling(Some(&fine.encode())), Ok(()));
        }
        let refused = |row: RawRow| wanted.admits_filling(Some(&row)).err().map(|f| f.code);
        assert_eq!(refused(binding("other", &[A]).encode()), Some(ErrorCode::AuthorityConflict));
        let garbled = RawRow { payload: "?".into(), ..wanted.encode() };
        assert_eq!(refused(garbled), Some(ErrorCode::AuthorityMalformed));
    }

    // proves: B-5, B-6
    #[test]
    fn what_is_there_must_be_one_facade_under_the_known_root() {
        let partly = members(&[Some(root(1)), None]);
        assert_eq!(decide("p", &partly, memory(None, false)), FacadeDecision::Create(root(1)));
        let whole = members(&[Some(root(1)), Some(root(1))]);
        assert_eq!(decide("p", &whole, memory(Some(root(1)), true)), FacadeDecision::Ready(root(1)));
        let refused = [
            (members(&[Some(root(1)), Some(root(2))]), memory(None, false), "p"),
            (whole.clone(), memory(Some(root(2)), true), "p"),
            (whole, memory(None, false), "elsewhere"),
            // Absent on one member and another's on a third: filled nowhere, not even where it would be safe.
            (members(&[Some(root(1)), None, Some(root(2))]), memory(None, false), "p"),
            (members(&[Some(root(1)), None, Some(root(2))]), memory(Some(root(1)), false), "p"),
            (members(&[None, Some(root(2)), None]), memory(Some(root(1)), true), "p"),
        ];
        for (facts, known, database) in refused {
            assert_eq!(code(decide(database, &facts, known)), Some(ErrorCode::CapabilityMissing));
        }
    }
}
