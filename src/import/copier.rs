//! Keeps one table's copy on one shard equal to its source. There is one way to copy and one to compare, for a partition and for a slice.

use super::Result;
use super::insert::{Insert, attach, condition};
use super::report::State;
use super::rules::marks::{Blocks, Change, Mark, Marks};
use super::rules::names;
use super::rules::object::Object;
use super::rules::slices::{Partition, Proof, Rules, Unit};
use super::rules::ttl;
use super::shards::{READS_AT_ONCE, Shard};
use super::table::{Listing, ShardCopy, Shared, Table};
use crate::author::Error::{Refused, Unavailable};
use crate::diff::{self, Comparison, Pair, Partitions, Selection};
use crate::loader::{Candidate, Route};
use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt};
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::key::elements;
use publication_protocol::sql::table::ttl::Ttl;
use serde::Deserialize;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::sync::OnceCell;

const SHOWN_ROWS: usize = 10;
/// A table's parts are listed for each batch of its partitions, so this bounds how often that happens.
const BATCHES_MAX: usize = 32;
/// A batch is tried again after each of these pauses, if a server is away or a connection fails.
const RETRY_SECONDS: [u64; 4] = [1, 2, 4, 8];
/// A merge of the source can spoil a slice, but each leaves fewer borders to merge across.
const TRIES_MAX: usize = 8;
/// A partition is compared whole if a slice has a row that expires within this time.
const EXPIRY_SECONDS: u64 = 3_600;

/// What a pass may do about a partition that is not known to be equal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Copy,
    /// The same, but it leaves a large and busy partition whose first slice this run has copied before.
    CopyOnce,
    /// It stops at the first partition that differs in any way.
    Check,
    /// The same for a table that was published from the source as it is now, so only merges can have changed it since.
    CheckPublished,
}

/// What a pass has found. The later ones weigh more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Settled {
    Equal,
    /// A live inner table only lacks partitions, which a later publication can still add.
    Incomplete,
    Different,
}

pub(super) struct Copier<'a> {
    shared: &'a Shared<'a>,
    table: &'a Table,
    copy: &'a ShardCopy,
    source: &'a Object,
    shard: &'a Shard,
    rules: Rules,
    sides: OnceCell<Partitions<'a>>,
}

/// The copy of one slice.
#[derive(Clone, Copy)]
struct Job<'a> {
    id: &'a String,
    unit: Unit,
    /// A slice of its partition has differed before.
    is_second: bool,
}

enum Verdict {
    Equal(Proof),
    /// A second copy has the report of `diff`.
    Different(Option<Box<diff::TableReport>>),
    /// The source has changed in the slice.
    Outdated,
}

impl<'a> Copier<'a> {
    pub(super) fn new(
        shared: &'a Shared<'a>,
        table: &'a Table,
        copy: &'a ShardCopy,
        source: &'a Object,
    ) -> Self {
        let (shard, rules) = (&shared.source.shards[copy.shard], table.rules(shared));
        Self { shared, table, copy, source, shard, rules, sides: OnceCell::new() }
    }

    pub(super) async fn settle(&self, open: &[String], mode: Mode) -> Result<Settled> {
        let batches = futures::stream::iter(open.chunks(open.len().div_ceil(BATCHES_MAX).max(1)));
        let mut each =
            batches.map(|ids| self.settle_patiently(ids, mode)).buffer_unordered(READS_AT_ONCE as usize);
        let mut all = Settled::Equal;
        while let Some(settled) = each.try_next().await? {
            all = all.max(settled);
            if all == Settled::Different && matches!(mode, Mode::Check | Mode::CheckPublished) {
                break;
            }
        }
        Ok(all)
    }

    async fn settle_patiently(&self, ids: &[String], mode: Mode) -> Result<Settled> {
        let (name, mut pauses) = (&self.table.name, RETRY_SECONDS.into_iter());
        let rows = self.copy.unproved_rows(ids);
        loop {
            match (self.settle_batch(ids, mode).await, pauses.next()) {
                (Err(Unavailable(why)), Some(seconds)) => {
                    (self.shared.patience.tell)(&format!("Trying {name} again in {seconds} s: {why}"));
                    tokio::time::sleep(Duration::from_secs(seconds)).await;
                }
                (ended, _) => {
                    self.shared.progress.advance(name, rows);
                    return ended;
                }
            }
        }
    }

