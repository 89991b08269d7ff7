//! A server loses its disk, and the steps of docs/operations/replicas.md bring it back.

use crate::case::{Case, case};
use crate::looks::TARGET;
use crate::recovery::verdicts::applied;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::poll::{Seen, eventually};
use serde_json::json;
use uuid::Uuid;

pub const CASES: &[Case] = &[
    case("disk_replaced_by_the_printed_steps", 2, |s| Box::pin(disk_replaced(s))),
    case("test_user_has_exactly_the_printed_grants", 2, |s| Box::pin(printed_grants(s))),
];

impl Stage {
    /// The second member restarts with its tables and another `serverUUID()`. A KeeperMap table is registered in Keeper
    /// under its server's UUID and would fail with code 668, so the control table is created again.
    pub async fn second_server_becomes(&mut self, uuid: Uuid) -> Result<()> {
        const TABLE: &str = "publication.publication_authority";
        let cluster = &mut self.env.cluster;
        let create = cluster.sql(1, &format!("SHOW CREATE TABLE {TABLE} FORMAT TSVRaw")).await?;
        cluster.sql(1, &format!("DROP TABLE {TABLE} SYNC")).await?;
        cluster.set_server_uuid(1, uuid).await?;
        cluster.sql(1, &create).await.map(|_| ())
    }
}

/// Creates a user on the second member with what `grants` prints.
async fn create_user(s: &mut Stage, user: &str) -> Result<()> {
    let own = s.env.cluster.sql(0, &format!("SHOW GRANTS FOR {PUBLISHER}")).await?;
    if own.contains(&s.database) {
        // This server line has no grants on prefixes.
        let databases = json!([{"name": s.database}]);
        s.platform(|cluster| cluster["spec"]["access"][0]["databases"] = databases).await?;
    }
    let password = s.env.cluster.publisher_password();
    s.env.cluster.sql(1, &format!("CREATE USER {user} IDENTIFIED BY '{password}'")).await?;
    let printed = s
        .shell(&format!("publication-operator grants --cluster analytics -n platform --user {user}"))
        .await?;
    for statement in printed.split_terminator(";\n") {
        s.env.cluster.sql(1, statement).await?;
    }
    Ok(())
}

// proves: B-4, K19
async fn printed_grants(s: &mut Stage) -> Result<()> {
    create_user(s, "printed").await?;
    let printed = s.env.cluster.sql(1, "SHOW GRANTS FOR printed").await?;
    // The tests show that users who lack these optional rights keep working.
    let printed = printed.replace(" SYSTEM RELOAD DICTIONARY,", "").replace(" SHOW COLUMNS,", "");
    let printed = printed.replace("GRANT TABLE ENGINE ON ReplicatedMergeTree TO printed\n", "");
    let used = s.env.cluster.sql(1, &format!("SHOW GRANTS FOR {PUBLISHER}")).await?;
    expect("grants", &used, &printed.replace("TO printed", &format!("TO {PUBLISHER}")))
}

// proves: B-5, B-6, J-4
async fn disk_replaced(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.tables(true, 5).await?;
    let generations = s.generations().await?;
    s.env.cluster.replace_disk(1).await?;

    let dropped = || async { s.run_sql("drop-replica", 0).await.map(Seen::Done) };
    eventually(SOON, "the old server's Keeper session has expired", dropped).await?;
    let (listed, own) = ("('shop'", format!("('{}'", s.database));
    let databases = s.ask_sql("print-databases", 0, &[(listed, &own)]).await?;
    let tables = s.ask_sql("print-tables", 0, &[(listed, &own)]).await?;
    for statement in databases.lines().chain(tables.lines()) {
        s.env.cluster.sql(1, statement).await?;
    }
    s.run_sql("sync-replica", 1).await?;
    expect("rows of the target", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![3, 3])?;
    s.expect_tables(&[generations.before(), generations.before()]).await?;
    create_user(s, PUBLISHER).await?;
    applied(s, "rebound-cluster").await?;

    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    s.queued_one_swap().await
}
