//! One pass over all tables: it lists their parts, and lets a copier settle what has changed.

use super::copier::{Copier, Mode, Settled};
use super::report::State;
use super::rules::object::Object;
use super::table::Table;
use super::{Import, Result, each, each_statement};
use crate::author::Error::Refused;
use futures::future::try_join_all;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

impl Import<'_> {
    /// Makes one pass that copies. A partition that is written to meanwhile is left for the next.
    pub(crate) async fn catch_up(&mut self) -> Result<()> {
        let begun = Instant::now();
        self.check_schema().await?;
        let copies = if self.finishes { Mode::Copy } else { Mode::CopyOnce };
        let passed = self.pass(|it| Some(if it.is_live() { Mode::Check } else { copies })).await;
        // A migration explains most errors better than they do themselves.
        self.check_schema().await?;
        let differing = passed?;
        self.last_round = begun.elapsed();
        self.tables
            .iter_mut()
            .filter(|it| !it.is_live())
            .for_each(|it| it.report.get_mut().state = State::Copied);
        match self.tables.iter().find(|it| it.is_live() && differing.contains(&it.name)).map(|it| &it.name) {
            Some(name) => Err(Refused(format!(
                "{name} had the source's rows at the start, but one of them has changed. Run the command again with --replace {name} or --skip {name}"
            ))),
            None => Ok(()),
        }
    }

    /// Adds the later slices to the working tables. Before the pause it leaves out busy partitions, whose first slice a later run can still prove.
    /// Tells whether all of them are known to be equal then.
    pub(super) async fn add_slices(&self) -> Result<bool> {
        let mut work = Vec::new();
        for table in &self.tables {
            for (copy, source) in table.sources() {
                let partitions = copy.partitions.borrow();
                let sliced = partitions
                    .iter()
                    .filter(|(_, it)| it.slices() > 1 && (self.shared.is_quiet || !it.is_busy));
                let ids = Vec::from_iter(sliced.map(|(id, _)| id.clone()));
                work.extend((!ids.is_empty()).then(|| (Copier::new(&self.shared, table, copy, source), ids)));
            }
        }
        if work.is_empty() {
            return Ok(true);
        }
        self.replicate().await?;
        Ok(each_statement(work, async |(copier, ids)| copier.add_slices(&ids).await)
            .await?
            .into_iter()
            .all(|it| it))
    }

    /// Reads the marks of all tables, and works on those that get a mode. Gives the ones among them that are not equal now.
    pub(super) async fn pass(&mut self, mode: impl Fn(&Table) -> Option<Mode>) -> Result<BTreeSet<String>> {
        let open = self.list_all().await?;
        let (shared, mut work) = (&self.shared, Vec::new());
        for (table, open) in self.tables.iter_mut().zip(open) {
            let sources = Vec::from_iter(table.copies.iter().map(|it| &it.listing.source));
            let report = table.report.get_mut();
            report.rows = sources.iter().map(|it| it.rows()).sum();
            report.partitions = BTreeSet::from_iter(sources.iter().flat_map(|it| it.ids())).len();
            work.extend(mode(table).map(|mode| (table, open, mode)));
        }
        shared.progress.begin(work.iter().map(|(table, open, _)| {
            (
                table.name.clone(),
                table.copies.iter().zip(open).map(|(copy, ids)| copy.unproved_rows(ids)).sum(),
            )
        }));
        let settled = each(work, async |(table, open, mode)| {
            let begun = Instant::now();
            let shards = table.copies.iter().zip(&open).filter(|(_, ids)| !ids.is_empty()).map(async |(copy, ids)| {
                match &copy.source {
                    Some(source) => Copier::new(shared, table, copy, source).settle(ids, mode).await,
                    None if table.is_live() => Ok(Settled::Different),
                    None => Err(Refused(format!(
                        "{0} has rows in a shard whose source no longer has it. Run `import {1}.{0} --cancel`, and then this command",
                        table.name, shared.destination.endpoint.database
                    ))),
                }
            });
            let settled = try_join_all(shards).await?.into_iter().max().unwrap_or(Settled::Equal);
            if settled == Settled::Incomplete {
                table.published_in_part =
                    Some(table.copies.iter().map(|it| it.listing.copies[0].clone()).collect());
            }
            let report = table.report.get_mut();
            if std::mem::take(&mut report.is_repeated) {
                report.seconds = begun.elapsed().as_secs_f64();
            }
            shared.progress.advance(&table.name, u64::MAX / 2);
            Result::Ok((settled != Settled::Equal).then(|| table.name.clone()))
        });
        Ok(settled.await?.into_iter().flatten().collect())
    }

    /// Lists the parts of all tables with two queries for each shard. Gives the open partitions of each copy of each table.
    async fn list_all(&mut self) -> Result<Vec<Vec<Vec<String>>>> {
        let shared = &self.shared;
        let each_shard = shared.source.shards.iter().enumerate().map(async |(at, shard)| {
            let all = self.tables.iter().flat_map(|table| table.copies.iter().map(move |copy| (table, copy)));
            let own = Vec::from_iter(all.filter(|(_, copy)| copy.shard == at));
            let sources = BTreeMap::<_, &Object>::from_iter(
                own.iter().flat_map(|(_, copy)| &copy.source).map(|it| (&it.name, it)),
            );
            let is_open =
                |name: &str| sources.get(&name.to_owned()).is_some_and(|it| shared.may_get_late_blocks(it));
            let copies =
                own.iter().flat_map(|(table, copy)| [&table.copy].into_iter().chain(copy.slice_tables()));
            futures::try_join!(
                shard.old.marks(sources.keys().copied(), None, is_open),
                shard.new.marks(copies, None, |_| false)
            )
        });
        let (mut marks, mut open) = (try_join_all(each_shard).await?, Vec::new());
        for table in &mut self.tables {
            let mut listings = Vec::new();
            for copy in &table.copies {
                let (old, new) = &mut marks[copy.shard];
                let source = match &copy.source {
                    Some(source) if source.is_log() => {
                        Some(Copier::new(shared, table, copy, source).source_marks(None).await?)
                    }
                    source => source.as_ref().and_then(|it| old.remove(&it.name)),
                };
                listings.push(copy.listing(source.unwrap_or_default(), &table.copy, new));
            }
            let rules = table.rules(shared);
            open.push(
                table
                    .copies
                    .iter_mut()
                    .zip(listings)
                    .map(|(copy, listing)| copy.open(listing, rules))
                    .collect(),
            );
        }
        Ok(open)
    }

    /// Fails if the source has another schema than in the survey. A queue or a view may vanish, because that is how it is stopped.
    pub(super) async fn check_schema(&self) -> Result<()> {
        let (objects, mut changed) = (self.shared.source.endpoint.objects().await?, BTreeSet::new());
        // A refresh gives its table another UUID, so that counts only for the tables that are copied.
        let is_like = |one: &Object, other: &Object| {
            one.create_table_query == other.create_table_query
                || one.without_settings() == other.without_settings()
        };
        for (at, shard) in self.shared.source.shards.iter().enumerate() {
            let [now, surveyed] = [&objects, &self.surveyed].map(|all| {
                BTreeMap::from_iter(all.on(shard.old.server().id).iter().map(|it| (&it.name, it)))
            });
            let new = now.values().filter(|it| {
                self.scope.includes(it) && !surveyed.get(&it.name).is_some_and(|was| is_like(was, it))
            });
            let gone = self.tables.iter().filter(|table| {
                let mut own = table.sources().filter(|(copy, _)| copy.shard == at);
                own.any(|(_, source)| {
                    !now.get(&source.name).is_some_and(|it| it.uuid == source.uuid && is_like(it, source))
                })
            });
            changed.extend(new.map(|it| it.name.as_str()).chain(gone.map(|it| it.name.as_str())));
        }
        if changed.is_empty() {
            return Ok(());
        }
        Err(Refused(format!(
            "the schema of the source has changed during the import, in {}. Run the command again, which keeps what it can of the copy",
            Vec::from_iter(changed).join(", ")
        )))
    }
}
