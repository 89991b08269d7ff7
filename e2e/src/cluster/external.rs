//! Servers that somebody else runs, as the file says that `E2E_CLUSTER` names. Cases that stop or reconfigure a
//! server are not played on them.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use uuid::Uuid;

use super::spec::{ClusterSpec, MemberSpec};
use crate::error::{Context, Error, Result};

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct External {
    /// Their version, as the report shall name it.
    pub engine: String,
    /// Keeper's client port as it is reached from here.
    pub keeper: String,
    /// The password of the operator's user, `publisher`.
    pub publisher_password: String,
    /// A user that may do everything.
    pub admin: Login,
    pub members: Vec<ExternalMember>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Login {
    pub user: String,
    pub password: String,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ExternalMember {
    /// As `system.clusters` names it, in the cluster `main`.
    pub host: String,
    pub tcp_port: u16,
    /// Its HTTP port as it is reached from here.
    pub http: SocketAddr,
}

impl External {
    /// None without `E2E_CLUSTER`: then the servers are our own.
    pub fn from_env() -> Result<Option<Self>> {
        std::env::var_os("E2E_CLUSTER").map(|file| Self::read(Path::new(&file))).transpose()
    }

    pub fn read(file: &Path) -> Result<Self> {
        let text = std::fs::read_to_string(file).context(format!("E2E_CLUSTER {}", file.display()))?;
        let external: Self =
            serde_json::from_str(&text).context(format!("E2E_CLUSTER {}", file.display()))?;
        if external.members.len() < 2 {
            return Err(Error::other("E2E_CLUSTER", "at least two members are needed"));
        }
        Ok(external)
    }

    pub(super) fn spec(&self) -> ClusterSpec {
        let member = |(at, member): (usize, &ExternalMember)| MemberSpec {
            host: member.host.clone(),
            tcp_port: member.tcp_port,
            http_port: member.http.port(),
            interserver_port: 0,
            replica: format!("r{}", at + 1),
            shard: "01".to_owned(),
            dir: PathBuf::new(),
            server_uuid: Uuid::nil(),
        };
        let members = self.members.iter().enumerate().map(member).collect();
        ClusterSpec::of(members, self.keeper.clone(), self.publisher_password.clone())
    }
}
