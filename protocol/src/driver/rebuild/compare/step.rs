//! What both ways of comparing share while they work on one snapshot.

use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::copy::{CopyState, Work};
use crate::driver::rebuild::failure::{Failure, hidden_rows};
use crate::driver::rebuild::port::{Effort, Statements};
use crate::driver::rebuild::run::Run;
use crate::driver::rebuild::stop::waits;
use crate::rebuild::changes::Partitions;
use crate::rebuild::comparison::criteria::first_compared_hour;
use crate::rebuild::method::Method;
use crate::record::rebuild::Stage;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::fmt;
use std::ops::Range;

/// It stands for all partitions, where a row of the candidate does not show its partition in the target.
pub(super) const WHOLE_TABLE: &str = "";

pub(super) struct Comparing<'a, 'r, P> {
    pub(super) run: &'a Run<'r, P>,
    pub(super) method: &'a Method,
    pub(super) copiers: &'a [Copier<'a>],
    pub(super) copy: &'a mut CopyState,
    /// The snapshot has every change before this time, by the slowest clock of the copiers.
    pub(super) as_of_ms: u64,
}

pub(super) enum Progress {
    Equal,
    Unfinished,
    /// The list is not empty.
    Different(Vec<Difference>),
}

/// How many rows of both tables the comparison has read, for the status.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Coverage {
    pub(super) read: u64,
    pub(super) rows: u64,
}

/// The tables of these linked groups differ in these partitions of the target.
#[derive(Debug, Clone)]
pub(super) struct Difference {
    pub(super) groups: Range<usize>,
    pub(super) partitions: Partitions,
    pub(super) what: &'static str,
}

impl<'a, 'r, P: Statements> Comparing<'a, 'r, P> {
    pub(super) fn new(
        run: &'a Run<'r, P>,
        method: &'a Method,
        copiers: &'a [Copier<'a>],
        copy: &'a mut CopyState,
    ) -> Self {
        let taken_ms = copiers.iter().map(|it| it.server.now_ms).min().unwrap_or(0);
        let as_of_ms = taken_ms.saturating_sub(run.now_ms() - copy.synced_ms);
        Self { run, method, copiers, copy, as_of_ms }
    }

    pub(super) fn is_paused(&self) -> bool {
        self.run.record.stage == Stage::Paused
    }

    pub(super) fn first_hour(&self) -> u64 {
        first_compared_hour(self.run.record.started_seconds, self.as_of_ms / 1_000)
    }

    /// Whether reading so much would hardly prolong a pause. What the pause has to copy anyway is also compared in it.
    pub(super) fn is_little(&self, bytes: u64) -> bool {
        self.copy.pace.estimate_ms(bytes.saturating_sub(4 * self.copy.tail_bytes))
            <= self.run.request.threshold(self.run.request.max_pause_ms / 10)
    }

    /// A query that skips rows by the index cannot count those of whole parts, which is how the others notice a row policy.
    pub(super) async fn check_policies(&self) -> Result<(), Finding> {
        let sources = self.method.each().map(|it| it.mapping.old.name.clone());
        let tables = Vec::from_iter(sources.chain([self.method.mapping.new.name.clone()]));
        self.run.port.filtered(&tables).await?.map_or(Ok(()), |table| Err(hidden_rows(&table)))
    }

    /// Ends a pause in which there is too much to read. The comparison then catches up before the next one.
    pub(super) fn check_time(&self, bytes: u64) -> Result<(), Finding> {
        if self.is_paused() && self.copy.pace.estimate_ms(bytes) > self.run.request.max_pause_ms {
            return Err(waits(Rule::Y15, "a new part is too large to be compared in the pause"));
        }
        Ok(())
    }

    /// The last few parts are read at full speed. Otherwise the comparison might never catch up with the merges.
    pub(super) fn throttle(&self, bytes: u64) -> Option<u64> {
        self.run.throttle().filter(|_| !self.is_little(bytes))
    }

    pub(super) fn effort(&self, bytes_per_second: Option<u64>) -> Effort {
        self.copy.pace.effort(Work::Comparison, bytes_per_second)
    }

    pub(super) fn failed(&mut self, group: usize, failure: Failure) -> Finding {
        self.copy.pace.failed(
            Work::Comparison,
            "the comparison of the two tables",
            self.copiers[group].server,
            failure,
        )
    }
}

impl Difference {
    pub(super) fn of_rows(groups: Range<usize>, partitions: Partitions) -> Self {
        Self { groups, partitions, what: "that the rows of the two tables differ" }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the comparison found {}", self.what)?;
        match (self.partitions.first().filter(|id| *id != WHOLE_TABLE), self.partitions.len()) {
            (None, _) => Ok(()),
            (Some(id), 1) => write!(f, " (partition {id})"),
            (Some(id), count) => write!(f, " (partition {id} and {} more)", count - 1),
        }
    }
}
