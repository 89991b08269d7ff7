//! What a pass tells the controller, which turns it into the status.

use super::progress::Progress;
use crate::observation::rebuild::Both;
use crate::rebuild::chunks::chunk::scaled;
use crate::rebuild::space::storage::Forecast;
use crate::record::rebuild::{Ending, Rebuild};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::BTreeMap;
use std::time::Duration;

/// What people see of a rebuild. Bytes are uncompressed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// It is `None` until the rebuild has taken its record.
    pub record: Option<Rebuild>,
    pub bytes: u64,
    pub rows_copied: u64,
    pub rows_left: u64,
    pub bytes_left: u64,
    pub progress: Progress,
    /// The sizes of both tables on disk, on one replica of each group.
    pub disk_bytes: Option<Both<u64>>,
    /// About how many partitions they will have in the largest group.
    pub partitions: Option<Both<u64>>,
    pub volumes: Vec<Forecast>,
    pub threads: Option<u64>,
    /// The memory limit of one statement.
    pub memory_bytes: Option<u64>,
    /// A long scan of the keys, or the comparison, is running.
    pub is_proving: bool,
    /// Nothing refuses the rebuild, and it waits to be resumed.
    pub is_suspended: bool,
    /// When the last round that caught up began, by the wall clock.
    pub caught_up_ms: Option<u64>,
    /// What has made the copy repeat proved rows, until it has caught up again.
    pub setback: Option<String>,
    /// How many setbacks this process has seen.
    pub setbacks: u64,
    pub last_setback: String,
    /// The writers, each with what it will notice.
    pub writers: Vec<String>,
    pub warnings: Vec<String>,
    /// The workload of `holdWriters`. The controller sets it, for the status.
    pub workload: Option<String>,
    /// In a union, each copy has a line with its rows.
    pub copies: Vec<String>,
    /// How a candidate that the rebuild has created differs from the target.
    pub changes: Vec<String>,
    pub has_dropped_candidate: bool,
    /// For each group, where the old table's mutations begin that a failed audit has found.
    pub late_mutations: Vec<String>,
    /// When a pass last found that another process had written the record since the pass before, by the wall clock.
    pub overwritten_ms: Option<u64>,
    /// The inserts of each user that a pause has refused. It is `None` until the query logs have been read after a pause.
    pub refused_inserts: Option<BTreeMap<String, u64>>,
    /// The finding with which this process has ended the rebuild. The record stores only its code, rule and message.
    pub failed_with: Option<Finding>,
}

impl View {
    /// Why a rebuild that has an ending has not succeeded. It has the remedy, the cause and the risks if this process has found it.
    pub fn failure(&self) -> Option<Finding> {
        let record = self.record.as_ref()?;
        let why = record.failure()?;
        Some(match &self.failed_with {
            Some(found) if record.ending == Some(Ending::failed(found)) => why.retelling(found),
            _ => why,
        })
    }

    pub(super) fn set_back(&mut self, cause: String) {
        self.setbacks += 1;
        self.setback = Some(cause.clone());
        self.last_setback = cause;
    }

    /// What the status says after a setback.
    pub fn copies_again(&self) -> Option<Finding> {
        let advice = "if that keeps coming, stop it until the switch";
        let message = format!("rows are copied again after {}; {advice}", self.setback.as_ref()?);
        Some(Rule::Y3.waits(ErrorCode::CandidateNotConverged, message))
    }

    /// Counts in what the open statements have done in this time. `running` has their rows on each server, by query id.
    pub fn add_running(&mut self, running: &BTreeMap<ServerUuid, BTreeMap<String, u64>>, elapsed: Duration) {
        let open =
            self.record.iter().flat_map(|record| &record.groups).filter_map(|group| group.open.as_ref());
        let written = open.filter_map(|open| running.get(&open.server)?.get(&open.query_id));
        let rows = written.sum::<u64>().min(self.rows_left);
        let bytes = scaled(self.bytes_left, rows, self.rows_left);
        (self.rows_copied, self.rows_left) = (self.rows_copied + rows, self.rows_left - rows);
        self.bytes_left -= bytes;
        let read = running.values().flat_map(BTreeMap::values).sum();
        self.progress.add_running(rows, read, elapsed.as_millis().try_into().unwrap_or(0));
    }
}
