//! Copies the rows into the candidate (the new table) in rounds, with one INSERT for each shard at a time. Start reading at
//! [`CopyState::round`], which lists the steps of a round (Y-2, Y-3, Y-5, Y-11).

mod choice;
mod cleanup;
mod doubts;
mod estimate;
mod history;
mod keys;
mod merges;
mod moves;
mod new_rollup;
mod numbering;
mod old_views;
mod order;
mod pace;
mod policies;
mod room;
mod round;
mod search;
mod setback;
mod shortcuts;
mod transfer;

use super::copier::Copier;
use super::dictionaries::{Dictionaries, check_agreement};
use super::pair::Pair;
use super::port::{Process, RebuildPorts, Rows, Statements, Tables};
use super::run::Run;
use super::stop::Step;
use super::stop::waits;
use crate::driver::rebuild::settings;
use crate::observation::parts::Ends;
use crate::observation::rebuild::TableSnapshot;
use crate::rebuild::changes::bulk;
use crate::rebuild::changes::void_all;
use crate::rebuild::chunks::chunk::{Size, border_below};
use crate::rebuild::chunks::tails;
use crate::rebuild::chunks::tails::Tails;
use crate::rebuild::method::Method;
use crate::rebuild::method::input::Input;
use crate::record::rebuild::{Group, Stage};
use crate::sql::marks::Mark;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use choice::{confirmed_chunks, next_chunks};
use cleanup::Cleaner;
pub(super) use cleanup::{give_up_merged_tails, is_comparable};
use estimate::{measure_the_comparison, show_progress};
use history::Comparison;
use keys::Scanner;
pub(super) use keys::follow_accepted_risks;
use merges::Merges;
use moves::Mover;
use numbering::Numbering;
use order::Waiting;
use pace::Pace;
pub(super) use pace::{Work, comparison_limit};
use room::Room;
use round::{Round, fetch_committed, wait_for_unanswered, without_mutations};
pub(super) use setback::correct;
pub(super) use shortcuts::ReadRows;
use shortcuts::Shortcuts;

/// What the copy keeps in memory between rounds. A restart may lose it, because the record in Keeper
/// says which rows are verified.
#[derive(Debug, Clone, Default)]
pub(super) struct CopyState {
    pub(super) cleaner: Cleaner,
    pub(super) pace: Pace,
    pub(super) history: Comparison,
    pub(super) scanner: Scanner,
    pub(super) room: Room,
    pub(super) shortcuts: Shortcuts,
    dictionaries: Dictionaries,
    mover: Mover,
    merges: Merges,
    numbering: Numbering,
    /// For each replica group, this tracks which partitions get inserts, so that their newest parts can be copied last.
    tails: Vec<Tails>,
    /// How many bytes are left to copy while inserts are paused, in the replica group that has the most.
    pub(super) tail_bytes: u64,
    /// When the last round began to sync the replicas that copy, by the monotonic clock. They have every change from before then.
    pub(super) synced_ms: u64,
}

/// How a round has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RoundEnd {
    /// There is more to do, so the next round should start at once.
    Behind,
    /// All rows that existed at the start of the round are copied and verified,
    /// except the newest parts that are left for the pause.
    CaughtUp,
}

impl CopyState {
    /// Runs one round, which copies and verifies one chunk of rows in each replica group. A backfill does so for each of its
    /// views, and a rebalance for each of its passes.
    pub(super) async fn round(
        &mut self,
        run: &mut Run<'_, impl RebuildPorts>,
        method: &Method,
    ) -> Step<RoundEnd> {
        let first = run.snapshot().await;
        let copiers = Copier::all(&run.record, &first)?;
        self.tails.resize_with(copiers.len(), Tails::default);
        for (tails, copier) in self.tails.iter_mut().zip(&copiers) {
            tails.watch(&copier.source, run.now_ms());
        }
        show_progress(run, &copiers);
        wait_for_unanswered(&mut run.record, &first)?;
        let is_outdated = self.numbering.prepare(run, method, &first).await?;
        give_up_merged_tails(&mut run.record, method, &copiers);
        self.follow_dictionaries(run, method, &copiers).await?;
        let (pairs, is_paused) = (Pair::all(&run.record.names, &first)?, run.record.stage == Stage::Paused);
        if method.writing.is_compact && !is_paused {
            settings::set(run, Mark::Compact, true, pairs.iter().map(Pair::candidate).collect()).await?;
        }
        self.room.update(run, &pairs).await?;
        if !is_paused
            && self.mover.is_due(&self.room)
            && self.mover.move_cold_rows(run, method, &pairs, &mut self.room).await?
        {
            return Ok(RoundEnd::Behind);
        }
        if self.merges.hold(run, &first, &mut self.room).await? || is_outdated {
            return Ok(RoundEnd::Behind);
        }
        self.synced_ms = run.now_ms();
        let goals = fetch_committed(run, &first).await?;
        let snapshot = without_mutations(run, first).await?;
        let copiers = &Copier::all(&run.record, &snapshot)?;
        wait_for_a_survey_of_new_rivals(method, copiers)?;
        let is_behind = self.copy(run, method, copiers, goals).await? == RoundEnd::Behind
            || self.follow_dictionaries(run, method, copiers).await?
            || (!is_paused && self.move_the_rest(run, method, &snapshot).await?)
            || !self.merges.catch_up();
        Ok(if is_behind { RoundEnd::Behind } else { RoundEnd::CaughtUp })
    }

