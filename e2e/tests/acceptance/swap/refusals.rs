//! Servers that refuse a statement, fail it for a while, or cannot show the DDL queue. Member 0 is the initiator.

use crate::case::{Case, case};
use crate::commands::receipts::{receipt, verified};
use crate::looks::{CANDIDATE, TARGET, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::{PUBLISHER, query};
use publication_e2e::error::Context;
use publication_e2e::evidence::{QUEUE_IN_KEEPER, queue_scans};
use publication_e2e::keeper::DDL_QUEUE;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};
use zookeeper_client::{Acls, CreateMode};

pub const CASES: &[Case] = &[
    case("refusal_of_the_exchange_with_every_listed_code", 2, |s| Box::pin(exchange_refused(s))).dropping(),
    case("refusal_of_cleanup_statements", 2, |s| Box::pin(cleanup_refused(s))).dropping(),
    case("refusal_115_comes_before_the_queue_and_201_after", 2, |s| Box::pin(before_or_after(s))),
    case("refusal_relayed_from_a_host_never_releases", 2, |s| Box::pin(relayed(s))),
    case("refusal_to_swap_while_the_queue_is_unreadable", 2, |s| Box::pin(unreadable_queue(s))).dropping(),
    case("refusal_by_one_host_makes_cleanup_back_off", 2, |s| Box::pin(cleanup_backs_off(s))).dropping(),
];

const NO_CLUSTER_GRANT: &str = "REVOKE CLUSTER ON *.* FROM publisher";
const NO_DISTRIBUTED_DDL: &str = "ALTER USER publisher SETTINGS allow_distributed_ddl = 0";
const SLOW_QUERY: &str = "fills-the-query-limit";

fn says(status: &Value, words: &str) -> bool {
    text(&status["error"]["message"]).contains(words)
}

async fn restore_user(s: &Stage) -> Result<()> {
    s.env.cluster.reset_publisher().await?;
    s.env.cluster.grant_on(&s.database).await
}

/// The publication succeeds without a nudge, with these numbers of RENAME and DROP entries and a receipt that verifies.
async fn succeeds(s: &Stage, renames: usize, drops: usize) -> Result<()> {
    let object = s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON * 2).await?;
    s.published(5).await?;
    s.expect_entries(1, renames, drops).await?;
    expect("epochs", &object["status"]["dispatchEpoch"], &json!(1 + renames + drops))?;
    let flaws = verified(s, &receipt(s, &s.name(), &[]).await?, false, 0).await?;
    expect("flaws of the receipt", &flaws, &vec![])
}

/// Starts a query as the operator's user that runs until it is killed.
async fn start_slow_query(s: &Stage) -> Result<()> {
    let (http, password) = (s.env.cluster.member(0)?.http(), s.env.cluster.publisher_password().to_owned());
    tokio::spawn(async move {
        let settings = [("query_id", SLOW_QUERY), ("max_block_size", "1")];
        query(0, http, (PUBLISHER, &password), "SELECT sleepEachRow(0.2) FROM numbers(1500)", &settings).await
    });
    let running = format!("SELECT 1 FROM system.processes WHERE query_id = '{SLOW_QUERY}'");
    eventually(SOON, "the slow query runs", || async {
        Ok(Seen::when(!s.env.cluster.sql(0, &running).await?.is_empty(), "it does not"))
    })
    .await
}

