//! Defines what a record holds about the writers of its target, so that no row of theirs is dropped unasked (G-7, T-6, X-6).

use super::{Record, Retained};
use crate::sql::marks::Mark;
use crate::sql::quoting::{identifier, literal};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::limits::RETAIN_SECONDS_DEFAULT;
use crate::types::phase::Phase;
use crate::types::rule::Rule;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const SAVE_THE_ROWS: &str = "Do not publish again. If you need the late rows, pick them from the query in the Ready condition by their time or key, and insert them into the live table. Then drop the old table, which also ends the undo.";
const REPEAT_THE_WRITE: &str =
    "Do not publish again. Find that write in system.query_log, and repeat it if you need its rows.";
const REPEAT_THE_INSERTS: &str = "Do not publish again. Send that client's last inserts again, as far as the live table lacks their rows. With wait_for_async_insert = 1, a client gets the error and can retry.";
/// The record has this much room for the clients whose inserts were lost.
pub(crate) const LOST_WRITER_BYTES_MAX: usize = 96;

pub(crate) const LOST_IN_THE_PAUSE: &str = "the empty table has refused inserts for a moment with error 252. The rows that clients with wait_for_async_insert = 0 sent then are in no table";

/// How far the writes to a table had come, for each replica group that had any. Only a write raises a position.
pub(crate) type Positions = BTreeMap<String, i64>;

/// The positions of the two tables of a swap, at the last check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Watch {
    pub(crate) old: Positions,
    pub(crate) new: Positions,
    /// The cleanup has looked into the old table (G-7).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) looked: bool,
}

/// What has become of the writes that reached the old rows after the last check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum LateWrites {
    /// The pause of a table without parts has refused an insert whose client did not wait for the result (T-6).
    Refused,
    /// They are in the retained table.
    Kept,
    /// One has got past the delay, and a REPLACE has erased it (T-6).
    Erased,
    /// The server has failed a queued insert because of the swap, and its client did not wait for the result (G-7).
    Lost,
}

/// What a publication of partitions notes about the writers that it delays (T-6).
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Guard {
    /// The target may have the settings of the delay.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) delayed: bool,
    /// These replicas had no part, and so were paused as well.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) paused: Vec<ServerUuid>,
    /// When the last such pause began, until the servers have been asked which inserts it has refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) paused_ms: Option<u64>,
    /// The target's own values of those settings, as SQL.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) own_settings: BTreeMap<ServerUuid, BTreeMap<Mark, String>>,
    /// The operation is withdrawn, because a write came before its first REPLACE.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) superseded: bool,
    /// A digest of the highest block numbers that the last REPLACE has left. None if a write may have followed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) published: Option<Digest>,
}

/// What the look into an old table has found (G-7).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OldTable {
    Untouched,
    Empty,
    Written,
}

impl Record {
    /// Whether the cleanup still has to look into the old table.
    pub(crate) fn must_look(&self) -> bool {
        self.extension.watch.as_ref().is_some_and(|watch| !watch.looked)
    }

    /// The same record with the result of that look, which may change where the cleanup takes the table.
    pub(crate) fn having_found(&self, found: OldTable) -> Self {
        let mut record = self.clone();
        let extension = &mut record.extension;
        extension.watch.iter_mut().for_each(|watch| watch.looked = true);
        let retention = &mut extension.retention;
        match found {
            OldTable::Written => {
                extension.late_writes = Some(LateWrites::Kept);
                retention.seconds.get_or_insert(RETAIN_SECONDS_DEFAULT);
            }
            OldTable::Empty if retention.by_default && retention.restores.is_none() => {
                (retention.seconds, retention.by_default) = (None, false);
            }
            OldTable::Empty | OldTable::Untouched => {}
        }
        record
    }

    /// The same record, if these clients have lost inserts. Late rows in the old table still keep that table.
    pub(crate) fn having_lost(mut self, writer: Option<String>) -> Self {
        if writer.is_some() {
            self.extension.late_writes.get_or_insert(LateWrites::Lost);
            self.extension.lost_writer = writer;
        }
        self
    }

    /// The positions of the live table when it was published. Later operations inherit them.
    pub(crate) fn live_positions(&self) -> Option<&Positions> {
        let own = self.extension.watch.as_ref().filter(|_| self.phase == Phase::Completed);
        own.map(|watch| &watch.new).or(self.extension.live.as_ref())
    }

