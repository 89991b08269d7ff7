//! Operators that end at the worst moment.

use crate::case::{Case, case};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::evidence::{check_one_shot, dispatches};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Outcome, Record, Rule, StatementKind};
use publication_e2e::{Error, Result};
use std::time::{Duration, Instant};

pub const CASES: &[Case] = &[
    case("killed_at_every_boundary", 2, |s| Box::pin(killed_at_every_boundary(s)))
        .on_foreign_servers()
        .dropping(),
    case("late_effects_of_a_killed_operator", 2, |s| Box::pin(late_effects(s)))
        .on_foreign_servers()
        .dropping(),
    case("a_permit_outlived_by_a_pause", 2, |s| Box::pin(a_permit_outlived_by_a_pause(s)))
        .on_foreign_servers(),
    case("sigterm_while_dispatching", 2, |s| Box::pin(sigterm_while_dispatching(s)))
        .by_default()
        .on_foreign_servers(),
    case("sigterm_while_idle", 2, |s| Box::pin(sigterm_while_idle(s))),
];

/// Longest permit (10 s), and a little.
const PERMIT_OVER: Duration = Duration::from_secs(11);
/// Well below `terminationGracePeriodSeconds` of the chart.
const GRACE: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy, PartialEq)]
enum Moment {
    /// The statement reaches the server when its sender is dead.
    Before,
    /// It took effect; its sender dies before it knows.
    After,
}

/// Every statement with an effect of one publication, in order.
pub const BOUNDARIES: [(&str, StatementKind, &str); 8] = [
    ("create PREPARED", StatementKind::Insert, "'PREPARED'"),
    ("CAS to DISPATCHING", StatementKind::Update, "phase = 'DISPATCHING', "),
    ("EXCHANGE", StatementKind::Exchange, ""),
    ("CAS to RETIRE_DISPATCHING", StatementKind::Update, "phase = 'RETIRE_DISPATCHING', "),
    ("RENAME", StatementKind::Rename, ""),
    ("CAS to DROP_DISPATCHING", StatementKind::Update, "phase = 'DROP_DISPATCHING', "),
    ("DROP", StatementKind::Drop, ""),
    ("CAS to COMPLETED", StatementKind::Update, "phase = 'COMPLETED', "),
];

pub fn at(s: &Stage, fault: Fault, (_, kind, text): (&str, StatementKind, &str)) -> Rule {
    let rule = s.fault(fault, kind);
    if text.is_empty() { rule } else { rule.containing(text) }
}

/// Nothing was swapped twice, and nothing was dropped that was not replaced everywhere.
pub async fn harmless(s: &Stage, what: &str) -> Result<()> {
    let exchanged = s.entries("EXCHANGE").await?;
    if exchanged > 1 {
        return Err(Error::other(what, format!("{exchanged} EXCHANGE entries")));
    }
    let counts = s.env.cluster.counts(&s.database, "orders").await?;
    if s.entries("DROP").await? > 0 && counts.iter().any(|rows| *rows != 5) {
        return Err(Error::other(what, format!("a drop while the members serve {counts:?}")));
    }
    Ok(())
}

// proves: C-7, D-3, D-5, F-2, G-4, H
async fn killed_at_every_boundary(s: &mut Stage) -> Result<()> {
    // A cleanup step whose statement was never sent is looked for as long as the statement timeout demands.
    s.platform(|cluster| cluster["spec"]["statementTimeoutSeconds"] = 1.into()).await?;
    let mut played = Vec::new();
    for boundary in BOUNDARIES {
        for moment in [Moment::Before, Moment::After] {
            let what = format!("killed {moment:?} {}", boundary.0);
            s.fresh_database().await?;
            s.tables(true, 5).await?;
            let fault = if moment == Moment::Before { Fault::HoldRequest } else { Fault::HoldAnswer };
            let rule = s.env.rule(at(s, fault, boundary))?;
            let publication = s.publication(5);
            s.env.publish(&publication).await?;
            rule.reached(1, SOON).await.map_err(|e| Error::other(&what, e))?;
            let operator = s.env.operator(0)?;
            operator.kill9().await?;
            rule.release();
            if boundary.0 == "CAS to DISPATCHING" {
                // A successor that comes first would find PREPARED, and publish.
                eventually(SOON, "the write arrives", || async {
                    let writes = s.requests(StatementKind::Update);
                    Ok(Seen::when(writes.iter().all(|r| r.outcome != Outcome::InFlight), "on its way"))
                })
                .await?;
            }
            s.env.operator(0)?.restart().await?;
            harmless(s, &what).await?;
            if boundary.1 == StatementKind::Insert {
                // It goes on, and must not meet the next kill.
                s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
            }
            played.push((what, boundary.0, s.database.clone(), publication.name));
        }
    }
    // The slow ones wait side by side.
    for (what, boundary, database, name) in played {
        s.database = database;
        resolved(s, boundary, &name).await.map_err(|e| Error::other(what, e))?;
    }
    check_one_shot(&s.env.records())
}

async fn resolved(s: &Stage, boundary: &str, name: &str) -> Result<()> {
    harmless(s, "at the end").await?;
    // Dispatching was recorded, and its only sender is dead: nobody may send it again, and nobody knows.
    if boundary == "CAS to DISPATCHING" {
        let object = s.env.wait_outcome(SPACE, name, "Blocked", SOON * 2).await?;
        expect("code", &object["status"]["error"]["code"], &"OUTCOME_UNKNOWN".into())?;
        expect("cause", &object["status"]["cause"], &"EntryNotFound".into())?;
        expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &0)?;
        let both = [s.env.cluster.counts(&s.database, "orders").await?];
        expect("rows of the target", &both, &[vec![3, 3]])?;
        let candidate = s.env.cluster.counts(&s.database, "orders__pub_1").await?;
        return expect("rows of the candidate", &candidate, &vec![5, 5]);
    }
    s.env.wait_outcome(SPACE, name, "Succeeded", SOON * 2).await?;
    s.published(5).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &1)
}

