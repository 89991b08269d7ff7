//! A rebuild whose leading operator dies, or loses the API server, while inserts are paused.

use super::bed::LONG;
use super::{NEW_KEY, SEALED, on};
use crate::operator::leader::said;
use crate::stage::{SOON, Stage};
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Installed, StatementKind};
use publication_e2e::writers::Writers;
use serde_json::json;

async fn lease_lasts(s: &Stage, seconds: i32) -> Result<()> {
    eventually(SOON, &format!("a lease of {seconds} s"), || async {
        let found = s.lease().await?.lease_duration_seconds;
        Ok(Seen::when(found == Some(seconds), format!("{found:?}")))
    })
    .await
}

/// Gives the leader, the writers, and the rule that keeps the pause from being sealed.
async fn in_a_pause(s: &mut Stage) -> Result<(usize, Writers, Installed)> {
    s.spoilt = true;
    s.allow_rebuilds(|_| {}).await?;
    s.events().await?;
    s.env.operator(0)?.process().end();
    let leader = s.candidate("pod-a", "15").await?;
    s.leads(leader, "pod-a").await?;
    lease_lasts(s, 15).await?;
    s.candidate("pod-b", "15").await?;
    let writers = s.writers(&[]).await?;
    let sealed = s.env.rule(on(s, Fault::HoldRequest, StatementKind::Update, SEALED))?;
    s.rebuild(json!({"maxPauseSeconds": 120})).await?;
    sealed.reached(1, LONG).await.map_err(|error| s.env.explain(&error))?;
    lease_lasts(s, 5).await?;
    Ok((leader, writers, sealed))
}

async fn the_standby_finishes(s: &mut Stage, leader: usize, writers: Writers) -> Result<()> {
    s.leads(leader + 1, "pod-b").await?;
    s.rebuild_is("outcome", "Succeeded").await?;
    lease_lasts(s, 15).await?;
    s.has_every_row(writers, (NEW_KEY, "1")).await
}

// proves: Y-7, K28
pub async fn killed(s: &mut Stage) -> Result<()> {
    let (leader, writers, sealed) = in_a_pause(s).await?;
    s.env.operator(leader)?.kill9().await?;
    writers.all_get_in().await?;
    sealed.release();
    the_standby_finishes(s, leader, writers).await
}

/// No standby can take over, so the leader that gives up must let the inserts in itself.
// proves: Y-7, K28
pub async fn without_the_api_server(s: &mut Stage) -> Result<()> {
    let (leader, writers, sealed) = in_a_pause(s).await?;
    s.env.control_plane.kill_api_server().await?;
    said(s, leader, "leadership was lost").await?;
    sealed.release();
    writers.all_get_in().await?;
    s.env.control_plane.restart_api_server().await?;
    the_standby_finishes(s, leader, writers).await
}
