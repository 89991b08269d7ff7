//! What a test cluster consists of.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use uuid::Uuid;

use crate::error::{Error, Result};
use crate::keeper::KEEPER_MAP_PREFIX;
use crate::{paths, ports};

pub const CLUSTER: &str = "main";
/// A second name for the same servers.
pub const OTHER_CLUSTER: &str = "again";
/// The operator's user. The harness has its own, so that rotating this one leaves the tests in.
pub const PUBLISHER: &str = "publisher";
pub(crate) const HARNESS: &str = "harness";
pub(crate) const HARNESS_PASSWORD: &str = "harness";

/// The release line of the servers. `CLICKHOUSE_BINARY` replaces 25.8 and 24.8 with the user's own program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    V25_8,
    V24_8,
    /// The newest in-process engine, behind `tools/in_process.py`. It has only plain tables.
    Engine26_12,
    /// The same for the LTS line. It has no native port, and writes no query or part log.
    Engine26_3,
}

impl Lane {
    /// The in-process engine that `E2E_ENGINE` selects.
    pub fn engine() -> Result<Self> {
        match std::env::var("E2E_ENGINE").unwrap_or_default().as_str() {
            "" | "26.11" | "26.12" => Ok(Self::Engine26_12),
            "26.3" => Ok(Self::Engine26_3),
            other => Err(Error::other("E2E_ENGINE", format!("expected 26.12 or 26.3, found {other}"))),
        }
    }

    pub fn is_engine(self) -> bool {
        matches!(self, Self::Engine26_12 | Self::Engine26_3)
    }

    /// The user's own `clickhouse` program, if one is named.
    pub fn own_binary() -> Option<PathBuf> {
        let named = std::env::var_os("CLICKHOUSE_BINARY").filter(|path| !path.is_empty());
        named.map(|path| paths::root().join(path))
    }

    /// The line as reports name it.
    pub fn name(self) -> &'static str {
        match self {
            Self::Engine26_12 => "26.12",
            Self::Engine26_3 => "26.3",
            _ if Self::own_binary().is_some() => "binary",
            Self::V25_8 => "25.8",
            Self::V24_8 => "24.8",
        }
    }

    pub fn program(self) -> Result<PathBuf> {
        let python = |venv: &str| paths::root().join(".tools").join(venv).join("bin/python");
        match (self, Self::own_binary()) {
            (Self::Engine26_12, _) => paths::existing(python("venv-26"), "tools/setup"),
            (Self::Engine26_3, _) => paths::existing(python("venv-26.3"), "tools/setup lts"),
            (_, Some(path)) => {
                paths::existing(path, "set CLICKHOUSE_BINARY to the path of a clickhouse program")
            }
            (_, None) => paths::tool(&format!("clickhouse-{}", self.name())),
        }
    }
}

#[derive(Debug, Clone)]
pub struct MemberSpec {
    pub host: String,
    pub tcp_port: u16,
    pub http_port: u16,
    pub interserver_port: u16,
    pub replica: String,
    pub shard: String,
    /// Configuration and data. Empty when the server is somebody else's.
    pub dir: PathBuf,
    pub server_uuid: Uuid,
}

impl MemberSpec {
    /// As the operator names it to people.
    pub fn shown(&self) -> String {
        format!("{}:{} (replica {})", self.host, self.tcp_port, self.replica.trim_start_matches('r'))
    }

    /// Writes a file such as `config.d/name.xml`. The server merges such files in the order of their names.
    pub fn add_file(&self, path: &str, text: &str) -> Result<()> {
        super::config::put(&self.dir.join(path), text)
    }

    pub fn http(&self) -> SocketAddr {
        ports::loopback(self.http_port)
    }

    /// As ClickHouse writes this host in DDL entries: `.` and `-` escaped.
    pub fn ddl_host_id(&self) -> String {
        format!("{}:{}", self.host.replace('.', "%2E").replace('-', "%2D"), self.tcp_port)
    }
}

#[derive(Debug, Clone)]
pub struct ClusterSpec {
    pub cluster: String,
    pub zookeeper: String,
    /// Empty leaves `keeper_map_path_prefix` unset.
    pub keeper_map_prefix: String,
    /// Shard by shard.
    pub members: Vec<MemberSpec>,
    /// Members that run, but are not in `remote_servers`.
    pub unlisted: Vec<usize>,
    /// Of the first shards. The others have weight 1.
    pub weights: Vec<u32>,
    pub internal_replication: bool,
    /// Whether the harness creates the operator's user and grants it its rights.
    pub publisher: bool,
    pub publisher_password: String,
}

impl ClusterSpec {
    /// One shard of N replicas on free loopback ports.
    pub fn new(members: usize, zookeeper: String, dir: &Path) -> Result<Self> {
        Self::sharded(&[members], zookeeper, dir)
    }

    /// One server that knows no Keeper and no cluster, and has no user for the operator.
    pub fn alone(dir: &Path) -> Result<Self> {
        let unused = ports::loopback(ports::free()?).to_string();
        let mut spec = Self::new(1, unused, dir)?;
        spec.publisher = false;
        spec.keeper_map_prefix.clear();
        let removed = r#"<clickhouse>
            <zookeeper remove="1"/><distributed_ddl remove="1"/><remote_servers remove="1"/><macros remove="1"/>
        </clickhouse>"#;
        spec.members[0].add_file("config.d/without_keeper.xml", removed)?;
        Ok(spec)
    }

    /// Any shape: `shards` has the number of replicas of each shard.
    pub fn sharded(shards: &[usize], zookeeper: String, dir: &Path) -> Result<Self> {
        let mut members = Vec::new();
        for (shard, replicas) in (1..).zip(shards) {
            for replica in 1..=*replicas {
                members.push(MemberSpec {
                    host: "127.0.0.1".to_owned(),
                    tcp_port: ports::free()?,
                    http_port: ports::free()?,
                    interserver_port: ports::free()?,
                    replica: format!("r{replica}"),
                    shard: format!("{shard:02}"),
                    dir: dir.join(format!("member-{}", members.len())),
                    server_uuid: Uuid::new_v4(),
                });
            }
        }
        Ok(Self::of(members, zookeeper, Uuid::new_v4().to_string()))
    }

    pub(super) fn of(members: Vec<MemberSpec>, zookeeper: String, publisher_password: String) -> Self {
        Self {
            cluster: CLUSTER.to_owned(),
            zookeeper,
            keeper_map_prefix: KEEPER_MAP_PREFIX.to_owned(),
            members,
            unlisted: Vec::new(),
            weights: Vec::new(),
            internal_replication: true,
            publisher: true,
            publisher_password,
        }
    }
}
