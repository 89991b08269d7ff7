//! One table that an orphan scan reads, as all replicas show it.

use super::shown;
use crate::admission::checks::{ContentAnswer, Keys, ReplicaContent, Source};
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::unread::read_failures;
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::types::canonical::Canonical;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;

/// Why a table cannot be scanned.
pub(super) enum Unusable {
    /// Not every replica answered.
    Unread(Finding),
    /// Somebody must change the table or the reference.
    Wrong(String),
}

/// A table that every replica has.
pub(super) struct Table<'a> {
    pub(super) name: TableName,
    /// Speaks for all replicas about the table's definition.
    pub(super) first: &'a ReplicaContent,
    /// P-1: its replica groups, which are the shards or one group of all replicas.
    groups: Vec<Vec<&'a ReplicaContent>>,
}

impl<'a> Table<'a> {
    /// None if no replica has it.
    pub(super) fn of(
        name: TableName,
        inventory: &Inventory,
        answer: &'a ContentAnswer,
    ) -> Result<Option<Self>, Unusable> {
        let (absent, failures): (Vec<_>, Vec<_>) =
            answer.failures.iter().cloned().partition(|(_, failure)| *failure == ReadFailure::NoTable);
        if let Some(finding) = read_failures(&failures) {
            let message = format!("references: reading {}: {}", shown(&name), finding.message);
            return Err(Unusable::Unread(Finding::new(
                finding.severity,
                finding.code,
                finding.rule,
                message,
            )));
        }
        if answer.replicas.is_empty() && absent.len() >= inventory.replicas.len() {
            return Ok(None);
        }
        let wrong = |why: &str| Unusable::Wrong(format!("{} {why}", shown(&name)));
        let content = |replica: &Replica| {
            let found = answer.replicas.iter().find(|(server, _)| *server == replica.server_uuid);
            let who = inventory.name_of(replica);
            match found {
                Some((_, content)) => Ok(content),
                None if !absent.is_empty() => {
                    Err(wrong(&format!("does not exist on {who}; a reference needs it on every replica")))
                }
                None => {
                    let message = format!("{who} returned no information about table {}", shown(&name));
                    Err(Unusable::Unread(Rule::B2.waits(ErrorCode::EndpointUnavailable, message)))
                }
            }
        };
        let shards = inventory.shards().into_iter().map(|shard| shard.into_iter().map(content).collect());
        let shards: Vec<Vec<&ReplicaContent>> = shards.collect::<Result<_, _>>()?;
        let all = shards.concat();
        let Some(first) = all.first().copied() else { return Ok(None) };
        if let Some(other) = all.iter().find(|content| !content.table.engine.is_merge_tree()) {
            let engine = &other.table.engine;
            return Err(wrong(&format!(
                "has the engine {engine}; name the MergeTree table that has the rows"
            )));
        }
        let is_group = |replicas: &Vec<&ReplicaContent>| {
            replicas
                .windows(2)
                .all(|two| !two[0].keeper_path.is_empty() && two[0].keeper_path == two[1].keeper_path)
        };
        let groups = if is_group(&all) { vec![all] } else { shards };
        if !groups.iter().all(is_group) {
            return Err(wrong("is not replicated between the replicas of a shard"));
        }
        Ok(Some(Self { name, first, groups }))
    }

    /// Whether any replica of a group can speak for it.
    pub(super) fn is_converged(&self) -> bool {
        let agree = |two: &[&ReplicaContent]| two[0].content_version() == two[1].content_version();
        self.groups.iter().all(|group| group.windows(2).all(agree))
    }

    /// Whether a row policy hides rows from the operator's user.
    pub(super) fn is_filtered(&self) -> bool {
        self.groups.iter().flatten().any(|content| content.table.rows < content.rows_in_parts)
    }

    /// How many rows a scan of all of it must read. None if merges can change that.
    pub(super) fn rows(&self) -> Option<u64> {
        let each = self.groups.iter().filter_map(|group| group.first()).map(|content| content.table.rows);
        (!self.first.table.merges_rows()).then(|| each.fold(0, u64::saturating_add))
    }

    /// Its name is left out, because a rollback renames its table after the scan.
    pub(super) fn bind_identity(&self, binding: Canonical) -> Canonical {
        self.groups.iter().flatten().fold(binding, |binding, content| binding.text(&content.table.uuid))
    }

    pub(super) fn bind_content(&self, binding: Canonical) -> Canonical {
        self.groups.iter().flatten().fold(binding, |binding, content| {
            let (version, rows) = content.content_version();
            binding.text(version).number(rows)
        })
    }

    /// The values of these columns in all groups, outside these partitions.
    pub(super) fn keys(&self, cluster: &str, columns: Vec<String>, without: &[String]) -> Keys {
        Keys {
            source: Source::new(self.name.clone(), self.first.table.merges_rows()),
            columns,
            cluster: (self.groups.len() > 1).then(|| cluster.to_owned()),
            without_partitions: without.to_vec(),
        }
    }

    /// The type of a column's values, whether or not they may be NULL.
    pub(super) fn key_type(&self, column: &str) -> Result<&'a str, String> {
        let (table, quoted) = (shown(&self.name), crate::sql::quoting::identifier(column));
        match self.first.table.columns.iter().find(|it| it.name == column) {
            Some(found) if found.is_stored() => {
                Ok(inside("Nullable(", inside("LowCardinality(", &found.data_type)))
            }
            // an ALIAS is an author's expression.
            Some(_) => Err(format!("column {quoted} of {table} is not stored")),
            None => Err(format!("{table} has no column {quoted}")),
        }
    }
}

fn inside<'a>(wrapper: &str, data_type: &'a str) -> &'a str {
    data_type.strip_prefix(wrapper).and_then(|rest| rest.strip_suffix(')')).unwrap_or(data_type)
}
