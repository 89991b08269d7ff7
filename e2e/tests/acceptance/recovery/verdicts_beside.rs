//! Verdicts beside the publication itself: cleanup, definitions, members, tenancy; and that the page is covered.

use crate::case::{Case, case};
use crate::kubernetes::authors::{Author, forbidden};
use crate::looks::{CANDIDATE, TARGET, text, truth};
use crate::recovery::page::nothing_is_left_out;
use crate::recovery::verdicts::{
    applied, committed_beside_the_old_table, ends, inspected, partial, settled, slot_is, spec, target_is,
    verdicts,
};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, condition};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};
use uuid::Uuid;

pub const CASES: &[Case] = &[
    case("verdict_drop_failed", 2, |s| Box::pin(drop_failed(s))).dropping(),
    case("verdict_member_reverted", 2, |s| Box::pin(member_reverted(s))),
    case("verdict_unsafe_identity", 2, |s| Box::pin(unsafe_identity(s))),
    case("verdict_retire_sent_twice", 2, |s| Box::pin(retire_sent_twice(s))),
    case("verdict_rebaselined", 2, |s| Box::pin(rebaselined(s))),
    case("verdict_not_needed_record_restored", 2, |s| Box::pin(record_restored(s))),
    case("verdict_by_an_author", 2, |s| Box::pin(by_an_author(s))),
    case("verdict_without_object", 2, |s| Box::pin(without_object(s))),
    case("orphan_that_only_waits", 2, |s| Box::pin(orphan_that_waits(s))),
    case("verdict_rebound", 2, |s| Box::pin(rebound(s))),
    case("verdict_member_replaced", 2, |s| Box::pin(replaced(s))),
    case("verdict_page_is_covered", 2, |_| Box::pin(async { nothing_is_left_out() })),
];

// way out: CLEANUP_BLOCKED DropFailed
// proves: G-4
async fn drop_failed(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.fail_next(StatementKind::Drop, &[1])?;
    s.env.publish(&s.publication(5)).await?;
    s.blocked("CLEANUP_BLOCKED").await?;
    s.run_sh("look-again", &[]).await?;
    ends(s, "Succeeded", "COMPLETED").await?;
    s.published(5).await
}

// way out: CLEANUP_BLOCKED MemberPending
// proves: F-2, G-2
async fn member_reverted(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    // Published everywhere, and kept from cleanup until the member has gone back.
    s.committed_and_read_only_on(1).await?;
    s.swap_on(1).await?;
    s.env.cluster.restore_replica(1, &s.database, CANDIDATE).await?;
    s.nudge().await?;
    s.blocked("CLEANUP_BLOCKED").await?;
    s.run_sql("finish-reverted", 1).await?;
    s.nudge().await?;
    ends(s, "Succeeded", "COMPLETED").await?;
    s.published(5).await
}

/// It went back right before the retire, which moved the new table there: nothing is lost, and a person sorts it out.
// way out: UNSAFE_CLEANUP_IDENTITY UnsafeIdentity
// proves: J-2, G-2, G-3
async fn unsafe_identity(s: &mut Stage) -> Result<()> {
    let generations = s.impatient_tables().await?;
    let rule = s.env.rule(s.fault_of_cas(Fault::HoldRequest, "RETIRE_DISPATCHING"))?;
    s.env.publish(&s.publication(5)).await?;
    rule.reached(1, SOON).await?;
    s.swap_on(1).await?;
    rule.release();
    s.blocked("UNSAFE_CLEANUP_IDENTITY").await?;
    make_private(s).await?;
    s.run_sql("swap", 1).await?;
    committed_beside_the_old_table(s, &generations).await
}

async fn make_private(s: &Stage) -> Result<()> {
    s.has_ended("RENAME").await?;
    let tables = s.tables_of(1).await?;
    let retired = tables.keys().find(|name| name.contains("__retired_")).context("a retired name")?;
    s.run_sql_with("private-retired", 0, &[("orders__retired_0123456789abcdef", retired)]).await
}

