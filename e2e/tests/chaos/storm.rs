//! What goes wrong: drawn from the seed, triggered by what the operator has sent so far, never by time.

use crate::work::Work;
use publication_e2e::manifests::CONTROL_DATABASE;
use publication_e2e::membership::Discovered;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule};
use publication_e2e::{Environment, Result};
use rand::RngExt;
use rand::rngs::StdRng;
use std::time::Duration;

/// A trigger that does not come: the operator has nothing to send any more.
const TRIGGER_WITHIN: Duration = Duration::from_secs(5);
/// After a restart, or Keeper's.
const WELL_WITHIN: Duration = Duration::from_secs(60);
const DISRUPTIONS: std::ops::Range<usize> = 2..5;

/// Answers that are lost, requests that are cut: each once, on a mutation of any member.
pub fn faults(env: &Environment, rng: &mut StdRng) -> Result<()> {
    for _ in 0..rng.random_range(0..3) {
        let fault = match rng.random_range(0..4) {
            0 => Fault::DropAnswer,
            1 => Fault::CutBeforeSend,
            2 => Fault::TruncateBody,
            _ => Fault::StatusAfterEffect(504),
        };
        env.rule(Rule::new(fault).mutations().nth(rng.random_range(1..25)))?;
    }
    Ok(())
}

/// Returns what it did. A pause lasts until the next disruption.
pub async fn disrupt(
    env: &mut Environment,
    rng: &mut StdRng,
    open: &mut [Work],
) -> Result<Vec<&'static str>> {
    let mut struck = Vec::new();
    for _ in 0..rng.random_range(DISRUPTIONS) {
        let more = rng.random_range(1..60);
        let sent = env.records().len() + more;
        // Not every round has so many statements; what has not come by then does not come.
        let _ = eventually(TRIGGER_WITHIN, "statements", || async {
            let now = env.records().len();
            Ok(Seen::when(now >= sent, now))
        })
        .await;
        resume(env)?;
        let member = rng.random_range(0..env.cluster.members.len());
        let runs = env.cluster.member_mut(member)?.is_running();
        let (what, done) = match rng.random_range(0..10) {
            0 => {
                env.operator(0)?.kill9().await?;
                ("operator killed", env.operator(0)?.restart().await)
            }
            1 => ("operator paused", env.operator(0)?.process().stop().await),
            2..=5 if !runs => ("member restarted", env.restart_member(member).await),
            2 => ("member killed", env.kill_member(member).await),
            3 => ("member paused", env.cluster.sigstop(member).await),
            4 => ("DDL worker busy", env.cluster.member(member)?.ddl_pause().await.or(Ok(()))),
            // The first member keeps the rows.
            5 | 6 if env.cluster.member_mut(1)?.is_running() => {
                ("disk lost", env.cluster.replace_disk(1).await)
            }
            7 => {
                env.zookeeper.kill9().await?;
                ("Keeper killed", env.zookeeper.restart().await)
            }
            8 => ("Keeper paused", env.zookeeper.process()?.stop().await),
            _ => ("object replaced", open[rng.random_range(0..open.len())].replace(env).await),
        };
        done?;
        struck.push(what);
    }
    Ok(struck)
}

fn resume(env: &mut Environment) -> Result<()> {
    for member in &mut env.cluster.members {
        if member.is_running() {
            member.sigcont()?;
        }
    }
    env.zookeeper.process()?.cont()?;
    env.operator(0)?.process().cont()
}

/// Everybody alive and set up, and nothing in the way: what is left is the protocol's to resolve.
pub async fn heal(env: &mut Environment, cluster: &Discovered) -> Result<()> {
    resume(env)?;
    for member in 0..env.cluster.members.len() {
        if !env.cluster.member_mut(member)?.is_running() {
            env.restart_member(member).await?;
        }
        env.cluster.member(member)?.ddl_resume().await?;
    }
    for proxy in &env.proxies {
        proxy.clear_rules();
    }
    // Only a server that lost its disk lacks the control table. Others differ while a statement runs.
    let control = format!("EXISTS TABLE {CONTROL_DATABASE}.publication_authority");
    if env.cluster.sql(1, &control).await?.trim() == "0" {
        cluster.install(env, &[]).await?;
    }
    // A member that does not find its way back to Keeper is the test bed's fault, and is told as such.
    let facade = format!("SELECT count() FROM {CONTROL_DATABASE}.publication_authority");
    for member in 0..env.cluster.members.len() {
        eventually(WELL_WITHIN, &format!("member {member} reads Keeper"), || async {
            env.cluster.sql(member, &facade).await.map(Seen::Done)
        })
        .await?;
    }
    Ok(())
}