// proves: C-1, C-3, D-3
async fn late_effects(s: &mut Stage) -> Result<()> {
    for boundary in BOUNDARIES {
        let adopted = !matches!(boundary.1, StatementKind::Insert | StatementKind::Update);
        s.fresh_database().await?;
        s.tables(true, 5).await?;
        let rule = s.env.rule(at(s, Fault::HoldRequest, boundary))?;
        let publication = s.publication(5);
        s.env.publish(&publication).await?;
        rule.reached(1, SOON).await?;
        let operator = s.env.operator(0)?;
        operator.kill9().await?;
        operator.restart().await?;
        if adopted {
            // Nobody sends it again, and what arrives at last is found by its token.
            if boundary.1 == StatementKind::Exchange {
                s.entry_not_found().await?;
            }
            rule.release();
            s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
        } else {
            // The successor overtakes; what arrives then is an old version's write and changes nothing.
            s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
            let before = s.slot().await?;
            rule.release();
            eventually(SOON, &format!("{}: the late write is over", boundary.0), || async {
                let done = |r: &Record| r.fault.is_some() && r.outcome != Outcome::InFlight;
                Ok(Seen::when(s.requests(boundary.1).iter().any(done), "in flight"))
            })
            .await?;
            expect("the slot after a late write", &s.slot().await?, &before)?;
        }
        s.published(5).await?;
        expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &1)?;
    }
    Ok(())
}

// proves: C-12, K28
async fn a_permit_outlived_by_a_pause(s: &mut Stage) -> Result<()> {
    for _ in 0..3 {
        if outlived(s).await? {
            return Ok(());
        }
        s.env.operator(0)?.kill9().await?;
        s.one_operator().await?;
        s.fresh_database().await?;
    }
    Err(Error::other("a read that is paused for as long as a permit lasts", "the machine is too busy"))
}

/// False: the machine was so busy that the paused read is over too (15 s), and no permit comes of it.
async fn outlived(s: &mut Stage) -> Result<bool> {
    const READ_OVER: Duration = Duration::from_secs(14);
    s.tables(true, 5).await?;
    let cas = s.env.rule(at(s, Fault::HoldAnswer, BOUNDARIES[1]))?;
    let publication = s.publication(5);
    s.env.publish(&publication).await?;
    cas.reached(1, SOON).await?;
    // The next read of the slot is the exact one that makes the permit. Its answer meets a stopped process.
    let key = s.slot().await?.target_key;
    let exact = s.env.rule(Rule::new(Fault::HoldAnswer).kind(StatementKind::Select).containing(key))?;
    cas.release();
    exact.reached(1, SOON).await?;
    let stopped = Instant::now();
    s.env.operator(0)?.process().stop().await?;
    exact.release();
    s.env.start_operator().await?;
    // The other one finds no entry, and waits.
    s.entry_not_found().await?;
    eventually(PERMIT_OVER * 2, "the permit is too old", || async {
        Ok(Seen::when(stopped.elapsed() > PERMIT_OVER, "not yet"))
    })
    .await?;
    expect("EXCHANGE entries before it goes on", &s.entries("EXCHANGE").await?, &0)?;
    if stopped.elapsed() > READ_OVER {
        return Ok(false);
    }
    s.env.operator(0)?.process().cont()?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
    s.published(5).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &1)?;
    let records = s.env.records();
    // The two may also meet on a PREPARED slot, and one of them try in vain to release that.
    let not_sent =
        |text: &str| text.contains("phase = 'RELEASED', ") && text.contains("AND phase = 'DISPATCHING'");
    let said = records.iter().filter(|r| not_sent(&r.statement.text)).count();
    expect("records of a dispatch that was not sent", &said, &1)?;
    expect("EXCHANGE statements sent", &dispatches(&records, Some(StatementKind::Exchange)).len(), &1)?;
    Ok(true)
}

// proves: C-12, D-3
async fn sigterm_while_dispatching(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let rule = s.env.rule(at(s, Fault::HoldAnswer, BOUNDARIES[2]))?;
    let publication = s.publication(5);
    s.env.publish(&publication).await?;
    rule.reached(1, SOON).await?;
    let operator = s.env.operator(0)?;
    // The log has earlier lives as well.
    let log = operator.log_path().to_owned();
    let heard = || std::fs::read_to_string(&log).unwrap_or_default().matches("stopping: ").count();
    let before = heard();
    operator.process().term()?;
    // Its answer comes once it knows that it has to stop.
    eventually(GRACE, "it heard the signal", || async { Ok(Seen::when(heard() > before, "no")) }).await?;
    rule.release();
    let operator = s.env.operator(0)?;
    expect("exit code", &operator.process().wait_exit(GRACE).await?, &0)?;
    let sent = dispatches(&s.env.records(), None).len();
    expect("statements sent before the end", &sent, &1)?;
    s.env.operator(0)?.restart().await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
    s.published(5).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &1)
}

async fn sigterm_while_idle(s: &mut Stage) -> Result<()> {
    let operator = s.env.operator(0)?;
    expect("exit code", &operator.terminate(GRACE).await?, &0)
}