/// Runs `cause` while the statement is on its way, and undoes it only when status has shown the code.
async fn refuse(s: &mut Stage, kind: StatementKind, code: u32, cause: &str) -> Result<()> {
    s.tables(true, 5).await?;
    let story = s.story().await?;
    let held = s.env.rule(s.fault(Fault::HoldRequest, kind))?;
    s.env.publish(&s.publication(5)).await?;
    held.reached(1, SOON).await?;
    if code == 202 {
        start_slow_query(s).await?;
    }
    s.env.cluster.sql(0, cause).await?;
    held.release();
    let verb = format!("{kind:?}").to_uppercase();
    let words = [format!("error {code} ("), format!("{} refused the {verb}", s.member_name(0))];
    eventually(SOON, &format!("a status with {words:?}"), || async {
        let statuses = story.statuses();
        let shown = statuses.iter().any(|status| words.iter().all(|words| says(status, words)));
        Ok(Seen::when(shown, json!(statuses.last())))
    })
    .await?;
    expect(&format!("{verb} entries after error {code}"), &s.entries(&verb).await?, &0)?;
    s.env.cluster.sql(0, &format!("KILL QUERY WHERE query_id = '{SLOW_QUERY}' SYNC")).await?;
    restore_user(s).await?;
    succeeds(s, 1, 1).await?;
    let history = s.slot().await?.payload["recent"].as_array().map(Vec::len);
    expect("history entries", &history, &Some(usize::from(kind == StatementKind::Exchange)))?;
    s.env.wait_cluster_ready(SOON * 2).await?;
    s.fresh_database().await
}

// proves: N-6
async fn exchange_refused(s: &mut Stage) -> Result<()> {
    for (code, cause) in [
        (497, NO_CLUSTER_GRANT),
        (392, NO_DISTRIBUTED_DDL),
        (202, "ALTER USER publisher SETTINGS max_concurrent_queries_for_user = 1"),
        (164, "ALTER USER publisher SETTINGS readonly = 2"),
        (452, "ALTER USER publisher SETTINGS log_comment = '' CONST"),
        (516, "ALTER USER publisher IDENTIFIED BY 'rotated'"),
        (62, "ALTER USER publisher SETTINGS max_query_size = 20"),
    ] {
        refuse(s, StatementKind::Exchange, code, cause).await?;
    }
    Ok(())
}

// proves: N-6, G-4
async fn cleanup_refused(s: &mut Stage) -> Result<()> {
    refuse(s, StatementKind::Rename, 392, NO_DISTRIBUTED_DDL).await?;
    refuse(s, StatementKind::Drop, 497, NO_CLUSTER_GRANT).await
}

/// The test sends these itself: no supported server lacks a setting of the operator, and a quota would stop its reads first.
// proves: N-6
async fn before_or_after(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let (member, login) = (s.env.cluster.member(0)?, (PUBLISHER, s.env.cluster.publisher_password()));
    let exchange = format!("EXCHANGE TABLES {0}.{TARGET} AND {0}.{CANDIDATE} ON CLUSTER main", s.database);
    let code = |answer| if let Err(Error::Sql { code, .. }) = answer { code } else { None };
    let answer = query(0, member.http(), login, &exchange, &[("no_such_setting", "1")]).await;
    expect("code and entries", &(code(answer), s.entries("EXCHANGE").await?), &(Some(115), 0))?;
    member.sql("CREATE QUOTA one_byte FOR INTERVAL 1 year MAX result_bytes = 1 TO publisher").await?;
    let answer = query(0, member.http(), login, &exchange, &[]).await;
    member.sql("DROP QUOTA one_byte").await?;
    expect("code and entries", &(code(answer), s.entries("EXCHANGE").await?), &(Some(201), 1))
}

/// Writes an error as the result of a member whose DDL worker is paused, as that worker would. Returns the entry's name.
async fn fail_on_host(s: &Stage, verb: &str, member: usize, code: u32) -> Result<String> {
    let entry = eventually(SOON, &format!("the {verb} is queued"), || async {
        Ok(Seen::from(s.own_entries().await?.into_iter().find(|entry| entry.kind() == verb)))
    })
    .await?;
    let keeper = s.env.keeper().client().await?;
    let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
    let path = format!("{DDL_QUEUE}/{}", entry.name);
    for folder in ["active", "finished"] {
        keeper.mkdir(&format!("{path}/{folder}"), &options).await.context(folder)?;
    }
    let node = format!("{path}/finished/{}", s.env.cluster.member(member)?.spec.ddl_host_id());
    let result = format!("{code}\nCode: {code}. DB::Exception: Failed on this host.");
    keeper.create(&node, result.as_bytes(), &options).await.context("write the host's result")?;
    Ok(entry.name)
}

