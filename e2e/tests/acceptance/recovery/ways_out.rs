//! States that are left by docs/operations/recovery.md although nothing of it is usual: a queue that proves nothing, a cleanup that
//! has used its statements up, a slot full of fences, members of another number. Member 1 is replica 2.

use crate::case::{Case, case};
use crate::looks::{CANDIDATE, Generations, TARGET};
use crate::recovery::verdicts::{
    PRIVATE, applied, committed_beside_the_old_table, ends, inspected, partial, settled, target_is, verdicts,
};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::proxy::{Fault, Installed, Overlay, StatementKind};
use serde_json::Value;

pub const CASES: &[Case] = &[
    case("way_out_of_a_queue_that_proves_nothing", 2, |s| Box::pin(queue_proves_nothing(s))),
    case("way_out_of_an_entry_that_changed", 2, |s| Box::pin(entry_changed(s))),
    case("way_out_of_a_success_that_moved_nothing", 2, |s| Box::pin(nothing_moved(s))),
    case("way_out_of_a_member_that_is_ahead", 2, |s| Box::pin(member_ahead(s))),
    case("way_out_of_a_table_that_fits_no_state", 2, |s| Box::pin(stranger(s))),
    case("way_out_of_the_epoch_limit", 2, |s| Box::pin(epoch_limit(s))),
    case("way_out_of_the_fence_limit", 2, |s| Box::pin(fence_limit(s))),
    case("way_out_of_members_of_another_number", 2, |s| Box::pin(another_number(s))),
];

impl Stage {
    /// Every member shows these columns of a system table so.
    fn members_show(&self, table: &str, columns: &[(&str, &str)]) {
        self.env.overlay(&Overlay::system(table).change("1", columns));
    }

    async fn blocked_by(&self, code: &str, cause: &str) -> Result<()> {
        self.status(&format!("{code} {cause}"), |o| is_blocked_by(o, code, cause)).await.map(|_| ())
    }
}

fn is_blocked_by(object: &Value, code: &str, cause: &str) -> bool {
    let status = &object["status"];
    status["outcome"] == "Blocked" && status["error"]["code"] == code && status["cause"] == cause
}

/// The entry is there, under our token, and unfinished; but the servers cannot parse its text, and an entry of no cluster
/// is no entry that is not there: no verdict passes by it.
// way out: OUTCOME_UNKNOWN ForeignStatement, OUTCOME_UNKNOWN QueueHosts, OUTCOME_UNKNOWN QueueStatus, VERDICT_STALE
// proves: D-5, J-2, K12
async fn queue_proves_nothing(s: &mut Stage) -> Result<()> {
    const QUEUE: &str = "distributed_ddl_queue";
    let generations = s.impatient_tables().await?;
    s.env.fail_next(StatementKind::Exchange, &[0, 1])?;
    let unparsed =
        [("cluster", "''"), ("status", "'Active'"), ("exception_code", "NULL"), ("exception_text", "NULL")];
    s.members_show(QUEUE, &unparsed);
    s.env.publish(&s.publication(5)).await?;
    s.blocked_by("OUTCOME_UNKNOWN", "ForeignStatement").await?;
    for (columns, cause) in [
        ([("status", "'Removing'")], "QueueStatus"),
        ([("host", "'elsewhere'")], "QueueHosts"),
        ([("query", "concat(query, ' SYNC')")], "ForeignStatement"),
    ] {
        s.members_show(QUEUE, &columns);
        s.run_sh("look-again", &[]).await?;
        s.blocked_by("OUTCOME_UNKNOWN", cause).await?;
    }
    s.members_show(QUEUE, &unparsed);
    s.run_sql("private-name", 0).await?;
    let before = verdicts(s).await?;
    s.run_sh("not-applied", &[]).await?;
    let name = verdicts(s).await?.into_iter().find(|name| !before.contains(name)).context("a new verdict")?;
    let (kind, reason, message) = settled(s, &name).await?;
    expect("the first verdict", &(kind.as_str(), reason.as_str()), &("Refused", "VerdictStale"))?;
    expect(&message, &message.contains("is unfinished on"), &true)?;
    // The entry ends, as another piece of evidence; and still nothing says how.
    s.members_show(QUEUE, &[("host", "'elsewhere'")]);
    applied(s, "not-applied").await?;
    let ended = ends(s, "Failed", "ABANDONED").await;
    s.env.clear_overlay();
    ended?;
    target_is(s, generations.old).await?;
    s.expect_entries(1, 1, 0).await
}

/// Published, with one member that has not run the statement yet.
async fn halfway(s: &mut Stage) -> Result<Generations> {
    let generations = s.impatient_tables().await?;
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.publish(&s.publication(5)).await?;
    s.status("PartialInProgress", |o| o["status"]["classification"] == "PartialInProgress").await?;
    Ok(generations)
}

/// The statement has run on every member, and the operator does not know it yet.
async fn executed(s: &mut Stage) -> Result<(Generations, Installed)> {
    let generations = s.impatient_tables().await?;
    Ok((generations, s.exchange_unanswered().await?))
}

