//! Y-2, Y-3, Y-5: one round of the copy, on all replica groups at once: settle, notice, copy, prove.

use super::site::{Difference, MISFIT, Site, Statement};
use super::survey::{Pair, ROW_ERRORS, refused};
use super::{Run, Step, Stop, settings};
use crate::authority::local::{LocalOutcome, SyncAsk};
use crate::observation::rebuild::{Look, LookAsk, Server, Table};
use crate::rebuild::ledger::{Ledger, Limit, Scope, left};
use crate::rebuild::method::{Method, Rows};
use crate::record::rebuild::{Open, Rebuild, Stage, Work};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::limits::DISPATCH_PERMIT_MS_MAX;
use crate::types::rule::Rule;
use crate::types::server_error::server_error;
use std::collections::{BTreeMap, BTreeSet};

/// Uncompressed bytes of one statement, unless a single part is larger.
const BATCH_BYTES: u64 = 4 << 30;
/// A throttled statement takes about this long, so that a new limit applies soon.
const BATCH_SECONDS: u64 = 10;
/// Over all groups.
const BATCH_PARTITIONS: usize = 500;
const SYNC_SECONDS: u64 = 10;
const MEMORY_LIMIT_EXCEEDED: u32 = 241;
/// Comparisons of the bulk, or failed copies, without catching up in between.
const SETBACKS_MAX: u32 = 10;

/// What the copy keeps between rounds.
#[derive(Debug, Clone, Default)]
pub(super) struct Copier {
    /// In the order of the record's groups.
    ledgers: Vec<Ledger>,
    setbacks: u32,
    /// The fastest copy so far.
    pub(super) bytes_per_ms: u64,
    /// What only the pause can copy, in the largest group.
    pub(super) hot_bytes: u64,
}

/// How a round has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Round {
    /// There is more to do at once.
    Behind,
    /// All that the round saw at its start is copied and proved.
    CaughtUp,
}

/// The first server of each of the record's groups, if the tables are still the recorded ones.
pub(super) fn copiers<'a>(record: &Rebuild, look: &'a Look) -> Step<Vec<Pair<'a>>> {
    let changed = |what: &str| {
        let message = format!(
            "{what} during the rebuild; the target is as it was, so start again with a new candidate"
        );
        Stop::Fail(Rule::Y3.blocks(ErrorCode::IdentityDrift, message))
    };
    let pairs = Pair::all(&record.names, look)?;
    if pairs.iter().any(|pair| record.groups.iter().all(|group| group.tables != pair.group())) {
        return Err(changed("the target or the candidate was replaced, or a shard was added,"));
    }
    if pairs.iter().any(|pair| pair.tables.map(Table::definition) != record.definitions) {
        return Err(changed(
            "a column, index, projection, constraint, key or TTL of the target or the candidate changed",
        ));
    }
    let first =
        record.groups.iter().map(|group| pairs.iter().find(|pair| pair.group() == group.tables).copied());
    first.collect::<Option<_>>().ok_or_else(|| changed("a shard was removed"))
}

