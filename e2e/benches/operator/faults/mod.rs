//! The same faults strike the swap of a script, of dbt and of the operator. Counts the runs after which a replica serves the
//! wrong table, or none.

mod peers;

use std::time::{Duration, Instant};

use publication_e2e::ddl::DdlEntry;
use publication_e2e::interruption::Interruption::{self, *};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Error, Result};

use crate::bed::{self, DATABASE, ROWS, SPACE, sized};
use crate::figures::Figure;
use peers::Peer;

/// Each fault in two forms. Nothing in them is random, so each form runs once.
const FAULTS: [(&str, [Interruption; 2]); 5] = [
    ("error on one replica", [ErrorOn(1), ErrorOn(0)]),
    ("lost answer", [AnswerLost, GatewayTimeout]),
    ("held replica", [Held(1), Held(0)]),
    ("double execution", [SentTwice, RunTwiceOn(1)]),
    ("killed client", [KilledBeforeArrival, KilledBeforeAnswer]),
];
/// A scheduler starts a job that failed or was killed again, from its beginning.
const STARTS_MAX: usize = 3;
const OLD_ROWS: u64 = ROWS / 2;
const ENDS_WITHIN: Duration = Duration::from_secs(180);
const RECOVERY_GOAL_SECONDS: f64 = 30.0;

pub async fn measure() -> Result<Vec<Figure>> {
    let mut env = bed::start("faults", 2, true).await?;
    let mut cluster = env.publication_cluster();
    cluster["spec"]["recovery"] = "Automatic".into();
    bed::examined(&env, &cluster).await?;
    let (mut figures, mut published) = (Vec::new(), 0);
    for (fault, forms) in &FAULTS[..sized(FAULTS.len(), 1)] {
        let forms = &forms[..sized(forms.len(), 1)];
        let count = |what: &str, count: usize| Figure::new(format!("{fault}: {what}"), "count", count as f64);
        for (name, peer) in [("script", Peer::Script), ("dbt", Peer::Dbt)] {
            let (mut wrong, mut rebuilt) = (0, 0);
            for how in forms {
                rebuilt += by_peer(&env, peer, *how).await? - 1;
                wrong += usize::from(is_wrong(&env, peer.table()).await?);
            }
            figures
                .extend([count(&format!("{name} wrong"), wrong), count(&format!("{name} reruns"), rebuilt)]);
        }
        let (mut wrong, mut slowest) = (0, Duration::ZERO);
        for how in forms {
            published += 1;
            let target = format!("published{published:02}");
            slowest = slowest.max(by_operator(&mut env, &target, *how).await?);
            wrong += usize::from(is_wrong(&env, &target).await?);
        }
        figures.push(count("operator wrong", wrong).goal(0.0));
        let recovery = Figure::new(format!("{fault}: to Succeeded"), "s", slowest.as_secs_f64());
        figures.push(recovery.goal(RECOVERY_GOAL_SECONDS));
    }
    Ok(figures)
}

/// Returns how often the job was started.
async fn by_peer(env: &Environment, peer: Peer, how: Interruption) -> Result<usize> {
    let table = peer.table();
    env.cluster.sql_everywhere(&format!("DROP TABLE IF EXISTS {DATABASE}.{table} SYNC")).await?;
    env.cluster.table_with_rows(DATABASE, table, OLD_ROWS, 0).await?;
    let rule = env.interrupt(how, table)?;
    let mut ended = if how.kills() {
        tokio::select! {
            ended = peer.run(env) => return Err(Error::other(table, format!("it was not killed: {ended:?}"))),
            over = env.outlast(how, &rule) => over.map(|()| Err(Error::other(table, "killed")))?,
        }
    } else {
        let (ended, over) = tokio::join!(peer.run(env), env.outlast(how, &rule));
        over.map_err(|error| Error::other(format!("{table} ended with {ended:?}"), error))?;
        ended
    };
    let mut starts = 1;
    while ended.is_err() && starts < STARTS_MAX {
        ended = peer.run(env).await;
        starts += 1;
    }
    // The fault is over by then, so a job that still fails is a defect of the benchmark.
    ended.map(|()| starts)
}

/// Returns the time from the end of the fault to Succeeded. A killed operator's fault ends when its successor is started.
async fn by_operator(env: &mut Environment, target: &str, how: Interruption) -> Result<Duration> {
    env.cluster.table_with_rows(DATABASE, target, OLD_ROWS, 0).await?;
    bed::candidate(env, target, 1).await?;
    let (rule, publication) = (env.interrupt(how, target)?, bed::publication(target, 1));
    env.publish(&publication).await?;
    env.outlast(how, &rule).await?;
    let over = Instant::now();
    if how.kills() {
        env.operator(0)?.kill9().await?;
        env.operator(0)?.restart().await?;
    }
    env.wait_outcome(SPACE, &publication.name, "Succeeded", ENDS_WITHIN).await?;
    Ok(over.elapsed())
}

/// Judged when the servers have run every queued statement and fetched every part.
async fn is_wrong(env: &Environment, table: &str) -> Result<bool> {
    eventually(ENDS_WITHIN, "an idle DDL queue", || async {
        Ok(Seen::when(env.ddl_entries().await?.iter().all(DdlEntry::is_terminal_everywhere), "busy"))
    })
    .await?;
    for member in 0..env.cluster.members.len() {
        if env.cluster.generation(member, DATABASE, table).await?.is_none() {
            return Ok(true);
        }
    }
    env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {DATABASE}.{table}")).await?;
    Ok(env.cluster.counts(DATABASE, table).await?.iter().any(|rows| *rows != ROWS))
}
