//! The process that is the Keeper of the test cluster: ClickHouse Keeper, or ZooKeeper with `E2E_KEEPER=zookeeper`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::error::{Context, Error, Result};
use crate::keeper::Keeper;
use crate::leash::{Launch, Leashed};
use crate::paths;
use crate::poll::{Seen, eventually};
use crate::ports;

/// The file in a server's directory that has its output.
pub const LOG: &str = "keeper.log";
const READY_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Implementation {
    ClickHouseKeeper,
    ZooKeeper,
}

impl Implementation {
    pub fn selected() -> Result<Self> {
        match std::env::var("E2E_KEEPER").unwrap_or_default().as_str() {
            "" | "clickhouse" => Ok(Self::ClickHouseKeeper),
            "zookeeper" => Ok(Self::ZooKeeper),
            other => {
                Err(Error::other("E2E_KEEPER", format!("expected clickhouse or zookeeper, found {other}")))
            }
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::ClickHouseKeeper => "ClickHouse Keeper",
            Self::ZooKeeper => "ZooKeeper",
        }
    }

    pub fn program(self) -> Result<PathBuf> {
        let tools = paths::root().join(".tools");
        match self {
            Self::ClickHouseKeeper => paths::existing(tools.join("venv-26/bin/python"), "tools/setup"),
            Self::ZooKeeper => paths::existing(tools.join("bin/zookeeper-server"), "tools/setup zookeeper"),
        }
    }
}

#[derive(Debug)]
pub struct KeeperServer {
    address: String,
    keeper: Keeper,
    /// None when it is somebody else's.
    own: Option<Own>,
}

#[derive(Debug)]
struct Own {
    dir: PathBuf,
    port: u16,
    process: Leashed,
}

impl KeeperServer {
    /// `dir` holds config, data and log.
    pub async fn start(dir: &Path) -> Result<Self> {
        let port = ports::free()?;
        let own = Own { dir: dir.to_owned(), port, process: launch(dir, port).await? };
        let mut server = Self { own: Some(own), ..Self::elsewhere(ports::loopback(port).to_string()) };
        server.ready().await?;
        Ok(server)
    }

    /// A Keeper that runs already.
    pub fn elsewhere(address: String) -> Self {
        Self { keeper: Keeper::new(address.clone()), address, own: None }
    }

    pub fn address(&self) -> String {
        self.address.clone()
    }

    fn own(&mut self) -> Result<&mut Own> {
        self.own.as_mut().ok_or_else(|| Error::other("Keeper", "it is not ours (E2E_CLUSTER)"))
    }

    /// The evidence reader; it connects anew for each reading, so it survives restarts.
    pub fn keeper(&self) -> Keeper {
        self.keeper.clone()
    }

    pub fn process(&mut self) -> Result<&mut Leashed> {
        Ok(&mut self.own()?.process)
    }

    pub async fn kill9(&mut self) -> Result<()> {
        self.process()?.kill9().await
    }

    /// Starts it again on the same port and data, ending it first if it runs.
    pub async fn restart(&mut self) -> Result<()> {
        // It may come back with other data.
        self.keeper = Keeper::new(self.address());
        let own = self.own()?;
        own.process.end();
        own.process = launch(&own.dir, own.port).await?;
        self.ready().await
    }

    /// Stopped meanwhile, so that the copy is whole. Keeps one backup, the last.
    pub async fn back_up(&mut self) -> Result<()> {
        let own = self.own()?;
        own.process.end();
        let backup = own.dir.join("backup");
        let _ = std::fs::remove_dir_all(&backup);
        copy(&own.dir.join("data"), &backup).context("back up Keeper")?;
        self.restart().await
    }

    /// Comes back with what the backup has, and nothing since.
    pub async fn restore(&mut self) -> Result<()> {
        let own = self.own()?;
        own.process.end();
        let data = own.dir.join("data");
        std::fs::remove_dir_all(&data).context("Keeper's data")?;
        copy(&own.dir.join("backup"), &data).context("restore Keeper")?;
        self.restart().await
    }

    /// Comes back with nothing.
    pub async fn empty(&mut self) -> Result<()> {
        let own = self.own()?;
        own.process.end();
        std::fs::remove_dir_all(own.dir.join("data")).context("Keeper's data")?;
        self.restart().await
    }

    pub fn log_tail(&self) -> String {
        self.own.as_ref().map(|own| own.process.log_tail()).unwrap_or_default()
    }

    /// While it starts, a Keeper can accept connections that it never answers. So it is ready when a session opens.
    async fn ready(&mut self) -> Result<()> {
        let keeper = self.keeper();
        let process = self.process()?;
        eventually(READY_WITHIN, "Keeper opens a session", || {
            let (running, keeper) = (process.check_running(), keeper.clone());
            async move {
                running?;
                keeper.client().await?;
                Ok(Seen::from(Some(())))
            }
        })
        .await
    }
}

/// With everything below it.
pub(crate) fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in std::fs::read_dir(from)? {
        let entry = entry?;
        let to = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &to)?;
        } else {
            std::fs::copy(entry.path(), to)?;
        }
    }
    Ok(())
}

async fn launch(dir: &Path, port: u16) -> Result<Leashed> {
    let (implementation, data) = (Implementation::selected()?, dir.join("data"));
    std::fs::create_dir_all(&data).context("create Keeper's directory")?;
    let launch = Launch::new("keeper", implementation.program()?, dir.join(LOG));
    let launch = match implementation {
        Implementation::ClickHouseKeeper => launch
            .arg(paths::root().join("tools/keeper.py"))
            .arg(&data)
            .arg("127.0.0.1")
            .arg(port.to_string()),
        Implementation::ZooKeeper => {
            let config = dir.join("zoo.cfg");
            let text = format!(
                "tickTime=500\nmaxSessionTimeout=60000\ndataDir={}\nclientPort={port}\n\
                 clientPortAddress=127.0.0.1\nmaxClientCnxns=0\n",
                data.display()
            );
            std::fs::write(&config, text).context("write zoo.cfg")?;
            launch.arg(config)
        }
    };
    launch.grace(Duration::from_secs(2)).start().await
}