    async fn settle_batch(&self, ids: &[String], mode: Mode) -> Result<Settled> {
        let (mut open, mut differed) = (Vec::from_iter(ids), BTreeSet::new());
        let all = open.clone();
        let mut listing = self.list(&all).await?;
        for _ in 0..TRIES_MAX {
            self.review(&open, &listing);
            listing = self.compare_doubts(&open, &all, listing, mode).await?;
            if matches!(mode, Mode::Check | Mode::CheckPublished) {
                break;
            }
            let jobs = Vec::from_iter(open.iter().flat_map(|id| {
                let is_second = differed.contains(id);
                self.cut(id, &listing, mode).into_iter().map(move |unit| Job { id, unit, is_second })
            }));
            let (now, differing) = self.copy_slices(&jobs, &all, &listing).await?;
            self.review(&open, &now);
            open.retain(|id| {
                let source = now.source.of(id);
                let change = self.change(&listing.source.of(id), &source, Blocks::ALL);
                self.with(id, |it| {
                    it.is_busy |= change == Change::Written;
                    let is_spoilt = change == Change::None || (change == Change::Unclear && it.slices() > 0);
                    differing.contains(id) || (is_spoilt && !it.is_covered(&source))
                })
            });
            differed.extend(differing);
            listing = now;
            if open.is_empty() {
                break;
            }
        }
        let may_lack_partitions = self.table.is_inner() && self.table.is_live();
        let each = ids.iter().map(|id| match self.with(id, |it| it.is_equal(&listing.source.of(id))) {
            true => Settled::Equal,
            false if may_lack_partitions && listing.copies[0].of(id).rows() == 0 => Settled::Incomplete,
            false => Settled::Different,
        });
        Ok(each.max().unwrap_or(Settled::Equal))
    }

    /// Compares what may be equal although the marks do not show it. Gives a listing of the batch from after that.
    async fn compare_doubts(
        &self,
        ids: &[&String],
        batch: &[&String],
        before: Listing,
        mode: Mode,
    ) -> Result<Listing> {
        let (mut proofs, mut has_borders) = (Vec::new(), false);
        for id in ids {
            let sides = before.of(id);
            // A partition whose rows have all expired may be gone on one side, so a check looks at it too.
            if matches!(mode, Mode::Copy | Mode::CopyOnce)
                && self.with(id, |it| it.slices()) == 0
                && sides.copy(0).rows() == 0
            {
                continue;
            }
            let doubts = self.with(id, |it| it.doubts(&sides, self.rules));
            for choices in doubts.chunk_by(|a, b| a.index == b.index) {
                has_borders |= choices[0].blocks != Blocks::ALL;
                let Some(unit) = self.first_equal(id, choices, &sides.source, mode).await? else { break };
                proofs.push((id, Proof { unit, copy: sides.copy(unit.index), expires_seconds: None }));
            }
        }
        let now = if has_borders { self.list(batch).await? } else { before.clone() };
        for (id, proof) in proofs {
            self.with(id, |it| it.prove(proof, &before.source.of(id), &now.source.of(id), self.rules));
        }
        ids.iter().for_each(|id| self.with(id, Partition::drop_doubts));
        self.review(ids, &now);
        Ok(now)
    }

    /// The source may have changed in what cannot be told, so being alike is not enough for a copy of unknown age.
    async fn first_equal(
        &self,
        id: &str,
        choices: &[Unit],
        source: &Mark,
        mode: Mode,
    ) -> Result<Option<Unit>> {
        for unit in choices {
            let _turn = self.shard.turn().await;
            let left_out = match (self.compare(id, *unit, source).await?, mode) {
                (Comparison::Equal, _) => return Ok(Some(*unit)),
                (Comparison::EqualExcept { columns }, Mode::CheckPublished) => Some(columns),
                (Comparison::Different, Mode::CheckPublished) => self.explain(id, *unit, 0).await?.ok(),
                _ => None,
            };
            if let Some(columns) = left_out {
                self.note_inexact(columns);
                return Ok(Some(*unit));
            }
        }
        Ok(None)
    }

