//! An author who has the chart's role in one namespace and the ClickHouse grants of the guide, and nothing else.

use crate::commands::cli::text;
use crate::kubernetes::authors::Author;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::manifests::PLATFORM;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Result, paths};
use serde_json::Value;
use std::process::Stdio;
use tokio::process::{Child, Command};

const USER: &str = "author";
pub const PASSWORD: &str = "the author's pässword";
/// Writes one row at a time for hours.
pub const ENDLESS: &str = "SELECT number AS id, toString(sleepEachRow(0.2)) AS value FROM numbers(100000) \
                           SETTINGS max_block_size = 1, min_insert_block_size_rows = 1";

pub struct Desk {
    pub space: String,
    pub target: String,
    pub kubeconfig: String,
}

pub fn rows(count: u64) -> String {
    format!("SELECT number AS id, 'new' AS value FROM numbers({count})")
}

impl Desk {
    pub async fn new(s: &Stage) -> Result<Self> {
        let space = format!("{}-authors", s.database);
        s.env.namespace(&space).await?;
        let kubeconfig = Author::new(s, &space).await?.kubeconfig;
        let password = publication_e2e::cluster::literal(PASSWORD);
        s.env
            .cluster
            .sql_everywhere(&format!("CREATE USER OR REPLACE {USER} IDENTIFIED BY {password}"))
            .await?;
        let guide = std::fs::read_to_string(paths::root().join("docs/guides/publish-command.md"))
            .context("the guide")?;
        for grant in guide.lines().filter(|line| line.starts_with("GRANT ")) {
            s.env.cluster.sql_everywhere(&grant.replace("shop.*", &format!("{}.*", s.database))).await?;
        }
        Ok(Self { space, target: "orders".to_owned(), kubeconfig })
    }

    /// Gives the viewer role in the platform's namespace, which includes no Secret.
    pub async fn may_view_the_platform(&self, s: &Stage) -> Result<()> {
        let (plane, account) = (&s.env.control_plane, format!("{}:author", self.space));
        let bound = format!("--serviceaccount={account}");
        plane
            .kubectl([
                "create",
                "rolebinding",
                &self.space,
                "-n",
                PLATFORM,
                &bound,
                "--clusterrole=publication-viewer",
            ])
            .await?;
        let user = format!("system:serviceaccount:{account}");
        eventually(SOON, "the viewer role is known", || async {
            Ok(Seen::when(plane.may(&user, "get", "publicationclusters", PLATFORM).await?, "no right"))
        })
        .await
    }

    /// Replaces the settings of the author's ClickHouse user.
    pub async fn profile(&self, s: &Stage, settings: &[(&str, &str)]) -> Result<()> {
        let each: Vec<String> = settings.iter().map(|(name, value)| format!("{name} = '{value}'")).collect();
        let list = if each.is_empty() { "NONE".to_owned() } else { each.join(", ") };
        s.env.cluster.sql_everywhere(&format!("ALTER USER {USER} SETTINGS {list}")).await
    }

    /// Expects the command to refuse this query with an error that names the column.
    pub async fn refuses_column(&self, s: &Stage, query: &str, column: &str) -> Result<()> {
        let said = self.run(s, &["--query", query], 1, "error: the load failed").await.context(query)?;
        let is_named = said.lines().any(|line| line.starts_with("error:") && line.contains(column));
        expect(&format!("{column} in the error of {query}:\n{said}"), &is_named, &true)
    }

    /// Undoes the target's last publication.
    pub async fn roll_back(&self, s: &Stage) -> Result<()> {
        let args =
            ["rollback", &self.target, "-n", &self.space, "--database", &s.database, "--timeout", "60s"];
        let output = crate::commands::cli::run(self.kubeconfig.as_ref(), &args, "").await?;
        expect(&format!("the exit code of\n{}", text(&output)), &output.status.code(), &Some(0))
    }

    pub fn start(&self, s: &Stage, args: &[&str]) -> Result<Child> {
        self.start_as(s, Command::new(paths::operator()?), args)
    }

    /// Both streams go to a terminal, whose text arrives on standard output.
    pub fn start_on_a_terminal(&self, s: &Stage, args: &[&str]) -> Result<Child> {
        let mut python = Command::new("python3");
        python.args([
            "-c",
            "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))",
        ]);
        python.arg(paths::operator()?).env("TERM", "xterm").env("NO_COLOR", "1");
        self.start_as(s, python, args)
    }

    fn start_as(&self, s: &Stage, mut command: Command, args: &[&str]) -> Result<Child> {
        command.args(["publish", "-n", &self.space, "--database", &s.database, "--target", &self.target]);
        for (option, default) in [("--cluster", "platform/analytics"), ("--timeout", "60s")] {
            if !args.contains(&option) {
                command.args([option, default]);
            }
        }
        command.args(args);
        self.with_login(s, command)
    }

    /// Starts a command line that `publish` has printed.
    pub fn start_printed(&self, s: &Stage, line: &str) -> Result<Child> {
        let mut command = Command::new(paths::operator()?);
        command.args(line.split_whitespace().skip(1));
        self.with_login(s, command)
    }

    fn with_login(&self, s: &Stage, mut command: Command) -> Result<Child> {
        command.env("KUBECONFIG", &self.kubeconfig).env("CLICKHOUSE_CLUSTER", "main");
        command.env("CLICKHOUSE_URL", format!("http://{}", s.env.cluster.member(0)?.http()));
        command.env("CLICKHOUSE_USER", USER).env("CLICKHOUSE_PASSWORD", PASSWORD);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.kill_on_drop(true).spawn().context("start publish")
    }

    /// Runs the command, and expects this exit code and these words. Returns both streams.
    pub async fn run(&self, s: &Stage, args: &[&str], code: i32, words: &str) -> Result<String> {
        ends(self.start(s, args)?, code, words).await
    }

    pub async fn objects(&self, s: &Stage) -> Result<Vec<Value>> {
        let list = s.env.control_plane.kubectl(["get", "cpub", "-n", &self.space, "-o", "json"]).await?;
        let list: Value = serde_json::from_str(&list).context("the publications")?;
        Ok(list["items"].as_array().cloned().unwrap_or_default())
    }
}

pub async fn ends(child: Child, code: i32, words: &str) -> Result<String> {
    let output = child.wait_with_output().await.context("publish")?;
    let said = text(&output);
    let found = (output.status.code(), said.contains(words), said.contains(PASSWORD));
    expect(&format!("exit code, {words:?} and no password in\n{said}"), &found, &(Some(code), true, false))?;
    Ok(said)
}

/// Waits until so many loads of this case run on the first member.
pub async fn loads(s: &Stage, count: usize) -> Result<()> {
    let sql = format!(
        "SELECT count() FROM system.processes WHERE query_kind = 'Insert' AND current_database = '{}'",
        s.database
    );
    eventually(SOON, &format!("{count} running loads"), || async {
        let running = s.env.cluster.sql(0, &sql).await?;
        Ok(Seen::when(running.trim() == count.to_string(), running))
    })
    .await
}

/// The candidates on each member.
pub async fn candidates(s: &Stage) -> Result<Vec<Vec<String>>> {
    let mut all = Vec::new();
    for member in &s.env.cluster.members {
        all.push(
            member.rows(&format!("SHOW TABLES FROM {} LIKE '%\\_\\_pub\\_%'", s.database)).await?.concat(),
        );
    }
    Ok(all)
}
