//! Connections that break, a server that goes away, and Ctrl-C.

use crate::database::{Database, WITHIN};
use crate::expected::{Outcome, all, require};
use crate::servers::Servers;
use publication_e2e::cluster::Lane;
use publication_e2e::error::Context;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Disguise, Fault, Rule};
use publication_e2e::{Result, ports};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const IDLE: Duration = Duration::from_secs(4);
const THREE_TABLES: &str = "
    CREATE TABLE a (id UInt64, amount UInt32) ENGINE = MergeTree ORDER BY id AS SELECT number, number FROM numbers(5000);
    CREATE TABLE same (id UInt64, amount UInt32) ENGINE = MergeTree ORDER BY id AS SELECT * FROM a;
    CREATE TABLE other (id UInt64, amount UInt32) ENGINE = MergeTree ORDER BY id AS SELECT id, amount + (id = 4321) FROM a";

/// Whichever answer is lost, the verdict is the right one or "could not tell".
pub async fn at_each_request(db: Database) -> Result<()> {
    db.sql(THREE_TABLES).await?;
    let (proxied, proxy) = db.behind_proxy().await?;
    let mut results = Vec::new();
    for (line, exit, changed) in [("$db.a $db.same", 0, 0), ("$db.a $db.other", 1, 1)] {
        proxy.clear_rules();
        proxy.clear_log();
        proxied.diff(line, json!({"exit": exit})).await?;
        for nth in 1..=proxy.records().len() {
            let disguised = Disguise::ALL.map(Fault::Disguised);
            for fault in [Fault::TruncateBody, Fault::Exception(241)].into_iter().chain(disguised) {
                let what = format!("{fault:?} at request {nth}");
                proxy.clear_rules();
                let rule = proxy.rule(Rule::new(fault).nth(nth));
                let outcome = proxied.run(&format!("{line} -o json")).await?;
                let table = &outcome.json()?["tables"][0];
                let is_counted = table["changed"] == changed || table["atLeast"] == true;
                let is_right = outcome.exit == Some(exit) && is_counted;
                results.push(
                    outcome.require(is_right || outcome.exit == Some(3), "no wrong answer").context(&what),
                );
                results.push(require(rule.hits() == 1, &what));
            }
        }
    }
    all(results)
}

/// The reads of both tables fail alike, so their answers are equal.
pub async fn on_both_sides(db: Database) -> Result<()> {
    db.sql(THREE_TABLES).await?;
    let (proxied, proxy) = db.behind_proxy().await?;
    let mut results = Vec::new();
    for disguise in Disguise::ALL {
        proxy.clear_rules();
        proxy.rule(Rule::new(Fault::Disguised(disguise)).containing("FORMAT RowBinary").lasting());
        let says = match disguise {
            Disguise::ErrorHeader
            | Disguise::ErrorAfterRows
            | Disguise::TaggedError
            | Disguise::JsonError => Disguise::MESSAGE,
            Disguise::CompressedError => "compresses answers",
            Disguise::RowsMissing => "was cut off",
            Disguise::XmlError | Disguise::Page => "",
        };
        let outcome = proxied.diff("$db.a $db.other", json!({"exit": 3, "says": [says]})).await;
        results.push(outcome.context(format!("{disguise:?}")));
    }
    all(results)
}

/// The server has sent a progress header, and with it HTTP 200, when the reads fail. The length of the message decides whether
/// it can pass for rows.
pub async fn after_a_progress_header(db: Database) -> Result<()> {
    db.sql("ALTER USER $db SETTINGS readonly = 2, send_progress_in_http_headers = 1, http_headers_progress_interval_ms = 1, interactive_delay = 1000")
        .await?;
    let mut results = Vec::new();
    for length in 0..24 {
        for (view, rows) in [("a", 200), ("b", 170)] {
            db.sql(&format!(
                "CREATE OR REPLACE VIEW {view} AS SELECT number AS id FROM numbers({rows}) \
                 WHERE sleepEachRow(0.0005) + throwIf(number = 150, 'broken{}') = 0 SETTINGS max_block_size = 50",
                "!".repeat(length)
            ))
            .await?;
        }
        results.push(db.diff("$db.a $db.b", json!({"exit": 3, "says": ["DB::Exception: broken"]})).await);
    }
    all(results)
}

