//! One server's process.

use std::ops::Deref;
use std::time::Duration;

use super::client::Client;
use super::config;
use super::external::{ExternalMember, Login};
use super::small_disk::{self, SmallDisk};
use super::spec::{HARNESS, HARNESS_PASSWORD, Lane, MemberSpec};
use crate::error::Result;
use crate::leash::{Launch, Leashed};
use crate::paths;
use crate::poll::{Seen, eventually};

const READY_WITHIN: Duration = Duration::from_secs(120);
const STOPS_WITHIN: Duration = Duration::from_secs(60);

/// Runs SQL through its [`Client`].
#[derive(Debug)]
pub struct Member {
    pub(super) client: Client,
    /// None when the server is somebody else's.
    own: Option<Own>,
}

#[derive(Debug)]
struct Own {
    process: Leashed,
    lane: Lane,
    disks: Vec<SmallDisk>,
}

impl Deref for Member {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl Member {
    /// Its configuration must have been written. Returns when it answers.
    pub(super) async fn start(index: usize, spec: MemberSpec, lane: Lane) -> Result<Self> {
        let login = (HARNESS.to_owned(), HARNESS_PASSWORD.to_owned());
        let http = spec.http();
        let client = Client::new(index, spec, http, login);
        let process = launch(&client, lane, &[]).await?;
        Ok(Self { client, own: Some(Own { process, lane, disks: Vec::new() }) })
    }

    /// A server that runs already, and that is not ours.
    pub(super) fn external(index: usize, spec: MemberSpec, at: &ExternalMember, login: &Login) -> Self {
        let login = (login.user.clone(), login.password.clone());
        Self { client: Client::new(index, spec, at.http, login), own: None }
    }

    pub fn client(&self) -> Client {
        self.client.clone()
    }

    fn own(&mut self) -> Result<&mut Own> {
        self.own.as_mut().ok_or_else(|| self.client.not_ours())
    }

    /// Back when it is gone.
    pub async fn kill9(&mut self) -> Result<()> {
        self.own()?.process.kill9().await
    }

    /// Shuts it down cleanly, if it runs. That closes its Keeper session.
    pub async fn stop(&mut self) -> Result<()> {
        let process = &mut self.own()?.process;
        if process.is_running() {
            process.cont()?;
            process.term()?;
            process.wait_exit(STOPS_WITHIN).await?;
        }
        Ok(())
    }

    /// Starts it again on the same directory and ports, stopping it first if it runs; waits until it answers.
    pub async fn restart(&mut self) -> Result<()> {
        self.stop().await?;
        let lane = self.own()?.lane;
        let disks = self.own()?.disks.clone();
        self.own()?.process = launch(&self.client, lane, &disks).await?;
        Ok(())
    }

    /// Gives a stopped server these disks, which are empty at each start, and these settings as in [`Client::configure`].
    pub async fn equip(&mut self, disks: Vec<SmallDisk>, xml: &str) -> Result<()> {
        let own = self.own()?;
        small_disk::prepare(&disks).await?;
        own.disks = disks;
        config::write_overrides(&self.client.spec, xml)
    }

    pub async fn sigstop(&mut self) -> Result<()> {
        self.own()?.process.stop().await
    }

    pub fn sigcont(&mut self) -> Result<()> {
        self.own()?.process.cont()
    }

    pub fn pid(&self) -> Result<i32> {
        self.own.as_ref().map(|own| own.process.pid()).ok_or_else(|| self.client.not_ours())
    }

    pub fn is_running(&mut self) -> bool {
        self.own.as_mut().is_none_or(|own| own.process.is_running())
    }

    pub fn log_tail(&self) -> String {
        self.own.as_ref().map(|own| own.process.log_tail()).unwrap_or_default()
    }
}

async fn launch(client: &Client, lane: Lane, disks: &[SmallDisk]) -> Result<Leashed> {
    let name = format!("member {}", client.index);
    let log = client.spec.dir.with_extension("log");
    let program = if disks.is_empty() {
        Launch::new(&name, lane.program()?, log)
    } else {
        Launch::new(&name, small_disk::UNSHARE, log).args(small_disk::arguments(disks)).arg(lane.program()?)
    };
    let mut process = program
        .args(lane.is_engine().then(|| paths::root().join("tools/in_process.py")))
        .arg("server")
        .arg(format!("--config-file={}", config::main_file(&client.spec).display()))
        // With the watchdog, signals would reach its parent instead of the server.
        .env("CLICKHOUSE_WATCHDOG_ENABLE", "0")
        // The S3 client must not look for a cloud's metadata service.
        .env("AWS_EC2_METADATA_DISABLED", "true")
        // When a test ends, its data is deleted anyway.
        .grace(Duration::ZERO)
        .start()
        .await?;
    eventually(READY_WITHIN, &format!("{name} answers"), || {
        let running = process.check_running();
        async move {
            running?;
            client.sql("SELECT 1").await.map(Seen::Done)
        }
    })
    .await?;
    Ok(process)
}
