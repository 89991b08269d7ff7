//! `kubectl publication status --watch`, as the author of a publication runs it.

use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};

use super::terminal::Terminal;
use crate::environment::Environment;
use crate::error::{Context, Error, Result};
use crate::paths;

const WITHIN: Duration = Duration::from_secs(180);

pub struct Plugin<'a> {
    env: &'a Environment,
    namespace: String,
    name: String,
    /// Begun at the first look, when the object is there.
    running: Option<(Child, Lines<BufReader<ChildStdout>>)>,
}

impl<'a> Plugin<'a> {
    pub fn new(env: &'a Environment, namespace: &str, name: &str) -> Self {
        Self { env, namespace: namespace.to_owned(), name: name.to_owned(), running: None }
    }

    /// Its lines, until the object is as wanted; one that is final is watched to the end.
    pub async fn follow(&mut self, ui: &Terminal, wanted: impl Fn(&Value) -> bool) -> Result<Value> {
        let what = format!("watching {}", self.name);
        let lines = self.lines(ui, &wanted);
        let read = ui.during(&what, tokio::time::timeout(WITHIN, lines)).await;
        read.map_err(|_| Error::Timeout { what, within: WITHIN, last: String::new() })?
    }

    async fn lines(&mut self, ui: &Terminal, wanted: &impl Fn(&Value) -> bool) -> Result<Value> {
        if self.running.is_none() {
            self.running = Some(self.start(ui)?);
        }
        let (child, lines) = self.running.as_mut().context("the watch")?;
        while let Some(line) = lines.next_line().await.context("status --watch")? {
            ui.quote(if line.is_empty() { "\n" } else { &line });
            let object = self.env.publication(&self.namespace, &self.name).await?;
            if wanted(&object) && object["status"]["outcome"].is_null() {
                return Ok(object);
            }
        }
        let ended = child.wait().await.context("status --watch")?;
        let object = self.env.publication(&self.namespace, &self.name).await?;
        if ended.success() && wanted(&object) {
            return Ok(object);
        }
        Err(Error::other(&self.name, format!("{ended}, {}", object["status"])))
    }

    fn start(&self, ui: &Terminal) -> Result<(Child, Lines<BufReader<ChildStdout>>)> {
        let args = ["publication", "status", &self.name, "-n", &self.namespace, "--watch"];
        ui.command(&format!("kubectl {}", args.join(" ")));
        // kubectl finds its plugins by their names on PATH.
        let bin = self.env.work.subdir("bin")?;
        let link = bin.join("kubectl-publication");
        if !link.exists() {
            std::os::unix::fs::symlink(paths::operator()?, &link).context("kubectl-publication")?;
        }
        let inherited = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths([bin].into_iter().chain(std::env::split_paths(&inherited)));
        let mut command = self.env.control_plane.program("kubectl", args)?;
        command.env("PATH", path.context("PATH")?).stdin(Stdio::null()).stdout(Stdio::piped());
        let mut child = command.kill_on_drop(true).spawn().context("kubectl publication")?;
        let out = child.stdout.take().context("kubectl publication")?;
        Ok((child, BufReader::new(out).lines()))
    }
}

/// Any command of the plugin, shown as typed and as answered.
pub async fn run(ui: &Terminal, env: &Environment, args: &[&str]) -> Result<()> {
    ui.command(&format!("kubectl publication {}", args.join(" ")));
    ui.quote(&answer(env, args).await?);
    Ok(())
}

/// The same with these environment variables, and with what it says on standard error while it runs.
pub async fn run_with(
    ui: &Terminal,
    env: &Environment,
    args: &[&str],
    variables: &[(&str, &str)],
) -> Result<()> {
    ui.command(&format!("kubectl publication {}", args.join(" ")));
    let mut command = plugin(env, args, variables)?;
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.kill_on_drop(true).spawn().context("kubectl publication")?;
    let mut lines = BufReader::new(child.stderr.take().context("kubectl publication")?).lines();
    let shown = async {
        while let Some(line) = lines.next_line().await? {
            ui.quote(&line);
        }
        child.wait_with_output().await
    };
    let output =
        tokio::time::timeout(WITHIN, shown).await.context(args.join(" "))?.context(args.join(" "))?;
    ui.quote(&String::from_utf8_lossy(&output.stdout));
    if output.status.success() {
        Ok(())
    } else {
        Err(Error::other(args.join(" "), output.status.to_string()))
    }
}

/// The standard output of a command that is not shown.
pub async fn answer(env: &Environment, args: &[&str]) -> Result<String> {
    paths::output(&mut plugin(env, args, &[])?, None).await
}

fn plugin(env: &Environment, args: &[&str], variables: &[(&str, &str)]) -> Result<Command> {
    let mut command = Command::new(paths::operator()?);
    command.arg0("kubectl-publication").args(args).env("KUBECONFIG", env.control_plane.kubeconfig());
    command.envs(variables.iter().copied());
    Ok(command)
}
