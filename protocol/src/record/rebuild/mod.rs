//! The record of a rebuild: the row of the control table that stores how far the copy has come, and whether inserts are paused.
//! Section Y of the protocol.

mod compared;
mod flow;
mod group;
mod views;

pub(crate) use compared::Contents;
pub use compared::{Compared, Sum};
pub use flow::{Destination, Flow, Origin};
pub(crate) use flow::{Route, StoredSharding, StoredViews};
pub(crate) use group::{Bulk, Checkpoint, ExpiringPart, Group, Open, Proved, Seal, Sliced, Tail, Watermark};
pub use views::WantedQuery;
pub(crate) use views::{Conversion, Linked, QueryChange};

use super::{Owner, RawRow};
use crate::observation::parts::Ends;
use crate::observation::rebuild::{Both, Server, Table};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, RootId, ServerUuid, target_key};
use crate::types::rule::Rule;
use crate::types::text::amount_as;
use compared::is_zero;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// How the keys of these rows begin.
pub(crate) const REBUILD_PREFIX: &str = "rebuild:";

/// The key of a target's row.
pub fn rebuild_key(root: RootId, names: &Names) -> String {
    format!("{REBUILD_PREFIX}{}", target_key(root, &names.cluster, &names.database, &names.target))
}

/// The last rebuild of one target.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Rebuild {
    /// The TableRebuild.
    pub owner: Owner,
    pub names: Names,
    /// The name of its ClusterPublication, in the owner's namespace.
    pub publication: String,
    pub stage: Stage,
    /// While this is set, the candidate may not exist yet, and the fields about the two tables are empty (Y-16).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) creation: Option<Creation>,
    /// While this is set, the target is a table that a view without `TO` is to get, and there is no candidate yet (Y-23).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) conversion: Option<Conversion>,
    /// The queries that the views had before the last rebuild that has switched the target, if it changed them (Y-22).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) former_queries: Vec<WantedQuery>,
    /// The rebuild creates its candidate, and so drops it if it ends without a switch.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) owns_candidate: bool,
    pub(crate) definitions: Both<Digest>,
    /// The settings and comments that were meant to differ.
    #[serde(default)]
    pub(crate) unequal_options: BTreeSet<String>,
    /// The target's definitions, settings and comments on all servers, before the last pause.
    #[serde(default)]
    pub(crate) designs: BTreeSet<Digest>,
    /// Their UUIDs on all servers, by which they are found after the switch.
    pub(crate) uuids: Both<BTreeSet<String>>,
    /// No merge changes the row count of either table.
    pub(crate) counted: bool,
    pub(crate) groups: Vec<Group>,
    /// How often proved rows have changed, and had to be copied again.
    pub(crate) corrections: u64,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) setbacks: Setbacks,
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) unscanned: Unscanned,
    /// The spec has `where`. Its text may have row values, so only the object has that (Y-18).
    #[serde(default, skip_serializing_if = "is_zero")]
    pub is_filtered: bool,
    /// The rows of the old table that do not match it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rows_left_behind: Option<u64>,
    /// The spec has `replicate`. The origin is `Copies` only if a shard has several copies (Y-21).
    #[serde(default, skip_serializing_if = "is_zero")]
    pub replicates: bool,
    /// A scan has compared the copied rows of a union with those of the other copies, or no shard has rows on several copies (Y-21).
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) has_scanned_copies: bool,
    /// A hash of the dictionaries with which all rows were copied (Y-1).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) dictionaries: Option<u64>,
    /// By the servers' clocks.
    #[serde(default)]
    pub(crate) started_seconds: u64,
    /// Only releases up to 0.1.3 have used this count of rows in the query logs.
    #[serde(default, rename = "droppedParts")]
    pub(crate) hidden_changes: u64,
    /// The tables' own values of the settings that a mark has replaced.
    pub(crate) replaced: Vec<Replaced>,
    /// Database and name of the tables that are paused before the target, level by level.
    pub(crate) feeders: Vec<Vec<(String, String)>>,
    /// The same of the Kafka tables that feed it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) consumers: Vec<(String, String)>,
    /// The workload that the last pause has closed, or was about to (Y-17).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) held: Option<Held>,
    /// When the present pause began, by the wall clock.
    pub paused_ms: Option<u64>,
    /// The lengths of the last pauses.
    pub pauses_ms: Vec<u64>,
    pub(crate) attempts: Attempts,
    /// Decided before the settings are restored. It is final in [`Stage::Ended`].
    pub ending: Option<Ending>,
    /// After a failed audit: a server of each shard whose old table has late rows, and their first block in each partition.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub late_blocks: BTreeMap<String, Ends>,
    /// The clients whose inserts a pause has refused without telling them, unless the spec accepts `LostInserts` (Y-9).
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) lost_inserts: BTreeSet<String>,
    /// The tables were equal at the end of the last pause (Y-15).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comparison: Option<Compared>,
    /// No change before this time has gone unnoticed, by the servers' clocks. The query logs are read from here on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) compared_ms: Option<u64>,
    /// The audit has needed the query logs, and a server has none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub query_log_missing: bool,
    #[serde(flatten)]
    pub flow: Flow<StoredViews, StoredSharding>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE", prefix = "REBUILD_")]
