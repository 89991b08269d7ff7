//! Y-7: the operator or a server is killed while a statement of a rebuild is on its way.
//!
//! In the area each step has one victim. Backfills, rebalances and held writers share these steps, so they add only the kills
//! that meet something of their own. The long cases kill each victim at every step.

use super::bed::LONG;
use super::trial::is_selected;
use super::{ALL_WAYS, DISPATCH, NEW_KEY, PAUSED, SEALED, on};
use crate::case::{Case, case};
use crate::stage::Stage;
use Step::*;
use publication_e2e::proxy::{Fault, Installed, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("rebuild_operator_killed", 2, |s| {
        Box::pin(killed(s, Victim::Operator, &[RecordPause, Dispatch, LiftTarget, StopNumbering]))
    }),
    case("rebuild_copier_killed", 2, |s| {
        Box::pin(killed(s, COPIER, &[CopyChunk, PauseFeeder, Seal, Retain]))
    }),
    case("rebuild_replica_killed", 2, |s| {
        Box::pin(killed(s, SECOND_SERVER, &[NumberBlocks, PauseTarget, Exchange, LiftFeeder]))
    }),
    case("rebuild_operator_killed_at_every_step", 2, |s| Box::pin(killed(s, Victim::Operator, EVERY_STEP)))
        .long(),
    case("rebuild_copier_killed_at_every_step", 2, |s| Box::pin(killed(s, COPIER, EVERY_STEP))).long(),
    case("rebuild_replica_killed_at_every_step", 2, |s| Box::pin(killed(s, SECOND_SERVER, EVERY_STEP)))
        .long(),
];

#[derive(Clone, Copy, PartialEq)]
pub enum Victim {
    Operator,
    Server { member: usize },
}

pub const COPIER: Victim = Victim::Server { member: 0 };
pub const SECOND_SERVER: Victim = Victim::Server { member: 1 };

/// A statement of a rebuild that has an effect.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    NumberBlocks,
    CopyChunk,
    RecordPause,
    PauseFeeder,
    PauseTarget,
    Seal,
    Dispatch,
    Exchange,
    LiftTarget,
    LiftFeeder,
    Retain,
    StopNumbering,
}

pub const EVERY_STEP: &[Step] = &[
    NumberBlocks,
    CopyChunk,
    RecordPause,
    PauseFeeder,
    PauseTarget,
    Seal,
    Dispatch,
    Exchange,
    LiftTarget,
    LiftFeeder,
    Retain,
    StopNumbering,
];

/// The tables that a rebuild pauses.
#[derive(Clone, Copy)]
pub struct Tables {
    pub target: &'static str,
    pub feeder: Option<&'static str>,
}

impl Step {
    /// Gives the kind of the statement, and a part of its text. Without a feeding table, there is none that pauses or lifts one.
    fn statement(self, Tables { target, feeder }: Tables) -> Option<(StatementKind, String)> {
        let pause = |table| format!("`{table}` MODIFY SETTING max_parts_in_total");
        let lift = |table| format!("`{table}` RESET SETTING max_parts_in_total");
        Some(match self {
            NumberBlocks => (StatementKind::Alter, "MODIFY SETTING enable_block_number_column".to_owned()),
            CopyChunk => (StatementKind::Insert, "'too late'".to_owned()),
            RecordPause => (StatementKind::Update, PAUSED.to_owned()),
            PauseFeeder => (StatementKind::Alter, pause(feeder?)),
            PauseTarget => (StatementKind::Alter, pause(target)),
            Seal => (StatementKind::Update, SEALED.to_owned()),
            Dispatch => (StatementKind::Update, DISPATCH.to_owned()),
            Exchange => (StatementKind::Exchange, String::new()),
            LiftTarget => (StatementKind::Alter, lift(target)),
            LiftFeeder => (StatementKind::Alter, lift(feeder?)),
            Retain => (StatementKind::Rename, String::new()),
            StopNumbering => (StatementKind::Alter, "RESET SETTING enable_block_number_column".to_owned()),
        })
    }
}

/// Plays each step in a database of its own. `play` gets the step's statement. `REBUILD_ONLY=Seal` selects one.
pub async fn at_each_step(
    s: &mut Stage,
    steps: &[Step],
    tables: Tables,
    play: impl AsyncFn(&mut Stage, (StatementKind, &str)) -> Result<()>,
) -> Result<()> {
    let selected = steps.iter().filter(|step| is_selected(&format!("{step:?}")));
    for (at, step) in selected.enumerate() {
        let Some((kind, text)) = step.statement(tables) else { continue };
        if at > 0 {
            // A killed server would have to load the tables of all earlier steps.
            s.next().await?;
        }
        play(s, (kind, &text)).await.map_err(|error| Error::other(format!("at {step:?}"), error))?;
    }
    Ok(())
}

/// Runs a rebuild to its success. The victim is killed while the statement is on its way, which then arrives if it can.
pub async fn kill_at(
    s: &mut Stage,
    (kind, text): (StatementKind, &str),
    victim: Victim,
    spec: Value,
) -> Result<()> {
    let held = s.env.rule(on(s, Fault::HoldRequest, kind, text))?;
    s.rebuild(spec).await?;
    kill_while_held(s, &held, victim).await?;
    s.rebuild_is("outcome", "Succeeded").await.map(drop)
}

/// Kills the victim once the statement is held. It then lets that go, and restarts the process.
pub async fn kill_while_held(s: &mut Stage, held: &Installed, victim: Victim) -> Result<()> {
    held.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    match victim {
        Victim::Operator => s.env.operator(0)?.kill9().await?,
        Victim::Server { member } => s.env.kill_member(member).await?,
    }
    held.release();
    match victim {
        Victim::Operator => s.env.operator(0)?.restart().await,
        Victim::Server { member } => s.env.restart_member(member).await,
    }
}

// proves: Y-2, Y-6, Y-7
async fn killed(s: &mut Stage, victim: Victim, steps: &[Step]) -> Result<()> {
    let tables = Tables { target: "events", feeder: Some("stored") };
    at_each_step(s, steps, tables, async |s, statement| {
        s.allow_rebuilds(|_| {}).await?;
        s.events().await?;
        s.inlets().await?;
        let writers = match victim {
            Victim::Operator => s.writers(ALL_WAYS).await?,
            Victim::Server { .. } => s.writers_that_survive_a_server().await?,
        };
        kill_at(s, statement, victim, json!({})).await?;
        s.has_every_row(writers, (NEW_KEY, "1")).await
    })
    .await
}
