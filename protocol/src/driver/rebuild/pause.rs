//! Pauses the writers, copies the remainder, and lets the publication dispatch (Y-4 to Y-6).

use super::compare::Comparer;
use super::conversion;
use super::copier::{Copier, uncommitted};
use super::copy::{CopyState, RoundEnd, is_comparable};
use super::drain::{deliver_results, drain};
use super::fate::{Fate, read_fate};
use super::pair::{Pair, sync, sync_all};
use super::port::{Process, RebuildPorts, Statements};
use super::run::Run;
use super::settings::pause_tables;
use super::stop::{POLL_MS, Step, waits, within};
use super::survey::Survey;
use crate::admission::rebuild::unchanged;
use crate::observation::parts::Parts;
use crate::observation::rebuild::{Both, SnapshotRequest};
use crate::rebuild::changes::expiry::expiring_parts;
use crate::rebuild::chunks::chunk::uncopied;
use crate::record::Owner;
use crate::record::rebuild::{Rebuild, Seal, Watermark};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::identity::Names;
use crate::types::rule::Rule;

/// How long the status may take to show the pause.
const SHOWN_WITHIN_MS: u64 = 5_000;
/// The publication usually dispatches sooner, and further reads would only delay it.
const RECHECK_MS: u64 = 2_000;

/// The tables in the order in which they are paused: each level of feeding tables, then the target, and last the candidate.
fn levels(record: &Rebuild) -> Vec<Vec<TableName>> {
    let Names { database, target, candidate, .. } = &record.names;
    let own = [target, candidate].map(|it| vec![TableName { database: database.clone(), table: it.clone() }]);
    record.feeding_levels().into_iter().chain(own).collect()
}

/// Records the pause. From here on the caller must lift it.
pub(super) async fn begin(run: &mut Run<'_, impl Statements>, survey: &Survey) -> Step<()> {
    let (turn, other) = run.journal.turn().await?;
    if let Some(Owner { namespace, name, .. }) = other.map(|it| it.owner) {
        return Err(waits(Rule::Y4, format!("waiting for the pause of rebuild {namespace}/{name}")).into());
    }
    let record = &mut run.record;
    record.feeders.clone_from(&survey.feeders);
    for (server, table) in survey.snapshot.among(&levels(record).concat()) {
        record.remember(server, table, Mark::Pause);
    }
    let pairs = if record.has_begun() { Pair::all(&record.names, &survey.snapshot)? } else { Vec::new() };
    record.designs = pairs.iter().map(|pair| pair.tables.old.design()).collect();
    for pair in pairs {
        record.uuids.old.insert(pair.tables.old.uuid.clone());
        record.uuids.new.insert(pair.tables.new.uuid.clone());
    }
    record.consumers = survey.consumers.keys().map(|it| (it.database.clone(), it.table.clone())).collect();
    record.hold(survey.workload.as_ref());
    record.begin_pause(run.port.now().wall_ms);
    run.save().await?;
    let allowed = run.journal.take_turn(turn.as_ref()).await.and(wait_until_shown(run.port).await);
    // No table is paused yet. So the pause counts from now, or else this was no attempt.
    run.record.paused_ms = allowed.is_ok().then(|| run.port.now().wall_ms);
    if allowed.is_err() {
        run.record.attempts.pauses -= 1;
    }
    allowed
}

/// If the operator dies in the pause, only the status tells people why inserts fail.
async fn wait_until_shown(port: &impl Process) -> Step<()> {
    let shown = async {
        while !port.shows_the_pause() {
            port.sleep(POLL_MS).await;
        }
    };
    let shown = within(port, SHOWN_WITHIN_MS, shown).await;
    Ok(shown.ok_or_else(|| waits(Rule::Y4, "waiting until the status can be written"))?)
}

/// The part of a pause that `maxPauseSeconds` limits.
pub(super) struct Switch<'a, 'r, P> {
    pub(super) run: &'a mut Run<'r, P>,
    pub(super) copy: &'a mut CopyState,
    pub(super) comparer: &'a mut Comparer,
    pub(super) survey: &'a Survey,
    /// It names the present step, for the message when the time runs out.
    pub(super) doing: &'static str,
}

impl<P: RebuildPorts> Switch<'_, '_, P> {
    pub(super) async fn until_no_way_back(&mut self) -> Step<()> {
        match self.run.record.conversion.clone() {
            Some(own) => conversion::until_linked(self.run, &own, self.survey, &mut self.doing).await,
            None => self.until_dispatched().await,
        }
    }

