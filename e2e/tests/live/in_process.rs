//! Starts the in-process 26.x engine behind `tools/in_process.py`.

use publication_e2e::cluster::{CLUSTER, ClickHouseCluster, External};
use publication_e2e::leash::{Launch, Leashed};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{paths, ports};
use serde_json::json;
use std::path::Path;
use std::time::Duration;

const SERVER_UUID: &str = "00000000-0000-0000-0000-000000000026";
const USERS: &str = "<clickhouse><profiles><default/></profiles><users><default><password/>\
    <access_management>1</access_management></default></users></clickhouse>";

fn config(dir: &Path, zookeeper: &str, port: u16) -> String {
    let (keeper_host, keeper_port) = zookeeper.rsplit_once(':').unwrap();
    format!(
        "<clickhouse>
            <users_config>{}/users.xml</users_config>
            <zookeeper><node><host>{keeper_host}</host><port>{keeper_port}</port></node></zookeeper>
            <keeper_map_path_prefix>/keeper_map</keeper_map_path_prefix>
            <macros><shard>01</shard><replica>r1</replica></macros>
            <tcp_port>{port}</tcp_port>
            <remote_servers><{CLUSTER}><shard>
                <replica><host>127.0.0.1</host><port>{port}</port></replica>
            </shard></{CLUSTER}></remote_servers>
        </clickhouse>",
        dir.display()
    )
}

/// The process, and a cluster with it as the only member.
pub async fn start(zookeeper: &str, dir: &Path) -> (Leashed, ClickHouseCluster) {
    let (process, external) = start_external(zookeeper, dir).await;
    let mut cluster = ClickHouseCluster::external(&external);
    cluster.spec.members[0].server_uuid = SERVER_UUID.parse().unwrap();
    (process, cluster)
}

/// The process, and its address. It logs each statement that it refuses to `engine.log`.
pub async fn start_external(zookeeper: &str, dir: &Path) -> (Leashed, External) {
    let python =
        paths::existing(paths::root().join(".tools/venv-26/bin/python"), "tools/setup test").unwrap();
    let port = ports::free().unwrap();
    std::fs::write(dir.join("config.xml"), config(dir, zookeeper, port)).unwrap();
    std::fs::write(dir.join("users.xml"), USERS).unwrap();
    let launch = Launch::new("in-process engine", python, dir.join("engine.log"))
        .arg(paths::root().join("tools/in_process.py"))
        .arg(dir)
        .args([&port.to_string(), SERVER_UUID]);
    let mut process = launch.grace(Duration::ZERO).start().await.unwrap();
    let address = json!({
        "engine": "26.11", "keeper": zookeeper, "publisherPassword": "unchecked", "admin": {"user": "default", "password": ""},
        "members": [{"host": "127.0.0.1", "tcpPort": port, "http": ports::loopback(port)}],
    });
    let external = serde_json::from_value(address).unwrap();
    let cluster = ClickHouseCluster::external(&external);
    let version: String = eventually(Duration::from_secs(120), "the engine answers", || {
        let (running, version) = (process.check_running(), cluster.sql(0, "SELECT version()"));
        async move { running.and(version.await).map(Seen::Done) }
    })
    .await
    .unwrap();
    assert!(version.starts_with("26.11."), "{version}");
    (process, external)
}
