//! Behind a Service, each statement of one run can reach another server.

use super::desk::{Desk, rows};
use super::meaning::{no_candidate, on_every_replica};
use crate::clusters::membership::{cluster_says, follow};
use crate::recovery::verdicts::applied;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::SHARDED;
use publication_e2e::error::Context;
use publication_e2e::proxy::{Fault, FaultProxy, Rule};

pub async fn lagging_replica(s: &mut Stage) -> Result<()> {
    let (cluster, database) = (&s.env.cluster, &s.database);
    cluster.table_with_rows(database, "orders", 3, 0).await?;
    cluster.table_with_rows(database, "staged", 400, 0).await?;
    cluster.sql(1, &format!("SYSTEM STOP FETCHES {database}.staged")).await?;
    cluster.insert_on(0, database, "staged", 600, 400).await?;
    let (desk, current, lagging) =
        (Desk::new(s).await?, cluster.member(0)?.http(), cluster.member(1)?.http());
    let query = "SELECT * FROM staged";

    let service = FaultProxy::start(0, current).await?;
    let args = ["--query", query, "--url", &service.url()];
    let load = Rule::new(Fault::Divert(lagging)).containing("INSERT INTO");
    for analyzer in ["0", "1"] {
        desk.profile(s, &[("allow_experimental_analyzer", analyzer)]).await?;
        let diverted = service.rule(load.clone().times(3));
        desk.run(s, &args, 0, "Succeeded").await?;
        on_every_replica(s, "SELECT count(), uniqExact(id) FROM orders", "1000 1000").await?;
        expect("loads that reached the lagging replica", &diverted.hits(), &3)?;
    }
    service.rule(load.lasting());
    desk.run(s, &args, 3, "another server than the checks").await?;

    let service = FaultProxy::start(1, lagging).await?;
    service.rule(Rule::new(Fault::Divert(current)).containing("log_pointer").lasting());
    desk.run(s, &["--query", query, "--url", &service.url(), "--timeout", "0"], 3, "still lacks rows")
        .await?;
    no_candidate(s).await
}

/// Only the new server lists its shard. The engine merges rows, so no row count can show that some are missing.
pub async fn joining_shard(s: &mut Stage) -> Result<()> {
    let _addresses = follow(s).await?;
    let (cluster, desk) = (&s.env.cluster, Desk::new(s).await?);
    cluster.create_with_engine(&s.database, "orders", &SHARDED.replace("Merge", "ReplacingMerge")).await?;
    cluster.sql_everywhere("GRANT TABLE ENGINE ON ReplicatedReplacingMergeTree TO author").await?;
    cluster.create_distributed(&s.database, "orders_all", "orders", "id").await?;
    let (old, new) = (cluster.member(0)?.http(), cluster.member(2)?.http());
    let dir = &cluster.member(2)?.spec.dir;
    let config = std::fs::read_to_string(dir.join("config.d/cluster.xml")).context("the configuration")?;
    let all = config.split("remote_servers>").nth(1).context("remote_servers")?;
    let own = format!(r#"<clickhouse><remote_servers replace="1">{all}remote_servers></clickhouse>"#);
    std::fs::write(dir.join("config.d/shards.xml"), own).context("the new server's list")?;
    s.env.cluster.list_all_but(&[2]).await?;
    cluster_says(s, "has no server left").await?;
    applied(s, "rebound-cluster").await?;
    s.env.wait_cluster_ready(SOON).await?;

    let query = rows(20);
    desk.run(s, &["--query", &query, "--url", &format!("http://{new}")], 3, "different system.clusters")
        .await?;

    let service = FaultProxy::start(0, old).await?;
    let url = service.url();
    let divert = |statement: &str| service.rule(Rule::new(Fault::Divert(new)).containing(statement));
    divert("INSERT INTO");
    desk.run(s, &["--query", &query, "--url", &url], 3, "UNKNOWN_TABLE").await?;

    let file = s.env.work.write(&format!("{}.csv", s.database), "id,value\n1,a\n")?.display().to_string();
    for (source, code, words) in
        [(["--file", &file], 3, "another server than the checks"), (["--query", &query], 0, "Succeeded")]
    {
        // The new server has the candidate, as if an installer had copied it.
        divert("CREATE TABLE");
        divert("INSERT INTO");
        desk.run(s, &[source, ["--url", &url], ["--min-rows", "0"]].concat(), code, words).await?;
    }
    expect("rows by server", &s.env.cluster.counts(&s.database, "orders").await?, &vec![20, 20, 0])
}
