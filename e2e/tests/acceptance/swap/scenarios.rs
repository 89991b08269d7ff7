//! Scenarios of tools/cases.required that no other topic has: what changes between PREPARED and
//! the dispatch (S11), and every evidence of the queue that proves nothing (S13).

use crate::case::{Case, case};
use crate::looks::{CANDIDATE, Generations, TARGET, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::evidence::{QUEUE_IN_KEEPER, QUEUE_TABLE, check_one_shot};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Installed, Overlay, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::Value;

pub const CASES: &[Case] = &[
    case("every_drift_blocks_before_mutation", 2, |s| Box::pin(every_drift(s))).on_foreign_servers(),
    case("no_doubtful_evidence_reaches_cleanup", 2, |s| Box::pin(every_doubt(s)))
        .by_default()
        .on_foreign_servers(),
    case("no_doubtful_evidence_reaches_the_drop", 2, |s| Box::pin(every_doubt_of_the_retirement(s)))
        .dropping(),
];

/// A system table, shown otherwise, in what one identity or the inventory is made of and in nothing else.
struct Drift {
    what: &'static str,
    on_every_member: bool,
    shown: fn(&str) -> Overlay,
    code: &'static str,
    named: &'static str,
}

/// `column` of this table is shown as `sql`.
fn of_table(db: &str, name: &str, column: &str, sql: &str) -> Overlay {
    let here = format!("database = '{db}' AND name = '{name}'");
    Overlay::system("tables").change(&here, &[(column, sql)])
}

const DRIFTS: &[Drift] = &[
    Drift {
        what: "engine of the candidate",
        on_every_member: false,
        shown: |db| {
            let other = "replaceOne(engine_full, 'ReplicatedMergeTree', 'ReplicatedReplacingMergeTree')";
            of_table(db, CANDIDATE, "engine_full", other)
        },
        code: "CANDIDATE_INVALID",
        named: "not the same table",
    },
    Drift {
        what: "schema of the target",
        on_every_member: false,
        shown: |db| {
            let other = "replaceOne(create_table_query, '`value` String', '`value` Nullable(String)')";
            of_table(db, TARGET, "create_table_query", other)
        },
        code: "TARGET_INVALID",
        named: "not the same table",
    },
    Drift {
        what: "Keeper path of the candidate",
        on_every_member: false,
        shown: |db| {
            let here = format!("database = '{db}' AND table = '{CANDIDATE}'");
            Overlay::system("replicas").change(&here, &[("zookeeper_path", "'/elsewhere/01'")])
        },
        code: "CANDIDATE_INVALID",
        named: "not the same table",
    },
    Drift {
        what: "a third member",
        on_every_member: true,
        shown: |_| {
            Overlay::system("clusters")
                .copy("replica_num = 2", &[("replica_num", "3"), ("port", "1"), ("is_local", "0")])
        },
        code: "INCOMPLETE_INVENTORY",
        named: "2 of 3 replicas responded",
    },
];

impl Stage {
    async fn shown_otherwise(&self, drift: &Drift) -> Result<()> {
        let overlay = (drift.shown)(&self.database);
        if !drift.on_every_member {
            return self.env.overlay_on(1, overlay).await;
        }
        self.env.overlay(&overlay);
        Ok(())
    }
}

/// It changes while PREPARED is in Keeper and D-1 has not begun: nothing is dispatched on what was bound before, and
/// what is there again is published once.
// proves: D-1, B-1, B-7, A-4, A-5, S11
async fn every_drift(s: &mut Stage) -> Result<()> {
    for drift in DRIFTS {
        s.fresh_database().await?;
        let played = one_drift(s, drift).await;
        // Some drifts are looked at again within a second: it would go on before the tables are compared.
        s.env.operator(0)?.kill9().await?;
        s.env.clear_overlay();
        let generations = played.map_err(|e| Error::other(drift.what, e))?;
        let unchanged = [generations.before(), generations.before()];
        s.expect_tables(&unchanged).await?;
        s.env.operator(0)?.restart().await?;
        s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
        s.published(5).await?;
        s.queued_one_swap().await?;
        s.executed_one_swap().await?;
    }
    check_one_shot(&s.env.records())
}

async fn one_drift(s: &Stage, drift: &Drift) -> Result<Generations> {
    s.tables(true, 5).await?;
    let generations = s.generations().await?;
    let prepared = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Insert))?;
    s.env.publish(&s.publication(5)).await?;
    prepared.reached(1, SOON).await?;
    expect("phase in Keeper", &s.slot().await?.phase.as_str(), &"PREPARED")?;
    s.shown_otherwise(drift).await?;
    prepared.release();
    let object = s.status(drift.code, |o| o["status"]["error"]["code"] == drift.code).await?;
    let message = text(&object["status"]["error"]["message"]);
    expect(message, &message.contains(drift.named), &true)?;
    s.poke().await?;
    expect("dispatching CAS requests", &s.cas_requests("DISPATCHING").len(), &0)?;
    expect("epoch in Keeper", &s.slot().await?.dispatch_epoch, &0)?;
    s.expect_entries(0, 0, 0).await?;
    s.expect_executed(0, 0, 0).await?;
    Ok(generations)
}

