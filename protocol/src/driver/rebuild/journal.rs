//! Reads and writes a rebuild's record by CAS (C-2, C-3), and sends the statements that a write allows.

use super::port::{Order, QUERY_PREFIX, Statement, Statements};
use super::request::Request;
use super::stop::{Step, Stop};
use crate::authority::Mutation;
use crate::authority::local::LocalOutcome;
use crate::driver::cas;
use crate::driver::ports::ControlTable;
use crate::observation::rebuild::SnapshotRequest;
use crate::observation::unread::read_failures;
use crate::record::rebuild::{REBUILD_PREFIX, Rebuild, rebuild_key};
use crate::record::{RawRow, VersionedRow};
use crate::types::canonical::Digest;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{FenceToken, ServerUuid};
use crate::types::limits::{DISPATCH_PERMIT_MS_MAX, REBUILD_RECORD_BYTES_MAX};
use crate::types::rule::Rule;

/// One server's view of the control table. What it reads is never older than what was read or written there before.
pub(super) struct Journal<'a, P> {
    port: &'a P,
    server: ServerUuid,
    key: String,
    found: Option<VersionedRow>,
    /// When the last verified write began, by the monotonic clock.
    written_ms: Option<u64>,
}

impl<'a, P: Statements> Journal<'a, P> {
    /// On the first server that can read the record.
    pub(super) async fn open(port: &'a P, request: &Request) -> Step<Self> {
        let key = rebuild_key(request.root, &request.names);
        if let Some((server, found)) = port.read_on_first(&key).await {
            return Ok(Self { port, server, key, found, written_ms: None });
        }
        let snapshot = port.snapshot(&SnapshotRequest::hurried(&request.names, Vec::new())).await;
        for server in &snapshot.servers {
            if let Some((server, found)) = port.control().read_exact(&server.uuid, &key).await {
                return Ok(Self { port, server, key, found, written_ms: None });
            }
        }
        Err(read_failures(&snapshot.failures).unwrap_or_else(unreadable).into())
    }

    pub(super) fn server(&self) -> &ServerUuid {
        &self.server
    }

    pub(super) fn version(&self) -> Option<u64> {
        self.found.as_ref().map(|found| found.version)
    }

    pub(super) fn stored(&self) -> Result<Option<Rebuild>, Finding> {
        self.found.as_ref().map(|found| Rebuild::decode(&found.row)).transpose()
    }

    pub(super) async fn read(&self, key: &str) -> Result<Option<VersionedRow>, Finding> {
        Ok(self.port.control().read_exact(&self.server, key).await.ok_or_else(unreadable)?.1)
    }

    pub(super) async fn write(&mut self, record: &Rebuild) -> Step<()> {
        let payload = serde_json::to_string(record).unwrap_or_default();
        if payload.len() > REBUILD_RECORD_BYTES_MAX {
            let message = "the rebuild's Keeper record would be too large; the table has too many partitions or replicas";
            return Err(Rule::C9.blocks(ErrorCode::UnsupportedTopology, message).into());
        }
        self.written_ms = None;
        let begun_ms = self.port.now().boot_ms;
        self.found = Some(self.swap(&self.key, self.found.as_ref(), record.stage.into(), payload).await?);
        self.written_ms = Some(begun_ms);
        Ok(())
    }

    pub(super) async fn swap(
        &self,
        key: &str,
        over: Option<&VersionedRow>,
        phase: &str,
        payload: String,
    ) -> Step<VersionedRow> {
        let row = RawRow {
            target_key: key.to_owned(),
            operation_id: String::new(),
            // Two processes that write the same record must not both take it for their own.
            fence_token: FenceToken::draw(&self.port.random()).to_string(),
            phase: phase.to_owned(),
            dispatch_epoch: 0,
            payload_sha256: Digest::of_bytes(payload.as_bytes()).to_string(),
            payload,
        };
        Ok(cas::write_row(self.port.control(), &self.server, &Mutation::over(over, row)).await?)
    }

    /// Whether the last write allows statements for a while yet.
    pub(super) fn is_fresh(&self) -> bool {
        self.written_ms.is_some_and(|at| self.port.now().boot_ms < at + DISPATCH_PERMIT_MS_MAX / 2)
    }

    /// The order can be sent only after the record has been written.
    pub(super) fn order(&self, server: &ServerUuid, statement: Statement) -> Order {
        let query_id = format!("{QUERY_PREFIX}{}", FenceToken::draw(&self.port.random()));
        Order { server: server.clone(), query_id, statement, by_ms: 0 }
    }

    /// The statements may leave for as long as a permit lives (C-12).
    pub(super) async fn send(&self, orders: Vec<Order>) -> Step<Vec<LocalOutcome>> {
        let by_ms = self.written_ms.ok_or_else(cas::conflict)? + DISPATCH_PERMIT_MS_MAX;
        let outcomes =
            self.port.send(&Vec::from_iter(orders.into_iter().map(|it| Order { by_ms, ..it }))).await;
        if outcomes.contains(&LocalOutcome::OneShotViolation) { Err(Stop::Halt) } else { Ok(outcomes) }
    }

    /// The row that names the last rebuild that has paused tables, and that rebuild if it is another and still may. Two rebuilds can share
    /// a feeding table, so one must not lift the other's pause (Y-4).
    pub(super) async fn turn(&self) -> Result<(Option<VersionedRow>, Option<Rebuild>), Finding> {
        let turn = self.read(&turn_key()).await?;
        let other = match turn.as_ref().map(|it| &it.row.payload).filter(|key| **key != self.key) {
            Some(key) => self.read(key).await?.map(|found| Rebuild::decode(&found.row)).transpose()?,
            None => None,
        };
        Ok((turn, other.filter(|other| other.stage.may_pause())))
    }

    /// The own record says `Paused` by now, so whoever reads this write waits.
    pub(super) async fn take_turn(&self, over: Option<&VersionedRow>) -> Step<()> {
        self.swap(&turn_key(), over, "REBUILD_TURN", self.key.clone()).await.map(drop)
    }
}

/// The key of the row that names the last rebuild that has paused tables.
pub fn turn_key() -> String {
    format!("{REBUILD_PREFIX}turn")
}

fn unreadable() -> Finding {
    Rule::B5.waits(ErrorCode::AuthorityUnavailable, "the control table cannot be read; retrying")
}
