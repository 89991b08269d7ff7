//! Compares tables whose rows add up over their parts. No row is selected by its block, so a partition is judged only while all
//! its rows are copied. For one that gets inserts, that is in the pause.

use super::part_sums::{Batch, PartSums};
use super::step::{Comparing, Coverage, Difference, Progress, WHOLE_TABLE};
use crate::driver::rebuild::copier::Copier;
use crate::driver::rebuild::copy::{Work, comparison_limit};
use crate::driver::rebuild::failure::hidden_rows;
use crate::driver::rebuild::port::{Rows, Statements};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::stop::Step;
use crate::observation::rebuild::{Both, Table};
use crate::rebuild::changes::Partitions;
use crate::rebuild::chunks::chunk::uncopied;
use crate::rebuild::method::Method;
use crate::record::rebuild::{Compared, Sum};
use futures_util::future::join_all;
use std::collections::BTreeMap;
use std::ops::Range;

/// The sums of each group of the record.
#[derive(Debug, Clone, Default)]
pub(in crate::driver::rebuild) struct Totals(BTreeMap<usize, GroupSums>);

#[derive(Debug, Clone, Default)]
struct GroupSums {
    /// This is the target alone, or the source of each view.
    sources: BTreeMap<usize, PartSums>,
    candidate: PartSums,
}

impl Totals {
    pub(super) async fn compare(
        &mut self,
        step: &mut Comparing<'_, '_, impl Statements + Rows>,
    ) -> Step<Progress> {
        if !step.method.adds_up() && !step.method.runs_views() {
            return Ok(Progress::Equal);
        }
        if self.read(step).await? == Batch::More {
            return Ok(Progress::Unfinished);
        }
        let mut found = Vec::new();
        for groups in step.run.record.all_linked() {
            let judged = if step.method.adds_up() {
                self.between_tables(step, groups)
            } else {
                self.with_ledger(step, groups)
            };
            match judged {
                Some(differences) => found.extend(differences),
                None if step.is_paused() => return Ok(Progress::Unfinished),
                // A busy table may always have a part that was merged just now.
                None => {}
            }
        }
        Ok(if found.is_empty() { Progress::Equal } else { Progress::Different(found) })
    }

    /// Reads some more of each table that has unread parts.
    async fn read(&mut self, step: &mut Comparing<'_, '_, impl Statements + Rows>) -> Step<Batch> {
        let (run, copiers) = (step.run, step.copiers);
        (0..copiers.len()).for_each(|at| _ = self.0.entry(at).or_default());
        let limit = comparison_limit(run.request, run.request.max_chunk_rows.filter(|_| !step.is_paused()));
        let mut reads = Vec::new();
        for ((&at, group), copier) in self.0.iter_mut().zip(copiers) {
            let mut tables = sources(step.method, copier);
            (0..tables.len()).for_each(|view| _ = group.sources.entry(view).or_default());
            let of_candidate = step.method.feeds().next().map_or(step.method, |(view, _)| view);
            tables.extend(copier.owns_candidate.then_some((of_candidate, copier.tables.new)));
            let mut all =
                Vec::from_iter(group.sources.values_mut().chain([&mut group.candidate]).zip(tables));
            all.retain(|(sums, (_, table))| sums.sums(&table.parts).is_none());
            for (sums, (method, table)) in &mut all {
                sums.follow(run.port, copier.server, table).await?;
                if table.name == method.mapping.old.name {
                    sums.take_in(
                        step.copy
                            .shortcuts
                            .read
                            .remove(&(at, method.prefix().to_owned()))
                            .unwrap_or_default(),
                    );
                }
            }
            let bytes = all.iter().map(|(sums, (_, table))| sums.unread_bytes(&table.parts)).sum();
            step.check_time(bytes)?;
            let shared = step.throttle(bytes).map(|rate| rate.div_ceil(all.len().max(1) as u64));
            let effort = step.effort(shared);
            reads.extend(all.into_iter().map(|(sums, (method, table))| async move {
                let reader = Reader { port: run.port, method, server: copier.server };
                (at, table, sums.read(&reader, table, run.record.started_seconds, limit, effort).await)
            }));
        }
        if run.record.is_filtered && !reads.is_empty() {
            step.check_policies().await?;
        }
        let mut all = Batch::Last;
        for (at, table, read) in join_all(reads).await {
            match read.map_err(|failure| step.failed(at, failure))? {
                Batch::Hidden => return Err(hidden_rows(&table.name).into()),
                Batch::More => all = Batch::More,
                Batch::Last => {}
            }
            step.copy.pace.succeeded(Work::Comparison);
        }
        Ok(all)
    }