pub enum Stage {
    /// The target has not been touched.
    Pending,
    Copying,
    /// The copy has caught up and is compared, so checks and approval may begin.
    Proved,
    /// Tables may be paused from here to the end of `Lifting`.
    Paused,
    /// The publication may dispatch.
    Sealed,
    /// It may not any more, and the settings are being restored.
    Lifting,
    Ended,
}

/// The CREATE of the candidate. Each server's Keeper path follows from that of its target.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Creation {
    pub(crate) uuid: String,
    /// What follows the name, without the engine's replication.
    pub(crate) definition: String,
    /// The table is replicated even if the target is not.
    pub(crate) is_replicated: bool,
    /// The target's definitions, settings and comments on all servers, when this was decided.
    pub(crate) target_designs: BTreeSet<Digest>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Held {
    pub(crate) workload: String,
    /// Its own rate on each server, which is stored before it is closed there.
    pub(crate) rates: BTreeMap<ServerUuid, Rate>,
}

/// How many queries a workload admits. The numbers are spelled as in its definition.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Rate {
    pub(crate) per_second: String,
    pub(crate) burst: String,
}

/// The corrections since the copy last got further than ever before, or waited for a person (Y-3).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Setbacks {
    pub(crate) count: usize,
    /// The fewest rows that were left to copy at any of them.
    rows_left: u64,
}

impl Setbacks {
    pub(crate) fn add(&mut self, rows_left: u64) {
        if self.count == 0 || rows_left < self.rows_left {
            *self = Self { count: 0, rows_left };
        }
        self.count += 1;
    }
}

/// Why the candidate has rows whose keys no scan has checked (Y-11).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Unscanned {
    /// The scan for joined keys has taken a sample, and left the other keys to the comparison.
    pub(crate) is_sampled: bool,
    /// The spec has accepted `UncheckedKeys`.
    pub(crate) is_accepted: bool,
}

/// The pauses that were begun under one generation of the object. It is stored as a list of two.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Deserialize)]
pub(crate) struct Attempts {
    pub(crate) generation: i64,
    pub(crate) pauses: u32,
}

impl Serialize for Attempts {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        (self.generation, self.pauses).serialize(serializer)
    }
}

