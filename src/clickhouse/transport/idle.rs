//! Connections that a read has finished with, kept for the next read. Writes and DDL never get one (C-4).

use super::wire::Wire;
use clickhouse::Client;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A client that keeps its connection open, and the wire that watches it. It serves one read at a time.
pub(super) struct Line {
    pub(super) client: Client,
    pub(super) wire: Wire,
}

/// By endpoint label. There are at most as many lines as reads have run at once.
#[derive(Default)]
pub(super) struct Idle(Mutex<BTreeMap<String, Vec<Line>>>);

impl Idle {
    pub(super) fn take(&self, label: &str) -> Option<Line> {
        self.lock().get_mut(label)?.pop()
    }

    pub(super) fn keep(&self, label: &str, line: Line) {
        self.lock().entry(label.to_owned()).or_default().push(line);
    }

    /// Closes the endpoint's connections.
    pub(super) fn close(&self, label: &str) {
        self.lock().remove(label);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Vec<Line>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
