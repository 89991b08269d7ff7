//! Whatever interrupts a switch, the workload gets its own settings back.

use super::{
    CLOSE, DIRECT, OPEN, Settings, UNWAITED, WAITED, are_waiting, delay, is_restored, platform_command,
    start, switched, undisturbed, writers,
};
use crate::commands::cli::text;
use crate::rebuild::PAUSED;
use crate::rebuild::SEALED;
use crate::rebuild::bed::{LONG, SERVER_DOWN};
use crate::rebuild::kills::{SECOND_SERVER, Victim, kill_while_held};
use crate::rebuild::trial::is_selected;
use crate::stage::{Stage, expect};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Error, Result};
use serde_json::json;

const PAUSE: &str = "`events` MODIFY SETTING max_parts_in_total";
const EXCHANGE: &str = "EXCHANGE TABLES `";
const FLUSH: &str = "SYSTEM FLUSH ASYNC";
pub const EVERY_STEP: &[&str] =
    &[PAUSED, CLOSE, FLUSH, PAUSE, SEALED, EXCHANGE, "`events` RESET SETTING max_parts_in_total", OPEN];
/// The other steps are those of any rebuild. Here, the ALTER of the pause must not arrive after the workload has opened again.
pub const OPERATOR_STEPS: &[&str] = &[CLOSE, PAUSE, OPEN];
pub const SERVER_STEPS: &[&str] = &[FLUSH, OPEN];
const WAYS: [(&str, Settings); 4] =
    [("events", DIRECT), ("events", WAITED), ("events", UNWAITED), ("events", UNWAITED)];

/// The victim is killed while each statement is on its way, which then arrives if it can.
async fn kill_at_each(s: &mut Stage, victim: Victim, steps: &[&str]) -> Result<()> {
    for statement in steps.iter().filter(|it| is_selected(it)) {
        let step = async {
            let held = delay(s, statement)?;
            start(s, json!({})).await?;
            kill_while_held(s, &held, victim).await?;
            switched(s).await
        };
        let status = step.await.map_err(|error| Error::other(format!("killed at {statement}"), error))?;
        println!("killed at {statement}: pauses of {} ms", status["pauseMilliseconds"]);
    }
    Ok(())
}

// proves: Y-17
pub async fn operator_killed(s: &mut Stage, steps: &[&str]) -> Result<()> {
    let writers = writers(s, &WAYS).await?;
    kill_at_each(s, Victim::Operator, steps).await?;
    undisturbed(s, writers, &["events"]).await
}

/// A killed server loses its queue of asynchronous inserts, so only the other has a writer that does not wait.
// proves: Y-17
pub async fn server_killed(s: &mut Stage, steps: &[&str]) -> Result<()> {
    let mut writers = writers(s, &WAYS[..3]).await?;
    writers.expected_errors = SERVER_DOWN;
    kill_at_each(s, SECOND_SERVER, steps).await?;
    writers.stop().await?.exactly_once(&s.env.cluster, &format!("{}.events", s.database)).await?;
    s.unmarked().await
}

// proves: Y-17, Y-7
pub async fn without_a_switch(s: &mut Stage) -> Result<()> {
    let writers = writers(s, &WAYS).await?;
    // A change of the spec ends the pause, and the ALTER that pauses the table arrives afterwards.
    let late = delay(s, PAUSE)?;
    start(s, json!({})).await?;
    late.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    let (lifting, sealed) = (delay(s, "`events` RESET SETTING max_parts_in_total")?, delay(s, SEALED)?);
    s.change_rebuild(json!({"maxPauseSeconds": 61})).await?;
    lifting.reached(1, LONG).await?;
    are_waiting(s).await?;
    late.release();
    s.everywhere_gives("SELECT engine_full LIKE '%max_parts_in_total%' FROM system.tables WHERE database = '{db}' AND name = 'events'", "1").await?;
    lifting.release();

    // The next pause loses its operator.
    sealed.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.env.operator(0)?.kill9().await?;
    are_waiting(s).await?;
    s.rebuild_says("", "the workload writers is closed").await?;
    let doctor = platform_command(s, "doctor").await?;
    expect(
        &doctor,
        &Vec::from_iter(doctor.split_whitespace()).join(" ").contains("the workload writers is closed"),
        &true,
    )?;
    let lifted = s.run_rebuild(&["events", "--lift"]).await?;
    expect(&text(&lifted), &lifted.status.code(), &Some(0))?;
    is_restored(s).await?;
    sealed.release();

    // The last one loses its object too.
    let sealed = delay(s, SEALED)?;
    s.env.operator(0)?.restart().await?;
    sealed.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.env.operator(0)?.kill9().await?;
    are_waiting(s).await?;
    s.env.control_plane.forget_publications().await?;
    s.env.operator(0)?.restart().await?;
    undisturbed(s, writers, &["events"]).await?;
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &0)
}

/// The second replica runs the EXCHANGE late. The writers of the first go on meanwhile, unless both share the workload.
// proves: Y-17
pub async fn late_replica(s: &mut Stage, is_shared: bool) -> Result<()> {
    let (writers, exchange) = (writers(s, &WAYS).await?, delay(s, EXCHANGE)?);
    start(s, json!({})).await?;
    exchange.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    s.env.cluster.member(1)?.ddl_pause().await?;
    exchange.release();
    let paused = "SELECT engine_full FROM system.tables WHERE database = '{db}' AND name = 'events'";
    eventually(LONG, "the first replica's switch", || async {
        Ok(Seen::when(!s.on_first(paused).await?.contains("max_parts_in_total"), "paused"))
    })
    .await?;
    s.rebuild_says("", "to switch every replica").await?;
    if is_shared {
        are_waiting(s).await?;
    } else {
        writers.acknowledged(4).await?;
    }
    s.env.cluster.member(1)?.ddl_resume().await?;
    switched(s).await?;
    undisturbed(s, writers, &["events"]).await
}