impl Stage {
    pub fn may_pause(self) -> bool {
        matches!(self, Self::Paused | Self::Sealed | Self::Lifting)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Replaced {
    pub(crate) server: ServerUuid,
    pub(crate) uuid: String,
    pub(crate) mark: Mark,
    pub(crate) value: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase", deny_unknown_fields)]
pub enum Ending {
    /// The new table is the target. `late_rows` is set if the audit has failed (Y-8).
    Switched {
        old_table: String,
        late_rows: Option<u64>,
    },
    Failed {
        code: String,
        rule: String,
        message: String,
    },
    Cancelled,
    /// The target has the definition already (Y-16).
    Unchanged,
}

impl Ending {
    pub(crate) fn failed(why: &Finding) -> Self {
        let Finding { code, rule, message, .. } = why.clone();
        Self::Failed { code: code.as_str().to_owned(), rule: rule.to_owned(), message }
    }

    /// Why the rebuild has not succeeded.
    pub fn finding(&self) -> Option<Finding> {
        Some(match self {
            Self::Switched { late_rows: None, .. } | Self::Unchanged => return None,
            Self::Switched { old_table, late_rows: Some(rows) } => {
                let message = format!(
                    "the table was switched, but the old one changed after the proof: {old_table} has {} not copied, or got a DELETE or an ALTER, or lost a part",
                    amount_as(rows, "row that was", "rows that were")
                );
                Rule::Y8.blocks(ErrorCode::IdentityDrift, message).remedied(
                    "Repeat the change on the new table. The old one is kept until you run ALTER TABLE … RESET SETTING enable_block_number_column on it, on every replica. From ClickHouse 26.11, reset max_parts_in_total.",
                )
            }
            Self::Failed { code, rule, message } => {
                let code = ErrorCode::ALL.iter().copied().find(|known| known.as_str() == code);
                rule.parse().unwrap_or(Rule::Y3).blocks(code.unwrap_or(ErrorCode::InternalInvariant), message)
            }
            Self::Cancelled => Rule::Y7.blocks(ErrorCode::Superseded, "the rebuild was cancelled"),
        })
    }
}

/// What the record of a rebuild's publication, and its audit receipt, keep of the rebuild.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Rebuilt {
    /// UID of the TableRebuild.
    pub(crate) uid: String,
    /// Of the definitions, the copied ranges and both tables' versions.
    pub(crate) proof: Digest,
    /// A rebalance or a union has moved rows between servers, so the servers cannot go back one by one.
    #[serde(default, rename = "rebalanced", skip_serializing_if = "std::ops::Not::not")]
    pub(crate) rows_moved: bool,
    /// Views have got other queries with the new table (Y-22).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) views_changed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) comparison: Option<Compared>,
}

impl Rebuild {
    /// Whether the record has both tables. Only then does the rebuild have a publication.
    pub fn has_begun(&self) -> bool {
        self.creation.is_none() && self.conversion.is_none()
    }

    /// The view without `TO` that has the target as its table by now, or is bound to get it.
    pub fn converted_view(&self) -> Option<&TableName> {
        self.conversion
            .as_ref()
            .filter(|conversion| conversion.linked.is_some())
            .map(|conversion| &conversion.view)
    }

    /// The name under which inserts reach the table that is paused last.
    pub(crate) fn written_table(&self) -> TableName {
        self.conversion
            .as_ref()
            .map_or_else(|| self.names.target_name(), |conversion| conversion.view.clone())
    }

    pub(crate) fn query_changes(&self) -> &[QueryChange] {
        self.flow.origin.views().map_or(&[], |views| &views.changes)
    }

    /// The queries that an undo gives the views if it comes after this rebuild.
    pub(crate) fn queries_to_undo(&self) -> Vec<WantedQuery> {
        if !matches!(self.ending, Some(Ending::Switched { .. })) {
            return self.former_queries.clone();
        }
        let former = |QueryChange { view, old, .. }: &QueryChange| WantedQuery {
            view: Some(format!("{}.{}", view.database, view.table)),
            query: old.clone(),
        };
        self.query_changes().iter().map(former).collect()
    }

    /// Takes the record of the same rebuild's next phase, and keeps what outlasts a phase.
    pub(crate) fn continue_as(&mut self, next: Self) {
        let earlier = std::mem::replace(self, next);
        (self.former_queries, self.pauses_ms) = (earlier.former_queries, earlier.pauses_ms);
    }

    /// Why a rebuild that has an ending has not succeeded.
    pub fn failure(&self) -> Option<Finding> {
        let why = self.ending.as_ref()?.finding();
        if self.lost_inserts.is_empty() {
            return why;
        }
        let clients = Vec::from_iter(self.lost_inserts.iter().map(String::as_str)).join(", ");
        let lost = format!(
            "the pause has refused inserts whose writers got no error, so their rows are lost: {clients}"
        );
        Some(match why {
            Some(why) => Finding { message: format!("{lost}; and {}", why.message), ..why },
            None => Rule::Y9.blocks(ErrorCode::RowCountMismatch, format!("the table was switched, but {lost}")).remedied(
                "The new table is live, and has all other rows. Send those inserts again: system.query_log has their times. Before the next rebuild, give such writers wait_for_async_insert = 1 and materialized_views_ignore_errors = 0, or use holdWriters.",
            ),
        })
    }

    pub(crate) fn begin_copy(&mut self) {
        if self.stage == Stage::Pending {
            self.stage = Stage::Copying;
        }
    }

    pub(crate) fn has_copied(&self) -> bool {
        self.groups.iter().flat_map(|it| it.copied.values()).any(|it| it.end > 0)
    }

    /// Whether no comparison has ended yet, either with equal tables or with a correction.
    pub(crate) fn is_before_its_first_comparison(&self) -> bool {
        self.stage == Stage::Copying && self.corrections == 0
    }

    pub(crate) fn catch_up(&mut self) {
        self.stage = Stage::Proved;
    }

    /// Proved rows are copied again, so the checks and the approval that have seen them no longer count.
    pub(crate) fn set_back(&mut self) {
        self.corrections += 1;
        self.stage = Stage::Copying;
    }

    pub(crate) fn begin_pause(&mut self, now_ms: u64) {
        self.stage = Stage::Paused;
        self.paused_ms = Some(now_ms);
        self.attempts.pauses += 1;
    }

    /// The rates of an earlier pause are kept, in case one of its statements has arrived late.
    pub(crate) fn hold(&mut self, workload: Option<&String>) {
        if self.held.as_ref().map(|it| &it.workload) != workload {
            self.held = workload.map(|it| Held { workload: it.clone(), rates: BTreeMap::new() });
        }
    }

    /// The workload whose queries may be waiting for the present pause.
    pub fn closed_workload(&self) -> Option<&str> {
        self.paused_ms.and(self.held.as_ref()).map(|it| it.workload.as_str())
    }

    pub(crate) fn seal(&mut self) {
        self.stage = Stage::Sealed;
    }

    pub(crate) fn begin_lifting(&mut self) {
        self.stage = Stage::Lifting;
    }

    /// No table is paused any more. Without an ending, the rebuild tries again.
    pub(crate) fn finish_lifting(&mut self) {
        self.stage = match self.ending {
            Some(_) => Stage::Ended,
            None if self.has_begun() => Stage::Proved,
            None => Stage::Pending,
        };
        self.comparison.take_if(|_| !matches!(self.ending, Some(Ending::Switched { .. })));
    }

    /// Where a read of the query logs for hidden changes begins.
    pub(crate) fn unchecked_since_ms(&self) -> u64 {
        self.compared_ms.unwrap_or(self.started_seconds * 1_000)
    }

    /// The tables that are paused before the target, the farthest level first.
    pub(crate) fn feeding_levels(&self) -> Vec<Vec<TableName>> {
        self.feeders.iter().map(|level| table_names(level)).collect()
    }

    /// Keeps the table's own value of the setting, before a mark replaces it.
    pub(crate) fn remember(&mut self, server: &Server, table: &Table, mark: Mark) {
        if !table.has(mark) {
            self.replaced.retain(|it| (&it.server, &it.uuid, it.mark) != (&server.uuid, &table.uuid, mark));
            let replaced =
                |value| Replaced { server: server.uuid.clone(), uuid: table.uuid.clone(), mark, value };
            self.replaced.extend(mark.value_in(&table.engine_full).map(replaced));
        }
    }

    pub(crate) fn remembered(&self, server: &Server, table: &Table, mark: Mark) -> Option<String> {
        let is_it = |it: &&Replaced| (&it.server, &it.uuid, it.mark) == (&server.uuid, &table.uuid, mark);
        self.replaced.iter().find(is_it).map(|it| it.value.clone())
    }

    /// The groups whose candidates can have rows of this one. What is proved or undone holds for them together.
    pub(crate) fn linked(&self, group: usize) -> Range<usize> {
        if self.flow.links_groups() { 0..self.groups.len() } else { group..group + 1 }
    }

    /// Each such set once.
    pub(crate) fn all_linked(&self) -> Vec<Range<usize>> {
        let mut all = Vec::from_iter((0..self.groups.len()).map(|group| self.linked(group)));
        all.dedup();
        all
    }

    /// For at most this long, some servers had switched and others had not (Y-14).
    pub fn mixed_reads_ms(&self) -> Option<u64> {
        let sharding = self.flow.destination.sharding()?;
        Some(sharding.switched_ms?.saturating_sub(sharding.unswitched_ms))
    }

    /// What checks and approval are bound to. Rows that are copied after the proof do not change it (Y-5).
    pub(crate) fn binding(&self) -> Digest {
        let start = Canonical::new("rebuild/v1").text(&self.owner.uid).number(self.corrections);
        start.bytes(self.definitions.old.bytes()).bytes(self.definitions.new.bytes()).digest()
    }

    /// Whether the publication may dispatch. Releases up to 0.1.3 have sealed tables without comparing them (Y-6).
    pub(crate) fn is_sealed(&self) -> bool {
        self.stage == Stage::Sealed && self.comparison.is_some()
    }

    pub(crate) fn rebuilt(&self) -> Rebuilt {
        let groups = serde_json::to_string(&self.groups).unwrap_or_default();
        let proof = Canonical::new("rebuild-proof/v1").bytes(self.binding().bytes()).text(&groups).digest();
        Rebuilt {
            uid: self.owner.uid.clone(),
            proof,
            rows_moved: self.flow.pools_rows(),
            views_changed: !self.query_changes().is_empty(),
            comparison: self.comparison.clone(),
        }
    }

    pub fn decode(row: &RawRow) -> Result<Self, Finding> {
        let is_whole = Digest::of_bytes(row.payload.as_bytes()).to_string() == row.payload_sha256;
        serde_json::from_str(&row.payload).ok().filter(|_| is_whole).ok_or_else(|| {
            let message = "the rebuild's Keeper record is damaged, or was written by a newer operator";
            Rule::C9.blocks(ErrorCode::AuthorityMalformed, message)
        })
    }
}

/// The record has each name as a list of its database and its table.
pub(crate) fn table_names(stored: &[(String, String)]) -> Vec<TableName> {
    stored.iter().cloned().map(|(database, table)| TableName { database, table }).collect()
}

#[cfg(test)]
mod digest_tests {
    use super::*;

    /// A receipt has this digest. The value comes from release 0.1.7, and must never change.
    // proves: O-1
    #[test]
    fn stored_rebuilds_keep_their_proofs() {
        let files = [
            include_str!("../../../../tests/fixtures/0.1.2/rebuilds.jsonl"),
            include_str!("../../../../tests/fixtures/0.1.4/rebuilds.jsonl"),
            include_str!("../../../../tests/fixtures/0.1.6/rebuilds.jsonl"),
            include_str!("../../../../tests/fixtures/0.1.7/rebuilds.jsonl"),
        ];
        let mut all = Canonical::new("test");
        for line in files.into_iter().flat_map(str::lines) {
            let row: serde_json::Value = serde_json::from_str(line).unwrap();
            if row["phase"] != "REBUILD_TURN" && row["phase"] != "REBUILD_SUCCEEDED" {
                let rebuild: Rebuild = serde_json::from_str(row["payload"].as_str().unwrap()).unwrap();
                all = all.bytes(rebuild.rebuilt().proof.bytes());
            }
        }
        assert_eq!(all.digest().short(), "d70d22022789");
    }
}