    /// Deletes the candidate's unverified rows if it has any, and otherwise copies the next chunks. `goals` has, for each replica
    /// group and partition, the block number at which to stop.
    async fn copy(
        &mut self,
        run: &mut Run<'_, impl RebuildPorts>,
        method: &Method,
        copiers: &[Copier<'_>],
        mut goals: Vec<Ends>,
    ) -> Step<RoundEnd> {
        let (pace, room, shortcuts) = (&mut self.pace, &mut self.room, &mut self.shortcuts);
        let round = &mut Round { taken_ms: run.now_ms(), run, pace, room, shortcuts, method, copiers };
        let begun = begun_groups(&round.run.record.groups);
        let has_deleted = self.cleaner.delete_unproved(round, &mut self.tails).await;
        if begun_groups(&round.run.record.groups) < begun {
            // A group starts its copy again, and has no record now by which to notice that a source loses rows. So the check that
            // a backfill loses no history has to start again too (Y-13).
            self.history = Comparison::default();
        }
        if has_deleted? || self.merges.is_rest_due() {
            return Ok(RoundEnd::Behind);
        }
        let committed = goals.clone();
        let mut tail_bytes = leave_the_tails(round, &self.tails, &mut goals);
        let busy = order::busy_partitions(round, &goals);
        let is_paused = round.run.record.stage == Stage::Paused;
        if bulk::has_tails(method) && is_paused {
            bulk::begin_tails(&mut round.run.record.groups);
        }
        let (mut end, is_bulk_first) = (RoundEnd::CaughtUp, bulk::has_tails(method) && !is_paused);
        for method in method.each() {
            let mut sliced = round.run.record.groups.iter().filter_map(|group| group.sliced.as_ref());
            if sliced.any(|it| !method.has_partition(&it.partition)) {
                end = RoundEnd::Behind;
                continue;
            }
            round.method = method;
            let [mut goals, committed] = [&goals, &committed].map(|all| of_method(method, all));
            let mut scanned = self.scanner.scan(round, &goals, &committed).await?;
            if is_bulk_first && !put_the_bulk_first(round, &mut scanned, &mut goals) {
                return Ok(RoundEnd::Behind);
            }
            let waiting = Waiting::read(round, &busy, &mut scanned, next_chunks).await?;
            if waiting.void_overtaken(round)? {
                return Ok(RoundEnd::Behind);
            }
            tail_bytes += waiting.hold_back(round, &mut goals);
            round.run.view.progress.copy.resume(round.run.port.now().boot_ms);
            let chunks = confirmed_chunks(round, &scanned).await?;
            self.mover.has_moved_all &=
                chunks.iter().flatten().flat_map(|it| it.ranges.values()).all(|it| it.start > 0);
            transfer::copy_and_prove(round, chunks).await?;
            show_progress(round.run, copiers);
            if next_chunks(round, &goals).iter().any(Option::is_some) {
                measure_the_comparison(round).await;
                return Ok(RoundEnd::Behind);
            }
        }
        if end == RoundEnd::Behind {
            return Ok(end);
        }
        if is_bulk_first && round.run.record.groups.iter().any(|it| it.bulk.is_none()) {
            bulk::begin_tails(&mut round.run.record.groups);
            return Ok(RoundEnd::Behind);
        }
        self.merges.has_all_tails = true;
        if !is_paused {
            self.tail_bytes = tail_bytes;
        }
        Ok(end)
    }

    /// Once the copy has caught up, this moves the cold partitions that are still on the first volume to their later volume.
    /// Returns true if it moved any (Y-19).
    async fn move_the_rest(
        &mut self,
        run: &mut Run<'_, impl Statements + Rows>,
        method: &Method,
        snapshot: &TableSnapshot,
    ) -> Step<bool> {
        // With one volume nothing moves, but whoever decides on a manual cutover wants to see the new table's size.
        let needs_no_figures =
            !run.request.manual && self.room.servers.values().all(|it| it.volumes.len() < 2);
        if self.mover.has_moved_all || needs_no_figures {
            return Ok(false);
        }
        let pairs = Pair::all(&run.record.names, snapshot)?;
        self.room.outdate();
        self.room.update(run, &pairs).await?;
        let has_moved = self.mover.move_cold_rows(run, method, &pairs, &mut self.room).await?;
        self.mover.has_moved_all = true;
        Ok(has_moved)
    }

    /// Starts the whole copy again if a dictionary has changed since rows were copied with it. Returns true in that case (Y-1).
    async fn follow_dictionaries(
        &mut self,
        run: &mut Run<'_, impl Tables + Rows>,
        method: &Method,
        copiers: &[Copier<'_>],
    ) -> Step<bool> {
        if method.dictionaries.is_empty() {
            return Ok(false);
        }
        let servers = Vec::from_iter(copiers.iter().map(|it| it.server));
        let hashes = self.dictionaries.hashes(run.port, method, &servers).await?;
        if hashes.iter().all(|it| Some(*it) == run.record.dictionaries) {
            return Ok(false);
        }
        correct(run, 0..copiers.len(), "a change of a dictionary", void_all)?;
        check_agreement(&hashes)?;
        run.record.dictionaries = hashes.first().copied();
        Ok(true)
    }

    /// Forgets earlier failures and findings after the user has changed the spec, because they may not apply any more.
    pub(super) fn start_afresh(&mut self) {
        self.pace.forget_failures();
        self.history.forget_differences();
        self.cleaner.cannot_mask = None;
        self.tails.iter_mut().for_each(|tails| tails.overruns = 0);
    }
}

/// In a union, no row is copied from a server that the survey has not compared with the other copies of its shard (Y-21).
fn wait_for_a_survey_of_new_rivals(method: &Method, copiers: &[Copier<'_>]) -> Step<()> {
    let has_rows =
        |server: &ServerUuid| copiers.iter().any(|it| it.server.uuid == *server && it.source.rows() > 0);
    match &method.input {
        Input::Copies(copies) if copies.new_rival(has_rows).is_some() => {
            Err(waits(Rule::Y21, "a further copy has got rows, which must be checked first").into())
        }
        Input::Target | Input::Copies(_) | Input::Kept(_) | Input::View(_) => Ok(()),
    }
}

fn begun_groups(groups: &[Group]) -> usize {
    groups.iter().filter(|it| !it.copied.is_empty()).count()
}

fn of_method(method: &Method, all: &[Ends]) -> Vec<Ends> {
    let mut own = all.to_vec();
    own.iter_mut().for_each(|ends| ends.retain(|id, _| method.has_partition(id)));
    own
}

/// Lowers the block at which each partition's copy stops, so that a busy partition's newest parts are left until inserts are
/// paused. Returns the bytes that this leaves, in the replica group that has the most.
fn leave_the_tails(round: &Round<'_, '_, impl Rows>, tails: &[Tails], goals: &mut [Ends]) -> u64 {
    let record = &round.run.record;
    let mut bytes = vec![0; goals.len()];
    for (at, goal) in goals.iter_mut().enumerate() {
        let source = &round.copiers[at].source;
        for (id, end) in goal {
            let unit = round.method.of_partition(id).unit;
            let left = tails[at].start(source, id, unit, round.run.request.threshold(tails::BYTES));
            if let Some(start) = left.filter(|_| record.stage != Stage::Paused) {
                let uncopied = start.max(record.groups[at].watermark(id).end)..u64::MAX;
                bytes[at] += Size::of(source.within(id, &uncopied).iter()).bytes;
                *end = start.min(*end);
            }
            *end = border_below(source, id, *end, unit);
        }
    }
    bytes.into_iter().max().unwrap_or(0)
}

/// Makes the copy take the older parts of all partitions (the bulk) before their newest parts (the tails). While a replica group
/// is still on its bulk, this lowers `scanned` and `goals` to the end of the scanned bulk, because no further scan runs until the
/// tails are copied. Returns false if copied tails must first be deleted to let more bulk go before them (Y-3).
fn put_the_bulk_first(
    round: &mut Round<'_, '_, impl Process>,
    scanned: &mut [Ends],
    goals: &mut [Ends],
) -> bool {
    let (method, tail_bytes) = (round.method, round.run.request.threshold(bulk::TAIL_BYTES_MAX));
    // In a rebalance with two passes, the second may have to wait for the newest parts of the first. So it never has those
    // deleted in order to copy its own older parts first.
    let may_outweigh = method.pass.earlier().is_none();
    let mut is_ready = true;
    for linked in round.run.record.all_linked() {
        let parts = Vec::from_iter(round.copiers[linked.clone()].iter().map(Copier::parts));
        let each = parts.iter().zip(&scanned[linked.clone()]);
        let bulk_goals =
            Vec::from_iter(each.map(|(its, goal)| bulk::without_tails(method, its.old, goal, tail_bytes)));
        let groups = &mut round.run.record.groups[linked.clone()];
        if groups.iter().any(|it| it.bulk.is_none()) {
            scanned[linked.clone()].clone_from_slice(&bulk_goals);
            goals[linked].clone_from_slice(&bulk_goals);
        } else if may_outweigh && bulk::is_outweighed(groups, &parts, &bulk_goals) {
            bulk::undo_all_tails(groups);
            is_ready = false;
        }
    }
    is_ready
}