/// A proxy that retries sends the statement that sets the old table aside twice: the queue no longer proves what it did.
// way out: CLEANUP_BLOCKED OUTCOME_UNKNOWN
// proves: D-5, G-2, G-4, J-2
async fn retire_sent_twice(s: &mut Stage) -> Result<()> {
    let generations = s.impatient_tables().await?;
    s.env.rule(s.fault(Fault::SendTwice, StatementKind::Rename))?;
    s.env.publish(&s.publication(5)).await?;
    let object = s.blocked("CLEANUP_BLOCKED").await?;
    expect("cause", &text(&object["status"]["cause"]), &"SeveralEntries")?;
    s.has_ended("RENAME").await?;
    s.stays_as_it_is().await?;
    s.expect_entries(1, 2, 0).await?;
    make_private(s).await?;
    committed_beside_the_old_table(s, &generations).await?;
    s.expect_entries(1, 3, 0).await
}

/// Somebody alters both tables: their UUIDs and Keeper paths stay, and their definitions read differently.
// way out: OUTCOME_UNKNOWN TextDrift
// proves: J-5
async fn rebaselined(s: &mut Stage) -> Result<()> {
    partial(s).await?;
    for table in [TARGET, CANDIDATE] {
        let alter = format!(
            "ALTER TABLE {}.{table} MODIFY COLUMN value DEFAULT 'x' SETTINGS alter_sync = 2",
            s.database
        );
        s.env.cluster.sql(0, &alter).await?;
    }
    s.nudge().await?;
    s.blocked("OUTCOME_UNKNOWN").await?;
    let seen = inspected(s).await?;
    expect(&seen.to_string(), &seen.to_string().contains("printed differently"), &true)?;
    applied(s, "rebaselined").await?;
    s.nudge().await?;
    s.blocked("PARTIAL_TERMINAL").await?;
    s.swap_on(1).await?;
    s.nudge().await?;
    ends(s, "Succeeded", "COMPLETED").await
}

/// A record that does not decode is never overwritten by the operator; a person puts it back under its version.
// way out: AUTHORITY_MALFORMED
// proves: C-9
async fn record_restored(s: &mut Stage) -> Result<()> {
    partial(s).await?;
    let good = s.slot().await?;
    let row = |what: &str| {
        format!(
            "SELECT {what} FROM publication.publication_authority WHERE operation_id = '{}'",
            good.operation_id
        )
    };
    let key = s.env.cluster.sql(0, &row("target_key")).await?;
    let payload = s.env.cluster.rows(0, &row("payload")).await?.concat().concat();
    let spoil = format!(
        "ALTER TABLE publication.publication_authority UPDATE payload = 'spoilt' WHERE target_key = '{}'",
        key.trim()
    );
    s.env.cluster.sql(0, &spoil).await?;
    s.nudge().await?;
    s.blocked("AUTHORITY_MALFORMED").await?;
    s.run_sql("keep-row", 0).await?;
    let version = s.env.cluster.sql(0, &row("_version")).await?;
    let quoted = payload.replace('\\', "\\\\").replace('\'', "\\'");
    let known = [("PAYLOAD", quoted.as_str()), ("KEY", key.trim()), ("VERSION", version.trim())];
    s.run_sql_with("restore-row", 0, &known).await?;
    s.nudge().await?;
    s.blocked("PARTIAL_TERMINAL").await?;
    s.swap_on(1).await?;
    s.run_sh("look-at-all", &[]).await?;
    ends(s, "Succeeded", "COMPLETED").await
}

// proves: J-1
async fn by_an_author(s: &mut Stage) -> Result<()> {
    let author = Author::new(s, SPACE).await?;
    let object = json!({"status": {"operationId": "0".repeat(64)}});
    for namespace in [PLATFORM, SPACE] {
        let mut verdict = spec(s, &object, "Committed", &"0".repeat(64));
        verdict["metadata"]["namespace"] = namespace.into();
        forbidden(&format!("a verdict in {namespace}"), author.create(s, &verdict).await)?;
    }
    Ok(())
}

