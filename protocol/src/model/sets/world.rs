//! Keeper, the fate of each table, and the judge. The judge looks at what was written, never at a decision.

use crate::driver::standing::View;
use crate::record::Ending;
use crate::types::canonical::Digest;
use crate::types::phase::Phase;
use std::collections::BTreeMap;

pub(super) const TABLES: usize = 3;

/// A set, or a single publication.
#[derive(Debug, Clone, Copy)]
pub(super) struct Job {
    pub(super) tables: &'static [usize],
    pub(super) guests: &'static [usize],
    pub(super) is_set: bool,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Config {
    pub(super) name: &'static str,
    pub(super) jobs: &'static [Job],
    /// For each worker: its job, and how many passes it makes.
    pub(super) workers: &'static [(usize, u8)],
    /// Crashes, failed last checks, lost and late writes, and stale reads, together.
    pub(super) faults: u8,
    /// A person may revert the first job.
    pub(super) verdict: bool,
    /// This table does not exist yet, so it completes without a cleanup.
    pub(super) new_table: usize,
}

/// One version of a record.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Row {
    pub(super) view: View,
    pub(super) job: usize,
    /// By job, as the record's history tells.
    pub(super) ended: [Option<Ending>; 3],
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Cas {
    pub(super) table: usize,
    pub(super) over: Option<u64>,
    pub(super) job: usize,
    pub(super) view: View,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Fate {
    Swapped,
    /// The old table is gone.
    Final,
    Reverted,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct World {
    /// Oldest first. Only the last is kept once no read can be stale any more.
    pub(super) rows: [Vec<Row>; TABLES],
    /// By job and table.
    pub(super) fates: BTreeMap<(usize, usize), Fate>,
    pub(super) reverted: bool,
    pub(super) violation: Option<&'static str>,
}

impl World {
    /// An earlier publication has left a record for table 0. The others have none.
    pub(super) fn new() -> Self {
        let view = View {
            version: 0,
            fence: Digest::of_bytes(&[]),
            phase: Phase::Completed,
            set: None,
            ruled: None,
        };
        let mut world = Self::default();
        world.rows[0].push(Row { view, job: usize::MAX, ended: [None; 3] });
        world
    }

    pub(super) fn row(&self, table: usize) -> Option<&Row> {
        self.rows[table].last()
    }

    pub(super) fn forget_history(&mut self) {
        self.rows.iter_mut().for_each(|rows| drop(rows.drain(..rows.len().saturating_sub(1))));
    }

    fn fates<'a>(&'a self, config: &Config, job: usize) -> impl Iterator<Item = Option<Fate>> + 'a {
        config.jobs[job].tables.iter().map(move |table| self.fates.get(&(job, *table)).copied())
    }

    pub(super) fn is_published(&self, config: &Config, job: usize) -> bool {
        self.fates(config, job).all(|fate| matches!(fate, Some(Fate::Swapped | Fate::Final)))
    }

    pub(super) fn is_unchanged(&self, config: &Config, job: usize) -> bool {
        self.fates(config, job).all(|fate| matches!(fate, None | Some(Fate::Reverted)))
    }

    pub(super) fn demand(&mut self, holds: bool, rule: &'static str) {
        self.violation = self.violation.or((!holds).then_some(rule));
    }

    /// Whether the write was applied. A statement takes effect with the write that permits it.
    pub(super) fn apply(&mut self, config: &Config, cas: &Cas) -> bool {
        let before = self.row(cas.table).cloned();
        if before.as_ref().map(|row| row.view.version) != cas.over {
            return false;
        }
        let (job, phase) = (cas.job, cas.view.phase);
        let was = before.as_ref().map(|row| row.view.phase);
        let is_reverted = self.reverted && job == 0;
        let mut ended = before.map(|row| row.ended).unwrap_or_default();
        let fate = match phase {
            _ if was == Some(phase) => None,
            Phase::Dispatching => {
                self.demand(!self.fates.contains_key(&(job, cas.table)), "a table was published twice");
                let Job { tables, guests, .. } = config.jobs[job];
                let holds = |table: &usize| {
                    self.row(*table).is_some_and(|r| r.job == job && !r.view.phase.is_final())
                };
                let all_held = tables.iter().chain(guests).all(holds);
                self.demand(
                    all_held || is_reverted,
                    "a statement was sent while a record of its set was not held",
                );
                Some(Fate::Swapped)
            }
            Phase::RetireDispatching | Phase::Completed => {
                self.demand(
                    self.is_published(config, job),
                    "an old table went before every table was published",
                );
                self.demand(!is_reverted, "a reverted set was cleaned up");
                Some(Fate::Final)
            }
            Phase::Abandoned => {
                self.demand(is_reverted, "a table was reverted without a verdict");
                Some(Fate::Reverted)
            }
            Phase::Released => {
                let is_torn = !self.is_published(config, job) && !self.is_unchanged(config, job);
                self.demand(
                    !is_torn || is_reverted,
                    "a record was released while its set was half published",
                );
                None
            }
            _ => None,
        };
        self.fates.extend(fate.map(|fate| ((job, cas.table), fate)));
        let is_guest = config.jobs[job].guests.contains(&cas.table);
        ended[job] = match phase {
            Phase::Completed => Some(Ending::Completed),
            Phase::Abandoned => Some(Ending::Abandoned),
            Phase::Released if is_reverted && !is_guest => Some(Ending::Abandoned),
            _ => ended[job],
        };
        self.rows[cas.table].push(Row { view: cas.view.clone(), job, ended });
        true
    }
}
