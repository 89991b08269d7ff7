//! A real Kafka broker on loopback. It ends when it is dropped.

use std::path::Path;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::process::Command;

use crate::error::{Context, Result};
use crate::leash::{Launch, Leashed};
use crate::poll::{Seen, eventually};
use crate::{paths, ports};

const READY_WITHIN: Duration = Duration::from_secs(120);

#[derive(Debug)]
pub struct Kafka {
    pub address: String,
    _process: Leashed,
}

impl Kafka {
    /// Only a few cases need the broker, so it is installed on first use. Each topic has 4 partitions.
    pub async fn start(dir: &Path) -> Result<Self> {
        paths::output(Command::new(paths::root().join("tools/setup")).arg("kafka"), None).await?;
        let address = ports::loopback(ports::free()?);
        let controller = ports::loopback(ports::free()?);
        let config = dir.join("kafka.properties");
        let text = format!(
            "process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://{address},CONTROLLER://{controller}\n\
             controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers={controller}\nlog.dirs={}\n\
             num.partitions=4\noffsets.topic.replication.factor=1\noffsets.topic.num.partitions=1\nlog.cleaner.enable=false\n",
            dir.join("data").display()
        );
        std::fs::write(&config, text).context("write kafka.properties")?;
        let launch = Launch::new("kafka", paths::tool("kafka-server")?, dir.join("kafka.log"));
        let mut process = launch.arg(config).grace(Duration::from_secs(2)).start().await?;
        eventually(READY_WITHIN, "Kafka listens", || {
            let running = process.check_running();
            async move {
                running?;
                Ok(Seen::when(TcpStream::connect(address).await.is_ok(), "it does not"))
            }
        })
        .await?;
        Ok(Self { address: address.to_string(), _process: process })
    }
}