/// What the queue shows of the one entry, and the cause that status must give for it.
struct Doubt {
    what: &'static str,
    /// Takes conditions for the rows of the entry, and for the second member's row among them.
    shown: fn(&str, &str) -> Overlay,
    cause: &'static str,
}

fn queue() -> Overlay {
    Overlay::system("distributed_ddl_queue")
}

const fn doubt(what: &'static str, cause: &'static str, shown: fn(&str, &str) -> Overlay) -> Doubt {
    Doubt { what, shown, cause }
}

const STATUS: &str = "QueueStatus";
const HOSTS: &str = "QueueHosts";

/// The truth is Finished with code 0 and no text on both members, which serve the new generation.
const DOUBTS: &[Doubt] = &[
    doubt("Removing", STATUS, |_, row| {
        queue()
            .change(row, &[("status", "'Removing'"), ("exception_code", "NULL"), ("exception_text", "NULL")])
    }),
    doubt("Removing, code 0", STATUS, |_, row| queue().change(row, &[("status", "'Removing'")])),
    doubt("Unknown", STATUS, |_, row| {
        queue()
            .change(row, &[("status", "'Unknown'"), ("exception_code", "NULL"), ("exception_text", "NULL")])
    }),
    doubt("Unknown, code 0", STATUS, |_, row| queue().change(row, &[("status", "'Unknown'")])),
    doubt("NULL status, both NULL", STATUS, |_, row| {
        queue().change(row, &[("status", "NULL"), ("exception_code", "NULL"), ("exception_text", "NULL")])
    }),
    doubt("NULL status", STATUS, |_, row| queue().change(row, &[("status", "NULL")])),
    doubt("Inactive with code and text", STATUS, |_, row| queue().change(row, &[("status", "'Inactive'")])),
    doubt("Inactive with a code", STATUS, |_, row| {
        queue().change(row, &[("status", "'Inactive'"), ("exception_text", "NULL")])
    }),
    doubt("Active with a text", STATUS, |_, row| {
        queue().change(row, &[("status", "'Active'"), ("exception_code", "NULL")])
    }),
    doubt("Finished, both NULL", STATUS, |_, row| {
        queue().change(row, &[("exception_code", "NULL"), ("exception_text", "NULL")])
    }),
    doubt("Finished, NULL code", STATUS, |_, row| queue().change(row, &[("exception_code", "NULL")])),
    doubt("Finished, NULL text", STATUS, |_, row| queue().change(row, &[("exception_text", "NULL")])),
    doubt("Finished, code 0 and a text", STATUS, |_, row| queue().change(row, &[("exception_text", "'no'")])),
    doubt("Finished, code 48 and no text", STATUS, |_, row| queue().change(row, &[("exception_code", "48")])),
    doubt("a missing host", HOSTS, |_, row| queue().hide(row)),
    doubt("an extra host", HOSTS, |_, row| queue().copy(row, &[("port", "1")])),
    doubt("the same host twice", HOSTS, |_, row| queue().copy(row, &[])),
    doubt("the same host twice, contradicting", HOSTS, |_, row| {
        queue().copy(row, &[("status", "'Active'"), ("exception_code", "NULL"), ("exception_text", "NULL")])
    }),
    doubt("NULL host", HOSTS, |_, row| queue().change(row, &[("host", "NULL")])),
    doubt("NULL port", HOSTS, |_, row| queue().change(row, &[("port", "NULL")])),
    doubt("a second entry of the token", "SeveralEntries", |entry, _| {
        queue().copy(entry, &[("entry", "'query-9999999999'")])
    }),
    doubt("another entry of the token", "EntryChanged", |entry, _| {
        queue().change(entry, &[("entry", "'query-9999999999'")])
    }),
    doubt("another statement", "ForeignStatement", |entry, _| {
        queue().change(entry, &[("query", "'DROP TABLE IF EXISTS shop.orders ON CLUSTER main'")])
    }),
    doubt("a cluster that cannot be parsed", "ForeignStatement", |entry, _| {
        queue().change(entry, &[("cluster", "''")])
    }),
    doubt("removed before it was proved", "EntryNotFound", |entry, _| queue().hide(entry)),
];

