//! What REPLACE PARTITION does differently from one version of ClickHouse to another.

use super::{
    AFTER, BEFORE, SOURCE, expect_published, grant, retaining, roll_back, rows, succeeds, tables,
    until_error, usual,
};
use crate::commands::cli::{run, text as printed};
use crate::looks::TARGET;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{Client, Lane, PUBLISHER, SHARDED, literal};
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Hook, Rewriter, Rule, Statement, StatementKind};
use serde_json::json;
use std::sync::Arc;

/// An `Atomic` database on each server.
const SIDE: &str = "beside_the_log";

/// Makes some servers act as 26.8 does. They report that version, and their REPLACE does not go through the database's log:
/// it is run on a further replica of the same table, which exists for that moment in [`SIDE`].
struct Upgraded {
    /// The UUIDs of these servers, as a list in SQL.
    servers: String,
    /// The case's database, if the proxy's own server is one of them.
    database: Option<String>,
}

impl Rewriter for Upgraded {
    fn rewrite(&self, Statement { kind, text, .. }: &Statement) -> Option<String> {
        if *kind == StatementKind::Alter && text.contains("REPLACE PARTITION") {
            return Some(text.replacen(self.database.as_ref()?, SIDE, 1));
        }
        let version = format!("if(toString(serverUUID()) IN ({}), '26.8.1.1', version()) AS", self.servers);
        text.contains("version() AS").then(|| text.replace("version() AS", &version))
    }
}

fn further_replica(server: Client, database: String) -> Hook {
    Hook::new(move |statement: Statement| {
        let (server, database) = (server.clone(), database.clone());
        async move {
            let table = statement.text.split('`').nth(3).context("the altered table")?.to_owned();
            let find = format!(
                "SELECT zookeeper_path FROM system.replicas WHERE database = '{database}' AND table = '{table}'"
            );
            let engine =
                format!("ReplicatedMergeTree({}, 'further')", literal(server.sql(&find).await?.trim()));
            server
                .sql(&format!("CREATE TABLE {SIDE}.{table} AS {database}.{table} ENGINE = {engine}"))
                .await?;
            server.sql(&format!("SYSTEM SYNC REPLICA {SIDE}.{table}")).await?;
            Ok(async move {
                server.sql(&format!("SYSTEM SYNC REPLICA {database}.{table}")).await?;
                server.sql(&format!("DROP TABLE {SIDE}.{table} SYNC")).await.map(drop)
            })
        }
    })
}

/// The imitation lasts for as long as the result is kept.
async fn upgrade(s: &Stage, members: &[usize]) -> Result<Vec<Arc<Upgraded>>> {
    let cluster = &s.env.cluster;
    cluster.sql_everywhere(&format!("CREATE DATABASE IF NOT EXISTS {SIDE}")).await?;
    cluster.sql_everywhere(&format!("GRANT INSERT, ALTER DELETE ON {SIDE}.* TO {PUBLISHER}")).await?;
    let uuid = |member: &usize| format!("'{}'", cluster.members[*member].spec.server_uuid);
    let servers = Vec::from_iter(members.iter().map(uuid)).join(", ");
    let mut all = Vec::new();
    for (member, proxy) in s.env.proxies.iter().enumerate() {
        let database = members.contains(&member).then(|| s.database.clone());
        let hook = further_replica(cluster.member(member)?.client(), s.database.clone());
        proxy.rule(
            Rule::new(Fault::Around(hook))
                .containing(SIDE)
                .containing(&s.database)
                .kind(StatementKind::Alter)
                .lasting(),
        );
        let upgraded = Arc::new(Upgraded { servers: servers.clone(), database });
        proxy.rewrite_with(&upgraded);
        all.push(upgraded);
    }
    Ok(all)
}

