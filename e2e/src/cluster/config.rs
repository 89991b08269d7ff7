//! The configuration files of one server.

use std::path::{Path, PathBuf};

use super::spec::{ClusterSpec, MemberSpec, OTHER_CLUSTER};
use crate::error::{Context, Error, Result};
use crate::keeper::DDL_QUEUE;

pub(super) fn main_file(member: &MemberSpec) -> PathBuf {
    member.dir.join("config.xml")
}

/// Writes everything that the server reads when it starts.
pub(super) fn write(cluster: &ClusterSpec, member: &MemberSpec) -> Result<()> {
    put(&main_file(member), include_str!("server.xml"))?;
    put(&member.dir.join("users.xml"), include_str!("users.xml"))?;
    match std::env::var("E2E_SETTINGS").unwrap_or_default().as_str() {
        "" => {}
        "newer" => put(&member.dir.join("users.d/newer.xml"), include_str!("newer.xml"))?,
        other => return Err(Error::other("E2E_SETTINGS", format!("expected newer, found {other}"))),
    }
    put(&member.dir.join("config.d/cluster.xml"), &settings(cluster, member)?)?;
    put(&member.dir.join("data/uuid"), &member.server_uuid.to_string())
}

/// Settings of one test. The server merges files in the order of their names, so these win.
pub(super) fn write_overrides(member: &MemberSpec, xml: &str) -> Result<()> {
    put(&member.dir.join("config.d/overrides.xml"), &format!("<clickhouse>{xml}</clickhouse>"))
}

/// A running server watches its files, and must not read half of one.
pub(super) fn put(file: &Path, text: &str) -> Result<()> {
    let write = || {
        file.parent().map_or(Ok(()), std::fs::create_dir_all)?;
        let partial = file.with_extension("partial");
        std::fs::write(&partial, text)?;
        std::fs::rename(partial, file)
    };
    write().context(format!("write {}", file.display()))
}

fn settings(cluster: &ClusterSpec, member: &MemberSpec) -> Result<String> {
    let MemberSpec { tcp_port, http_port, interserver_port, replica, shard, .. } = member;
    let dir = member.dir.display().to_string().replace('&', "&amp;").replace('<', "&lt;");
    let (keeper_host, keeper_port) = cluster.zookeeper.rsplit_once(':').context("Keeper's host:port")?;
    let (name, shards) = (&cluster.cluster, shards(cluster));
    let prefix = match cluster.keeper_map_prefix.as_str() {
        "" => String::new(),
        prefix => format!("<keeper_map_path_prefix>{prefix}</keeper_map_path_prefix>"),
    };
    Ok(format!(
        "<clickhouse>
    <path>{dir}/data/</path>
    <http_port>{http_port}</http_port>
    <tcp_port>{tcp_port}</tcp_port>
    <interserver_http_port>{interserver_port}</interserver_http_port>
    <backups><allowed_path>{dir}/../backups/</allowed_path></backups>
    <user_directories>
        <users_xml><path>{dir}/users.xml</path></users_xml>
        <local_directory><path>{dir}/access/</path></local_directory>
    </user_directories>
    <zookeeper>
        <node><host>{keeper_host}</host><port>{keeper_port}</port></node>
        <session_timeout_ms>10000</session_timeout_ms>
    </zookeeper>
    {prefix}
    <distributed_ddl><path>{DDL_QUEUE}</path></distributed_ddl>
    <macros><cluster>{name}</cluster><shard>{shard}</shard><replica>{replica}</replica></macros>
    <remote_servers>
        <{name}><secret>test</secret>{shards}</{name}>
        <{OTHER_CLUSTER}><secret>test</secret>{shards}</{OTHER_CLUSTER}>
    </remote_servers>
</clickhouse>
"
    ))
}

fn shards(cluster: &ClusterSpec) -> String {
    let replica =
        |m: &MemberSpec| format!("<replica><host>{}</host><port>{}</port></replica>", m.host, m.tcp_port);
    let shard = |(at, members): (usize, &[MemberSpec])| {
        let replicas: String = members.iter().map(replica).collect();
        let internal = cluster.internal_replication;
        let weight = cluster.weights.get(at).unwrap_or(&1);
        format!(
            "<shard><weight>{weight}</weight><internal_replication>{internal}</internal_replication>{replicas}</shard>"
        )
    };
    let listed = cluster.members.iter().enumerate().filter(|(at, _)| !cluster.unlisted.contains(at));
    let listed: Vec<MemberSpec> = listed.map(|(_, member)| member.clone()).collect();
    listed.chunk_by(|a, b| a.shard == b.shard).enumerate().map(shard).collect()
}
