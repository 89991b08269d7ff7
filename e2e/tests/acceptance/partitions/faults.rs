//! Replicas that lag, and statements whose answer is lost.

use super::{
    AFTER, BEFORE, SOURCE, create, expect_published, expect_rows, grant, insert, rows, tables, until_error,
    usual,
};
use crate::commands::receipts::{receipt, verified};
use crate::looks::TARGET;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::SHARDED;
use publication_e2e::evidence::check_one_shot;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Installed, StatementKind};

const OF_THE_TARGET: &str = "`orders` REPLACE PARTITION";

fn replaces(s: &Stage) -> Vec<publication_e2e::proxy::Record> {
    s.requests(StatementKind::Alter)
        .into_iter()
        .filter(|it| it.statement.text.contains(OF_THE_TARGET))
        .collect()
}

// proves: T-3, T-4
pub async fn lagging_replica(s: &mut Stage) -> Result<()> {
    let (cluster, db) = (&s.env.cluster, &s.database);
    create(s, TARGET, SHARDED).await?;
    insert(s, 0, TARGET, &[1, 3], ("old", 3)).await?;
    expect_rows(s, TARGET, BEFORE).await?;
    grant(s).await?;
    // The replica that would execute the statement has none of the new rows.
    create(s, SOURCE, SHARDED).await?;
    cluster.sql(0, &format!("SYSTEM STOP FETCHES {db}.{SOURCE}")).await?;
    insert(s, 1, SOURCE, &[1, 2], ("new", 2)).await?;
    s.env.publish(&usual(s, 4)).await?;
    s.status("waiting", |object| object["status"]["error"]["code"].is_string()).await?;
    expect("statements with an effect", &s.effects(), &0)?;

    // The other replica does not apply the replacement, so the candidate must stay.
    cluster.sql(1, &format!("SYSTEM STOP REPLICATION QUEUES {db}.{TARGET}")).await?;
    cluster.sql(0, &format!("SYSTEM START FETCHES {db}.{SOURCE}")).await?;
    until_error(s, &s.name(), "CANDIDATE_NOT_CONVERGED", &format!("{} has not caught up", s.member_name(1)))
        .await?;
    expect(
        "rows by replica",
        &[rows(s, 0, TARGET).await?, rows(s, 1, TARGET).await?],
        &[AFTER, BEFORE].map(String::from),
    )?;
    s.expect_entries(0, 0, 0).await?;
    cluster.sql(1, &format!("SYSTEM START REPLICATION QUEUES {db}.{TARGET}")).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    expect_published(s, AFTER, 1).await?;
    expect("REPLACE requests", &replaces(s).len(), &1)
}

/// Publishes, and kills the operator while the proxy holds its REPLACE or the answer to it.
async fn killed_at(s: &mut Stage, engine: &str, fault: Fault) -> Result<Installed> {
    tables(s, engine, &[0]).await?;
    grant(s).await?;
    let rule = s.env.rule(s.fault(fault, StatementKind::Alter).containing(OF_THE_TARGET))?;
    s.env.publish(&usual(s, 4)).await?;
    rule.reached(1, SOON).await?;
    s.env.operator(0)?.kill9().await?;
    Ok(rule)
}

// proves: T-4
pub async fn lost_answers(s: &mut Stage, engine: &str) -> Result<()> {
    const WITH_LATER: &str = "1:later=1 1:new=2 2:later=1 2:new=2 3:old=3";
    // The statement ran. Rows that arrive before the operator is back must stay.
    killed_at(s, engine, Fault::HoldAnswer).await?;
    insert(s, 0, TARGET, &[1, 2], ("later", 1)).await?;
    if engine == SHARDED {
        // Without the source's parts, only the log says that it ran.
        insert(s, 0, SOURCE, &[1, 2], ("never published", 1)).await?;
    }
    s.env.operator(0)?.restart().await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    expect_published(s, WITH_LATER, 1).await?;
    expect("REPLACE requests", &replaces(s).len(), &1)?;

    // The statement is still in the network. It arrives when the publication has ended.
    s.fresh_database().await?;
    let rule = killed_at(s, engine, Fault::HoldRequest).await?;
    if engine == SHARDED {
        // Partition 2 had no parts, so only the log says that this row is not one of the source.
        insert(s, 0, TARGET, &[2], ("earlier", 1)).await?;
    }
    s.env.operator(0)?.restart().await?;
    let object = s
        .env
        .wait_outcome(SPACE, &s.name(), if engine == SHARDED { "Failed" } else { "Succeeded" }, SOON)
        .await?;
    let twin = crate::looks::text(&object["status"]["retained"][0]["table"]);
    expect_rows(s, twin, if engine == SHARDED { "1:old=3 2:earlier=1" } else { "1:old=3" }).await?;
    expect_published(s, AFTER, 1).await?;
    insert(s, 0, TARGET, &[1, 2], ("later", 1)).await?;
    rule.release();
    eventually(SOON, "the late statement has ended", || async {
        Ok(Seen::when(replaces(s).iter().all(|request| request.ended.is_some()), "held"))
    })
    .await?;
    expect_rows(s, TARGET, WITH_LATER).await?;
    expect("REPLACE requests", &replaces(s).len(), &2)?;
    expect(
        "flaws of the receipt",
        &verified(s, &receipt(s, &s.name(), &[]).await?, true, 0).await?,
        &vec![],
    )?;
    check_one_shot(&s.env.records())
}
