//! The control table is the KeeperMap table that stores the operator's records. This module says where it is, checks that an
//! existing table is the right one, and decides when it may be created. Rules B-5 and B-6.

mod bootstrap;
mod fence;
mod seen;

pub(crate) use bootstrap::last_bootstrap;
pub use bootstrap::{Bootstraps, bootstrap_operation, bootstraps, refused};
pub(crate) use fence::behind_the_fence;
pub use seen::ControlTableSeen;
pub(crate) use seen::{bound_to, still_there, under_root};
pub(crate) use seen::{is_of_root, unbound};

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

/// Fixed name of the control table in the platform's control database.
pub const CONTROL_TABLE_NAME: &str = "publication_authority";
/// Key of the reserved row that binds a control table to one cluster (B-5).
pub const BINDING_KEY: &str = "facade";

/// One control table found on a replica, over all its databases.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FoundControlTable {
    pub database: String,
    /// The id that its Keeper root ends in; none = another kind of root.
    pub root: Option<RootId>,
    /// Columns and primary key are those of section C.
    pub schema_matches: bool,
}

/// What one replica has.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ControlTableFact {
    /// How the replica is named to people.
    pub replica: String,
    /// The tables with that name, over all databases.
    pub tables: Vec<FoundControlTable>,
}

/// What was known before looking.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct ControlTableMemory {
    /// Root in the PublicationCluster's status.
    pub root: Option<RootId>,
    /// The control table was seen complete under that root, or a publication has shown a root.
    pub was_ready: bool,
}

/// What to do about the control table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ControlTableDecision {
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

/// B-5, B-6. `facts` has one entry for every replica.
pub fn decide(
    control_database: &str,
    facts: &[ControlTableFact],
    memory: ControlTableMemory,
) -> ControlTableDecision {
    let mut roots: Vec<(&str, RootId)> = Vec::new();
    let mut absent = 0;
    for fact in facts {
        match fact.tables.as_slice() {
            [] => absent += 1,
            [table] => match check(control_database, &fact.replica, table) {
                Ok(root) => roots.push((&fact.replica, root)),
                Err(finding) => return ControlTableDecision::Blocked(finding),
            },
            several => {
                let message = format!(
                    "{} has {} tables named {CONTROL_TABLE_NAME}; only the one in controlDatabase {control_database} is allowed",
                    fact.replica,
                    several.len()
                );
                let finding = Rule::B5.blocks(ErrorCode::CapabilityMissing, message);
                return ControlTableDecision::Blocked(finding.remedied(remedies::CONTROL_TABLE_KEPT));
            }
        }
    }
    let Some((_, first)) = roots.first().copied() else {
        return match memory.root {
            None if !memory.was_ready => ControlTableDecision::Draw,
            Some(root) if !memory.was_ready => ControlTableDecision::Create(root),
            _ => ControlTableDecision::Lost,
        };
    };
    let (root, known) = match memory.root {
        Some(root) => (root, "the status shows"),
        None => (first, "another replica has"),
    };
    if let Some((replica, other)) = roots.iter().find(|(_, other)| *other != root) {
        let message = format!(
            "{replica}: {CONTROL_TABLE_NAME} has the Keeper root {other}, but {known} {root}; one of them belongs to another cluster"
        );
        let finding = Rule::B5.blocks(ErrorCode::CapabilityMissing, message);
        // The records are certain to be elsewhere only where a replica has the root that the status shows.
        let elsewhere = memory.root.is_some() && roots.iter().any(|(_, found)| *found == root);
        let remedy = if elsewhere { remedies::CONTROL_TABLE_FOREIGN } else { remedies::CONTROL_TABLE_KEPT };
        return ControlTableDecision::Blocked(finding.remedied(remedy));
    }
    if absent == 0 { ControlTableDecision::Ready(root) } else { ControlTableDecision::Create(root) }
}

fn check(control_database: &str, replica: &str, table: &FoundControlTable) -> Result<RootId, Finding> {
    let block = |what: &str, remedy: &'static str| {
        let message = format!("{replica}: {CONTROL_TABLE_NAME} {what}");
        Rule::B5.blocks(ErrorCode::CapabilityMissing, message).remedied(remedy)
    };
    if table.database != control_database {
        let what = format!(
            "exists in database {}, not in controlDatabase {control_database}; a PublicationCluster with that controlDatabase owns it",
            table.database
        );
        return Err(block(&what, remedies::CONTROL_TABLE_KEPT));
    }
    // The root first: what a schema must be follows from it.
    let root = table.root.ok_or_else(|| {
        block(
            "has a Keeper root that the operator did not create; rename the table",
            remedies::CONTROL_TABLE_KEPT,
        )
    })?;
    if !table.schema_matches {
        return Err(block(
            "has a different schema than this operator expects; run the operator version that created it",
            remedies::CONTROL_TABLE_SCHEMA,
        ));
    }
    Ok(root)
}