/// No table has moved and the entry is gone, so only the text of the response tells this from a refusal.
// proves: N-6
async fn relayed(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    for member in &s.env.cluster.members {
        member.ddl_pause().await?;
    }
    let answer = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Exchange))?;
    s.env.publish(&s.publication(5)).await?;
    fail_on_host(s, "EXCHANGE", 0, 497).await?;
    let entry = fail_on_host(s, "EXCHANGE", 1, 497).await?;
    answer.reached(1, SOON).await?;
    s.env.keeper().forget_in_queue([entry]).await?;
    answer.release();
    s.entry_not_found().await?;
    s.stays_as_it_is().await?;
    expect("releases", &s.cas_requests("RELEASED").len(), &0)?;
    expect("EXCHANGE requests", &s.requests(StatementKind::Exchange).len(), &1)
}

/// Somebody else's statement is longer than `max_query_size`. 24.8 then cannot show its queue; later lines can.
// proves: N-7, N-8
async fn unreadable_queue(s: &mut Stage) -> Result<()> {
    s.prove_keeper().await?;
    s.tables(true, 5).await?;
    let (generations, member) = (s.generations().await?, s.env.cluster.member(0)?);
    let long = format!("CREATE VIEW default.long ON CLUSTER main AS SELECT '{}' AS x", "x".repeat(300_000));
    member.sql_with(&long, &[("max_query_size", "1000000")]).await?;
    s.env.cluster.sql_everywhere("DROP VIEW default.long SYNC").await?;
    let entries = s.env.ddl_entries().await?;
    let foreign = entries.into_iter().rfind(|entry| entry.query.len() > 300_000).context("the long entry")?;
    let readable = member.sql("SELECT count() FROM system.distributed_ddl_queue").await.is_ok();
    let is_24_8 = member.sql("SELECT version()").await?.starts_with("24.8.");
    expect("24.8 reads the queue", &(is_24_8 && readable), &false)?;
    let in_keeper = s.env.rule(Rule::new(Fault::Exception(497)).containing(QUEUE_IN_KEEPER).lasting())?;
    s.env.publish(&s.publication(5)).await?;
    if !readable {
        s.status("N-7 with error 62", |o| says(&o["status"], "(N-7)") && says(&o["status"], "error 62"))
            .await?;
        let scans = || queue_scans(&s.env.records()).len();
        let before = scans();
        s.nudged_until("more tries", SOON, |_| scans() > before + 4).await?;
        s.expect_entries(0, 0, 0).await?;
        s.expect_tables(&[generations.before(), generations.before()]).await?;
    }
    // N-8 does not parse other people's statements.
    in_keeper.remove();
    if !readable {
        s.nudge().await?;
    }
    let published = succeeds(s, 1, 1).await;
    s.env.keeper().forget_in_queue([foreign.name]).await?;
    published
}

/// The RENAME and then the DROP fail once on member 1. The protocol's own tests check the lengths of the pauses.
// proves: G-4, F-3
async fn cleanup_backs_off(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.fail_next(StatementKind::Rename, &[1])?;
    s.env.publish(&s.publication(5)).await?;
    s.status("the pause after the RENAME", |o| says(&o["status"], "statement 2 of 8 follows")).await?;
    // Each replica now has the old table under a name of its own.
    succeeds(s, 2, 2).await?;

    s.fresh_database().await?;
    s.tables(true, 5).await?;
    s.env.pause_before(StatementKind::Drop, 1)?;
    s.env.publish(&s.publication(5)).await?;
    fail_on_host(s, "DROP", 1, 241).await?;
    s.status("the pause after the DROP", |o| says(&o["status"], "(code 241); statement 3 of 8 follows"))
        .await?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    succeeds(s, 1, 2).await
}
