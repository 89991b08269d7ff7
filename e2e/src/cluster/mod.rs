//! A cluster of real ClickHouse servers, one process each.

mod access;
mod client;
mod config;
mod external;
mod faults;
mod installer;
mod member;
mod replicated;
mod shards;
mod small_disk;
mod spec;
mod tables;

use std::path::Path;

use futures::future::try_join_all;
use uuid::Uuid;

pub use client::{Client, literal, query};
pub use external::External;
pub use faults::HOLD_TABLE;
pub use installer::{ADMIN, Installation, Installer};
pub use member::Member;
pub use shards::{EVERYWHERE, SHARDED};
pub use small_disk::SmallDisk;
pub use spec::{CLUSTER, ClusterSpec, Lane, MemberSpec, OTHER_CLUSTER, PUBLISHER};
pub use tables::{COLUMNS, ORDER_BY};

use crate::error::{Context, Result};

#[derive(Debug)]
pub struct ClickHouseCluster {
    pub spec: ClusterSpec,
    pub members: Vec<Member>,
}

impl ClickHouseCluster {
    /// N members on this Keeper, all serving.
    pub async fn start(members: usize, lane: Lane, zookeeper: String, dir: &Path) -> Result<Self> {
        Self::start_spec(ClusterSpec::new(members, zookeeper, dir)?, lane).await
    }

    /// From a spec that the test has shaped or changed.
    pub async fn start_spec(spec: ClusterSpec, lane: Lane) -> Result<Self> {
        write(&spec)?;
        let start = |(index, member)| Member::start(index, member, lane);
        let members = try_join_all(spec.members.iter().cloned().enumerate().map(start)).await?;
        let this = Self { spec, members };
        if this.spec.publisher {
            this.reset_publisher().await?;
        }
        Ok(this)
    }

    /// Rewrites the configuration of every server, which has it after a reload or a restart.
    pub fn respec(&mut self, change: impl FnOnce(&mut ClusterSpec)) -> Result<()> {
        change(&mut self.spec);
        write(&self.spec)
    }

    /// Leaves these members out of `remote_servers`, on one server after the other.
    pub async fn list_all_but(&mut self, unlisted: &[usize]) -> Result<()> {
        self.respec(|spec| spec.unlisted = unlisted.to_vec())?;
        for member in &self.members {
            member.sql("SYSTEM RELOAD CONFIG").await?;
        }
        Ok(())
    }

    /// Servers that run already.
    pub fn external(external: &External) -> Self {
        let spec = external.spec();
        let one = |(index, at)| Member::external(index, spec.members[index].clone(), at, &external.admin);
        let members = external.members.iter().enumerate().map(one).collect();
        Self { members, spec }
    }

    pub fn member(&self, index: usize) -> Result<&Member> {
        self.members.get(index).context(format!("member {index}"))
    }

    pub fn member_mut(&mut self, index: usize) -> Result<&mut Member> {
        self.members.get_mut(index).context(format!("member {index}"))
    }

    pub async fn sql(&self, index: usize, statement: &str) -> Result<String> {
        self.member(index)?.sql(statement).await
    }

    /// Runs a statement on each member directly, without the DDL queue.
    pub async fn sql_everywhere(&self, statement: &str) -> Result<()> {
        try_join_all(self.members.iter().map(|member| member.sql(statement))).await.map(|_| ())
    }

    pub async fn rows(&self, index: usize, statement: &str) -> Result<Vec<Vec<String>>> {
        self.member(index)?.rows(statement).await
    }

    pub async fn kill9(&mut self, index: usize) -> Result<()> {
        self.member_mut(index)?.kill9().await
    }

    pub async fn restart(&mut self, index: usize) -> Result<()> {
        self.member_mut(index)?.restart().await
    }

    pub async fn sigstop(&mut self, index: usize) -> Result<()> {
        self.member_mut(index)?.sigstop().await
    }

    pub fn sigcont(&mut self, index: usize) -> Result<()> {
        self.member_mut(index)?.sigcont()
    }

    /// The server of a member is another one from now on: the same directory and ports, another `serverUUID()`.
    pub async fn set_server_uuid(&mut self, index: usize, uuid: Uuid) -> Result<()> {
        self.member_mut(index)?.client.spec.server_uuid = uuid;
        self.spec.members.get_mut(index).context(format!("member {index}"))?.server_uuid = uuid;
        write(&self.spec)?;
        self.restart(index).await
    }

    /// The server comes back without tables and users, and with another `serverUUID()`.
    pub async fn replace_disk(&mut self, index: usize) -> Result<()> {
        self.member_mut(index)?.stop().await?;
        std::fs::remove_dir_all(&self.member(index)?.spec.dir).context("remove the data")?;
        self.set_server_uuid(index, Uuid::new_v4()).await
    }

    pub fn log_tails(&self) -> String {
        let tail = |m: &Member| format!("--- member {}\n{}\n", m.index, m.log_tail());
        self.members.iter().map(tail).collect()
    }
}

fn write(spec: &ClusterSpec) -> Result<()> {
    spec.members.iter().try_for_each(|member| config::write(spec, member))
}
