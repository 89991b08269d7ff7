//! What all steps of one pass share.

use super::journal::Journal;
use super::port::Statements;
use super::request::Request;
use super::stop::Step;
use super::view::View;
use crate::observation::rebuild::TableSnapshot;
use crate::rebuild::changes::bulk;
use crate::rebuild::chunks::sources;
use crate::record::rebuild::{Rebuild, Stage};

/// A pass that has the record.
pub(super) struct Run<'a, P> {
    pub(super) port: &'a P,
    pub(super) request: &'a Request,
    pub(super) journal: Journal<'a, P>,
    /// Steps change it here, and [`Self::save`] writes it to Keeper.
    pub(super) record: Rebuild,
    pub(super) view: &'a mut View,
    /// The version of the record that this process has last read or written.
    pub(super) version: &'a mut Option<u64>,
    /// An ALTER without an answer may still arrive until this time, by the monotonic clock.
    pub(super) late_until_ms: &'a mut u64,
}

impl<P: Statements> Run<'_, P> {
    pub(super) async fn save(&mut self) -> Step<()> {
        bulk::make_room(&mut self.record);
        self.journal.write(&self.record).await?;
        *self.version = self.journal.version();
        self.view.record = Some(self.record.clone());
        self.announce();
        Ok(())
    }

    pub(super) fn is_unsaved(&self) -> bool {
        self.view.record.as_ref() != Some(&self.record)
    }

    /// Lets the controller show the progress while the pass runs.
    pub(super) fn announce(&mut self) {
        self.view.rows_copied =
            self.record.groups.iter().flat_map(|it| it.copied.values()).map(|it| it.rows).sum();
        self.port.announce(self.view);
    }

    /// Reads both tables, and the views and sources of a backfill, on every server.
    pub(super) async fn snapshot(&self) -> TableSnapshot {
        self.port.snapshot(&sources::request(&self.record.names, self.record.flow.origin.routes())).await
    }

    /// The limit in bytes per second. It does not apply while inserts are paused.
    pub(super) fn throttle(&self) -> Option<u64> {
        self.request.bytes_per_second.filter(|_| self.record.stage != Stage::Paused)
    }

    /// Reads the monotonic clock.
    pub(super) fn now_ms(&self) -> u64 {
        self.port.now().boot_ms
    }
}
