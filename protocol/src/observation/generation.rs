//! Tells which generation of a table a name points to.

use crate::sql::distributed::Distributed;
use crate::sql::engine::EngineName;
use crate::sql::marks::Mark;
use crate::sql::parse::{Token, fingerprint, table_elements, tokenize};
use crate::sql::walk::parenthesised;
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::TableUuid;
use serde::{Deserialize, Serialize};

/// What identifies one generation. Texts are kept as digests: the record must stay small, and a
/// changed text is judged, never shown.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GenerationIdentity {
    pub uuid: TableUuid,
    /// Digest of the normalised `engine_full`.
    pub engine_digest: Digest,
    /// Digest of columns, keys, indices, projections and constraints.
    pub schema_digest: Digest,
    /// Keeper ensemble, from `system.replicas`; empty for a plain MergeTree table.
    pub zookeeper_name: String,
    /// Replication path, from `system.replicas`; empty for a plain MergeTree table.
    pub zookeeper_path: String,
}

impl GenerationIdentity {
    /// One digest over all five parts, for status and receipts.
    pub fn digest(&self) -> Digest {
        Canonical::new("generation/v1")
            .text(self.uuid.as_str())
            .bytes(self.engine_digest.bytes())
            .bytes(self.schema_digest.bytes())
            .text(&self.zookeeper_name)
            .text(&self.zookeeper_path)
            .digest()
    }

    /// In what another one is not the same.
    pub(crate) fn differs_in(&self, other: &Self) -> Vec<Part> {
        let parts = [
            (Part::Uuid, self.uuid == other.uuid),
            (Part::Ensemble, self.zookeeper_name == other.zookeeper_name),
            (Part::Path, self.zookeeper_path == other.zookeeper_path),
            (Part::Engine, self.engine_digest == other.engine_digest),
            (Part::Schema, self.schema_digest == other.schema_digest),
        ];
        parts.into_iter().filter(|(_, same)| !same).map(|(part, _)| part).collect()
    }

    /// This is false for a plain MergeTree table (P-1).
    pub fn is_replicated(&self) -> bool {
        !self.zookeeper_path.is_empty()
    }

    /// Whether two replicas that have these tables are in one replica group (P-1).
    pub fn replicates_with(&self, other: &Self) -> bool {
        self.is_replicated()
            && (&self.zookeeper_name, &self.zookeeper_path) == (&other.zookeeper_name, &other.zookeeper_path)
    }

    /// Whether both are the same table, whatever a server prints for it now (J-5).
    pub fn same_table(&self, other: &Self) -> bool {
        self.uuid == other.uuid
            && self.zookeeper_name == other.zookeeper_name
            && self.zookeeper_path == other.zookeeper_path
    }
}

/// A part of a generation's identity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Part {
    /// UUID of the table.
    Uuid,
    /// Keeper ensemble.
    Ensemble,
    /// Replication path.
    Path,
    /// `engine_full`.
    Engine,
    /// Columns, keys, indices, projections, constraints.
    Schema,
}

/// What the catalog says of one existing table, as read from one replica.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TableRow {
    /// `system.tables.uuid`.
    pub uuid: String,
    /// `system.tables.engine`.
    pub engine: String,
    /// `system.tables.engine_full`.
    pub engine_full: String,
    /// `system.tables.create_table_query`.
    pub create_query: String,
    /// Sorting, primary, partition, sampling key.
    pub keys: [String; 4],
    /// `zookeeper_name`, `zookeeper_path`, `replica_name` of `system.replicas`; none = not there.
    pub replication: Option<Replication>,
}

/// Replication facts of one table on one replica.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Replication {
    /// Keeper ensemble.
    pub zookeeper_name: String,
    /// Path of the table.
    pub zookeeper_path: String,
    pub replica_name: String,
}

/// What a name points to on one replica.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TableFact {
    /// Nothing has the name.
    Absent,
    /// A table of the MergeTree family, identified.
    Generation {
        identity: GenerationIdentity,
        /// Its replica's name here.
        replica_name: String,
        /// Macros left in the path argument (`{table}` cannot be renamed).
        path_macros: Vec<String>,
    },
    /// Something that has no generation identity; says why.
    Other(NotAGeneration),
}

impl TableFact {
    /// The identity, if this is a generation.
    pub fn identity(&self) -> Option<&GenerationIdentity> {
        match self {
            Self::Generation { identity, .. } => Some(identity),
            Self::Absent | Self::Other(_) => None,
        }
    }
}

/// Why something with the name is not a generation.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum NotAGeneration {
    /// Not of the MergeTree family.
    Engine(String),
    /// The catalog's text cannot be parsed.
    Unparseable,
    /// Nil or malformed UUID.
    NoUuid,
    /// No row in `system.replicas`.
    NotInReplicas,
}

/// [`NotAGeneration::Engine`] begins like this when it names the local table of a Distributed table (P-4).
const DISTRIBUTED_OVER: &str = "Distributed table over ";

impl NotAGeneration {
    fn of_engine(row: &TableRow) -> Self {
        Self::Engine(match Distributed::of_engine(&row.engine_full) {
            Some(Distributed { local, .. }) => {
                format!("{DISTRIBUTED_OVER}{}.{}", local.database, local.table)
            }
            None => row.engine.clone(),
        })
    }

