//! Plays the case files in `e2e/imports/`. A file's path is its name.
//!
//! ```yaml
//! source: Replicas       # The default is Server, a 24.8 without Keeper. Engine is 26.12, here and as a layout.
//! layout: Shards         # The new cluster. The default has as many shards as the source, of two replicas each.
//! database: Replicated   # The default is Atomic, or the value of IMPORT_DATABASE.
//! steps:
//!   - old: CREATE TABLE events $on ENGINE = $RMergeTree ORDER BY id AS SELECT 1 AS id
//!   - run: import $db --finish --yes
//!     tables: {events: {state: Published}}
//!   - new_each: SELECT count() FROM events
//!     gives: 1
//! ```
//!
//! `old` and `new` are the first server of a side, `old_2` and `new_2` the second, `old_3` and `new_3` the third, and `old_each` and `new_each` all of them.
//! [`Sql`], [`Run`] and [`Action`] describe the steps, and [`File::fill`] the words that begin with `$`.

mod run;

use crate::bed::{Layout, SOON};
use crate::command::Outcome;
use crate::source::Origin;
use crate::stage::{DatabaseEngine, READER_PASSWORD, Server, Shape, Stage};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use publication_e2e::error::Context;
use publication_e2e::keeper_server::Implementation;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule};
use publication_e2e::{Error, Result, paths};
use run::Run;
use serde::Deserialize;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::Path;
use tokio::task::JoinSet;

const PLACES: [&str; 8] = ["old", "old_2", "old_3", "old_each", "new", "new_2", "new_3", "new_each"];

type Step = Map<String, Value>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Content {
    #[serde(default)]
    source: Origin,
    database: Option<DatabaseEngine>,
    layout: Option<Layout>,
    steps: Vec<Step>,
}

/// These fields may follow the statements for a place.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Sql {
    /// The last statement has this answer, with a blank for each tab and line break.
    gives: Option<Value>,
    /// The same, sooner or later.
    eventually: Option<Value>,
    /// The next step does not wait for these statements, but the end of the case does.
    #[serde(default)]
    background: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    /// Each query has the source's answer on every new replica.
    Same(Vec<String>),
    /// Runs the statements that the last run has printed for these objects. At `new_each`, only an INSERT runs on every server.
    Follow(BTreeMap<String, Vec<String>>),
    /// Runs the line of the last run's errors that begins with these words, on the first new server.
    Remedy(String),
    /// Gives the servers of each place these settings.
    Configure(BTreeMap<String, String>),
    /// From now on, the URL of this side leads to its second server.
    Divert(String),
    Kill(String),
    Restart(String),
    /// Sets these fields of the PublicationCluster's spec.
    Cluster(Value),
    OperatorRuns(bool),
    /// The second shard of the layout `Growing` joins.
    Grow(()),
}

pub struct File {
    pub name: String,
    pub shape: Shape,
    text: String,
}

impl File {
    fn read(path: &Path) -> Self {
        let name = path.strip_prefix(paths::root().join("e2e")).unwrap().with_extension("");
        let (name, text) = (name.display().to_string(), std::fs::read_to_string(path).unwrap());
        let content: Content = serde_yaml::from_str(&text).unwrap_or_else(|error| panic!("{name}: {error}"));
        let chosen = std::env::var("IMPORT_DATABASE").ok();
        let chosen =
            chosen.map(|it| serde_yaml::from_str(&it).expect("IMPORT_DATABASE is Atomic or Replicated"));
        // The engine cannot create a Replicated database.
        let chosen = chosen.filter(|_| content.layout != Some(Layout::Engine));
        let database = content.database.or(chosen).unwrap_or_default();
        let shape = Shape::new(content.source, database);
        Self { name, shape: Shape { layout: content.layout.unwrap_or(shape.layout), ..shape }, text }
    }