    fn cut(&self, id: &str, listing: &Listing, mode: Mode) -> Vec<Unit> {
        let source = listing.source.of(id);
        self.with(id, |it| {
            let was_copied = it.slices() == 0 && it.is_busy && it.copy_time.is_some();
            let is_left = mode == Mode::CopyOnce && was_copied && !it.is_small(&source, self.rules);
            if is_left || it.has_doubts() || it.is_covered(&source) {
                Vec::new()
            } else {
                it.cut(&source, self.rules)
            }
        })
    }

    /// Gives a listing from after the comparisons, and the partitions that differ for the first time although the source did not change.
    async fn copy_slices<'j>(
        &self,
        jobs: &[Job<'j>],
        batch: &[&String],
        before: &Listing,
    ) -> Result<(Listing, BTreeSet<&'j String>)> {
        if jobs.is_empty() {
            return Ok((before.clone(), BTreeSet::new()));
        }
        let begun = Instant::now();
        let copied = jobs.iter().filter(|it| !it.is_second && before.source.of(it.id).rows() > 0);
        self.table.report.borrow_mut().copied_partitions += BTreeSet::from_iter(copied.map(|it| it.id)).len();
        // An INSERT that is given up would go on, so all of them end before an error counts.
        let inserted = futures::future::join_all(jobs.iter().map(|job| self.insert(job, before))).await;
        inserted.into_iter().collect::<Result<()>>()?;
        let after = self.list(batch).await?;
        let verdicts = try_join_all(jobs.iter().map(|job| self.verify(job, before, &after))).await?;
        let is_final = jobs.iter().all(|it| it.unit.blocks == Blocks::ALL)
            && !verdicts.iter().any(|it| matches!(it, Verdict::Different(_)));
        let now = if is_final { after } else { self.list(batch).await? };
        let mut differing = BTreeSet::new();
        for (&Job { id, unit, is_second }, verdict) in jobs.iter().zip(verdicts) {
            let (old, new) = (before.source.of(id), now.source.of(id));
            if unit.index == 0 {
                self.with(id, |it| it.copy_time = Some(begun.elapsed()));
            }
            match verdict {
                Verdict::Equal(proof) => self.with(id, |it| it.prove(proof, &old, &new, self.rules)),
                Verdict::Different(report) if self.change(&old, &new, unit.blocks) == Change::None => {
                    if is_second {
                        self.table.report.borrow_mut().difference = report.map(|it| *it);
                        return Err(Refused(self.differs_twice(id)));
                    }
                    differing.insert(id);
                }
                Verdict::Different(_) | Verdict::Outdated => {}
            }
        }
        let mut report = self.table.report.borrow_mut();
        if report.state == State::Copied || jobs.iter().any(|it| before.copies[0].of(it.id).rows() > 0) {
            report.is_repeated = true;
        }
        Ok((now, differing))
    }

    async fn insert(&self, job: &Job<'_>, before: &Listing) -> Result<()> {
        let Job { id, unit: Unit { index, blocks }, is_second } = *job;
        let (into, source) = (self.slice_table(index).await?, before.source.of(id).within(blocks));
        let insert = Insert {
            from: &self.source.name,
            into,
            id,
            blocks,
            replaces: is_second || before.copies[index].of(id).rows() > 0,
            is_sorted: is_second && self.may_swap_rows(&source),
        };
        let _turn = self.shard.turn().await;
        let inserted = insert.run(self.shared, self.shard, self.table).await;
        inserted.map_err(|error| {
            error.within(&format!("cannot copy the partition {id} of {}", self.table.name))
        })?;
        let mut report = self.table.report.borrow_mut();
        report.copied_rows += source.rows();
        report.copied_rows_in_pause += if self.shared.is_quiet { source.rows() } else { 0 };
        Ok(())
    }