/// Waits until these replicas have all that is committed of one table, or of both.
pub(super) async fn sync(site: &impl Site, pairs: &[Pair<'_>], sides: &[usize]) -> Step<()> {
    let tables = pairs.iter().flat_map(|pair| sides.iter().map(|side| (pair.server, pair.tables[*side])));
    let tables: Vec<_> = tables.filter(|(_, table)| table.keeper_path.is_some()).collect();
    let asks = tables.iter().map(|(server, table)| SyncAsk {
        server: server.uuid.clone(),
        table: table.name.clone(),
        wait_seconds: SYNC_SECONDS,
    });
    let outcomes = site.sync(&Vec::from_iter(asks)).await;
    for ((server, table), outcome) in tables.iter().zip(outcomes) {
        done(&format!("SYSTEM SYNC REPLICA {}", table.name.table), &server.label, outcome)?;
    }
    Ok(())
}

pub(super) fn done(what: &str, server: &str, outcome: LocalOutcome) -> Result<(), Finding> {
    match outcome {
        LocalOutcome::Done => Ok(()),
        LocalOutcome::Failed(code) => Err(refused(what, server, code)),
        _ => Err(refused(what, server, 0)),
    }
}

/// The lowest uncommitted block of each partition, for each group.
pub(super) async fn uncommitted(site: &impl Site, pairs: &[Pair<'_>]) -> Step<Vec<BTreeMap<String, u64>>> {
    let path = |pair: &Pair<'_>| Some((pair.server.uuid.clone(), pair.tables[0].keeper_path.clone()?));
    let mut found = site.uncommitted(&Vec::from_iter(pairs.iter().filter_map(path))).await?.into_iter();
    // A table that is not replicated numbers a block as it commits it.
    Ok(pairs.iter().map(|pair| path(pair).and_then(|_| found.next()).unwrap_or_default()).collect())
}

impl Copier {
    pub(super) fn forget_proofs(&mut self) {
        self.ledgers.iter_mut().for_each(Ledger::forget_proofs);
    }

    /// Takes note of a look. It fails while a mutation runs, because no proof would last.
    pub(super) fn notice<S: Site>(&mut self, run: &mut Run<'_, S>, pairs: &[Pair<'_>]) -> Step<()> {
        self.ledgers.resize_with(pairs.len(), Ledger::default);
        let (view, groups) = (&mut *run.view, &run.record.groups);
        (view.rows_left, view.bytes_left, view.bytes, self.hot_bytes) = (0, 0, 0, 0);
        for ((ledger, pair), group) in self.ledgers.iter_mut().zip(pairs).zip(groups) {
            ledger.notice(pair.tables, run.site.now().boot_ms);
            let (rows, bytes) = left(pair.tables[0], &group.copied);
            (view.rows_left, view.bytes_left) = (view.rows_left + rows, view.bytes_left + bytes);
            view.bytes += pair.tables[0].parts.iter().map(|part| part.bytes).sum::<u64>();
            self.hot_bytes = self.hot_bytes.max(ledger.hot_bytes(pair.tables[0]));
        }
        run.announce();
        let mut tables = pairs.iter().flat_map(|pair| pair.tables.map(|table| (pair.server, table)));
        tables.find(|(_, table)| table.mutating).map_or(Ok(()), |(server, table)| {
            let message = format!("{}: waiting for a mutation on {}", table.name.table, server.label);
            Err(Rule::Y3.waits(ErrorCode::CandidateNotConverged, message).into())
        })
    }

    /// Whether every row of the paused target is copied and proved.
    pub(super) async fn is_complete<S: Site>(
        &mut self,
        run: &Run<'_, S>,
        method: &Method,
        pairs: &[Pair<'_>],
    ) -> Step<bool> {
        let is_proved =
            self.ledgers.iter().zip(pairs).zip(&run.record.groups).all(|((ledger, pair), group)| {
                let [old, new] = pair.tables;
                left(old, &group.copied).0 == 0 && ledger.unproved(method, &group.copied, new).is_none()
            });
        if !is_proved || method.rows != Rows::Kept {
            return Ok(is_proved);
        }
        // A merge can hide a dropped part, and put the rows of an attached one into no range or into two.
        let asks = Vec::from_iter(pairs.iter().map(|pair| pair.comparison(Scope::Count)));
        for (pair, counted) in pairs.iter().zip(run.site.compare(method, &asks).await) {
            if !counted.map_err(|code| pair.not_compared(code))?.is_empty() {
                self.forget_proofs();
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) async fn round<S: Site>(&mut self, run: &mut Run<'_, S>, method: &Method) -> Step<Round> {
        let (site, ask) = (run.site, LookAsk::of(&run.record.names));
        let look = site.look(&ask).await;
        let pairs = copiers(&run.record, &look)?;
        if settings::number(run, &look).await? {
            self.forget_proofs();
            return Ok(Round::Behind);
        }
        if run.record.groups.iter().any(|group| group.open.is_some()) {
            self.forget_proofs();
            return settle(run, method, &look).await.map(|()| Round::Behind);
        }
        self.notice(run, &pairs)?;
        let now_ms = site.now().boot_ms;
        let each = self.ledgers.iter_mut().zip(&pairs).zip(&run.record.groups);
        let outdated: Vec<_> = each
            .map(|((ledger, pair), group)| ledger.outdated(method, pair.tables[0], &group.copied, now_ms))
            .collect();
        if outdated.iter().any(|partitions| !partitions.is_empty()) {
            self.forget_proofs();
            return wipe(run, method, &pairs, outdated).await.map(|()| Round::Behind);
        }
        let is_cut = self.copy(run, method, &pairs).await?;
        let look = site.look(&ask).await;
        let pairs = copiers(&run.record, &look)?;
        self.notice(run, &pairs)?;
        if is_cut { Ok(Round::Behind) } else { self.prove(run, method, &pairs).await }
    }

    /// Copies one batch in each group. True if there is more.
    async fn copy<S: Site>(
        &mut self,
        run: &mut Run<'_, S>,
        method: &Method,
        pairs: &[Pair<'_>],
    ) -> Step<bool> {
        // The parts were read first. So each block below their end is either listed here, or committed and then fetched.
        let uncommitted = uncommitted(run.site, pairs).await?;
        let bytes =
            run.throttle().map_or(BATCH_BYTES, |rate| rate.saturating_mul(BATCH_SECONDS).min(BATCH_BYTES));
        let partitions = BATCH_PARTITIONS.div_ceil(pairs.len());
        let limit = Limit { bytes, partitions, is_paused: run.record.stage == Stage::Paused };
        let (mut works, mut is_cut, mut largest) = (Vec::new(), false, 0);
        for (at, (pair, group)) in pairs.iter().zip(&run.record.groups).enumerate() {
            let batch =
                self.ledgers[at].batch((method, pair.tables[0]), &group.copied, &uncommitted[at], limit);
            (is_cut, largest) = (is_cut || batch.is_cut, largest.max(batch.bytes));
            if !batch.to.is_empty() {
                self.ledgers[at].sends(method, &batch);
                works.push((at, Work::Copy { to: batch.to, before: pair.tables[1].version(false) }));
            }
        }
        if works.is_empty() {
            return Ok(false);
        }
        sync(run.site, pairs, &[0]).await?;
        let begun_ms = run.site.now().boot_ms;
        match perform(run, method, pairs, works).await {
            Err(Stop::Wait(why)) if why.severity == Severity::Wait && why.is_about(Rule::Y2) => {
                self.set_back(why.message.trim_end_matches("; retrying"))?;
                Err(why.into())
            }
            result => result,
        }?;
        let bytes_per_ms = largest / (run.site.now().boot_ms - begun_ms).max(1);
        self.bytes_per_ms = self.bytes_per_ms.max(bytes_per_ms);
        if is_cut {
            (self.setbacks, run.view.bytes_per_second) = (0, Some(bytes_per_ms * 1_000 * pairs.len() as u64));
        }
        Ok(is_cut)
    }

    async fn prove<S: Site>(
        &mut self,
        run: &mut Run<'_, S>,
        method: &Method,
        pairs: &[Pair<'_>],
    ) -> Step<Round> {
        let (mut places, mut asks) = (Vec::new(), Vec::new());
        for (at, (pair, group)) in pairs.iter().zip(&run.record.groups).enumerate() {
            if let Some(scope) = self.ledgers[at].unproved(method, &group.copied, pair.tables[1]) {
                asks.push(pair.comparison(scope));
                places.push(at);
            }
        }
        let has_bulk = asks.iter().any(|ask| matches!(ask.scope, Scope::Bulk { .. }));
        let is_paused = run.record.stage == Stage::Paused;
        if has_bulk && is_paused && method.rows != Rows::Folded {
            let message = "the target changed in a way that needs a new proof";
            return Err(Rule::Y3.waits(ErrorCode::CandidateNotConverged, message).into());
        }
        run.view.is_proving = has_bulk;
        run.announce();
        let results = run.site.compare(method, &asks).await;
        run.view.is_proving = false;
        let (mut wrong, mut round) = (vec![BTreeSet::new(); pairs.len()], Round::CaughtUp);
        for ((at, ask), result) in places.into_iter().zip(asks).zip(results) {
            let (ledger, pair, copied) = (&mut self.ledgers[at], &pairs[at], &run.record.groups[at].copied);
            if result == Err(MEMORY_LIMIT_EXCEEDED) {
                // The keys of a remainder must fit into memory, and those of the bulk need not.
                ledger.forget_proofs();
            }
            let differences = result.map_err(|code| pair.not_compared(code))?;
            wrong[at] = differences.iter().map(|it| it.partition.clone()).collect();
            match differences.first() {
                None => ledger.agreed(&ask.scope, copied, pair.tables[1]),
                Some(_) if matches!(ask.scope, Scope::Remainder { .. }) => {
                    wrong[at].clear();
                    ledger.forget_proofs();
                }
                // A partition that is copied whole may just have got rows, which the next round sees.
                Some(first) if ledger.differs(&wrong[at]) => return Err(different(method, pair, first)),
                Some(_) => {}
            }
            if ledger.unproved(method, copied, pair.tables[1]).is_some() || (has_bulk && !is_paused) {
                round = Round::Behind;
            }
        }
        if has_bulk {
            self.set_back(
                "the target keeps changing in ways that block numbers cannot follow, such as mutations",
            )?;
        } else if round == Round::CaughtUp {
            self.setbacks = 0;
        }
        if wrong.iter().any(|partitions| !partitions.is_empty()) {
            // A difference ends the rebuild only if it returns after a second copy.
            if is_paused {
                self.forget_proofs();
                return Err(Rule::Y5.waits(ErrorCode::CandidateNotConverged, "the two tables differ").into());
            }
            (run.record.corrections, run.record.stage) = (run.record.corrections + 1, Stage::Copying);
            wipe(run, method, pairs, wrong).await.inspect_err(|_| self.forget_proofs())?;
        }
        Ok(round)
    }

    fn set_back(&mut self, why: &str) -> Step<()> {
        self.setbacks += 1;
        let message =
            format!("the copy did not catch up in {SETBACKS_MAX} tries, and the target is as it was: {why}");
        match self.setbacks > SETBACKS_MAX {
            true => Err(Stop::Fail(Rule::Y3.blocks(ErrorCode::CandidateNotConverged, message))),
            false => Ok(()),
        }
    }
}

fn different(method: &Method, pair: &Pair<'_>, Difference { rows: [old, new], .. }: &Difference) -> Stop {
    let message = format!(
        "the candidate's {new} rows differ from the target's {old} on {}, also after a second copy: {}",
        pair.server.label,
        method.why_different()
    );
    Stop::Fail(Rule::Y5.blocks(ErrorCode::RowCountMismatch, message))
}

/// Deletes the rows of these partitions from each group's candidate, so that they are copied again.
async fn wipe<S: Site>(
    run: &mut Run<'_, S>,
    method: &Method,
    pairs: &[Pair<'_>],
    mut partitions: Vec<BTreeSet<String>>,
) -> Step<()> {
    let on_all_shards = pairs.iter().any(|pair| pair.tables[1].in_replicated_database);
    if on_all_shards {
        partitions = vec![partitions.into_iter().flatten().collect(); pairs.len()];
    }
    let mut works = Vec::new();
    for (at, own) in partitions.into_iter().enumerate().filter(|(_, own)| !own.is_empty()) {
        let own = Some(own).filter(|own| method.located && own.len() <= BATCH_PARTITIONS);
        run.record.groups[at].copied.retain(|id, _| own.as_ref().is_some_and(|own| !own.contains(id)));
        if at == 0 || !on_all_shards {
            works.push((at, Work::Wipe(own)));
        }
    }
    perform(run, method, pairs, works).await
}

/// Records one statement for each of these groups, and sends it.
async fn perform<S: Site>(
    run: &mut Run<'_, S>,
    method: &Method,
    pairs: &[Pair<'_>],
    works: Vec<(usize, Work)>,
) -> Step<()> {
    let (mut statements, bytes_per_second) = (Vec::new(), run.throttle());
    for (at, work) in &works {
        let (server, query_id, group) =
            (pairs[*at].server, run.journal.query_id(), &mut run.record.groups[*at]);
        let (method, until_seconds) =
            (Box::new(method.clone()), server.now_seconds + DISPATCH_PERMIT_MS_MAX / 1_000);
        let statement = match work.clone() {
            Work::Copy { to, .. } => {
                let from = |id: &String| group.copied.get(id).map_or(0, |done| done.0);
                let ranges = to.iter().map(|(id, to)| (id.clone(), (from(id), to.0))).collect();
                Statement::Copy { method, ranges, bytes_per_second, until_seconds }
            }
            Work::Wipe(partitions) => Statement::Wipe { method, partitions, until_seconds },
        };
        group.open = Some(Open {
            server: server.uuid.clone(),
            query_id: query_id.clone(),
            until_seconds,
            work: work.clone(),
        });
        statements.push((server.uuid.clone(), query_id, statement));
    }
    run.save().await?;
    let mut result = Ok(());
    for ((at, work), outcome) in works.into_iter().zip(run.journal.send(statements).await?) {
        let (group, server) = (&mut run.record.groups[at], &pairs[at].server.label);
        let what = if matches!(work, Work::Copy { .. }) {
            "the copy"
        } else {
            "ALTER TABLE … DELETE on the candidate"
        };
        match (outcome, work) {
            (LocalOutcome::Done, Work::Copy { to, .. }) => {
                group.copied.extend(to);
                group.open = None;
            }
            (LocalOutcome::Done, Work::Wipe(_)) | (LocalOutcome::NotSent, Work::Copy { .. }) => {
                group.open = None;
            }
            (LocalOutcome::Failed(code), Work::Copy { .. })
                if code >= MISFIT || ROW_ERRORS.contains(&code) =>
            {
                return Err(Stop::Fail(misfit(method, server, code)));
            }
            _ => {}
        }
        result = result.and(done(what, server, outcome));
    }
    Ok(result?)
}

fn misfit(method: &Method, server: &str, code: u32) -> Finding {
    let column = code.checked_sub(MISFIT).and_then(|at| method.columns.get(at as usize));
    let message = match column {
        Some((name, _, to)) => format!(
            "candidate: column {name} has a value on {server} that {to} would change; choose another type, or compute a new column with DEFAULT"
        ),
        None => format!(
            "candidate: a row on {server} does not fit its types, defaults or constraints: {}; correct the definition",
            server_error(code)
        ),
    };
    Rule::Y1.blocks(ErrorCode::CandidateInvalid, message)
}

/// Y-2: decides from the data what the statements without an answer have done, once none of them can still start.
async fn settle<S: Site>(run: &mut Run<'_, S>, method: &Method, look: &Look) -> Step<()> {
    for open in run.record.groups.iter().filter_map(|group| group.open.as_ref()) {
        let server = look.servers.iter().find(|server| server.uuid == open.server);
        let may_run =
            |it: &&Server| it.now_seconds <= open.until_seconds || it.running.contains_key(&open.query_id);
        if let Some(server) = server.filter(may_run) {
            let message = format!("waiting for the end of query {} on {}", open.query_id, server.label);
            return Err(Rule::Y2.waits(ErrorCode::CandidateNotConverged, message).into());
        }
    }
    sync(run.site, &copiers(&run.record, look)?, &[1]).await?;
    let look = run.site.look(&LookAsk::of(&run.record.names)).await;
    let (pairs, mut again) = (copiers(&run.record, &look)?, Vec::new());
    for (at, (group, pair)) in run.record.groups.iter_mut().zip(&pairs).enumerate() {
        match group.open.take().map(|open| open.work) {
            // If only some of the rows have arrived, the proof finds that.
            Some(Work::Copy { to, before }) if pair.tables[1].version(false) != before => {
                group.copied.extend(to);
            }
            Some(wipe @ Work::Wipe(_)) => again.push((at, wipe)),
            _ => {}
        }
    }
    perform(run, method, &pairs, again).await
}