/// Each shard is replaced once, whether all servers of a `Replicated` database are upgraded, or only those of one shard.
// proves: T-3, T-5
pub async fn local_replace(s: &mut Stage) -> Result<()> {
    for (upgraded, executors) in [(&[0, 1, 2, 3][..], &[0, 2][..]), (&[0, 1], &[2])] {
        // 24.8 fails a statement for several partitions that goes through the log.
        if s.lane == Lane::V24_8 && executors.len() == 1 {
            continue;
        }
        s.replicated_database().await?;
        tables(s, SHARDED, &[0, 2]).await?;
        grant(s).await?;
        let _imitation = upgrade(s, upgraded).await?;
        // Only a statement that is passed on may have more than 32 partitions.
        let long =
            retaining(s, 8).with(json!({"partitions": Vec::from_iter((1..=33).map(|id| id.to_string()))}));
        let plan = ["plan", "-f", "-"];
        let planned =
            printed(&run(s.env.control_plane.kubeconfig(), &plan, &long.manifest().to_string()).await?);
        let of_target = planned.lines().filter(|line| line.trim_start().starts_with("publish ")).count();
        let shown = (of_target, planned.contains("once for each shard"));
        expect(&planned, &shown, &(if upgraded.len() == 4 { 2 } else { 1 }, true))?;
        succeeds(s, &retaining(s, 8)).await?;
        expect_published(s, AFTER, 1).await?;
        let requests = s.requests(StatementKind::Alter);
        let of_target = requests.iter().filter(|it| it.statement.text.contains(SOURCE));
        let mut members = Vec::from_iter(of_target.map(|it| it.member));
        members.sort_unstable();
        expect("the servers that got a REPLACE", &members.as_slice(), &executors)?;
        roll_back(s).await?;
        expect_published(s, BEFORE, 1).await?;
    }
    s.env.cluster.sql_everywhere(&format!("DROP DATABASE {SIDE} SYNC")).await
}

/// Publishes while a slow query keeps the old parts on disk, until the operator says that it waits for them.
async fn publish_beside_a_reader(s: &Stage) -> Result<()> {
    tables(s, "MergeTree", &[0]).await?;
    grant(s).await?;
    let (server, id) = (s.env.cluster.member(0)?.client(), s.database.clone());
    let slow = format!(
        "SELECT sleepEachRow(100) FROM {id}.{TARGET} WHERE NOT ignore(value) \
         SETTINGS max_block_size = 1, function_sleep_max_microseconds_per_block = 0, max_threads = 1"
    );
    let running = format!("SELECT count() FROM system.processes WHERE query_id = '{id}' AND read_rows > 0");
    tokio::spawn(async move { server.sql_with(&slow, &[("query_id", &id)]).await });
    eventually(SOON, "the query reads", || async {
        Ok(Seen::when(s.env.cluster.sql(0, &running).await?.trim() == "1", "not yet"))
    })
    .await?;
    s.env.publish(&usual(s, 4)).await?;
    until_error(s, &s.name(), "CANDIDATE_NOT_CONVERGED", "a restart would bring them back").await?;
    expect("rows of the target", &rows(s, 0, TARGET).await?.as_str(), &AFTER)
}

async fn crash(s: &mut Stage) -> Result<()> {
    s.env.kill_member(0).await?;
    s.env.restart_member(0).await
}

/// Before 26.6, a plain table loads replaced parts again if they are still on disk when its server starts.
// proves: T-4
pub async fn restart(s: &mut Stage) -> Result<()> {
    publish_beside_a_reader(s).await?;
    s.env.cluster.sql(0, &format!("KILL QUERY WHERE query_id = '{}' SYNC", s.database)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    crash(s).await?;
    expect_published(s, AFTER, 1).await?;

    s.fresh_database().await?;
    publish_beside_a_reader(s).await?;
    crash(s).await?;
    expect("rows of the target", &rows(s, 0, TARGET).await?.as_str(), &"1:new=2 1:old=3 2:new=2 3:old=3")?;
    until_error(s, &s.name(), "PARTIAL_TERMINAL", "partition 1 of orders has its old rows again").await?;
    let db = &s.database;
    s.env
        .cluster
        .sql(0, &format!("ALTER TABLE {db}.{TARGET} REPLACE PARTITION ID '1' FROM {db}.{SOURCE}"))
        .await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    expect_published(s, AFTER, 1).await
}
