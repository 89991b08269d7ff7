//! Long statements behind a load balancer that closes silent connections.

use super::query_log::{Work, at_most};
use super::{NEW, OLD, load, rows, succeeds_with};
use crate::publish::desk::Desk;
use crate::rebuild::trial::{Table, Trial, set_profile};
use crate::stage::{Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::{Result, ports};
use serde_json::json;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const IDLE: Duration = Duration::from_secs(4);

// proves: Y-2, Y-5
pub async fn rebuild(s: &mut Stage) -> Result<()> {
    const ROWS: u64 = 60_000;
    let balancer = Balancer::start(s.env.cluster.member(0)?.http()).await?;
    // The operator's endpoint ends with this case.
    s.spoilt = true;
    s.allow_rebuilds(|cluster| cluster["spec"]["members"] = json!([{"endpoint": balancer.url}])).await?;
    // Each read of the table takes six seconds. The server sleeps after a block, for at most one.
    set_profile(s, "max_execution_speed = 10000, timeout_before_checking_execution_speed = 0, preferred_block_size_bytes = 1000").await?;
    let trial = Trial::new(s, "slow");
    let fine = |table: Table| format!("{} SETTINGS index_granularity = 1024", table.keys);
    trial.create(Table { keys: &fine(OLD), ..OLD }, Table { keys: &fine(NEW), ..NEW }).await?;
    load(&trial, &rows(ROWS)).await?;
    trial.start(json!({})).await?;
    succeeds_with(&trial, &rows(ROWS)).await?;
    let work = Work::of(&trial).await?;
    let was_throttled = Duration::from_millis(work.longest_ms) > IDLE;
    expect(&format!("the profile held a statement past the timeout: {work:?}"), &was_throttled, &true)?;
    // The operator learns of the timeout by losing one chunk.
    at_most("rows written", work.written_rows, 2 * ROWS)
}

pub async fn publish(s: &mut Stage) -> Result<()> {
    let balancer = Balancer::start(s.env.cluster.member(0)?.http()).await?;
    let desk = Desk::new(s).await?;
    s.env.cluster.table_with_rows(&s.database, &desk.target, 3, 0).await?;
    let query = "SELECT number AS id, toString(sleepEachRow(0.2)) AS value FROM numbers(40) SETTINGS max_block_size = 1";
    desk.run(s, &["--url", &balancer.url, "--query", query], 0, "Succeeded").await?;
    s.everywhere_gives("SELECT count(), uniqExact(id) FROM {db}.orders", "40\t40").await
}

struct Balancer {
    url: String,
    /// Dropping it ends the listener and its connections.
    _task: JoinSet<()>,
}

impl Balancer {
    async fn start(server: SocketAddr) -> Result<Self> {
        let address = ports::loopback(ports::free()?);
        let listener = TcpListener::bind(address).await.context("the balancer's port")?;
        let mut task = JoinSet::new();
        task.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(carry_until_idle(client, server));
            }
        });
        Ok(Self { url: format!("http://{address}"), _task: task })
    }
}

async fn carry_until_idle(mut client: TcpStream, server: SocketAddr) -> std::io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let mut request = [0; 8192];
    let mut answer = [0; 8192];
    loop {
        let (bytes, receiver) = tokio::select! {
            count = client.read(&mut request) => (&request[..count?], &mut server),
            count = server.read(&mut answer) => (&answer[..count?], &mut client),
            () = tokio::time::sleep(IDLE) => return Ok(()),
        };
        if bytes.is_empty() {
            return Ok(());
        }
        receiver.write_all(bytes).await?;
    }
}