// proves: J-1
async fn without_object(s: &mut Stage) -> Result<()> {
    let generations = partial(s).await?;
    let object = s.status("an operation", |o| o["status"]["operationId"].is_string()).await?;
    let operation = text(&object["status"]["operationId"]).to_owned();
    s.env.control_plane.delete(Kind::Publication, SPACE, &s.name()).await?;
    s.status("DeletionBlocked", |o| truth(o, "DeletionBlocked") == Some("True")).await?;
    s.run_sh("orphan", &[("OPERATION", &operation)]).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &s.name(), SOON).await?;
    slot_is(s, "IN_PROGRESS").await?;
    s.run_sql("private-name", 0).await?;
    s.run_sql("swap", 1).await?;
    applied(s, "committed").await?;
    slot_is(s, "COMPLETED").await?;
    target_is(s, generations.new).await?;
    s.expect_entries(1, 1, 0).await
}

/// Nothing has failed: a member's worker does not run the statement, and nobody knows for how long.
// proves: J-1
async fn orphan_that_waits(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.publish(&s.publication(5)).await?;
    let partly = |o: &Value| o["status"]["classification"] == "PartialInProgress";
    let object = s.status("PartialInProgress", partly).await?;
    let operation = text(&object["status"]["operationId"]).to_owned();
    s.env.control_plane.delete(Kind::Publication, SPACE, &s.name()).await?;
    s.nudge().await?;
    s.run_sh("orphan", &[("OPERATION", &operation)]).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &s.name(), SOON).await?;
    slot_is(s, "IN_PROGRESS").await?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    s.expect_entries(1, 0, 0).await
}

/// A member comes back as another server, with the same tables, while an operation has stopped halfway.
// way out: OUTCOME_UNKNOWN InventoryDrift
// proves: B-5, J-4
async fn replaced(s: &mut Stage) -> Result<()> {
    partial(s).await?;
    let was = s.env.cluster.member(1)?.spec.server_uuid;
    // Until the cluster is as it was, no other case can play on it.
    s.spoilt = true;
    s.second_server_becomes(Uuid::new_v4()).await?;
    s.run_sh("look-at-all", &[]).await?;
    let said = s.cluster_says("FacadeReady", "False", "IncompleteInventory").await?;
    expect(&said, &said.contains("the control table is bound to other servers"), &true)?;
    applied(s, "rebound-cluster").await?;
    s.run_sh("look-at-all", &[]).await?;
    s.cluster_says("FacadeReady", "True", "Agreed").await?;
    let drifted = |o: &Value| o["status"]["cause"] == "InventoryDrift";
    s.status("InventoryDrift", drifted).await?;
    applied(s, "rebound-slot").await?;
    s.nudge().await?;
    s.blocked("PARTIAL_TERMINAL").await?;
    s.swap_on(1).await?;
    s.nudge().await?;
    ends(s, "Succeeded", "COMPLETED").await?;
    let free = |o: &Value| condition(o, "RepointingBlocked").is_none().then_some(());
    s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "nothing is bound otherwise", free).await?;
    s.published(5).await?;
    s.queued_one_swap().await?;
    s.second_server_becomes(was).await?;
    s.run_sh("look-at-all", &[]).await?;
    s.cluster_says("FacadeReady", "False", "IncompleteInventory").await?;
    applied(s, "rebound-cluster").await?;
    s.run_sh("look-at-all", &[]).await?;
    s.cluster_says("FacadeReady", "True", "Agreed").await?;
    s.spoilt = false;
    Ok(())
}

/// Nothing changed in the cluster: a Rebound finds it bound already, and one of a slot has nothing to do.
// proves: J-4
async fn rebound(s: &mut Stage) -> Result<()> {
    partial(s).await?;
    applied(s, "rebound-cluster").await?;
    let before = verdicts(s).await?;
    s.run_sh("rebound-slot", &[]).await?;
    let name = verdicts(s).await?.into_iter().find(|name| !before.contains(name)).context("a new verdict")?;
    let (kind, _, message) = settled(s, &name).await?;
    expect(&message, &(kind == "Refused" && message.contains("already")), &true)
}