    /// Pauses the tables, copies the remainder, seals the record, and returns when the publication has sent its EXCHANGE.
    async fn until_dispatched(&mut self) -> Step<()> {
        let (port, survey) = (self.run.port, self.survey);
        let mut levels = levels(&self.run.record);
        let candidate = levels.pop().unwrap_or_default();
        for level in levels {
            if level.contains(&survey.method.mapping.old.name) {
                self.doing = "sending the queued results of the views";
                deliver_results(self.run, survey).await?;
            }
            self.doing = "pausing the tables";
            pause_tables(self.run, &survey.snapshot, &level).await?;
            self.doing = "waiting for running inserts";
            drain(self.run, &survey.background(|table| level.contains(table))).await?;
        }
        self.doing = "copying and comparing the remainder";
        let copiers = Copier::all(&self.run.record, &survey.snapshot)?;
        sync(port, copiers.iter().flat_map(|it| it.pair().sources(&self.run.record)).collect()).await?;
        while !self.complete(&copiers).await? {
            port.sleep(POLL_MS).await;
        }
        self.doing = "waiting for the replicas to show the same parts";
        pause_tables(self.run, &survey.snapshot, &candidate).await?;
        // One replica may have done a merge that another has not.
        let both = SnapshotRequest::of(&self.run.record.names);
        while unchanged(&self.run.record, &port.snapshot(&both).await).is_err() {
            port.sleep(POLL_MS).await;
            self.complete(&copiers).await?;
        }
        self.run.record.seal();
        self.note_unswitched(port.now().wall_ms);
        self.run.save().await?;
        self.doing = "waiting for the publication";
        self.wait_for_the_dispatch().await
    }

    /// It fails if a table has changed since the seal, because the publication would never dispatch then.
    async fn wait_for_the_dispatch(&mut self) -> Step<()> {
        let (port, both) = (self.run.port, SnapshotRequest::of(&self.run.record.names));
        let (mut checked_ms, mut still_sealed) = (self.run.now_ms(), Ok(()));
        loop {
            port.wait_for_the_publication().await;
            let asked_ms = port.now().wall_ms;
            if read_fate(self.run).await?.0 != Fate::Unchanged {
                return Ok(());
            }
            // The EXCHANGE changes the tables too, so this counts only after the read above.
            still_sealed.clone()?;
            self.note_unswitched(asked_ms);
            if self.run.now_ms() > checked_ms + RECHECK_MS {
                still_sealed = unchanged(&self.run.record, &port.snapshot(&both).await);
                checked_ms = self.run.now_ms();
            }
        }
    }

    fn note_unswitched(&mut self, at_ms: u64) {
        if let Some(sharding) = self.run.record.flow.destination.sharding_mut() {
            sharding.unswitched_ms = at_ms;
        }
    }

    /// Copies what is left. It is true if nothing more has arrived and the tables are equal. Each group of the record then has its seal.
    async fn complete(&mut self, copiers: &[Copier<'_>]) -> Step<bool> {
        let Self { run, copy, comparer, survey, .. } = self;
        if copy.round(run, &survey.method).await? == RoundEnd::Behind
            || uncommitted(run, copiers).await?.iter().any(|blocks| !blocks.is_empty())
        {
            return Ok(false);
        }
        sync_all(run.port, &run.record, &Pair::all(&run.record.names, &survey.snapshot)?).await?;
        let snapshot = run.snapshot().await;
        let copiers = Copier::all(&run.record, &snapshot)?;
        let is_copied =
            run.record.groups.iter().zip(&copiers).all(|(group, it)| uncopied(group, &it.source).is_empty());
        if !is_copied || !is_comparable(&run.record, &survey.method, &copiers) {
            return Ok(false);
        }
        copy.room.check_parts(&Pair::all(&run.record.names, &snapshot)?, run.record.stage)?;
        let Some(contents) = comparer.in_the_pause(run, &survey.method, copy, &copiers).await? else {
            return Ok(false);
        };
        copy.history.compare(run, survey, &copiers, &mut copy.pace).await?;
        for ((group, copier), contents) in run.record.groups.iter_mut().zip(&copiers).zip(contents) {
            // Every replica must show the candidate that its owner has compared.
            let owner = copiers.iter().find(|it| it.pair().group().new == group.tables.new).unwrap_or(copier);
            let parts = Both { old: &copier.tables.old.parts, new: &owner.tables.new.parts };
            group.sealed = Some(Seal {
                versions: parts.map(|it| it.version(run.record.counted)),
                rows: parts.map(Parts::rows),
                gaps: parts.old.gaps(),
                target: run
                    .record
                    .flow
                    .origin
                    .replaces_the_targets_rows()
                    .then(|| Watermark::at_the_end(parts.old)),
                contents,
                expiring: expiring_parts(parts.old, copier.server.now_seconds(), copiers.len()),
            });
        }
        Ok(true)
    }
}
