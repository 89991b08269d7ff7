//! A reader follows the guides of the README's four tasks, in the shell that `make demo KEEP=1` offers.

#[allow(dead_code)] // The quickstart's test uses the rest.
use std::path::Path;
use std::time::Duration;

use crate::manual::output::shows;
use publication_e2e::leash::{Launch, Leashed};
use publication_e2e::paths;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::workdir::WorkDir;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;

const WITHIN: Duration = Duration::from_secs(300);

struct Demo {
    process: Leashed,
    screen: String,
    home: WorkDir,
}

impl Demo {
    async fn start(shards: &str) -> Self {
        let home = WorkDir::new("reader").unwrap();
        let launch = Launch::new("demo", env!("CARGO_BIN_EXE_demo"), home.join("demo.log"));
        let mut process = launch.env("KEEP", "1").env("SHARDS", shards).start().await.unwrap();
        let waited = eventually(WITHIN, "the demo waits for its reader", || {
            let screen = process.log_tail();
            std::future::ready(
                process.check_running().map(|()| Seen::when(screen.contains("Ctrl-C"), screen)),
            )
        });
        waited.await.unwrap();
        Self { screen: process.log_tail(), process, home }
    }

    /// Gives the rest of the demo's line that begins with these words.
    fn printed(&self, beginning: &str) -> &str {
        self.screen.lines().find_map(|line| line.trim().strip_prefix(beginning)).unwrap()
    }

    /// Runs a command that must succeed, and gives its output.
    async fn shell(&self, command: &str, input: &str) -> String {
        let script = format!(". {}\n{command}", self.printed(". "));
        let mut shell = Command::new("timeout");
        shell.args(["300", "sh", "-ec", &script]).current_dir(self.home.path()).env("HOME", self.home.path());
        paths::output(&mut shell, Some(input)).await.unwrap()
    }

    /// The guide's queries judge the result. The quickstart's test compares what the commands print.
    async fn follow(&self, guide: &str) {
        assert!(self.screen.contains(&format!("guides/{guide}.md")), "the demo does not name {guide}");
        let (mut answer, mut is_judged) = (String::new(), false);
        for example in crate::manual::Page::guide(guide).examples() {
            match example.language.as_str() {
                "sql" => answer = self.shell("sql", &example.text).await,
                "sh" => drop(self.shell(&example.text, "").await),
                "text" => {
                    assert!(shows(&example.text, &answer), "{guide}: a query gave\n{answer}");
                    is_judged = true;
                }
                _ => {
                    let (mut command, _) = example.command_and_output();
                    // Nobody is here to answer a question, and a busy machine needs a longer pause.
                    for task in ["operator rebuild", "operator backfill", "operator rebalance"] {
                        command = command.replace(task, &format!("{task} --yes --max-pause 60s"));
                    }
                    self.shell(&command, "").await;
                }
            }
        }
        assert!(is_judged, "{guide} shows no result");
    }

    async fn stop(mut self, signal: Signal) {
        let dir = self.printed("Logs: ").to_owned();
        assert!(!processes_in(&dir).is_empty());
        kill_process(Pid::from_raw(self.process.pid()).unwrap(), signal).unwrap();
        assert_eq!(self.process.wait_exit(WITHIN).await.unwrap(), 0);
        assert_eq!(processes_in(&dir), [""; 0]);
        assert!(!Path::new(&dir).exists());
    }
}

/// Gives the command lines that name this directory, as the leash of each of the demo's processes does.
fn processes_in(dir: &str) -> Vec<String> {
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let commands = processes.filter_map(|entry| std::fs::read_to_string(entry.path().join("cmdline")).ok());
    commands.filter(|command| command.contains(dir)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_publishes_rebuilds_and_backfills_on_the_kept_servers() {
    let demo = Demo::start("").await;
    let awkward = r"SELECT ';--' AS `a;b`; /* ; */ SELECT length('\';'); -- That's all;";
    assert_eq!(demo.shell("sql", awkward).await, ";--\n2\n");
    assert_eq!(demo.shell("sql 'SELECT missing; SELECT 1' || echo failed", "").await, "failed\n");
    assert!(demo.shell("kubectl get publicationclusters -n platform", "").await.contains("analytics"));
    // The rebuild comes first, so that no earlier publication tells it the cluster.
    for guide in ["rebuild", "publish-command", "rollups"] {
        demo.follow(guide).await;
    }
    demo.stop(Signal::INT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_rebalances_on_two_kept_shards() {
    let demo = Demo::start("2").await;
    demo.follow("shards").await;
    demo.stop(Signal::TERM).await;
}
