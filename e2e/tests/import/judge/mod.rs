//! The seeded judge. A database with every MergeTree engine and every kind of view moves while it is written to, and while the command and the servers are killed.
//!
//! The seed chooses the source, the new database's engine, the writes and the faults. How they interleave depends on the machine.

mod writer;

use crate::command::{Outcome, Question, Running, WITHIN};
use crate::source::Origin;
use crate::stage::{DatabaseEngine, Server, Shape, Stage};
use publication_e2e::error::Context;
use publication_e2e::proxy::{Fault, Rule};
use publication_e2e::{Error, Result, paths};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rustix::process::Signal;
use std::collections::BTreeMap;
use std::time::Duration;
use writer::{Writer, changes, inserts};

/// With this threshold, a partition of a few rows is cut into slices.
const COPY: &str = "import $db --slice-bytes 300";
const FINISH: &str = "import $db --slice-bytes 300 --finish --stop-writers $ask";
const ATTACH: &str = "ATTACH PARTITION";
const RENAME: &str = "RENAME TABLE";
/// The source has the rows of its last refresh in this table.
const REFRESHED: &str = "summary";
/// So many inserts into each table precede the import.
const FIRST_TURNS: u64 = 3;
/// A run without a fault may still end with 2 or 3, while a restarted server catches up.
const CALM_RUNS_MAX: usize = 4;

pub fn shape(seed: u64) -> Shape {
    let source = [Origin::Replicas, Origin::Shards, Origin::Server, Origin::Shards][(seed % 4) as usize];
    Shape::new(source, [DatabaseEngine::Atomic, DatabaseEngine::Replicated][(seed / 4 % 2) as usize])
}

/// A process is killed just after the command has sent the nth statement with a text to one side.
#[derive(Debug)]
struct Kill {
    /// It is none for the command.
    victim: Option<Server>,
    side: Server,
    text: &'static str,
    nth: usize,
    /// The statements count from the moment at which the writers have stopped.
    is_in_the_pause: bool,
    delay: Duration,
}

impl Kill {
    fn draw(random: &mut StdRng, stage: &Stage<'_>, is_finish: bool) -> Self {
        let victim = match random.random_range(0..4) {
            0 => Some(Server::Old(random.random_range(0..stage.old.servers.len()))),
            1 => Some(Server::New(random.random_range(0..stage.new.servers.len()))),
            _ => None,
        };
        // Every run sends at least so many of these.
        let (side, text, least) = match (is_finish, random.random_range(0..6)) {
            (false, 0) => (Server::New(0), "CREATE ", 16),
            (false, 1..=3) => (Server::New(0), "INSERT INTO", 10),
            (false, _) => (Server::Old(0), "SELECT ", 20),
            (true, 0 | 1) => (Server::New(0), RENAME, 8),
            (true, 2) => (Server::New(0), "SELECT ", 30),
            (true, 3 | 4) => (Server::New(0), ATTACH, 3),
            (true, _) => (Server::Old(0), "SELECT ", 8),
        };
        Self {
            victim,
            side,
            text,
            nth: random.random_range(1..=least),
            is_in_the_pause: is_finish && ([RENAME, ATTACH].contains(&text) || random.random_bool(0.8)),
            // The longer delays reach into a publication.
            delay: Duration::from_millis(1 << random.random_range(0..if is_finish { 11 } else { 7 })),
        }
    }

    /// Gives whether the command was still running at that moment.
    async fn strike(
        &self,
        stage: &mut Stage<'_>,
        running: &mut Running,
        go: impl FnOnce() -> Result<()>,
    ) -> Result<bool> {
        let rule = Rule::new(Fault::HoldRequest).containing(self.text).nth(self.nth);
        let rule = stage.proxy(self.side).context("a proxy")?.rule(rule);
        go()?;
        let is_reached = running.reaches(rule.reached(1, WITHIN)).await?;
        rule.remove();
        if is_reached {
            tokio::time::sleep(self.delay).await;
            match self.victim {
                None => running.signal(Signal::KILL)?,
                Some(server) => {
                    stage.kill(server).await?;
                    stage.restart(server).await?;
                }
            }
        }
        Ok(is_reached)
    }
}

pub async fn play(stage: &mut Stage<'_>, seed: u64) -> Result<()> {
    let mut random = StdRng::seed_from_u64(seed);
    stage.old.sql(0, include_str!("schema.sql")).await?;
    for server in stage.old.firsts() {
        stage.old.sql(server, "CREATE TABLE ledger (version UInt64, note String) ENGINE = TinyLog").await?;
    }
    if stage.old.servers.len() > 1 {
        stage.old.sql(0, include_str!("of_a_cluster.sql")).await?;
    }
    // In a Replicated database, such a view needs ClickHouse Keeper.
    let refreshes = stage.old.servers.len() > 1 && shape(seed).database == DatabaseEngine::Atomic;
    if refreshes {
        stage.old.sql(0, include_str!("refreshed.sql")).await?;
    }
    for turn in 1..=FIRST_TURNS {
        for server in stage.old.firsts() {
            stage.old.sql(server, &inserts(turn * 10 + server as u64).join(";\n")).await?;
        }
        if turn == 1 {
            // The writer ignores errors, so each of its statements is tried here.
            stage.old.sql(0, &changes(&mut random).join(";\n")).await?;
        }
    }
    let mut writer = Writer::start(stage.old.clone(), seed, (FIRST_TURNS + 1) * 10);
    let kills =
        [(COPY, Kill::draw(&mut random, stage, false)), (FINISH, Kill::draw(&mut random, stage, true))];
    let mut struck = 0;
    for (line, kill) in &kills {
        struck += usize::from(run(stage, &mut writer, line, Some(kill)).await?.1);
    }
    if struck == 0 {
        return Err(Error::other("no fault struck", format!("{kills:?}")));
    }
    let mut outcome = run(stage, &mut writer, FINISH, None).await?.0;
    for _ in 1..CALM_RUNS_MAX {
        if outcome.exit != Some(0) {
            outcome = run(stage, &mut writer, FINISH, None).await?.0;
        }
    }
    outcome.require(outcome.exit == Some(0), "exit code 0")?;
    outcome.passes_its_diff(stage).await?;
    let added = format!("user = '{}' AND position(query, '{ATTACH}') > 0", stage.author());
    outcome.require(!stage.new.servers[0].logged(&added).await?.is_empty(), "slices that were added")?;
    if refreshes {
        let is_fresh =
            "SELECT throwIf((SELECT groupArray(events) FROM summary) != [(SELECT count() FROM events)])";
        stage.new.everywhere(is_fresh).await?;
    }
    goes_on_as_the_source(stage).await
}