    async fn verify(&self, job: &Job<'_>, before: &Listing, after: &Listing) -> Result<Verdict> {
        let (Job { id, unit, is_second }, source) = (*job, before.source.of(job.id));
        if self.change(&source, &after.source.of(id), unit.blocks) == Change::Written {
            return Ok(Verdict::Outdated);
        }
        let _turn = self.shard.turn().await;
        let may_have_swapped = !is_second && self.may_swap_rows(&source.within(unit.blocks));
        match self.compare(id, unit, &source).await? {
            Comparison::Equal => {}
            Comparison::EqualExcept { columns } if columns.is_empty() || !may_have_swapped => {
                self.note_inexact(columns);
            }
            _ if !is_second => return Ok(Verdict::Different(None)),
            _ => match self.explain(id, unit, if self.shared.with_values { SHOWN_ROWS } else { 0 }).await? {
                Ok(columns) => self.note_inexact(columns),
                Err(report) => return Ok(Verdict::Different(Some(Box::new(report)))),
            },
        }
        let expires_seconds = self.first_deadline(id, unit).await?;
        Ok(Verdict::Equal(Proof { unit, copy: after.copies[unit.index].of(id), expires_seconds }))
    }

    /// A slice table merges by itself. If it drops an expired row, a row of an earlier slice that this one replaced is back.
    async fn first_deadline(&self, id: &str, unit: Unit) -> Result<Option<i64>> {
        #[derive(Deserialize)]
        struct Deadline {
            #[serde(rename = "__our_seconds")]
            seconds: i64,
        }
        let ttls = Ttl::all_in(&self.source.create_table_query).into_iter().filter(|it| it.column.is_none());
        let deadlines = Vec::from_iter(ttls.map(|it| ttl::first_deadline(&it))).join(", ");
        if unit.index == 0 || self.rules.keeps_rows || deadlines.is_empty() {
            return Ok(None);
        }
        let old = &self.shard.old;
        let (table, parts) = (old.qualified(&self.source.name), condition(id, unit.blocks));
        let select = format!("SELECT arrayMin([{deadlines}]) AS __our_seconds FROM {table} WHERE {parts}");
        Ok(old.read::<Deadline>(&select, &old.own.settings).await?.pop().map(|it| it.seconds))
    }

    /// Gives the time by which a slice must have no expired row, in seconds.
    pub(super) fn expiry_horizon(shard: &Shard) -> i64 {
        (shard.new.site.now_seconds() + shard.new.site.age().as_secs() + EXPIRY_SECONDS).cast_signed()
    }

    /// Adds the later slices of these partitions to the working table. Every new replica must have fetched them.
    /// Tells whether each is known to be equal then. The others are compared whole in the next pass.
    pub(super) async fn add_slices(&self, ids: &[String]) -> Result<bool> {
        let batch = Vec::from_iter(ids);
        let (before, new, working) = (self.list(&batch).await?, &self.shard.new, &self.table.copy);
        self.review(&Vec::from_iter(ids), &before);
        let sliced = ids.iter().filter(|id| self.with(id, |it| it.slices()) > 1);
        let added = super::each(sliced, async |id| {
            let partition = self.with(id, Partition::forget);
            let tables = Vec::from_iter(self.copy.slice_tables().take(partition.slices() - 1));
            let attached = attach(self.shard, working, id, &tables).await;
            attached
                .map_err(|error| error.within(&format!("cannot add the last rows of {}", self.table.name)))?;
            Result::Ok((id, partition))
        });
        let added = added.await?;
        // A Replicated database with shards lets any replica run the statement.
        if self.shared.destination.servers.in_replicated_database {
            new.fetched(&new.own, [working], self.shared.patience)
                .await?
                .map_or(Ok(()), |why| Err(Unavailable(why)))?;
        }
        let (after, mut are_known) = (self.list(&batch).await?, true);
        for (id, partition) in added {
            let gained = new.attached_after(working, id, before.copies[0].of(id).last_block()).await?;
            let is_intact = !partition.may_lose_a_row(Self::expiry_horizon(self.shard));
            match partition.joined(&before.of(id), &after.of(id), &gained).filter(|_| is_intact) {
                Some(joined) => self.with(id, |it| *it = joined),
                None => are_known = false,
            }
        }
        Ok(are_known)
    }