    /// Why an operation that has completed counts as failed. It is empty if the operation has met no late write.
    pub(crate) fn late_writes_of(&self, operation: Digest) -> Vec<Finding> {
        let is_own = self.operation == operation;
        let listed = self.payload.recent.iter().rev().find(|it| it.operation == operation);
        let late = if is_own { self.extension.late_writes } else { listed.and_then(|it| it.late_writes) };
        let Some(late) = late else { return Vec::new() };
        let kept = self.generations().into_iter().find(|kept| kept.operation == operation);
        let rule =
            if kept.as_ref().is_some_and(|kept| !kept.partitions.is_empty()) { Rule::T6 } else { Rule::G7 };
        let found = |message: String| rule.blocks(ErrorCode::LateWrites, message);
        let writer = self.extension.lost_writer.as_deref().filter(|_| is_own);
        let lost = (late == LateWrites::Lost || writer.is_some()).then(|| {
            let message = format!(
                "the new rows are live, but the server has failed an insert of {} with wait_for_async_insert = 0, which was queued during the swap. Its rows are in no table",
                writer.unwrap_or("a client")
            );
            found(message).remedied(REPEAT_THE_INSERTS)
        });
        let mut all = match (late, kept) {
            (LateWrites::Lost, _) => Vec::new(),
            (LateWrites::Erased, kept) => {
                let message = "the new rows are live, but a write got past the delay of the inserts, and was erased with the old rows";
                let stays = kept.map(|kept| {
                    format!("the old partitions stay until you run {}", self.drop_statement(&kept))
                });
                let all = [message.to_owned()].into_iter().chain(stays);
                all.map(|it| Rule::T6.blocks(ErrorCode::LateWrites, it).remedied(REPEAT_THE_WRITE)).collect()
            }
            (LateWrites::Refused, kept) => {
                let stays = kept.map(|kept| {
                    format!("the old partitions stay until you run {}", self.drop_statement(&kept))
                });
                let all =
                    [format!("the new rows are live, but {LOST_IN_THE_PAUSE}")].into_iter().chain(stays);
                all.map(|message| Rule::T6.blocks(ErrorCode::LateWrites, message).remedied(REPEAT_THE_WRITE))
                    .collect()
            }
            (LateWrites::Kept, None) => {
                vec![found("the new rows went live, but late writes reached the old table, which somebody has dropped since".into())]
            }
            (LateWrites::Kept, Some(kept)) => {
                let told = format!(
                    "the new rows are live, but late writes reached the old table. It stays until you run {}",
                    self.drop_statement(&kept)
                );
                let query = is_own.then(|| {
                    format!(
                        "this query gives the late rows, and all older ones that were merged with them: {}",
                        self.late_rows(&kept)
                    )
                });
                [told].into_iter().chain(query).map(|it| found(it).remedied(SAVE_THE_ROWS)).collect()
            }
        };
        all.extend(lost);
        all
    }

    /// Where the revert of a set has left the rows that were written to its partitions (T-6).
    pub(crate) fn hidden_by_revert(&self, operation: Digest) -> Option<Finding> {
        const REMEDY: &str = "That table also has the rows of the candidate. Pick the later ones by their time or key, and insert them into the live table if you need them. Then drop that table.";
        let reverts = self.extension.partial.as_ref().is_some_and(|partial| partial.reverts);
        let late = self.extension.late_writes.filter(|_| reverts && self.operation == operation)?;
        let kept = self.retained_twin()?;
        let erased =
            if late == LateWrites::Kept { "" } else { ", and a write is lost, which system.query_log names" };
        let message = format!(
            "the set was reverted, but rows may have been written to the partitions of {} since they were replaced{erased}. The rows that are no longer live stay until you run {}",
            self.payload.names.target,
            self.drop_statement(&kept)
        );
        Some(Rule::T6.blocks(ErrorCode::OutcomeUnknown, message).remedied(REMEDY))
    }

    /// What a person runs to give up a retained table.
    pub(crate) fn drop_statement(&self, kept: &Retained) -> String {
        let names = &self.payload.names;
        let on_cluster =
            self.extension.database.is_none().then(|| format!(" ON CLUSTER {}", identifier(&names.cluster)));
        format!(
            "DROP TABLE {}.{}{}",
            identifier(&names.database),
            identifier(&kept.name),
            on_cluster.unwrap_or_default()
        )
    }

    /// A query for the parts that were written since this operation took the record. A merge adds older rows to them.
    fn late_rows(&self, kept: &Retained) -> String {
        let database = &self.payload.names.database;
        format!(
            "SELECT * FROM {}.{} WHERE _part IN (SELECT name FROM system.parts WHERE database = {} AND table = {} AND modification_time >= {})",
            identifier(database),
            identifier(&kept.name),
            literal(database),
            literal(&kept.name),
            self.payload.prepared_ms / 1_000
        )
    }
}