/// Also gives whether the fault struck.
async fn run(
    stage: &mut Stage<'_>,
    writer: &mut Writer,
    line: &str,
    kill: Option<&Kill>,
) -> Result<(Outcome, bool)> {
    let line = format!("{} -o json", line.replace("$db", &stage.old.database));
    let mut running = Running::start(&paths::operator()?, stage, &line, &BTreeMap::new(), kill.is_some())?;
    let question = running.question();
    let mut has_struck = false;
    if let Some(kill) = kill.filter(|kill| !kill.is_in_the_pause) {
        // The command may ask before it has sent that many statements.
        tokio::select! {
            struck = kill.strike(stage, &mut running, || Ok(())) => has_struck = struck?,
            failed = answer_once(&question, writer) => failed?,
        }
    }
    if running.reaches(question.is_asked()).await? {
        writer.stop().await?;
        match kill.filter(|kill| kill.is_in_the_pause) {
            Some(kill) => has_struck = kill.strike(stage, &mut running, || question.answer()).await?,
            None => question.answer()?,
        }
    }
    let outcome = running.end().await?;
    let fault = kill.filter(|_| has_struck).map_or_else(|| "no fault".to_owned(), |kill| format!("{kill:?}"));
    println!("{line}: exit code {:?} after {fault}", outcome.exit);
    let is_killed = has_struck && kill.is_some_and(|kill| kill.victim.is_none());
    let is_allowed = outcome.exit.map_or(is_killed, |code| [0, 2, 3].contains(&code));
    outcome.require(is_allowed, &format!("exit code 0, 2 or 3 after {fault}"))?;
    if outcome.exit == Some(0) && line.contains("--finish") {
        // If the command has not asked, the writer is still running, and the comparison says so.
        stage
            .has_arrived(&[REFRESHED.to_owned()])
            .await
            .map_err(|error| outcome.lacks(&format!("equal rows ({error})")))?;
    }
    Ok((outcome, has_struck))
}

/// Stops the writer when the command asks for it, and then never returns.
async fn answer_once(question: &Question, writer: &mut Writer) -> Result<()> {
    question.is_asked().await?;
    writer.stop().await?;
    question.answer()?;
    std::future::pending().await
}

/// The same further inserts must have the same effect on both sides. That needs the views, the tombstones and the rows that are yet to be cancelled.
async fn goes_on_as_the_source(stage: &Stage<'_>) -> Result<()> {
    let names = "SELECT name FROM system.tables WHERE database = '$db' AND NOT startsWith(name, '.')";
    stage.new.answers_as(&stage.old, names).await?;
    if stage.old.servers.len() > 1 {
        stage
            .new
            .answers_as(&stage.old, "SELECT (SELECT sum(id) FROM all_events), (SELECT names FROM all_names)")
            .await?;
    }
    stage.new.answers_as(&stage.old, "SELECT id, name FROM name_of").await?;

    let totals = "SELECT (SELECT sum(events) FROM daily), (SELECT sumMerge(events) FROM visitors)";
    let numbers = |answer: String| Vec::from_iter(answer.split('\t').filter_map(|it| it.parse::<u64>().ok()));
    let before = numbers(stage.new.sql(0, totals).await?);
    let later = [
        "INSERT INTO events (id, day, user, cents, drawn) SETTINGS insert_allow_materialized_columns = 1 VALUES (1, '2026-01-02', 7, 5, 0)",
        "INSERT INTO users SELECT number, '2026-01-02', 'late and outdated', 1, 0 FROM numbers(40)",
    ];
    for side in [&stage.old, &stage.new] {
        side.sql(0, &later.join(";\n")).await?;
        side.sql(0, &inserts(1_000_000)[1..].join(";\n")).await?;
        side.sync().await?;
    }
    // Only the first shard has got these inserts.
    for server in 0..stage.new.firsts().get(1).copied().unwrap_or(stage.new.servers.len()) {
        let after = numbers(stage.new.sql(server, totals).await?);
        if after != [before[0] + 1, before[1] + 1] {
            return Err(Error::other("one insert into both rollups", format!("{before:?} became {after:?}")));
        }
    }
    stage.has_arrived(&[REFRESHED.to_owned()]).await.context("after further inserts")
}