    /// `$silent` is an address at which nothing answers, and `$older` the URL of the source as ClickHouse 23.6.
    /// [`crate::side::Side::sql`] has further words.
    fn fill(&self, stage: &Stage<'_>, silent: &TcpListener) -> Result<String> {
        let password_file = stage.cluster.env.work.write("password", format!("{READER_PASSWORD}\n"))?;
        let mut words = vec![
            ("$db".to_owned(), stage.old.database.clone()),
            ("$reader".to_owned(), stage.reader()),
            ("$author".to_owned(), stage.author()),
            ("$password_file".to_owned(), password_file.display().to_string()),
            ("$ca_file".to_owned(), stage.cluster.source_ca.display().to_string()),
            ("$https_port".to_owned(), stage.source.https_port.to_string()),
            ("$silent".to_owned(), silent.local_addr().context("the silent address")?.to_string()),
        ];
        for (name, side) in [("old", &stage.old), ("new", &stage.new)] {
            for (server, suffix) in side.servers.iter().zip(["", "_2", "_3", "_4"]) {
                words.push((format!("${name}{suffix}_tcp_port"), server.spec.tcp_port.to_string()));
                words.push((format!("${name}{suffix}_http_port"), server.spec.http_port.to_string()));
            }
        }
        Ok(words.iter().fold(self.text.clone(), |text, (word, value)| text.replace(word, value)))
    }

    pub async fn play(&self, stage: &mut Stage<'_>) -> Result<()> {
        let silent = TcpListener::bind("127.0.0.1:0").context("the silent address")?;
        let (mut text, mut _older) = (self.fill(stage, &silent)?, None);
        if text.contains("$older") {
            let (process, url) = stage.source.as_older().await?;
            (text, _older) = (text.replace("$older", &url), Some(process));
        }
        let content: Content = serde_yaml::from_str(&text).context(&self.name)?;
        let mut player = Player { stage, last: None, background: JoinSet::new() };
        player.play(content.steps).await?;
        player.background.join_all().await.into_iter().try_for_each(|answer| answer.map(drop))
    }
}

pub fn all() -> Vec<File> {
    let (mut folders, mut files) = (vec![paths::root().join("e2e/imports")], Vec::new());
    while let Some(folder) = folders.pop() {
        for path in folder.read_dir().unwrap().map(|entry| entry.unwrap().path()) {
            if path.is_dir() {
                folders.push(path);
            } else {
                files.push(File::read(&path));
            }
        }
    }
    // A file with this ending tests what only ZooKeeper lacks. The suite `zookeeper` runs it.
    let is_zookeeper = Implementation::selected().unwrap() == Implementation::ZooKeeper;
    files.retain(|file| is_zookeeper || !file.name.ends_with("_on_zookeeper"));
    files.sort_by(|a, b| a.name.cmp(&b.name));
    files
}

struct Player<'a, 'b> {
    stage: &'a mut Stage<'b>,
    last: Option<Outcome>,
    background: JoinSet<Result<String>>,
}