    /// Gives `None` unless every part is read.
    fn between_tables(
        &self,
        step: &Comparing<'_, '_, impl Statements>,
        groups: Range<usize>,
    ) -> Option<Vec<Difference>> {
        let mut totals: BTreeMap<&str, Both<Sum>> = BTreeMap::new();
        let mut behind = Partitions::new();
        for at in groups.clone() {
            let (own, Both { old, new }) = (self.0.get(&at)?, step.copiers[at].parts());
            for it in own.sources.get(&0)?.sums(old)?.into_iter().filter(|it| it.hour >= step.first_hour()) {
                let total = totals.entry(&it.partition).or_default();
                total.old = total.old.plus(it.sum);
            }
            for it in own.candidate.sums(new)?.into_iter().filter(|it| it.hour >= step.first_hour()) {
                let total = totals.entry(&it.partition).or_default();
                total.new = total.new.plus(it.sum);
            }
            behind.extend(uncopied(&step.run.record.groups[at], old).into_keys().map(str::to_owned));
        }
        let is_copied = |id: &str| if id == WHOLE_TABLE { behind.is_empty() } else { !behind.contains(id) };
        totals.retain(|id, total| !total.old.agrees(total.new, step.method.is_plain()) && is_copied(id));
        let partitions = Partitions::from_iter(totals.into_keys().map(str::to_owned));
        Some(Vec::from_iter((!partitions.is_empty()).then(|| Difference::of_rows(groups, partitions))))
    }

    /// Gives `None` unless every part is read.
    fn with_ledger(
        &self,
        step: &Comparing<'_, '_, impl Statements>,
        groups: Range<usize>,
    ) -> Option<Vec<Difference>> {
        let (first_hour, kept) = (step.first_hour(), &step.run.record.flow.origin.views()?.kept);
        // These are the hashes of the tables, less those of the ledgers.
        let (mut results, mut fed) = (0_u64, 0_u64);
        let is_copied = groups
            .clone()
            .all(|at| uncopied(&step.run.record.groups[at], &step.copiers[at].source).is_empty());
        for at in groups.clone() {
            let ledger = step.run.record.groups[at].ledger.clone().unwrap_or_default();
            let mut stored = self.0.get(&at)?.candidate.sums(step.copiers[at].parts().new)?;
            stored.retain(|it| it.hour >= first_hour && !kept.contains(&it.partition));
            results = stored.iter().fold(results, |all, it| all.wrapping_add(it.sum.hash));
            results = results.wrapping_sub(ledger.results.since(first_hour));
            if is_copied {
                fed = fed.wrapping_add(self.of_sources(step, at, first_hour)?.hash);
                fed = fed.wrapping_sub(ledger.fed.since(first_hour));
            }
        }
        let what = if results != 0 {
            "that the candidate differs from the output of the views"
        } else if fed != 0 {
            "that the sources differ from the input of the views"
        } else {
            return Some(Vec::new());
        };
        Some(vec![Difference { groups, partitions: [WHOLE_TABLE.to_owned()].into(), what }])
    }

    fn of_sources<P>(&self, step: &Comparing<'_, '_, P>, group: usize, first_hour: u64) -> Option<Sum> {
        let mut each = self.0.get(&group)?.sources.values().zip(sources(step.method, &step.copiers[group]));
        each.try_fold(Sum::default(), |all, (sums, (_, table))| {
            Some(all.plus(sums.total(&table.parts, first_hour)?))
        })
    }

    pub(super) fn coverage(&self) -> Coverage {
        let tables = self.0.values().flat_map(|it| it.sources.values().chain([&it.candidate]));
        let parts = tables.flat_map(PartSums::each);
        Coverage { read: parts.clone().map(|it| it.offset).sum(), rows: parts.map(|it| it.part.rows).sum() }
    }

    /// The sum that the audit compares. A dictionary may have changed by then.
    pub(super) fn of_target(&self, step: &Comparing<'_, '_, impl Statements>, group: usize) -> Option<Sum> {
        self.of_sources(step, group, step.first_hour())
            .filter(|_| step.method.adds_up() && step.method.dictionaries.is_empty())
    }

    /// The audit reads only the parts of the old table that are not among these.
    pub(in crate::driver::rebuild) fn parts_of_target(&mut self, group: usize) -> &mut PartSums {
        self.0.entry(group).or_default().sources.entry(0).or_default()
    }

    pub(super) fn count(&self, step: &Comparing<'_, '_, impl Statements>, compared: &mut Compared) {
        for &at in self.0.keys() {
            let rows = |first_hour: u64| self.of_sources(step, at, first_hour).unwrap_or_default().rows;
            compared.rows += rows(step.first_hour());
            let expiring = rows(0) - rows(step.first_hour());
            compared.rows_left_out += expiring;
            compared.rows_expiring += expiring;
            let uncompared = step.method.each().filter(|it| it.has_uncompared_source());
            let tables = uncompared.filter_map(|it| step.copiers[at].server.named(&it.mapping.old.name));
            compared.rows_left_out += tables.map(|it| it.parts.rows()).sum::<u64>();
        }
    }
}

/// The tables whose rows are added up beside the candidate's, each with the method that copies them.
fn sources<'a>(method: &'a Method, copier: &Copier<'a>) -> Vec<(&'a Method, &'a Table)> {
    let summed =
        method.each().filter(|it| it.adds_up() || (!it.reads_the_target() && !it.has_uncompared_source()));
    summed.filter_map(|it| Some((it, copier.server.named(&it.mapping.old.name)?))).collect()
}