    async fn slice_table(&self, index: usize) -> Result<&'a str> {
        let Table { name, copy, target, .. } = self.table;
        let (Some(target), Some(definition), 1..) = (target, self.table.slice_definition(), index) else {
            return Ok(copy);
        };
        let create = async || {
            let slice = names::slice(name, self.shard.number, index);
            let table =
                Candidate::new(self.shared.destination.endpoint.session(), target, &Route::Local, &slice);
            if table.create_as(&definition, true).await.is_err() {
                // An earlier try may have created it on some servers.
                table.drop_table(&slice).await?;
                table.create_as(&definition, true).await?;
            }
            Ok(slice)
        };
        self.copy.slice_tables[index].get_or_try_init(create).await.map(String::as_str)
    }

    async fn sides(&self, index: usize) -> Result<Partitions<'a>> {
        let Shard { old, new, .. } = self.shard;
        let open = async || {
            let names = Pair { left: old.name(&self.source.name), right: new.name(&self.table.copy) };
            Partitions::open(Pair { left: &old.site, right: &new.site }, names.each()).await
        };
        Ok(self.sides.get_or_try_init(open).await?.with_copy(self.slice_table(index).await?))
    }

    async fn compare(&self, id: &str, unit: Unit, source: &Mark) -> Result<Comparison> {
        self.table.report.borrow_mut().compared_partitions += 1;
        self.shared.read_bytes.update(|bytes| bytes + source.within(unit.blocks).bytes());
        self.sides(unit.index).await?.compare(&selection(id, unit)).await
    }

    async fn explain(
        &self,
        id: &str,
        unit: Unit,
        shown_rows: usize,
    ) -> Result<std::result::Result<Vec<String>, diff::TableReport>> {
        self.sides(unit.index).await?.explain(&selection(id, unit), shown_rows).await
    }

    fn note_inexact(&self, columns: Vec<String>) {
        let mut report = self.table.report.borrow_mut();
        report.not_compared.extend(columns);
        report.is_rounded = true;
    }

    fn may_swap_rows(&self, source: &Mark) -> bool {
        !self.rules.keeps_rows && elements(&self.source.sorting_key).len() > 1 && source.has_several_parts()
    }

    fn change(&self, before: &Mark, now: &Mark, blocks: Blocks) -> Change {
        if !now.has_border_after(blocks.after) {
            return Change::Written;
        }
        now.within(blocks).change_since(&before.within(blocks), self.rules.keeps_rows)
    }

    fn with<T>(&self, id: &str, work: impl FnOnce(&mut Partition) -> T) -> T {
        work(self.copy.partitions.borrow_mut().entry(id.to_owned()).or_default())
    }

    fn review(&self, ids: &[&String], listing: &Listing) {
        ids.iter().for_each(|id| self.with(id, |it| it.review(&listing.of(id), self.rules)));
    }

    /// Reads the source's marks, which for a Log table come from its rows.
    pub(super) async fn source_marks(&self, partitions: Option<&[&String]>) -> Result<Marks> {
        let (old, name) = (&self.shard.old, &self.source.name);
        match self.source.is_log() {
            true => old.marks_by_rows(name, &self.table.columns).await,
            false => old.marks_of(name, partitions, self.shared.may_get_late_blocks(self.source)).await,
        }
    }

    /// A table may have many more parts than these partitions have, so the others are left out.
    async fn list(&self, ids: &[&String]) -> Result<Listing> {
        let tables = [&self.table.copy].into_iter().chain(self.copy.slice_tables());
        let (source, mut new) = futures::try_join!(
            self.source_marks(Some(ids)),
            self.shard.new.marks(tables, Some(ids), |_| false)
        )?;
        Ok(self.copy.listing(source, &self.table.copy, &mut new))
    }

    fn differs_twice(&self, id: &str) -> String {
        let name = &self.table.name;
        let place = match self.shared.source.shards.len() {
            1 => String::new(),
            _ => format!(" in shard {}", self.shard.number),
        };
        format!(
            "the partition {id} of {name}{place} differs from the source after two copies, although the source did not change. \
             If its rows depend on merges, run OPTIMIZE TABLE {} PARTITION ID {} FINAL on the source and try again. Otherwise pass --skip {name}",
            identifier(name),
            literal(id)
        )
    }
}

fn selection(id: &str, unit: Unit) -> Selection<'_> {
    Selection { partition_id: id, left_parts: unit.blocks.condition() }
}