/// The queue no longer shows what the record is bound to.
// way out: OUTCOME_UNKNOWN EntryChanged, OUTCOME_UNKNOWN QueryChanged
// proves: D-4, J-2
async fn entry_changed(s: &mut Stage) -> Result<()> {
    const QUEUE: &str = "distributed_ddl_queue";
    let generations = halfway(s).await?;
    for (columns, cause) in [
        ([("entry", "'query-9999999998'")], "EntryChanged"),
        ([("query", "concat(query, ' ')")], "QueryChanged"),
    ] {
        s.members_show(QUEUE, &columns);
        s.run_sh("look-again", &[]).await?;
        s.blocked_by("OUTCOME_UNKNOWN", cause).await?;
    }
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.run_sql("private-name", 0).await?;
    applied(s, "committed").await?;
    let ended = ends(s, "Succeeded", "COMPLETED").await;
    s.env.clear_overlay();
    ended?;
    target_is(s, generations.new).await?;
    s.expect_entries(1, 1, 0).await
}

/// Every member has swapped back: as after a power failure, or by hand.
// way out: OUTCOME_UNKNOWN PendingAfterSuccess
// proves: F, J-2
async fn nothing_moved(s: &mut Stage) -> Result<()> {
    let (generations, answer) = executed(s).await?;
    for member in 0..s.env.cluster.members.len() {
        s.swap_on(member).await?;
    }
    answer.release();
    s.blocked_by("OUTCOME_UNKNOWN", "PendingAfterSuccess").await?;
    s.run_sql("private-name", 0).await?;
    applied(s, "not-applied").await?;
    ends(s, "Failed", "ABANDONED").await?;
    target_is(s, generations.old).await?;
    s.expect_entries(1, 1, 0).await
}

/// Somebody drops the old table where it was set aside, while the other member still serves it.
// way out: OUTCOME_UNKNOWN MemberAhead
// proves: F, G-6
async fn member_ahead(s: &mut Stage) -> Result<()> {
    let generations = halfway(s).await?;
    s.env.cluster.sql(0, &format!("DROP TABLE {}.{CANDIDATE} SYNC", s.database)).await?;
    s.run_sh("look-again", &[]).await?;
    s.blocked_by("OUTCOME_UNKNOWN", "MemberAhead").await?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.exchange_ends().await?;
    // The first member has nothing to rename, and says so.
    if let Err(error) = s.run_sql("private-name", 1).await {
        expect(&error.to_string(), &error.to_string().contains("Code: 60"), &true)?;
    }
    // No member has the old table any more, so no verdict is needed.
    s.run_sh("look-again", &[]).await?;
    ends(s, "Succeeded", "COMPLETED").await?;
    target_is(s, generations.new).await
}

/// Somebody puts another table in the target's place on one member.
// way out: OUTCOME_UNKNOWN MemberUnknown
// proves: F, J-2
async fn stranger(s: &mut Stage) -> Result<()> {
    let (generations, answer) = executed(s).await?;
    let db = s.database.clone();
    s.env.cluster.sql(1, &format!("RENAME TABLE {db}.{TARGET} TO {db}.aside")).await?;
    let other = format!("CREATE TABLE {db}.{TARGET} (id UInt64) ENGINE = MergeTree ORDER BY id");
    s.env.cluster.sql(1, &other).await?;
    answer.release();
    s.blocked_by("OUTCOME_UNKNOWN", "MemberUnknown").await?;
    s.run_sql("private-name", 0).await?;
    let back = format!("RENAME TABLE {db}.{TARGET} TO {db}.not_ours, {db}.aside TO {db}.{TARGET}");
    s.env.cluster.sql(1, &back).await?;
    applied(s, "committed").await?;
    ends(s, "Succeeded", "COMPLETED").await?;
    target_is(s, generations.new).await
}

/// The old table cannot be set aside on one member, eight times.
// way out: CLEANUP_BLOCKED EpochLimit
// proves: G-4, J-2
async fn epoch_limit(s: &mut Stage) -> Result<()> {
    let generations = s.impatient_tables().await?;
    let failing = s.env.rule(s.fault(s.env.failure_on(&[1])?, StatementKind::Rename).lasting())?;
    s.env.publish(&s.publication(5)).await?;
    // By itself it takes ten minutes; a change of the object does not wait for the pause.
    let used_up = |o: &Value| is_blocked_by(o, "CLEANUP_BLOCKED", "EpochLimit");
    s.nudged_until("EpochLimit", SOON * 2, used_up).await?;
    s.expect_entries(1, 8, 0).await?;
    s.stays_as_it_is().await?;
    // A nudge may have come during a pass, and another one follow: it would go on by what is now done by hand.
    s.quiet().await?;
    failing.remove();
    let retired: Vec<String> =
        s.tables_of(0).await?.into_keys().filter(|name| name.contains("__retired_")).collect();
    let [retired] = retired.as_slice() else { return expect("retired names", &retired.len(), &1) };
    // Each of the two names is borne by one member; the other one answers that it has no such table.
    let moved = [
        s.run_sql("private-name", 0).await,
        s.run_sql_with("private-retired", 0, &[("orders__retired_0123456789abcdef", retired)]).await,
    ];
    for error in moved.into_iter().filter_map(Result::err) {
        let said = error.to_string();
        let absent = said.contains("Code: 60") || said.contains("Code: 57");
        expect(&said, &absent, &true)?;
    }
    committed_beside_the_old_table(s, &generations).await
}

