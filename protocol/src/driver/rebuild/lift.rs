//! Y-6 to Y-8: ends a pause, audits the old table, and restores the settings. Each step follows from what the servers show.

use super::audit::audit;
use super::deadline::POLL_MS;
use super::drain::writes;
use super::fate::{Fate, fence};
use super::port::{Background, RebuildPort, Statement, Writes};
use super::restoring::Restoring;
use super::run::Run;
use super::settings::{Change, alter};
use super::stop::{Step, waits};
use crate::observation::rebuild::{SnapshotRequest, TableSnapshot};
use crate::record::rebuild::{Ending, Stage, Variant, table_names};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::rule::Rule;

/// One pass watches a switch for this long.
const WATCH_MS: u64 = 3_000;
const LATE_POLL_MS: u64 = 250;
const PAUSES_KEPT: usize = 16;
/// The status has room for few warnings.
const COPIES_NAMED: usize = 5;

/// Returns when no table is paused, and when all settings are restored if the rebuild has an ending.
/// `earlier` keeps the inserts that were running at the end of the switch.
pub(super) async fn lift(run: &mut Run<'_, impl RebuildPort>, earlier: &mut Option<Writes>) -> Step<()> {
    if !matches!(run.record.stage, Stage::Lifting | Stage::Ended) {
        run.record.begin_lifting();
        run.save().await?;
        stop_copies(run).await?;
    }
    let until_ms = run.now_ms() + WATCH_MS;
    let mut was_saved = false;
    loop {
        let begun_ms = run.now_ms();
        match advance(run, earlier, std::mem::take(&mut was_saved)).await? {
            // The next pass would have to write again, so on slow servers none would ever send.
            Progress::Saved => was_saved = true,
            Progress::Done if begun_ms >= *run.late_until_ms => break,
            // The pass waits itself, because a new process would begin this wait again.
            Progress::Done => run.port.sleep(LATE_POLL_MS).await,
            Progress::Waits(why) if run.now_ms() > until_ms => return Err(waits(Rule::Y6, why).into()),
            Progress::Waits(_) => run.port.sleep(POLL_MS).await,
        }
    }
    if run.record.stage == Stage::Ended {
        return Ok(());
    }
    warn_of_copied_pauses(run).await?;
    run.record.finish_lifting();
    run.save().await
}

/// `CREATE TABLE … AS` a paused table copies its settings. The rebuild may have no rights on that table, so it only names it.
async fn warn_of_copied_pauses(run: &mut Run<'_, impl RebuildPort>) -> Step<()> {
    if run.record.pauses_ms.is_empty() || run.record.ending.is_none() {
        return Ok(());
    }
    let paused = run.port.paused_tables().await?;
    // Otherwise the paused tables may be those of the other rebuild, which names the rest when it ends.
    if run.journal.turn().await?.1.is_none() {
        let resets = Mark::ALL.map(Mark::setting).join(", ");
        run.view.warnings.extend(paused.iter().take(COPIES_NAMED).map(|TableName { database, table }| {
            format!("{database}.{table} was created from a paused table, and refuses inserts until you run on every replica: ALTER TABLE … RESET SETTING {resets}")
        }));
    }
    Ok(())
}

async fn stop_copies(run: &Run<'_, impl RebuildPort>) -> Step<()> {
    let open = run
        .record
        .groups
        .iter()
        .filter_map(|group| group.open.as_ref())
        .filter(|_| run.record.ending.is_some());
    let kills =
        open.map(|it| (it.server.clone(), run.journal.query_id(), Statement::Kill(it.query_id.clone())));
    run.journal.send(kills.collect()).await.map(drop)
}