impl Player<'_, '_> {
    /// The future is boxed, because a run has steps of its own.
    fn play(&mut self, steps: Vec<Step>) -> LocalBoxFuture<'_, Result<()>> {
        let each = async move {
            for (number, step) in (1..).zip(steps) {
                self.step(step).await.context(format!("step {number}"))?;
            }
            Ok(())
        };
        each.boxed_local()
    }

    async fn step(&mut self, mut step: Step) -> Result<()> {
        if step.contains_key("run") {
            let run: Run = serde_json::from_value(step.into()).context("a run")?;
            self.last = Some(run.play(self).await?);
            return Ok(());
        }
        match PLACES.into_iter().find_map(|place| Some((place, step.remove(place)?))) {
            Some((place, statements)) => {
                let sql = serde_json::from_value(step.into()).context(place)?;
                self.sql(place, statements.as_str().context("statements")?, &sql).await
            }
            None => self.act(serde_json::from_value(step.into()).context("an action")?).await,
        }
    }

    fn servers(&self, place: &str) -> Result<Vec<Server>> {
        Ok(match place {
            "old" => vec![Server::Old(0)],
            "old_2" => vec![Server::Old(1)],
            "old_3" => vec![Server::Old(2)],
            "old_each" => (0..self.stage.old.servers.len()).map(Server::Old).collect(),
            "new" => vec![Server::New(0)],
            "new_2" => vec![Server::New(1)],
            "new_3" => vec![Server::New(2)],
            "new_each" => (0..self.stage.new.servers.len()).map(Server::New).collect(),
            _ => return Err(Error::other(place, format!("expected one of {PLACES:?}"))),
        })
    }

    async fn sql(&mut self, place: &str, statements: &str, sql: &Sql) -> Result<()> {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        for server in self.servers(place)? {
            let (side, index) = self.stage.side(server);
            let ask = || async { side.sql(index, statements).await.map(|it| it.replace(['\t', '\n'], " ")) };
            if sql.background {
                let (side, statements) = (side.clone(), statements.to_owned());
                self.background.spawn(async move { side.sql(index, &statements).await });
            } else if let Some(wanted) = sql.eventually.as_ref().map(text) {
                let look = || async { ask().await.map(|answer| Seen::when(answer == wanted, answer)) };
                eventually(SOON, statements, look).await?;
            } else {
                let answer = ask().await?;
                if let Some(wanted) = sql.gives.as_ref().map(text).filter(|wanted| *wanted != answer) {
                    return Err(Error::other(
                        statements,
                        format!("expected {wanted:?} on {server:?}, found {answer:?}"),
                    ));
                }
            }
        }
        Ok(())
    }

    async fn act(&mut self, action: Action) -> Result<()> {
        match action {
            Action::Same(queries) => {
                self.stage.new.sync().await?;
                for query in queries {
                    self.stage.new.answers_as(&self.stage.old, &query).await?;
                }
            }
            Action::Follow(places) => {
                for (place, names) in places {
                    self.follow(&place, &names).await?;
                }
            }
            Action::Remedy(begin) => {
                let outcome = self.last.as_ref().context("an earlier run")?;
                let report = outcome.json()?;
                let errors = report["errors"].as_array().into_iter().flatten().filter_map(Value::as_str);
                let statement = errors.flat_map(str::lines).find(|line| line.trim().starts_with(&begin));
                self.stage.new.sql(0, statement.ok_or_else(|| outcome.lacks(&begin))?).await?;
            }
            Action::Configure(places) => {
                for (place, xml) in places {
                    for server in self.servers(&place)? {
                        self.stage.configure(server, &xml).await?;
                    }
                }
            }
            Action::Divert(place) => {
                let first = self.servers(&place)?[0];
                let second = self.stage.side(first).0.servers[1].http();
                self.stage.proxy(first).context("a proxy")?.rule(Rule::new(Fault::Divert(second)).lasting());
            }
            Action::Kill(place) => {
                for server in self.servers(&place)? {
                    self.stage.kill(server).await?;
                }
            }
            Action::Restart(place) => {
                for server in self.servers(&place)? {
                    self.stage.restart(server).await?;
                }
            }
            Action::Cluster(fields) => self.stage.amend_cluster(&fields).await?,
            Action::Grow(()) => self.stage.cluster.grow().await?,
            Action::OperatorRuns(true) => self.stage.cluster.env.operator(0)?.process().cont()?,
            Action::OperatorRuns(false) => self.stage.cluster.env.operator(0)?.process().stop().await?,
        }
        Ok(())
    }

    /// Runs the statements in their printed order. A hidden secret is the password of the tests' administrator.
    async fn follow(&self, place: &str, names: &[String]) -> Result<()> {
        let outcome = self.last.as_ref().context("an earlier run")?;
        let report = outcome.json()?;
        let entries = report["byHand"].as_array().into_iter().flatten();
        let entries =
            Vec::from_iter(entries.filter(|entry| names.iter().any(|name| entry["name"] == **name)));
        outcome.require(entries.len() == names.len(), &format!("statements for each of {names:?}"))?;
        for statement in entries.iter().flat_map(|entry| entry["statements"].as_array()).flatten() {
            let statement = statement.as_str().context("a statement")?;
            let times = if statement.starts_with("INSERT") { usize::MAX } else { 1 };
            for server in self.servers(place)?.into_iter().take(times) {
                let (side, index) = self.stage.side(server);
                let client = &side.servers[index];
                let statement = statement.replace("[HIDDEN]", client.login().1);
                client
                    .sql_with(&statement, &[("param_password", &escaped(READER_PASSWORD))])
                    .await
                    .context(statement)?;
            }
        }
        Ok(())
    }
}

/// A server reads a parameter as it reads a value of a TSV file.
fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\")
}
