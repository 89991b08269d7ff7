//! Drives the released operator into each phase of the record, one database for each, and keeps it there.

use crate::{SOON, SPACE, TARGET, publication, released_format, slot, verdict_not_applied};
use publication_e2e::ddl::DdlEntry;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Installed, Rule, StatementKind};
use publication_e2e::{Environment, paths};
use serde_json::json;

/// The databases, each with the phase that the released operator leaves its record in.
pub const STOPS: [(&str, &str); 12] = [
    ("shop_prepared", "PREPARED"),
    ("shop_released", "RELEASED"),
    ("shop_unsent", "DISPATCHING"),
    ("shop_sent", "DISPATCHING"),
    ("shop_progress", "IN_PROGRESS"),
    ("shop_committed", "COMMITTED"),
    ("shop_retiring", "RETIRE_DISPATCHING"),
    ("shop_retire_pending", "RETIRE_PENDING"),
    ("shop_dropping", "DROP_DISPATCHING"),
    ("shop_drop_pending", "DROP_PENDING"),
    ("shop_completed", "COMPLETED"),
    ("shop_abandoned", "ABANDONED"),
];

fn lasting(env: &Environment, fault: Fault, kind: StatementKind, database: &str, text: &str) -> Installed {
    env.rule(Rule::new(fault).kind(kind).containing(database).containing(text).lasting()).unwrap()
}

/// No write that would move the record out of this phase reaches a server.
fn freeze(env: &Environment, database: &str, phase: &str) {
    lasting(env, Fault::CutBeforeSend, StatementKind::Update, database, &format!("AND phase = '{phase}'"));
}

async fn reached(env: &Environment, database: &str, phase: &str) {
    let what = format!("{database} is {phase}");
    let waited = eventually(SOON, &what, || async {
        let now = slot(env, database).await?.map(|slot| slot.phase).unwrap_or_default();
        Ok(Seen::when(now == phase, now))
    });
    waited.await.unwrap_or_else(|error| panic!("{}", env.explain(&error)));
}

/// From 0.2.0 a publication keeps its old table by default, and then has no phase for a DROP.
pub fn keeps_old_table(database: &str) -> bool {
    released_format() > 1 && !database.starts_with("shop_drop")
}

async fn publish(env: &Environment, database: &str) {
    let mut publication = publication(database);
    if released_format() > 1 && !keeps_old_table(database) {
        publication = publication.with(json!({"retain": {"seconds": 0}}));
    }
    env.apply(&publication.manifest()).await.unwrap();
}

/// Returns when every record is in the phase that [`STOPS`] gives it. The DDL worker of member 1 is then paused.
pub async fn reach_all(env: &Environment) {
    for (database, phase) in
        STOPS.into_iter().filter(|(_, phase)| !["COMPLETED", "ABANDONED"].contains(phase))
    {
        freeze(env, database, phase);
    }
    // These two take longest: the operator waits for the entry until its deadline.
    for database in ["shop_abandoned", "shop_unsent"] {
        lasting(env, Fault::CutBeforeSend, StatementKind::Exchange, database, "");
        publish(env, database).await;
    }
    for database in ["shop_prepared", "shop_sent", "shop_retiring", "shop_dropping", "shop_completed"] {
        publish(env, database).await;
    }
    release(env, "shop_released").await;
    commit(env, "shop_committed").await;
    verdict_not_applied(env, &paths::released_operator().unwrap(), "shop_abandoned").await;
    env.wait_outcome(SPACE, &publication("shop_completed").name, "Succeeded", SOON).await.unwrap();
    for (database, phase) in STOPS.into_iter().filter(|(_, phase)| !is_pending(phase)) {
        reached(env, database, phase).await;
    }
    leave_statements_pending(env).await;
    for (database, phase) in STOPS {
        reached(env, database, phase).await;
    }
}

fn is_pending(phase: &str) -> bool {
    matches!(phase, "IN_PROGRESS" | "RETIRE_PENDING" | "DROP_PENDING")
}

/// The candidate is rebuilt after PREPARED, so the operator releases the record.
async fn release(env: &Environment, database: &str) {
    let dispatching =
        lasting(env, Fault::CutBeforeSend, StatementKind::Update, database, "phase = 'DISPATCHING', ");
    publish(env, database).await;
    dispatching.reached(1, SOON).await.unwrap();
    let candidate = publication(database).candidate;
    env.cluster.sql_everywhere(&format!("DROP TABLE {database}.{candidate} SYNC")).await.unwrap();
    env.cluster.table_with_rows(database, &candidate, 5, 100).await.unwrap();
}

/// A replica of the new table is unhealthy right after the EXCHANGE, so the released operator postpones the cleanup. For 0.1.0 it
/// is enough that the replica falls behind.
async fn commit(env: &Environment, database: &str) {
    let exchange = lasting(env, Fault::HoldAnswer, StatementKind::Exchange, database, "");
    publish(env, database).await;
    exchange.reached(1, SOON).await.unwrap();
    match released_format() {
        1 => env.cluster.lag(1, database, TARGET).await.unwrap(),
        _ => env.cluster.make_read_only(1, database, TARGET).await.unwrap(),
    }
    exchange.remove();
    reached(env, database, "COMMITTED").await;
    match released_format() {
        1 => env.cluster.catch_up(1, database, TARGET).await.unwrap(),
        _ => env.cluster.restore_replica(1, database, TARGET).await.unwrap(),
    }
}

/// An EXCHANGE, a RENAME and a DROP wait in the DDL queue of member 1.
async fn leave_statements_pending(env: &Environment) {
    let mut held = Vec::new();
    for (database, before) in
        [("shop_retire_pending", StatementKind::Exchange), ("shop_drop_pending", StatementKind::Rename)]
    {
        held.push(lasting(env, Fault::HoldAnswer, before, database, ""));
        publish(env, database).await;
    }
    for answer in &held {
        answer.reached(1, SOON).await.unwrap();
    }
    let finished = eventually(SOON, "every member has run the statements so far", || async {
        let entries = env.ddl_entries().await?;
        Ok(Seen::when(entries.iter().all(DdlEntry::is_terminal_everywhere), "some are running"))
    });
    finished.await.unwrap();
    env.cluster.member(1).unwrap().ddl_pause().await.unwrap();
    held.iter().for_each(Installed::remove);
    publish(env, "shop_progress").await;
}
