//! Y-4 to Y-6: pauses the writers, copies the remainder, and lets the publication dispatch.

use super::copy::{Copier, Round};
use super::lift::{Fate, publication};
use super::pair::{Pair, sync, sync_both, uncommitted};
use super::site::Site;
use super::survey::Survey;
use super::{Run, Step, settings};
use crate::admission::activity::Inlets;
use crate::admission::rebuild::unchanged;
use crate::observation::rebuild::{Look, LookAsk, Server, Table};
use crate::observation::unread::read_failures;
use crate::record::rebuild::{Seal, Stage};
use crate::sql::marks::Mark;
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use crate::types::rule::Rule;
use std::collections::BTreeSet;

pub(super) const POLL_MS: u64 = 15;

/// Running statements, by server and query id.
pub(super) type Inserts = BTreeSet<(ServerUuid, String)>;

pub(super) fn waits(message: impl Into<String>) -> Finding {
    Rule::Y4.waits(ErrorCode::CandidateNotConverged, message)
}

/// The running statements that can add rows to the target.
pub(super) async fn inserts(site: &impl Site, names: &Names) -> Result<Inserts, Finding> {
    let activity = site.activity().await;
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    let inlets = Inlets::of(LookAsk::of(names).target, &activity.members);
    let all = activity.members.iter().flat_map(|its| its.queries.iter().map(move |query| (its, query)));
    let writing = all.filter(|(_, query)| inlets.entered_by(query).is_some());
    Ok(writing.map(|(its, query)| (its.server_uuid.clone(), query.id.clone())).collect())
}

/// Waits for the inserts and Buffer flushes that are running now. ClickHouse checks the pause only when one starts.
pub(super) async fn drain(site: &impl Site, names: &Names, has_buffer: bool) -> Step<()> {
    let mut flushing = if has_buffer { site.flushing().await? } else { BTreeSet::new() };
    let mut running = inserts(site, names).await?;
    while !running.is_empty() {
        site.sleep(POLL_MS).await;
        running = &running & &inserts(site, names).await?;
    }
    while !flushing.is_empty() {
        flushing = &flushing & &site.flushing().await?;
    }
    Ok(())
}

/// The levels of feeding tables, then the target, and last the candidate.
fn levels(names: &Names, feeders: &[Vec<(String, String)>]) -> Vec<Vec<TableName>> {
    let own = [&names.target, &names.candidate].map(|table| vec![(names.database.clone(), table.clone())]);
    let named =
        |(database, table): &(String, String)| TableName { database: database.clone(), table: table.clone() };
    feeders.iter().chain(&own).map(|level| level.iter().map(named).collect()).collect()
}

fn among<'a>(look: &'a Look, names: &'a [TableName]) -> impl Iterator<Item = (&'a Server, &'a Table)> {
    let all = look.servers.iter().flat_map(|server| server.tables.iter().map(move |table| (server, table)));
    all.filter(|(_, table)| names.contains(&table.name))
}

/// Records the pause. From here on the caller must lift it.
pub(super) async fn begin<S: Site>(run: &mut Run<'_, S>, survey: &Survey) -> Step<()> {
    let (turn, other) = run.journal.turn().await?;
    if let Some(other) = other {
        let message =
            format!("waiting for the pause of rebuild {}/{}", other.owner.namespace, other.owner.name);
        return Err(waits(message).into());
    }
    let all = levels(&run.record.names, &survey.feeders).concat();
    for (server, table) in among(&survey.look, &all) {
        settings::remember(&mut run.record, server, table, Mark::Pause);
    }
    let record = &mut run.record;
    let pairs = Pair::all(&record.names, &survey.look)?;
    record.designs = pairs.iter().map(|pair| pair.tables.old.design()).collect();
    for pair in pairs {
        record.uuids.old.insert(pair.tables.old.uuid.clone());
        record.uuids.new.insert(pair.tables.new.uuid.clone());
    }
    record.feeders.clone_from(&survey.feeders);
    (record.stage, record.paused_ms) = (Stage::Paused, Some(run.site.now().wall_ms));
    record.attempts.pauses += 1;
    run.save().await?;
    let taken = run.journal.take_turn(turn.as_ref()).await;
    if taken.is_err() {
        // Another rebuild was faster. No table was paused, so this was no attempt.
        run.record.paused_ms = None;
        run.record.attempts.pauses -= 1;
    }
    taken
}

