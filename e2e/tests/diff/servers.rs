//! The servers that the cases run on.

use publication_e2e::cluster::{ClickHouseCluster, Client, ClusterSpec, External, Lane, Member};
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::workdir::WorkDir;
use publication_e2e::{Error, Result};

/// What the variables select for the shared server.
pub enum Choice {
    Own(Lane),
    External(External),
}

impl Choice {
    pub fn from_env() -> Result<Self> {
        if let Some(external) = External::from_env()? {
            return Ok(Self::External(external));
        }
        let variable = |name| std::env::var(name).unwrap_or_default();
        match variable("E2E_LINE").as_str() {
            _ if !variable("E2E_ENGINE").is_empty() => Lane::engine().map(Self::Own),
            "" | "25.8" => Ok(Self::Own(Lane::V25_8)),
            "24.8" => Ok(Self::Own(Lane::V24_8)),
            other => Err(Error::other("E2E_LINE", format!("expected 25.8 or 24.8, found {other}"))),
        }
    }

    pub fn name(&self) -> &str {
        match self {
            Self::Own(lane) => lane.name(),
            Self::External(external) => &external.engine,
        }
    }

    pub fn engine(&self) -> Option<Lane> {
        match self {
            Self::Own(lane) if lane.is_engine() => Some(*lane),
            _ => None,
        }
    }

    pub async fn start(&self) -> Result<Servers> {
        match self {
            Self::Own(lane) => Servers::alone(*lane, "UTC").await,
            Self::External(external) => Ok(Servers::of(ClickHouseCluster::external(external), work()?)),
        }
    }
}

/// The fields are dropped from the top, so the directory goes last.
pub struct Servers {
    pub cluster: ClickHouseCluster,
    _zookeeper: Option<KeeperServer>,
    pub work: WorkDir,
}

impl Servers {
    fn of(cluster: ClickHouseCluster, work: WorkDir) -> Self {
        Self { cluster, _zookeeper: None, work }
    }

    /// One server that knows no Keeper and no cluster.
    pub async fn alone(lane: Lane, time_zone: &str) -> Result<Self> {
        let work = work()?;
        let spec = ClusterSpec::alone(work.path())?;
        let settings = format!("<clickhouse><timezone>{time_zone}</timezone></clickhouse>");
        spec.members[0].add_file("config.d/time_zone.xml", &settings)?;
        Ok(Self::of(ClickHouseCluster::start_spec(spec, lane).await?, work))
    }

    /// `shards` has the number of replicas of each shard.
    pub async fn sharded(lane: Lane, shards: &[usize]) -> Result<Self> {
        let work = work()?;
        let zookeeper = KeeperServer::start(&work.subdir("keeper")?).await?;
        let mut spec = ClusterSpec::sharded(shards, zookeeper.address(), work.path())?;
        spec.publisher = false;
        let cluster = ClickHouseCluster::start_spec(spec, lane).await?;
        Ok(Self { cluster, _zookeeper: Some(zookeeper), work })
    }

    pub fn clients(&self) -> Vec<Client> {
        self.cluster.members.iter().map(Member::client).collect()
    }
}

fn work() -> Result<WorkDir> {
    WorkDir::new("diff")
}