    pub(crate) fn is_distributed(&self) -> bool {
        matches!(self, Self::Engine(kind) if kind.starts_with(DISTRIBUTED_OVER))
    }
}

/// [`identify`] for a caller that takes replicated tables only.
pub fn table_fact(row: &TableRow) -> TableFact {
    if row.engine.is_replicated() {
        identify(row)
    } else {
        TableFact::Other(NotAGeneration::Engine(row.engine.clone()))
    }
}

/// Reads one catalog row; total: whatever does not parse is said to be no generation.
pub fn identify(row: &TableRow) -> TableFact {
    generation(row).unwrap_or_else(TableFact::Other)
}

fn generation(row: &TableRow) -> Result<TableFact, NotAGeneration> {
    // SharedMergeTree keeps its data in common with other servers, and no catalog says with which.
    if !row.engine.is_merge_tree() || row.engine.starts_with("Shared") {
        return Err(NotAGeneration::of_engine(row));
    }
    let replicated = row.engine.is_replicated();
    let uuid = TableUuid::parse(&row.uuid).ok_or(NotAGeneration::NoUuid)?;
    // A table stays the same one while a rebuild pauses it (Y-6).
    let engine_full = Mark::strip(&row.engine_full);
    let engine = match replicated {
        true => EngineFull::parse(&engine_full, &uuid),
        false => tokenize(&engine_full).map(|normalised| EngineFull { normalised, path_macros: Vec::new() }),
    };
    let (engine, elements) =
        engine.zip(table_elements(&row.create_query)).ok_or(NotAGeneration::Unparseable)?;
    let Replication { zookeeper_name, zookeeper_path, replica_name } = match replicated {
        true => row.replication.clone().ok_or(NotAGeneration::NotInReplicas)?,
        false => Replication::default(),
    };
    let mut schema = Canonical::new("schema/v1").text(&fingerprint(&elements));
    for key in &row.keys {
        schema = schema.text(&fingerprint(&tokenize(key).ok_or(NotAGeneration::Unparseable)?));
    }
    let (engine_digest, schema_digest) = (engine.digest(), schema.digest());
    Ok(TableFact::Generation {
        identity: GenerationIdentity { uuid, engine_digest, schema_digest, zookeeper_name, zookeeper_path },
        replica_name,
        path_macros: engine.path_macros,
    })
}

/// A parsed and normalised `engine_full` of the replicated family.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EngineFull {
    normalised: Vec<Token>,
    /// Macros in the path argument, as `{name}`; `{uuid}` excepted.
    pub path_macros: Vec<String>,
}

impl EngineFull {
    /// Parses; the replica-name argument becomes a placeholder, and the table's own UUID in the path becomes
    /// the macro it came from (two spellings of one path: which one is printed depends on how the table was made).
    pub fn parse(text: &str, uuid: &TableUuid) -> Option<Self> {
        let mut tokens = tokenize(text)?;
        if !matches!(tokens.first()?, Token::Word(engine) if engine.is_replicated() && engine.is_merge_tree())
        {
            return None;
        }
        let mut path_macros = Vec::new();
        if tokens.get(1) == Some(&Token::Symbol('(')) {
            let arguments = parenthesised(&tokens[1..])?.to_vec();
            if let [Token::Text(path), Token::Symbol(','), Token::Text(_), ..] = arguments.as_slice() {
                let path = path.replace(uuid.as_str(), "{uuid}");
                path_macros = macros(&path);
                tokens[2] = Token::Text(path);
                tokens[4] = Token::Text("{replica}".into());
            }
        }
        Some(Self { normalised: tokens, path_macros })
    }

    /// Digest of the normalised text.
    pub fn digest(&self) -> Digest {
        Canonical::new("engine/v1").text(&fingerprint(&self.normalised)).digest()
    }
}

fn macros(path: &str) -> Vec<String> {
    path.split('{')
        .skip(1)
        .filter_map(|rest| rest.split_once('}').map(|(name, _)| name))
        .filter(|name| *name != "uuid")
        .map(|name| format!("{{{name}}}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_digests_of_a_table_never_change() {
        let engine_full =
            "ReplicatedMergeTree('/t', 'r1') PARTITION BY day ORDER BY id TTL day + toIntervalDay(1)";
        let row = TableRow {
            uuid: "00000000-0000-0000-0000-000000000001".into(),
            engine: "ReplicatedMergeTree".into(),
            engine_full: engine_full.into(),
            create_query: format!(
                "CREATE TABLE d.t (`id` UInt64, `day` Date DEFAULT today() COMMENT 'x') ENGINE = {engine_full}"
            ),
            keys: ["id", "id", "day", ""].map(str::to_owned),
            replication: Some(Replication::default()),
        };
        let TableFact::Generation { identity, .. } = identify(&row) else { unreachable!() };
        assert_eq!(
            identity.schema_digest.to_string(),
            "010ace50661fb227c6465ffbec8eaaf2903ac36a1938773739472325ff256563"
        );
        assert_eq!(
            identity.engine_digest.to_string(),
            "3c768461449071c460693818023e45a1e39ace35f4963aef8b76157bcd3c6846"
        );
    }
}
