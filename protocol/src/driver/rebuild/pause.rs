//! Y-4 to Y-6: pauses the writers, copies the remainder, and lets the publication dispatch.

use super::copier::{Copier, uncommitted};
use super::copy::{CopyState, Round};
use super::deadline::{POLL_MS, within};
use super::drain::drain;
use super::fate::{Fate, read_fate};
use super::pair::{Pair, sync, sync_all};
use super::port::RebuildPort;
use super::run::Run;
use super::settings::Change;
use super::stop::{Step, waits};
use super::survey::Survey;
use super::{query_log, settings};
use crate::admission::rebuild::unchanged;
use crate::observation::parts::Parts;
use crate::observation::rebuild::SnapshotRequest;
use crate::rebuild::method::Method;
use crate::record::rebuild::{Rebuild, Seal, Variant, Watermark};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::identity::Names;
use crate::types::rule::Rule;

/// How long the status may take to show the pause.
const SHOWN_WITHIN_MS: u64 = 5_000;

/// The tables in the order in which they are paused: each level of feeding tables, then the target, and last the candidate.
fn levels(record: &Rebuild) -> Vec<Vec<TableName>> {
    let Names { database, target, candidate, .. } = &record.names;
    let own = [target, candidate].map(|it| vec![TableName { database: database.clone(), table: it.clone() }]);
    record.feeding_levels().into_iter().chain(own).collect()
}

/// Records the pause. From here on the caller must lift it.
pub(super) async fn begin(run: &mut Run<'_, impl RebuildPort>, survey: &Survey) -> Step<()> {
    let (turn, other) = run.journal.turn().await?;
    if let Some(other) = other {
        let message =
            format!("waiting for the pause of rebuild {}/{}", other.owner.namespace, other.owner.name);
        return Err(waits(Rule::Y4, message).into());
    }
    let record = &mut run.record;
    record.feeders.clone_from(&survey.feeders);
    for (server, table) in survey.snapshot.among(&levels(record).concat()) {
        record.remember(server, table, Mark::Pause);
    }
    let pairs = Pair::all(&record.names, &survey.snapshot)?;
    record.designs = pairs.iter().map(|pair| pair.tables.old.design()).collect();
    for pair in pairs {
        record.uuids.old.insert(pair.tables.old.uuid.clone());
        record.uuids.new.insert(pair.tables.new.uuid.clone());
    }
    record.consumers = survey.consumers.keys().map(|it| (it.database.clone(), it.table.clone())).collect();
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
async fn wait_until_shown(port: &impl RebuildPort) -> Step<()> {
    let shown = async {
        while !port.shows_the_pause() {
            port.sleep(POLL_MS).await;
        }
    };
    Ok(within(port, SHOWN_WITHIN_MS, shown)
        .await
        .ok_or_else(|| waits(Rule::Y4, "waiting until the status can be written"))?)
}

/// Returns when the publication has dispatched. `doing` names the present step, for when the time runs out.
pub(super) async fn switch(
    run: &mut Run<'_, impl RebuildPort>,
    copy: &mut CopyState,
    survey: &Survey,
    doing: &mut &'static str,
) -> Step<()> {
    let (port, names) = (run.port, run.record.names.clone());
    let mut levels = levels(&run.record);
    let candidate = levels.pop().unwrap_or_default();
    for level in levels {
        *doing = "pausing the tables";
        pause(run, survey, &level).await?;
        let background = survey.background(|table| level.contains(table));
        *doing = "waiting for running inserts";
        drain(port, &names, &background).await?;
    }
    *doing = "copying and comparing the remainder";
    let everywhere = Pair::all(&names, &survey.snapshot)?;
    let copiers = Copier::all(&run.record, &survey.snapshot)?;
    sync(port, copiers.iter().flat_map(|it| it.pair().sources(&run.record)).collect()).await?;
    while !complete(run, copy, &survey.method, &everywhere, &copiers).await? {
        port.sleep(POLL_MS).await;
    }
    *doing = "waiting for the replicas to show the same parts";
    pause(run, survey, &candidate).await?;
    // One replica may have done a merge that another has not.
    while unchanged(&run.record, &port.snapshot(&SnapshotRequest::of(&names)).await).is_err() {
        port.sleep(POLL_MS).await;
        complete(run, copy, &survey.method, &everywhere, &copiers).await?;
    }
    *doing = "reading the query logs";
    query_log::check_sources(port, &run.record).await?;
    run.record.seal();
    note_unswitched(run, port.now().wall_ms);
    run.save().await?;
    *doing = "waiting for the publication";
    loop {
        let asked_ms = port.now().wall_ms;
        if read_fate(run).await?.0 != Fate::Unchanged {
            return Ok(());
        }
        note_unswitched(run, asked_ms);
        port.sleep(POLL_MS * 2).await;
    }
}

fn note_unswitched<P>(run: &mut Run<'_, P>, at_ms: u64) {
    if let Variant::Rebalance(rebalance) = &mut run.record.variant {
        rebalance.unswitched_ms = at_ms;
    }
}

/// Returns when the tables are paused on every replica.
async fn pause(run: &mut Run<'_, impl RebuildPort>, survey: &Survey, level: &[TableName]) -> Step<()> {
    if !run.journal.is_fresh() {
        run.save().await?;
    }
    let mark = Mark::Pause;
    let paused = |(server, table)| Change { server, table, mark, value: Some(mark.value().to_owned()) };
    settings::alter(run, survey.snapshot.among(level).into_iter().map(paused).collect()).await?;
    // In a `Replicated` database the other replicas follow the log.
    let ask = SnapshotRequest::without_parts(&run.record.names, level.to_vec());
    let mut is_pending =
        survey.snapshot.among(level).into_iter().any(|(_, table)| table.in_replicated_database);
    while is_pending {
        run.port.sleep(POLL_MS).await;
        let snapshot = run.port.snapshot(&ask).await.whole()?;
        is_pending = snapshot.among(level).into_iter().any(|(_, table)| !table.has(Mark::Pause));
    }
    Ok(())
}

/// Copies what is left. It is true if nothing more has arrived, and each group of the record then has its seal.
async fn complete(
    run: &mut Run<'_, impl RebuildPort>,
    copy: &mut CopyState,
    method: &Method,
    everywhere: &[Pair<'_>],
    copiers: &[Copier<'_>],
) -> Step<bool> {
    if copy.round(run, method).await? == Round::Behind
        || uncommitted(run, copiers).await?.iter().any(|blocks| !blocks.is_empty())
    {
        return Ok(false);
    }
    sync_all(run.port, &run.record, everywhere).await?;
    let snapshot = run.snapshot().await;
    let copiers = Copier::all(&run.record, &snapshot)?;
    if !copy.is_complete(run, method, &copiers).await? {
        return Ok(false);
    }
    copy.compare_history(run, method, &copiers).await?;
    for (group, copier) in run.record.groups.iter_mut().zip(&copiers) {
        let parts = copier.tables.map(|table| &table.parts);
        group.sealed = Some(Seal {
            versions: parts.map(|it| it.version(run.record.counted)),
            rows: parts.map(Parts::rows),
            gaps: parts.old.gaps(),
            target: run.record.variant.runs_views().then(|| Watermark::at_the_end(parts.old)),
        });
    }
    Ok(true)
}