enum Progress {
    Done,
    /// The record was written, so that the next call may send statements.
    Saved,
    Waits(&'static str),
}

/// Reads the publication's record and the tables, and does the one thing that is due.
async fn advance(
    run: &mut Run<'_, impl RebuildPort>,
    earlier: &mut Option<Writes>,
    was_saved: bool,
) -> Step<Progress> {
    let begun_ms = run.port.now().wall_ms;
    let fate = fence(run).await?;
    let sources = run.record.variant.routes().iter().map(|it| it.source.clone());
    let others = run.record.feeding_levels().into_iter().flatten().chain(sources).collect();
    let snapshot = run.port.snapshot(&SnapshotRequest::hurried(&run.record.names, others)).await;
    note_the_outcome(run, fate, &snapshot);
    let steps = due_changes(run, fate, &snapshot).await?;
    if !steps.is_empty() {
        return restore(run, steps, was_saved).await;
    }
    note_the_end_of_the_pause(run, &snapshot, begun_ms).await?;
    let snapshot = snapshot.whole()?;
    match fate {
        Fate::Dispatched => Ok(Progress::Waits("waiting for the publication to switch every replica")),
        Fate::Switched if !matches!(run.record.ending, Some(Ending::Switched { .. })) => {
            audit_once_idle(run, earlier, &snapshot).await?;
            Ok(Progress::Waits("auditing the old table, once its running inserts have ended"))
        }
        _ => Ok(Progress::Done),
    }
}

fn note_the_outcome(run: &mut Run<'_, impl RebuildPort>, fate: Fate, snapshot: &TableSnapshot) {
    if fate == Fate::Abandoned && run.record.ending.is_none() {
        let message = "a verdict ended the rebuild's publication; rows that reached the new table meanwhile are still in it";
        run.record.ending = Some(Ending::failed(&Rule::J2.blocks(ErrorCode::OutcomeUnknown, message)));
    }
    if (Restoring { record: &run.record, fate, snapshot }).have_all_switched()
        && let Variant::Rebalance(rebalance) = &mut run.record.variant
    {
        rebalance.switched_ms.get_or_insert(run.port.now().wall_ms);
    }
}

/// Leaves out the pauses while another rebuild has paused tables, because the two can share a feeding table.
async fn due_changes<'a>(
    run: &Run<'_, impl RebuildPort>,
    fate: Fate,
    snapshot: &'a TableSnapshot,
) -> Step<Vec<Vec<Change<'a>>>> {
    let mut steps = Restoring { record: &run.record, fate, snapshot }.steps();
    if steps.iter().flatten().any(|it| it.mark == Mark::Pause) && run.journal.turn().await?.1.is_some() {
        steps.iter_mut().for_each(|step| step.retain(|it| it.mark != Mark::Pause));
    }
    steps.retain(|step| !step.is_empty());
    Ok(steps)
}

async fn restore(
    run: &mut Run<'_, impl RebuildPort>,
    steps: Vec<Vec<Change<'_>>>,
    was_saved: bool,
) -> Step<Progress> {
    if !(was_saved || run.journal.is_fresh()) {
        // Only a write shows that nobody has gone on with the rebuild. All that was read before it is read again.
        return run.save().await.map(|()| Progress::Saved);
    }
    let mut result = Ok(());
    for step in steps {
        // One server that fails must not keep the feeding tables of the others paused.
        result = result.and(alter(run, step).await);
    }
    result.map(|()| Progress::Waits("restoring the tables' settings"))
}

async fn note_the_end_of_the_pause(
    run: &mut Run<'_, impl RebuildPort>,
    snapshot: &TableSnapshot,
    at_ms: u64,
) -> Step<()> {
    let targets = snapshot.among(&[SnapshotRequest::of(&run.record.names).target]);
    let is_over = !snapshot.servers.is_empty() && targets.iter().all(|(_, it)| !it.has(Mark::Pause));
    let Some(since_ms) = run.record.paused_ms.take_if(|_| is_over) else { return Ok(()) };
    run.record.pauses_ms.push(at_ms.saturating_sub(since_ms));
    run.record.pauses_ms.drain(..run.record.pauses_ms.len().saturating_sub(PAUSES_KEPT));
    run.save().await
}

/// An insert that has found the old table by name may start on it as soon as that is no longer paused. So the audit waits for it.
async fn audit_once_idle(
    run: &mut Run<'_, impl RebuildPort>,
    earlier: &mut Option<Writes>,
    snapshot: &TableSnapshot,
) -> Step<()> {
    let background = Background { consumers: table_names(&run.record.consumers), ..Background::default() };
    let running = writes(run.port, &run.record.names, &background).await?;
    let earlier = earlier.get_or_insert_with(|| running.clone());
    earlier.retain(|it| running.contains(it));
    if !earlier.is_empty() {
        run.port.sleep(LATE_POLL_MS).await;
        return Ok(());
    }
    audit(run, snapshot).await?;
    run.save().await
}