/// From now on the operator reads this of the entry with this token.
fn queue_shows(s: &Stage, doubt: &Doubt, token: &str) -> Result<()> {
    let second = &s.env.cluster.member(1)?.spec;
    let entry = format!("settings['log_comment'] = '{token}'");
    let row = format!("{entry} AND host = '{}' AND port = {}", second.host, second.tcp_port);
    s.env.overlay(&(doubt.shown)(&entry, &row));
    Ok(())
}

/// The EXCHANGE is through on every member, and the queue says one thing after another that does not prove it.
// proves: E, E-1, E-2, G-1, G-5, K12, O09, S13
async fn every_doubt(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let generations = s.generations().await?;
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.publish(&s.publication(5)).await?;
    s.status("PartialInProgress", |o| o["status"]["classification"] == "PartialInProgress").await?;
    let token = text(&s.slot().await?.payload["steps"][0]["token"]).to_owned();
    queue_shows(s, &DOUBTS[0], &token)?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.exchange_ends().await?;
    for doubt in DOUBTS {
        queue_shows(s, doubt, &token)?;
        unproved(s, doubt.what, doubt.cause).await?;
    }
    // First the one, then the other: between the two the queue would show what happened.
    let fail = |source| s.env.rule(Rule::new(Fault::Exception(341)).containing(source).lasting());
    let broken = [fail(QUEUE_TABLE)?, fail(QUEUE_IN_KEEPER)?];
    s.env.clear_overlay();
    unproved(s, "a queue that cannot be read", "QueueUnreadable").await?;
    s.expect_tables(&[generations.after(), generations.after()]).await?;
    broken.iter().for_each(Installed::remove);
    s.nudge().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    s.queued_one_swap().await?;
    s.executed_one_swap().await?;
    check_one_shot(&s.env.records())
}

/// The RENAME that retires the predecessor is through on every member, and the queue does not prove it: nothing is
/// dropped. One that is not found at all is told from one that was not sent by waiting only (G-4), so it is left out.
// proves: E, E-1, E-2, G-3, G-4, K12, O09, S13
async fn every_doubt_of_the_retirement(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.pause_before(StatementKind::Rename, 1)?;
    s.env.publish(&s.publication(5)).await?;
    s.status("its entry is bound", |o| o["status"]["cleanup"]["entry"].is_string()).await?;
    let token = text(&s.slot().await?.payload["steps"][1]["token"]).to_owned();
    queue_shows(s, &DOUBTS[0], &token)?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.ends("RENAME").await?;
    for doubt in DOUBTS.iter().filter(|doubt| doubt.cause != "EntryNotFound") {
        queue_shows(s, doubt, &token)?;
        s.poke().await?;
        s.poke().await?;
        let what = format!("{}: CleanupBlocked, {}", doubt.what, doubt.cause);
        let shown = |o: &Value| {
            o["status"]["classification"] == "CleanupBlocked" && o["status"]["cause"] == doubt.cause
        };
        s.status(&what, shown).await?;
        let slot = s.slot().await?;
        let stored = slot.payload["steps"][1]["receipt"].is_object();
        expect(&format!("{what}: epoch and receipt"), &(slot.dispatch_epoch, stored), &(2, false))?;
        s.expect_entries(1, 1, 0).await?;
        expect("DROP requests", &s.requests(StatementKind::Drop).len(), &0)?;
    }
    s.env.clear_overlay();
    s.nudge().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    s.queued_one_swap().await?;
    s.executed_one_swap().await?;
    check_one_shot(&s.env.records())
}

/// Looked at under this evidence: unknown, for this cause, and no step further.
async fn unproved(s: &Stage, what: &str, cause: &str) -> Result<()> {
    let effects = s.effects();
    // The first may end a look that began before; the second saw it.
    s.poke().await?;
    s.poke().await?;
    let shown = eventually(SOON, &format!("{what}: {cause}"), || async {
        let object = s.env.publication(SPACE, &s.name()).await?;
        let status = &object["status"];
        let shown = status["classification"] == "OutcomeUnknown" && status["cause"] == cause;
        Ok(if shown { Seen::Done(object) } else { Seen::not_yet(status) })
    })
    .await?;
    expect(what, &text(&shown["status"]["error"]["code"]), &"OUTCOME_UNKNOWN")?;
    expect(&format!("{what}: statements with an effect"), &s.effects(), &effects)?;
    let slot = s.slot().await?;
    let stored = slot.payload["steps"][0]["receipt"].is_object();
    expect(&format!("{what}: phase and receipt"), &(slot.phase.as_str(), stored), &("IN_PROGRESS", false))?;
    s.expect_entries(1, 0, 0).await
}