/// Returns when the publication has dispatched. `doing` names the present step, for when the time runs out.
pub(super) async fn switch<S: Site>(
    run: &mut Run<'_, S>,
    copier: &mut Copier,
    survey: &Survey,
    doing: &mut &'static str,
) -> Step<()> {
    let (site, names) = (run.site, run.record.names.clone());
    let mut levels = levels(&names, &survey.feeders);
    let candidate = levels.pop().unwrap_or_default();
    for level in levels {
        *doing = "pausing the tables";
        pause(run, survey, level).await?;
        *doing = "waiting for running inserts";
        drain(site, &names, survey.has_buffer).await?;
    }
    *doing = "copying and comparing the remainder";
    let (everywhere, groups) = (Pair::all(&names, &survey.look)?, Pair::copiers(&run.record, &survey.look)?);
    sync(site, groups.iter().map(Pair::target).collect()).await?;
    while !complete(run, copier, survey, (&everywhere, &groups)).await? {
        stay(site)?;
    }
    *doing = "waiting for the replicas to show the same parts";
    pause(run, survey, candidate).await?;
    // One replica may have done a merge that another has not.
    while unchanged(&run.record, &site.look(&LookAsk::of(&names)).await).is_err() {
        stay(site)?;
        complete(run, copier, survey, (&everywhere, &groups)).await?;
    }
    run.record.stage = Stage::Sealed;
    run.save().await?;
    *doing = "waiting for the publication";
    while publication(run).await?.0 == Fate::Unchanged {
        stay(site)?;
        site.sleep(POLL_MS * 2).await;
    }
    Ok(())
}

/// Returns when every replica shows the tables as paused.
async fn pause<S: Site>(run: &mut Run<'_, S>, survey: &Survey, level: Vec<TableName>) -> Step<()> {
    if !run.journal.is_fresh() {
        run.save().await?;
    }
    let paused = |(server, table)| (server, table, Mark::Pause, Some(Mark::Pause.value().to_owned()));
    settings::alter(run, among(&survey.look, &level).map(paused).collect()).await?;
    let ask = LookAsk { others: level, parts_of: Vec::new(), ..LookAsk::of(&run.record.names) };
    // In a `Replicated` database the other replicas follow the log.
    loop {
        let look = run.site.look(&ask).await;
        read_failures(&look.failures).map_or(Ok(()), Err)?;
        if among(&look, &ask.others).all(|(_, table)| table.has(Mark::Pause)) {
            return Ok(());
        }
    }
}

fn stay(site: &impl Site) -> Result<(), Finding> {
    if site.is_interrupted() {
        Err(waits("the operator is stopping, or the object has changed"))
    } else {
        Ok(())
    }
}

/// Copies what is left. True if nothing more has arrived, and the record has the versions that the proof has compared.
async fn complete<S: Site>(
    run: &mut Run<'_, S>,
    copier: &mut Copier,
    survey: &Survey,
    (everywhere, groups): (&[Pair<'_>], &[Pair<'_>]),
) -> Step<bool> {
    if copier.round(run, &survey.method).await? == Round::Behind {
        return Ok(false);
    }
    if uncommitted(run.site, groups).await?.iter().any(|blocks| !blocks.is_empty()) {
        return Ok(false);
    }
    sync_both(run.site, everywhere).await?;
    let look = run.site.look(&LookAsk::of(&run.record.names)).await;
    let pairs = Pair::copiers(&run.record, &look)?;
    if !copier.is_complete(run, &survey.method, &pairs).await? {
        return Ok(false);
    }
    let counted = run.record.counted;
    for (group, pair) in run.record.groups.iter_mut().zip(&pairs) {
        group.sealed = Some(Seal {
            versions: pair.tables.map(|table| table.version(counted)),
            rows: pair.tables.map(Table::rows),
            gaps: pair.tables.old.gaps(),
        });
    }
    Ok(true)
}
