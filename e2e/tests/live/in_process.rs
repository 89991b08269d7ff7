//! Starts the in-process 26.x engine behind `tools/in_process.py`. `E2E_ENGINE=26.3` selects that of the LTS line.

use publication_e2e::cluster::{CLUSTER, ClickHouseCluster, External};
use publication_e2e::leash::{Launch, Leashed};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{paths, ports};
use serde_json::json;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// One for each shard. An engine has no native port, so it must take every shard for itself.
const HOSTS: [&str; 2] = ["127.0.0.1", "localhost"];

pub fn is_lts() -> bool {
    match std::env::var("E2E_ENGINE").unwrap_or_default().as_str() {
        "" | "26.11" | "26.12" => false,
        "26.3" => true,
        other => panic!("E2E_ENGINE is {other}; use 26.12 or 26.3"),
    }
}

fn server_uuid(shard: usize) -> String {
    format!("00000000-0000-0000-0000-00000000026{shard}")
}

/// It has the engine's data, and `engine.log` with each statement that it has refused.
pub fn home(dir: &Path, shard: usize) -> PathBuf {
    dir.join(format!("engine-{shard}"))
}

/// Engines with one `sessions_path` would end each other's Keeper session, because their own UUIDs are all nil.
fn config(home: &Path, zookeeper: &str, port: u16, shard: usize, shards: usize) -> String {
    let (keeper_host, keeper_port) = zookeeper.rsplit_once(':').unwrap();
    let listed = |host| format!("<shard><replica><host>{host}</host><port>{port}</port></replica></shard>");
    format!(
        "<clickhouse>
            <users_config>{home}/users.xml</users_config>
            <zookeeper><node><host>{keeper_host}</host><port>{keeper_port}</port></node>
                <sessions_path>/sessions-{number}</sessions_path></zookeeper>
            <keeper_map_path_prefix>/keeper_map</keeper_map_path_prefix>
            <macros><shard>0{number}</shard><replica>r1</replica></macros>
            <tcp_port>{port}</tcp_port>
            <remote_servers><{CLUSTER}>{members}</{CLUSTER}></remote_servers>
            <query_log><table>query_log</table><flush_interval_milliseconds>600000</flush_interval_milliseconds></query_log>
            <part_log><table>part_log</table><flush_interval_milliseconds>600000</flush_interval_milliseconds></part_log>
            <query_cache><max_size_in_bytes>0</max_size_in_bytes></query_cache>
            <custom_local_disks_base_directory>{home}/</custom_local_disks_base_directory>
        </clickhouse>",
        home = home.display(),
        number = shard + 1,
        members = String::from_iter(HOSTS[..shards].iter().map(listed)),
    )
}

/// The process, and a cluster with it as the only member. The operator's user has its usual rights.
pub async fn start(zookeeper: &str, dir: &Path) -> (Vec<Leashed>, ClickHouseCluster) {
    let (process, external) = start_external(zookeeper, dir, 1).await;
    let mut cluster = ClickHouseCluster::external(&external);
    cluster.spec.members[0].server_uuid = server_uuid(0).parse().unwrap();
    cluster.reset_publisher().await.unwrap();
    cluster.grant_on("shop").await.unwrap();
    (process, cluster)
}

/// One process for each shard, and their addresses.
pub async fn start_external(zookeeper: &str, dir: &Path, shards: usize) -> (Vec<Leashed>, External) {
    let (line, venv, setup) = if is_lts() {
        ("26.3", "venv-26.3", "tools/setup lts")
    } else {
        ("26.12", "venv-26", "tools/setup servers")
    };
    let python = paths::existing(paths::root().join(format!(".tools/{venv}/bin/python")), setup).unwrap();
    let http = Vec::from_iter((0..shards).map(|_| ports::free().unwrap()));
    let member = |(host, port): (&&str, &u16)| json!({"host": host, "tcpPort": http[0], "http": ports::loopback(*port)});
    let address = json!({
        "engine": line, "keeper": zookeeper, "publisherPassword": "unchecked", "admin": {"user": "default", "password": ""},
        "members": Vec::from_iter(HOSTS.iter().zip(&http).map(member)),
    });
    let external = serde_json::from_value(address).unwrap();
    let cluster = ClickHouseCluster::external(&external);
    let mut processes = Vec::new();
    for (shard, port) in http.iter().enumerate() {
        let home = home(dir, shard);
        std::fs::create_dir(&home).unwrap();
        std::fs::write(home.join("config.xml"), config(&home, zookeeper, http[0], shard, shards)).unwrap();
        let launch = Launch::new("in-process engine", python.clone(), home.join("engine.log"))
            .arg(paths::root().join("tools/in_process.py"))
            .arg(&home)
            .args([port.to_string(), server_uuid(shard)])
            .args(http.iter().filter(|peer| *peer != port).map(u16::to_string));
        let mut process = launch.grace(Duration::ZERO).start().await.unwrap();
        let version: String = eventually(Duration::from_secs(120), "the engine answers", || {
            let (running, version) = (process.check_running(), cluster.sql(shard, "SELECT version()"));
            async move { running.and(version.await).map(Seen::Done) }
        })
        .await
        .unwrap();
        assert!(version.starts_with(&format!("{line}.")), "{version}");
        processes.push(process);
    }
    (processes, external)
}
