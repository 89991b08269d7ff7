//! G-3: ClickHouse's size limits protect the user's data from a DROP. They are applied before the record is taken, so that a
//! refused DROP never holds it.

use super::ReplicaFacts;
use crate::observation::failure::ReadFailure;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::unread::read_failures;
use crate::record::Retained;
use crate::sql::marks::Mark;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::remedies;
use crate::types::rule::Rule;

/// A target that the publication would drop. The code is that of a server that cannot do what a step needs.
pub(super) fn too_large(names: &Names, facts: &ReplicaFacts, replica: &str) -> Option<Finding> {
    let limit = facts.limits.drop_bytes_max;
    let bytes = facts.tables.iter().find(|t| t.name == names.target)?.bytes;
    (limit > 0 && bytes > limit).then(|| {
        let message = format!(
            "target: {} has {bytes} bytes on {replica}, where max_table_size_to_drop is {limit}; ClickHouse would refuse to drop the old table (error 359)",
            names.target
        );
        Rule::G3.blocks(ErrorCode::CapabilityMissing, message).remedied(remedies::DROP_LIMIT)
    })
}

/// The sizes of the tables that a target may retain, on every replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct RetainedSizes {
    /// Every answer.
    pub tables: Vec<RetainedSize>,
    /// Endpoints that gave nothing, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

/// A DROP also removes the parts that somebody has set aside.
///
/// A DETACH runs on every replica of its shard. `SYSTEM RESTORE REPLICA` leaves copies of live parts, but not on the first replica.
pub(super) fn detached_parts(
    names: &Names,
    inventory: &Inventory,
    facts: &[ReplicaFacts],
) -> Option<Finding> {
    const REMEDY: &str = "system.detached_parts lists them. Move those that you need to another table, and remove the others with ALTER TABLE … DROP DETACHED PART. To drop them with the old table, set discardWrites: true (--discard-writes).";
    let has_some = |replica: &Replica| {
        let mut tables =
            facts.iter().filter(|its| its.server_uuid == replica.server_uuid).flat_map(|its| &its.tables);
        tables.any(|table| table.name == names.target && table.has_detached_parts)
    };
    let all = || inventory.replicas.iter();
    let replica =
        inventory.name_of(all().find(|one| all().filter(|it| it.shard == one.shard).all(has_some))?);
    let message = format!(
        "target: {} has detached parts on {replica}, which would be dropped with the old table",
        names.target
    );
    Some(Rule::X6.blocks(ErrorCode::TargetInvalid, message).remedied(REMEDY))
}

/// One table on one replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct RetainedSize {
    /// Host and port.
    pub endpoint: String,
    /// Its name.
    pub table: String,
    /// Its bytes, and `max_table_size_to_drop`; 0 = no limit.
    pub whole: (u64, u64),
    /// The bytes of its largest partition, and `max_partition_size_to_drop`.
    pub partition: (u64, u64),
    /// Y-8: it has a rebuild's mark, so it has not passed its audit.
    pub unaudited: bool,
}

impl RetainedSizes {
    /// Why a generation must not expire. A twin is our own table, so only the user's partitions in it have a limit.
    pub(crate) fn against(&self, kept: &Retained) -> Option<Finding> {
        let over = |its: &RetainedSize| {
            if its.unaudited {
                let message = format!(
                    "{} is kept, because the audit of its rebuild has not passed; once you need none of its rows, reset its setting {} on every replica, or from ClickHouse 26.11 {}",
                    kept.name,
                    Mark::Numbering.setting(),
                    Mark::Pause.setting()
                );
                return Some(Rule::Y8.blocks(ErrorCode::UnsafeCleanupIdentity, message));
            }
            let ((bytes, limit), what, setting) = if kept.partitions.is_empty() {
                (its.whole, "", "max_table_size_to_drop")
            } else {
                (its.partition, "a partition of ", "max_partition_size_to_drop")
            };
            (limit > 0 && bytes > limit).then(|| {
                let message = format!(
                    "{} is kept, because it has {what}{bytes} bytes on {}, where {setting} is {limit}; raise the limit, or drop the table yourself",
                    kept.name, its.endpoint
                );
                Rule::G3.blocks(ErrorCode::CapabilityMissing, message)
            })
        };
        self.tables.iter().filter(|its| its.table == kept.name).find_map(over)
    }

    /// Whether every replica has answered, and none has a part of this generation.
    pub(crate) fn lacks(&self, kept: &Retained) -> bool {
        self.failures.is_empty() && self.tables.iter().all(|its| its.table != kept.name)
    }

    /// A replica that did not answer may have a lower limit.
    pub(crate) fn unread(&self) -> Option<Finding> {
        read_failures(&self.failures)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::canonical::Digest;

    // proves: G-3
    #[test]
    fn a_retained_table_is_kept_only_above_a_limit_that_is_set() {
        let kept = Retained {
            operation: Digest::of_bytes(b"operation"),
            name: "t__retired_1".into(),
            until_ms: 0,
            identities: Vec::new(),
            partitions: Vec::new(),
            placed: false,
            rebuilt: false,
            rows_moved: false,
            keeping: Default::default(),
        };
        for (whole, rule) in
            [((99, 100), None), ((100, 100), None), ((101, 100), Some("G-3")), ((101, 0), None)]
        {
            let size = RetainedSize { table: kept.name.clone(), whole, ..RetainedSize::default() };
            let sizes = RetainedSizes { tables: vec![size], failures: Vec::new() };
            assert_eq!(sizes.against(&kept).map(|it| it.rule), rule, "{whole:?}");
        }
    }

    // proves: B-2
    #[test]
    fn a_member_that_reported_no_sizes_is_a_finding() {
        let mut sizes = RetainedSizes::default();
        assert_eq!(sizes.unread(), None);
        sizes.failures.push(("h2:8123".into(), ReadFailure::Unavailable));
        assert_eq!(sizes.unread().map(|it| it.code), Some(ErrorCode::EndpointUnavailable));
    }
}
