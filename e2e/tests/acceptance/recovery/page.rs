//! docs/operations/recovery.md and the pages that it leads to, executed: their fenced blocks by the name in the comment above them, with the names of a case.

use crate::looks::CANDIDATE;
use crate::stage::Stage;
use publication_e2e::error::Context;
use publication_e2e::{Error, Result, paths};
use std::path::Path;
use tokio::process::Command;

/// The runbook, and the pages with the manual steps that it leads to.
const PAGES: [&str; 6] =
    ["recovery.md", "verdicts.md", "replicas.md", "control-table.md", "clusters.md", "restores.md"];

fn page() -> Result<String> {
    let read = |name| {
        let path = paths::root().join("docs/operations").join(name);
        std::fs::read_to_string(&path).context(format!("read {}", path.display()))
    };
    PAGES.into_iter().map(read).collect()
}

/// Names of all blocks, in order.
fn names() -> Result<Vec<String>> {
    let page = page()?;
    let marked = page.lines().filter_map(|line| line.strip_prefix("<!-- command: "));
    Ok(marked.filter_map(|rest| rest.strip_suffix(" -->")).map(str::to_owned).collect())
}

/// A block as it stands in the page.
fn block(name: &str, language: &str) -> Result<String> {
    let page = page()?;
    let what = format!("the runbook's command {name}");
    let (_, rest) = page.split_once(&format!("<!-- command: {name} -->\n")).context(what.clone())?;
    let body = rest.strip_prefix(&format!("```{language}\n")).context(format!("{what} is {language}"))?;
    body.split_once("\n```").map(|(body, _)| body.to_owned()).context(what)
}

impl Stage {
    /// The page's names are examples; the case has its own.
    fn localised(&self, text: &str) -> String {
        text.replace("orders-20261130", &self.name())
            .replace("orders__pub_20261130", CANDIDATE)
            .replace("shop.orders", &format!("{}.orders", self.database))
            .replace("--database shop", &format!("--database {}", self.database))
            .replace("database: shop", &format!("database: {}", self.database))
    }

    /// Runs a block of SQL on one member.
    pub async fn run_sql(&self, name: &str, member: usize) -> Result<()> {
        self.run_sql_with(name, member, &[]).await
    }

    /// The same with more replaced.
    pub async fn run_sql_with(&self, name: &str, member: usize, more: &[(&str, &str)]) -> Result<()> {
        self.ask_sql(name, member, more).await.map(|_| ())
    }

    /// The same, with the server's answer.
    pub async fn ask_sql(&self, name: &str, member: usize, more: &[(&str, &str)]) -> Result<String> {
        self.env.cluster.sql(member, &self.sql_of(name, more)?).await
    }

    /// The statement of a block, for any server.
    pub fn sql_of(&self, name: &str, more: &[(&str, &str)]) -> Result<String> {
        let text = self.localised(block(name, "sql")?.trim_end().trim_end_matches(';'));
        Ok(more.iter().fold(text, |text, (from, to)| text.replace(from, to)))
    }

    /// Runs a block of commands in a shell, as the cluster's admin. Nobody sits at a terminal to be asked.
    pub async fn run_sh(&self, name: &str, more: &[(&str, &str)]) -> Result<String> {
        let mut text = self
            .localised(&block(name, "sh")?)
            .replace(" adjudicate ", " adjudicate --yes ")
            .replace(" repair ", " repair --yes ");
        for (from, to) in more {
            text = text.replace(from, to);
        }
        self.shell(&text).await
    }

    pub async fn shell(&self, text: &str) -> Result<String> {
        let (operator, kubectl) = (paths::operator()?, paths::tool("kubectl")?);
        let folder = |path: &Path| path.parent().map(|p| p.display().to_string()).unwrap_or_default();
        let inherited = std::env::var("PATH").unwrap_or_default();
        let path = format!("{}:{}:{inherited}", folder(&operator), folder(&kubectl));
        let mut command = Command::new("sh");
        command.args(["-euc", text]).env("PATH", path);
        command.env("KUBECONFIG", self.env.control_plane.kubeconfig()).env("HOME", self.env.work.path());
        paths::output(&mut command, None).await
    }
}

/// Every block of the page is run by some case: nothing else names it.
pub fn nothing_is_left_out() -> Result<()> {
    let mut sources = String::new();
    for path in paths::rust_files("e2e/tests/acceptance").context("the cases")? {
        sources += &std::fs::read_to_string(path).context("a case")?;
    }
    // The first argument of a call, or of a table's row; of `applied` the second.
    let run = |name: &String| ["(", "(s, "].iter().any(|call| sources.contains(&format!("{call}\"{name}\"")));
    let forgotten: Vec<String> = names()?.into_iter().filter(|name| !run(name)).collect();
    if forgotten.is_empty() {
        return Ok(());
    }
    Err(Error::other("commands of docs/operations/recovery.md that no case runs", format!("{forgotten:?}")))
}