/// The format in which this operator writes the binding row. Format 1 has the same fields; see `fence.rs`.
const BINDING_SCHEMA: u32 = 2;

/// Payload of the reserved row.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ControlTableBinding {
    /// Version of this payload.
    pub schema: u32,
    /// The one cluster name that this control table serves.
    pub cluster: String,
    /// The servers that have it, sorted.
    pub servers: Vec<ServerUuid>,
}

impl ControlTableBinding {
    /// The binding of an inventory, in the current format.
    pub fn of(inventory: &Inventory) -> Self {
        let mut servers: Vec<ServerUuid> = inventory.replicas.iter().map(|m| m.server_uuid.clone()).collect();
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

    /// Whether a control table that some replicas have may be filled on the others (B-6). Not where it serves these servers
    /// under another name: a control table is never left behind on servers of somebody else's cluster. Other servers under the
    /// same name are a replica that came (J-4): it needs the control table before a Rebound can speak of it.
    pub(crate) fn admits_filling(&self, row: Option<&RawRow>) -> Result<(), Finding> {
        match row.map(|row| self.matches(row)) {
            Some(Err(finding)) if finding.code != ErrorCode::IncompleteInventory => Err(finding),
            _ => Ok(()),
        }
    }

    /// The servers that the row binds, or none if it does not decode.
    pub(crate) fn servers_of(row: &RawRow) -> Vec<ServerUuid> {
        Self::decode(row).map(|found| found.servers).unwrap_or_default()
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

    fn replicas(roots: &[Option<RootId>]) -> Vec<ControlTableFact> {
        let tables = |root: &Option<RootId>| {
            let table = |root: &RootId| FoundControlTable {
                database: "p".into(),
                root: Some(*root),
                schema_matches: true,
            };
            root.iter().map(table).collect()
        };
        roots.iter().map(|root| ControlTableFact { replica: "m".into(), tables: tables(root) }).collect()
    }

    fn memory(root: Option<RootId>, was_ready: bool) -> ControlTableMemory {
        ControlTableMemory { root, was_ready }
    }

    fn code(decision: ControlTableDecision) -> Option<ErrorCode> {
        if let ControlTableDecision::Blocked(finding) = decision { Some(finding.code) } else { None }
    }

    // proves: B-6
    #[test]
    fn a_root_is_drawn_only_where_none_was_ever_shown() {
        let absent = replicas(&[None, None]);
        assert_eq!(decide("p", &absent, memory(None, false)), ControlTableDecision::Draw);
        assert_eq!(decide("p", &absent, memory(Some(root(1)), false)), ControlTableDecision::Create(root(1)));
        assert_eq!(decide("p", &absent, memory(Some(root(1)), true)), ControlTableDecision::Lost);
        // The cluster's object was made anew, but a publication has shown a root.
        assert_eq!(decide("p", &absent, memory(None, true)), ControlTableDecision::Lost);
    }

    // proves: B-5, B-6, J-4
    #[test]
    fn a_control_table_is_not_filled_over_somebody_elses() {
        let binding = |cluster: &str, servers: &[&str]| ControlTableBinding {
            schema: 1,
            cluster: cluster.into(),
            servers: servers.iter().filter_map(|s| ServerUuid::parse(s)).collect(),
        };
        const A: &str = "00000000-0000-0000-0000-000000000001";
        const B: &str = "00000000-0000-0000-0000-000000000002";
        let wanted = binding("main", &[A, B]);
        // No row yet: a bootstrap that did not come to its end. Fewer servers: a replica was added.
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
    fn what_is_there_must_be_one_control_table_under_the_known_root() {
        let partly = replicas(&[Some(root(1)), None]);
        assert_eq!(decide("p", &partly, memory(None, false)), ControlTableDecision::Create(root(1)));
        let whole = replicas(&[Some(root(1)), Some(root(1))]);
        assert_eq!(decide("p", &whole, memory(Some(root(1)), true)), ControlTableDecision::Ready(root(1)));
        let refused = [
            (replicas(&[Some(root(1)), Some(root(2))]), memory(None, false), "p"),
            (whole.clone(), memory(Some(root(2)), true), "p"),
            (whole, memory(None, false), "elsewhere"),
            // Absent on one replica and another's on a third: filled nowhere, not even where it would be safe.
            (replicas(&[Some(root(1)), None, Some(root(2))]), memory(None, false), "p"),
            (replicas(&[Some(root(1)), None, Some(root(2))]), memory(Some(root(1)), false), "p"),
            (replicas(&[None, Some(root(2)), None]), memory(Some(root(1)), true), "p"),
        ];
        for (facts, known, database) in refused {
            assert_eq!(code(decide(database, &facts, known)), Some(ErrorCode::CapabilityMissing));
        }
    }
}
