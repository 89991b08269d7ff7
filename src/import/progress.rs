//! How far the tables have come, for a display that runs beside the import.

use super::destination::Destination;
use serde::Deserialize;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

#[derive(Debug, Clone, Copy, Default)]
struct Rows {
    done: u64,
    all: u64,
    has_begun: bool,
}

#[derive(Default)]
pub(crate) struct Progress {
    /// It has the rows of the partitions that this pass has to work on.
    tables: RefCell<BTreeMap<String, Rows>>,
    begun: RefCell<Option<Instant>>,
}

/// The progress at one moment.
#[derive(Debug, Default)]
pub(crate) struct Standing {
    /// Each table that is being worked on has its percentage.
    pub running: Vec<(String, u64)>,
    pub tables_left: usize,
    /// It is none until a rate is known.
    pub time_left: Option<Duration>,
}

impl Progress {
    pub(super) fn begin(&self, tables: impl Iterator<Item = (String, u64)>) {
        self.tables.replace(tables.map(|(name, all)| (name, Rows { all, ..Rows::default() })).collect());
        self.begun.replace(Some(Instant::now()));
    }

    pub(super) fn advance(&self, table: &str, done: u64) {
        if let Some(rows) = self.tables.borrow_mut().get_mut(table) {
            (rows.done, rows.has_begun) = (rows.all.min(rows.done + done), true);
        }
    }

    /// A row that a running INSERT has read counts as two thirds done, because its comparison is still to come.
    pub(crate) async fn standing(&self, destination: &Destination) -> Standing {
        #[derive(Deserialize)]
        struct Running {
            table: String,
            read_rows: u64,
        }
        let select = format!(
            "SELECT Settings['log_comment'] AS table, read_rows FROM system.processes WHERE {}",
            destination.lock.of_own()
        );
        let running = destination
            .endpoint
            .all
            .ask::<Running>(&select)
            .await
            .unwrap_or_default()
            .into_values()
            .flatten();
        let mut tables = self.tables.borrow().clone();
        for Running { table, read_rows } in running {
            tables.entry(table).and_modify(|it| it.done = it.all.min(it.done + read_rows / 3 * 2));
        }
        let (done, all) = tables.values().fold((0, 0), |sum, it| (sum.0 + it.done, sum.1 + it.all));
        tables.retain(|_, it| it.done < it.all);
        let elapsed = self.begun.borrow().filter(|_| done > all / 100 && done < all).map(|it| it.elapsed());
        Standing {
            tables_left: tables.len(),
            running: tables
                .into_iter()
                .filter(|(_, it)| it.has_begun)
                .map(|(name, it)| (name, it.done * 100 / it.all))
                .collect(),
            time_left: elapsed.map(|it| it.mul_f64((all - done) as f64 / done as f64)),
        }
    }
}
