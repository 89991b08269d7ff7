//! The settings that the servers lack, as one file for one restart.

use super::Stop;
use super::server::{Error, Server};
use crate::cli::init::Args;
use crate::cli::init::choice::choose;
use crate::cli::init::login::is_loopback;
use crate::cli::installer::Installer;
use crate::clickhouse::catalog::survey::Survey;
use futures::future::try_join_all;
use publication_protocol::types::server_error::ACCESS_DENIED;
use std::collections::BTreeSet;

const NO_ELEMENTS_IN_CONFIG: u32 = 139;

const KEEPER_MAP: &str = "<keeper_map_path_prefix>/keeper_map</keeper_map_path_prefix>";

const DISTRIBUTED_DDL: &str = "\
<distributed_ddl>
    <path>/clickhouse/task_queue/ddl</path>
</distributed_ddl>";

const QUERY_LOG: &str = "\
<query_log>
    <!-- If another file in config.d has <query_log remove=\"1\"/>, delete that line. It would remove this section too. -->
    <database>system</database>
    <table>query_log</table>
</query_log>";

const EMBEDDED_KEEPER: &str = "\
<!-- Keeper has no login. Let no other machine reach the ports 9181 and 9234. -->
<keeper_server>
    <tcp_port>9181</tcp_port>
    <server_id>1</server_id>
    <enable_ipv6>false</enable_ipv6>
    <raft_configuration>
        <server><id>1</id><hostname>localhost</hostname><port>9234</port></server>
    </raft_configuration>
</keeper_server>
<zookeeper>
    <node><host>localhost</host><port>9181</port></node>
</zookeeper>";

/// Whether the server has no Keeper or no cluster, so that its replicas cannot be examined.
pub(super) fn lacks_a_cluster(survey: &Survey) -> bool {
    !survey.has_keeper || survey.clusters.is_empty()
}

/// Whether the cluster that is meant has no other server.
fn is_alone(args: &Args, survey: &Survey) -> bool {
    match choose(&survey.clusters, args.cluster_name()) {
        Ok(cluster) => cluster.rows.len() == 1,
        Err(_) => survey.clusters.iter().all(|cluster| cluster.rows.len() == 1),
    }
}

/// Passes if none of these servers lacks a setting.
pub(super) async fn check(args: &Args, survey: &Survey, servers: &[Server]) -> Result<(), Stop> {
    let mut sections = Vec::new();
    if let Some(server) = servers.first().filter(|_| lacks_a_cluster(survey) && is_alone(args, survey)) {
        sections = for_a_single_server(args, survey, &server.run("SELECT tcpPort()").await?)?;
    }
    let missing = try_join_all(servers.iter().map(|server| missing(args, survey, server))).await?;
    sections.extend(BTreeSet::from_iter(missing.concat()).into_iter().map(str::to_owned));
    if sections.is_empty() {
        return Ok(());
    }
    Err(Stop::Settings(format!(
        "<clickhouse>\n{}\n</clickhouse>\n",
        textwrap::indent(&sections.join("\n"), "    ")
    )))
}

fn for_a_single_server(args: &Args, survey: &Survey, port: &str) -> Result<Vec<String>, String> {
    let mut sections = Vec::from_iter((!survey.has_keeper).then(|| EMBEDDED_KEEPER.to_owned()));
    let macros = ["shard", "replica"].into_iter().filter(|name| !survey.marks.macros.contains_key(*name));
    let macros: Vec<String> = macros.map(|name| format!("<{name}>1</{name}>")).collect();
    if !macros.is_empty() {
        sections.push(format!("<macros>{}</macros>", macros.concat()));
    }
    let name = match choose(&survey.clusters, args.cluster_name()) {
        // Only the cluster of ClickHouse's stock configuration is written again.
        Ok(stock) if stock.name == "default" && stock.rows.iter().all(|row| is_loopback(&row.host)) => {
            "default"
        }
        Ok(_) => return Ok(sections),
        Err(why) => {
            let name = args.cluster_name().unwrap_or("default");
            let is_element = name.starts_with(|c: char| c.is_ascii_alphabetic())
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
            if !is_element || survey.clusters.iter().any(|cluster| cluster.name == name) {
                return Err(why);
            }
            name
        }
    };
    sections.push(format!(
        "\
<remote_servers>
    <{name}>
        <shard>
            <internal_replication>true</internal_replication>
            <!-- If you run init through a forwarded port, write the server's own DNS name here. -->
            <replica><host>localhost</host><port>{port}</port></replica>
        </shard>
    </{name}>
</remote_servers>"
    ));
    Ok(sections)
}

async fn missing(args: &Args, survey: &Survey, server: &Server) -> Result<Vec<&'static str>, Error> {
    let mut sections = Vec::new();
    let queue = "SELECT 1 FROM system.distributed_ddl_queue LIMIT 1";
    if !survey.has_keeper || server.refusal(queue, &[NO_ELEMENTS_IN_CONFIG]).await?.is_some() {
        sections.push(DISTRIBUTED_DDL);
    }
    if !survey.has_keeper || lacks_keeper_map(server).await? {
        sections.push(KEEPER_MAP);
    }
    if args.rebuilds && lacks_query_log(server).await? {
        sections.push(QUERY_LOG);
    }
    Ok(sections)
}

/// No system table shows the prefix. KeeperMap refuses this Keeper in any case, but it looks for the prefix first. Both errors
/// may have the same code. After any other error the setup continues, and the operator reports a missing prefix.
async fn lacks_keeper_map(server: &Server) -> Result<bool, Error> {
    let create = "CREATE TABLE information_schema.publication_probe (key String) ENGINE = KeeperMap('no_such_keeper:/publication_probe') PRIMARY KEY key";
    match server.run(create).await {
        Err(error) if error.code.is_some() => Ok(error.message.contains("keeper_map_path_prefix")),
        other => other.map(|_| false),
    }
}

/// A new server creates the table at its first flush. A user who may not flush is refused later, for its grants.
async fn lacks_query_log(server: &Server) -> Result<bool, Error> {
    let exists = "EXISTS TABLE system.query_log";
    Ok(server.run(exists).await? == "0"
        && server.refusal("SYSTEM FLUSH LOGS", &[ACCESS_DENIED]).await?.is_none()
        && server.run(exists).await? == "0")
}

/// Says what to do with the file, and what else belongs before the same restart.
pub(super) fn advice(args: &Args, survey: &Survey) -> String {
    let installer = Installer::of(&survey.marks);
    let mut advice = "the servers lack settings. Save the printed file as config.d/publication.xml on every server, restart them, and run the same command again.".to_owned();
    if installer != Installer::Other {
        advice += " docs/getting-started/installers.md says where your installer takes settings.";
    }
    if !survey.has_keeper && !is_alone(args, survey) {
        advice += " They also need a <zookeeper> section that names a shared ClickHouse Keeper or ZooKeeper.";
    }
    if !survey.may_grant {
        advice += &format!(
            " The command also needs the right to grant, which {} lacks. {}",
            args.connection.user(),
            installer.grant_option()
        );
    }
    advice
}