/// One fence of an operation that was given up, and seven more that a person wrote beside it.
// way out: FENCE_LIMIT
// proves: C-9, J-3, B-7
async fn fence_limit(s: &mut Stage) -> Result<()> {
    s.statement_timeout(1).await?;
    s.tables(true, 5).await?;
    s.env.rule(s.fault(Fault::CutBeforeSend, StatementKind::Exchange))?;
    s.env.publish(&s.publication(5)).await?;
    s.entry_not_found().await?;
    s.run_sql("private-name", 0).await?;
    applied(s, "not-applied").await?;
    ends(s, "Failed", "ABANDONED").await?;
    more_fences(s, 7).await?;
    let fresh = format!("RENAME TABLE {0}.{PRIVATE} TO {0}.orders__pub_3 ON CLUSTER main", s.database);
    s.env.cluster.sql(0, &fresh).await?;
    let mut third = s.publication(5).candidate("orders__pub_3");
    third.name.push_str("-third");
    s.env.publish(&third).await?;
    let full = |o: &Value| (o["status"]["error"]["code"] == "FENCE_LIMIT").then_some(());
    s.wait(&third.name, "FENCE_LIMIT", full).await?;
    // The object whose name is spent is given up meanwhile: its spec cannot change.
    let mut second = s.publication(5);
    second.name.push_str("-second");
    s.env.publish(&second).await?;
    let spent = |o: &Value| (o["status"]["error"]["code"] == "CANDIDATE_NAME_SPENT").then_some(());
    s.wait(&second.name, "CANDIDATE_NAME_SPENT", spent).await?;
    s.run_sh("give-up", &[(&s.name(), &second.name)]).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &second.name, SOON).await?;
    applied(s, "name-cleared").await?;
    s.env.wait_outcome(SPACE, &third.name, "Succeeded", SOON).await?;
    let left = inspected(s).await?["slot"]["fences"].as_array().map(Vec::len);
    expect("fences left", &left, &Some(7))
}

/// Writes fenced names of other operations into the slot's record, as earlier operations leave them.
async fn more_fences(s: &Stage, count: u32) -> Result<()> {
    let slot = s.slot().await?;
    let row = |what: &str| {
        let facade = "publication.publication_authority";
        format!("SELECT {what} FROM {facade} WHERE operation_id = '{}'", slot.operation_id)
    };
    let payload = s.env.cluster.rows(0, &row("payload")).await?.concat().concat();
    let fence = |n: u32| {
        let (operation, name) = (format!("{n:064x}"), format!("orders__pub_old{n}"));
        let token = format!("chpub1:{operation}:publish:1:{n:032x}");
        format!(r#"{{"name":"{name}","operation":"{operation}","epoch":1,"token":"{token}"}}"#)
    };
    let fences: Vec<String> = (1..=count).map(fence).collect();
    let fenced = payload.replace(r#""fenced":[]"#, &format!(r#""fenced":[{}]"#, fences.join(",")));
    expect("the record had none of others", &(fenced == payload), &false)?;
    let key = s.env.cluster.sql(0, &row("target_key")).await?;
    let version = s.env.cluster.sql(0, &row("_version")).await?;
    let quoted = fenced.replace('\\', "\\\\").replace('\'', "\\'");
    let known = [("PAYLOAD", quoted.as_str()), ("KEY", key.trim()), ("VERSION", version.trim())];
    s.run_sql_with("restore-row", 0, &known).await
}

/// Replica 2 is replica 3 of the cluster by now.
// way out: OUTCOME_UNKNOWN InventoryDrift
// proves: J-4, D-5
async fn another_number(s: &mut Stage) -> Result<()> {
    let generations = partial(s).await?;
    let renumbered = [("replica_num", "if(replica_num = 2, 3, replica_num)")];
    s.members_show("clusters", &renumbered);
    s.run_sh("look-again", &[]).await?;
    s.blocked_by("OUTCOME_UNKNOWN", "InventoryDrift").await?;
    let rebound = applied(s, "rebound-slot").await;
    let blocked = match rebound {
        Ok(_) => s.blocked("PARTIAL_TERMINAL").await.map(|_| ()),
        Err(error) => Err(error),
    };
    if blocked.is_ok() {
        s.swap_on(1).await?;
        s.run_sh("look-again", &[]).await?;
    }
    let ended = match blocked {
        Ok(()) => ends(s, "Succeeded", "COMPLETED").await,
        error => error,
    };
    s.env.clear_overlay();
    ended?;
    target_is(s, generations.new).await?;
    expect("the candidate is gone", &s.tables_of(1).await?.contains_key(CANDIDATE), &false)
}