/// Only the settings in the SQL itself reach the server, and the login's profile would hide the difference.
pub async fn dropped_settings(db: Database) -> Result<()> {
    db.sql(THREE_TABLES).await?;
    db.sql(
        "ALTER USER $db SETTINGS readonly = 2, additional_table_filters = '{''$db.a'': ''id < 9'', ''$db.other'': ''id < 9''}'",
    )
    .await?;
    let (proxied, proxy) = db.behind_proxy().await?;
    proxy.rule(Rule::new(Fault::DropSettings).lasting());
    proxied.diff("$db.a $db.other", json!({"exit": 1, "or": 3, "counts": [0, 0, 1]})).await
}

/// A read of the views `a` and `b` takes this long.
async fn slow_views(db: &Database, time: Duration) -> Result<()> {
    let rows = time.as_millis() / 100;
    let query = format!(
        "SELECT number AS id FROM numbers({rows}) WHERE sleepEachRow(0.1) = 0 SETTINGS max_block_size = 1"
    );
    db.sql(&format!("CREATE VIEW a AS {query};\nCREATE VIEW b AS {query}")).await.map(drop)
}

async fn has_slow_reads(db: &Database, count: u64) -> Result<()> {
    let running = "SELECT count() FROM system.processes WHERE user = '$db' AND is_initial_query AND elapsed > 1 AND read_rows > 0";
    eventually(WITHIN, &format!("{count} running reads"), || async {
        let found = db.number(running).await?;
        Ok(Seen::when(found == count, found))
    })
    .await
}

pub async fn ctrl_c(db: Database) -> Result<()> {
    slow_views(&db, WITHIN * 3).await?;
    let child = db.start("$db.a $db.b")?;
    // Both sides are read at once.
    has_slow_reads(&db, 2).await?;
    let pid = child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?)).context("the command's pid")?;
    kill_process(pid, Signal::INT).context("Ctrl-C")?;
    let outcome = Outcome::of("$db.a $db.b", child).await?;
    outcome.require(!matches!(outcome.exit, Some(0 | 1)), "no verdict")?;
    has_slow_reads(&db, 0).await
}

pub async fn server_goes_away(lane: Lane) -> Result<()> {
    let mut servers = Servers::alone(lane, "UTC").await?;
    let db = Database::create(servers.clients()).await?;
    slow_views(&db, WITHIN * 3).await?;
    let child = db.start("$db.a $db.b")?;
    has_slow_reads(&db, 2).await?;
    servers.cluster.kill9(0).await?;
    Outcome::of("$db.a $db.b", child).await?.exits_with(3)?;
    let address = db.servers[0].http().to_string();
    db.diff("$db.a $db.b", json!({"exit": 3, "json": {"verdict": "CouldNotTell"}, "says": [address]})).await
}

pub async fn idle_connections(db: Database) -> Result<()> {
    slow_views(&db, IDLE * 2).await?;
    let (address, server) = (ports::loopback(ports::free()?), db.servers[0].http());
    let listener = TcpListener::bind(address).await.context("the proxy's port")?;
    let mut proxy = JoinSet::new();
    proxy.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((client, _)) = listener.accept().await {
            connections.spawn(carry_until_idle(client, server));
        }
    });
    let cut = publication_e2e::cluster::query(
        0,
        address,
        db.servers[0].login(),
        &db.fill("SELECT max(id) FROM $db.a"),
        &[],
    )
    .await;
    require(cut.is_err(), "that the proxy cuts a plain read")?;
    let proxied = db.with("CLICKHOUSE_URL", format!("http://{address}"));
    proxied.diff("$db.a $db.b", json!({"exit": 0, "table": {"left": {"rows": 80}}})).await
}

async fn carry_until_idle(mut client: TcpStream, server: SocketAddr) -> std::io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    let (mut request, mut answer) = (vec![0; 8192], vec![0; 8192]);
    loop {
        let (bytes, to) = tokio::select! {
            read = client.read(&mut request) => (&request[..read?], &mut server),
            read = server.read(&mut answer) => (&answer[..read?], &mut client),
            () = tokio::time::sleep(IDLE) => return Ok(()),
        };
        if bytes.is_empty() {
            return Ok(());
        }
        to.write_all(bytes).await?;
    }
}
