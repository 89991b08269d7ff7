//! One run of the command, and what it gave.

use crate::bed::NAMESPACE;
use crate::stage::{AUTHOR_PASSWORD, READER_PASSWORD, SECRET, Stage};
use publication_e2e::cluster::{CLUSTER, Client};
use publication_e2e::error::Context;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Error, Result, paths};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use tempfile::TempDir;
use tokio::process::{Child, Command};

pub const WITHIN: Duration = Duration::from_secs(600);
/// Only newer servers have this error.
const NOTHING_TO_KILL: i32 = 785;

pub struct Running {
    line: String,
    child: Child,
    /// It has the two streams, and the files of [`Question`].
    folder: TempDir,
    /// It is the new server, if the command reaches that through a proxy.
    behind_proxy: Option<Client>,
}

impl Running {
    /// Adds the addresses and the logins to the line. `$ask` in it is a command that waits for [`Question::answer`].
    /// The source is always behind its proxy, and the new server only if `is_proxied`.
    pub fn start(
        program: &Path,
        stage: &Stage<'_>,
        line: &str,
        variables: &BTreeMap<String, String>,
        is_proxied: bool,
    ) -> Result<Self> {
        let new = &stage.new.servers[0];
        let url =
            if is_proxied { stage.cluster.env.proxy(0)?.url() } else { format!("http://{}", new.http()) };
        let folder = tempfile::tempdir_in(stage.cluster.env.work.path()).context("a folder for the run")?;
        let stream = |name| std::fs::File::create(folder.path().join(name)).context(name);
        // The loop also ends when the run's folder is gone.
        let ask = "touch asked; while [ -e asked ]; do sleep 0.05; done";
        let words = words(line).into_iter().map(|word| if word == "$ask" { ask } else { word });
        let mut command = Command::new(program);
        command.args(words);
        if !line.starts_with("diff") {
            command.args(["-n", NAMESPACE, "--cluster", &format!("{PLATFORM}/{CLUSTER_OBJECT}")]);
        }
        if line.starts_with("import") && !line.contains("--from-url") && !line.contains("--cancel") {
            command.args(["--from-url", &stage.source.proxy.url()]);
        }
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command.env("KUBECONFIG", &stage.cluster.kubeconfig).envs([
            ("CLICKHOUSE_URL", url.as_str()),
            ("CLICKHOUSE_CLUSTER", CLUSTER),
            ("CLICKHOUSE_USER", &stage.author()),
            ("CLICKHOUSE_PASSWORD", AUTHOR_PASSWORD),
            ("CLICKHOUSE_FROM_USER", &stage.reader()),
            ("CLICKHOUSE_FROM_PASSWORD", READER_PASSWORD),
        ]);
        command.envs(variables).current_dir(folder.path()).kill_on_drop(true);
        command.stdin(Stdio::null()).stdout(stream("stdout")?).stderr(stream("stderr")?);
        let child = command.spawn().context("start the command")?;
        Ok(Self { line: line.to_owned(), child, folder, behind_proxy: is_proxied.then(|| new.clone()) })
    }

    pub fn question(&self) -> Question {
        Question(self.folder.path().join("asked"))
    }

    /// Does nothing if the command has ended.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        let pid = self.child.id().and_then(|id| Pid::from_raw(id.try_into().ok()?));
        pid.map_or(Ok(()), |pid| kill_process(pid, signal).context("signal the command"))
    }

    /// Gives false if the command ends first.
    pub async fn reaches(&mut self, moment: impl Future<Output = Result<()>>) -> Result<bool> {
        tokio::select! {
            reached = moment => reached.map(|()| true),
            _ = self.child.wait() => Ok(false),
        }
    }

    pub async fn end(mut self) -> Result<Outcome> {
        let status = tokio::time::timeout(WITHIN, self.child.wait()).await;
        if let Some(server) = &self.behind_proxy {
            // A server ends a read when its client goes away, but the proxy keeps the connection open.
            let kill = "KILL QUERY WHERE startsWith(query_id, 'import-') AND query_kind = 'Select' ASYNC";
            match server.sql(kill).await {
                Ok(_) | Err(Error::Sql { code: Some(NOTHING_TO_KILL), .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let read = |name| std::fs::read_to_string(self.folder.path().join(name)).context(name);
        let outcome = Outcome {
            exit: status.as_ref().ok().and_then(|status| status.as_ref().ok()?.code()),
            stdout: read("stdout")?,
            stderr: read("stderr")?,
            line: self.line,
        };
        if std::env::var_os("IMPORT_VERBOSE").is_some() {
            println!("$ {}\n{}", outcome.line, outcome.shown());
        }
        outcome.require(status.is_ok(), "an end")?;
        outcome.require(!outcome.says(SECRET), "no password")?;
        Ok(outcome)
    }
}

/// The request to stop the writers, which a run makes through `--stop-writers $ask`.
pub struct Question(PathBuf);

impl Question {
    pub async fn is_asked(&self) -> Result<()> {
        let look = || std::future::ready(Ok(Seen::when(self.0.exists(), "no request")));
        eventually(WITHIN, "the request to stop the writers", look).await
    }

    pub fn answer(&self) -> Result<()> {
        std::fs::remove_file(&self.0).context("answer the command")
    }
}

pub struct Outcome {
    line: String,
    /// It is none if a signal ended the process.
    pub exit: Option<i32>,
    stdout: String,
    stderr: String,
}

impl Outcome {
    pub fn json(&self) -> Result<Value> {
        serde_json::from_str(&self.stdout).map_err(|_| self.lacks("JSON"))
    }

    /// Runs the `diff` that this run has printed, which must find the tables equal.
    pub async fn passes_its_diff(&self, stage: &Stage<'_>) -> Result<()> {
        let report = self.json()?;
        let line = report["diff"].as_str().and_then(|it| it.strip_prefix("publication-operator "));
        let line = line.ok_or_else(|| self.lacks("a diff command"))?.replace('\'', "\"");
        let diff = Running::start(&paths::operator()?, stage, &line, &BTreeMap::new(), false)?.end().await?;
        diff.require(diff.exit == Some(0), "exit code 0")
    }

    pub fn says(&self, text: &str) -> bool {
        self.stdout.contains(text) || self.stderr.contains(text)
    }

    pub fn has_error_with(&self, words: &[String]) -> bool {
        let mut errors = self.stderr.split("error: ").skip(1);
        errors.any(|error| words.iter().all(|word| error.contains(word)))
    }

    pub fn require(&self, holds: bool, what: &str) -> Result<()> {
        if holds { Ok(()) } else { Err(self.lacks(what)) }
    }

    pub fn lacks(&self, what: &str) -> Error {
        Error::other(&self.line, format!("expected {what}, found {}", self.shown()))
    }

    fn shown(&self) -> String {
        let compact = serde_json::from_str::<Value>(&self.stdout).map(|json| json.to_string());
        let stdout = String::from_iter(compact.as_ref().unwrap_or(&self.stdout).chars().take(3000));
        format!("exit code {:?} and\n{}{stdout}", self.exit, self.stderr)
    }
}

/// Splits at blanks, except between double quotes.
pub fn words(line: &str) -> Vec<&str> {
    let pieces = line.split('"').enumerate();
    pieces
        .flat_map(|(at, piece)| if at % 2 == 1 { vec![piece] } else { piece.split_whitespace().collect() })
        .collect()
}
