//! `make demo`: from nothing to a proved publication, and one fault, on one terminal.

mod audit;
mod backfill;
mod playground;
mod plugin;
mod pods;
mod proof;
mod rebuild;
mod rollback;
mod rollup;
mod samples;
mod setup;
mod story;
mod terminal;
mod waiting;
mod watch;

use std::path::Path;
use std::process::ExitCode;

use tokio::signal::unix::{Signal, SignalKind, signal};

use crate::cluster::{Client, External};
use crate::environment::Environment;
use crate::error::{Context, Error, Result};
use crate::{paths, workdir};
pub use rebuild::{allow as allow_rebuilds, allow_with as allow_rebuilds_with};
use terminal::{BAD, GOOD, STRONG, Terminal, seconds};
pub use waiting::allow as hold_writers;

const TAIL_LINES: usize = 12;
const USAGE: u8 = 64;

/// Why the demo did not get to its end, and the log that may know more.
#[derive(Debug)]
pub struct Failure {
    error: Error,
    log: Option<(String, String)>,
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self { error, log: None }
    }
}

impl Failure {
    fn with_log(error: Error, log: &Path, lines: usize) -> Self {
        // These say all there is to say.
        let said = matches!(error, Error::Missing { .. } | Error::Exited { .. });
        let name = log.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Self { error, log: (!said).then(|| (name, paths::tail(log, lines))) }
    }

    fn remedy(&self, standing: bool) -> String {
        match &self.error {
            Error::Missing { remedy, .. } => format!("{remedy}, then run make demo again"),
            _ if standing => {
                "run make demo KEEP=story, which leaves everything running after a failure".to_owned()
            }
            Error::Timeout { .. } => "run make demo again when the machine is less busy".to_owned(),
            _ => "see the log above; make demo checks the tools and rebuilds the operator".to_owned(),
        }
    }

    /// `standing`: the environment was there when it happened.
    fn show(&self, ui: &Terminal, standing: bool) {
        ui.line("");
        let error = match &self.error {
            Error::Missing { what, .. } => format!("{what} is missing"),
            other => other.to_string(),
        };
        ui.line(format!("{}: {error}", ui.paint(BAD, "failed")).trim_end());
        if let Some((name, tail)) = &self.log {
            ui.line("");
            ui.text(&format!("the end of {name}:"));
            ui.quote(tail);
        }
        ui.line("");
        ui.line(&format!("remedy: {}", self.remedy(standing)));
    }
}

/// The signals that end the demo, taken over before anything is started.
struct Stop {
    interrupt: Signal,
    terminate: Signal,
    hangup: Signal,
}

impl Stop {
    fn new() -> Result<Self> {
        let on = |kind| signal(kind).context("signal handler");
        Ok(Self {
            interrupt: on(SignalKind::interrupt())?,
            terminate: on(SignalKind::terminate())?,
            hangup: on(SignalKind::hangup())?,
        })
    }

    /// The number of the signal that came.
    async fn came(&mut self) -> u8 {
        tokio::select! {
            _ = self.interrupt.recv() => 2,
            _ = self.terminate.recv() => 15,
            _ = self.hangup.recv() => 1,
        }
    }
}

pub fn main() -> ExitCode {
    let ui = Terminal::new();
    let result = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("start the runtime")
        .and_then(|runtime| runtime.block_on(run(&ui)));
    match result {
        Ok(code) => code,
        Err(error) => {
            Failure::from(error).show(&ui, false);
            ExitCode::FAILURE
        }
    }
}

async fn run(ui: &Terminal) -> Result<ExitCode> {
    let mut stop = Stop::new()?;
    let wants_playground = playground::is_wanted()?;
    let shards = match (std::env::var("SHARDS").unwrap_or_default().as_str(), wants_playground) {
        ("" | "1", _) => vec![2],
        ("2", true) => vec![1, 1],
        _ => {
            ui.line("SHARDS is 1 or 2. For two shards, run: make demo KEEP=1 SHARDS=2");
            return Ok(ExitCode::from(USAGE));
        }
    };
    let mut env = None;
    let outcome = {
        let told = async {
            if wants_playground {
                env = Some(playground::start(ui, &shards).await?);
                return Ok(());
            }
            play(ui, &mut env).await
        };
        tokio::pin!(told);
        tokio::select! {
            // A signal also ends the kubectl that may be running: it is the cause, not that one's failure.
            biased;
            number = stop.came() => {
                ui.settle();
                ui.line("");
                ui.line("stopping everything …");
                Err(number)
            }
            result = &mut told => Ok(result),
        }
    };
    ui.settle();
    let code = match &outcome {
        Ok(Ok(())) if wants_playground => 0,
        Ok(Ok(())) => {
            let took = seconds(ui.elapsed());
            ui.line(&ui.paint(GOOD, &format!("  All checks passed in {took}.")));
            0
        }
        Ok(Err(failure)) => {
            failure.show(ui, env.is_some());
            1
        }
        Err(number) => 128 + number,
    };
    if let (Ok(_), Some(env), true) = (&outcome, &env, workdir::keep()) {
        if wants_playground {
            playground::explain(ui, env);
        } else {
            keep_running(ui, env);
        }
        ui.text(&format!("Logs: {}", env.work.path().display()));
        ui.line("");
        ui.line(&ui.paint(STRONG, "Press Ctrl-C here to stop and remove everything."));
        stop.came().await;
    }
    if env.is_some() && outcome.is_ok() {
        ui.line("");
        ui.line("stopping everything …");
    }
    // Operator, proxies, members, Keeper, control plane, directory: in this order.
    let ours = env.as_ref().is_none_or(|env| env.control_plane.is_ours());
    drop(env);
    if ours {
        ui.line(&format!("nothing is left running (total time {})", seconds(ui.elapsed())));
    }
    Ok(ExitCode::from(code))
}

/// The whole story; the environment stays with the caller, who decides when it ends.
async fn play(ui: &Terminal, slot: &mut Option<Environment>) -> Result<(), Failure> {
    ui.line(&ui.paint(STRONG, "Publish a ClickHouse table on every replica, with exactly one EXCHANGE"));
    let env = match External::from_env()? {
        Some(external) => pods::start(ui, &external).await?,
        None => setup::start(ui).await?,
    };
    let env = &*slot.insert(env);
    let told = async {
        story::existing_target(ui, env).await?;
        story::absent_target(ui, env).await?;
        story::paused_replica(ui, env).await?;
        audit::play(ui, env).await?;
        rollback::play(ui, env).await?;
        // These scenes need a ClickHouse user and a Secret, which the demo creates only on its own servers.
        let rebuilds = External::from_env()?.is_none();
        if rebuilds {
            rebuild::play(ui, env).await?;
            backfill::play(ui, env).await?;
            rollup::play(ui, env).await?;
            waiting::play(ui, env).await?;
        }
        story::summary(ui, env, if rebuilds { 13 } else { 9 }).await
    };
    told.await.map_err(|error| match env.operators.first() {
        Some(operator) => Failure::with_log(error, operator.log_path(), TAIL_LINES),
        None => error.into(),
    })
}

fn curl(member: &Client, statement: &str) -> String {
    let (user, password) = member.login();
    format!("curl -sS -u {user}:{password} http://{}/ --data-binary \"{statement}\"", member.http())
}

fn table_of_your_own(ui: &Terminal, env: &Environment) {
    let (Some(first), Some(last)) = (env.cluster.members.first(), env.cluster.members.last()) else { return };
    ui.text("A table of your own. Create the candidate and load it:");
    ui.quote(&curl(first, "CREATE TABLE shop.orders__pub_mine ON CLUSTER main AS shop.orders"));
    ui.quote(&curl(first, "INSERT INTO shop.orders__pub_mine SETTINGS insert_deduplicate = 0 SELECT number, 'mine' FROM numbers(7)"));
    ui.text("Optional: keep the DDL worker of replica 2 busy, as in part 6:");
    ui.quote(&format!("{} &", curl(last, &last.pause_statement("$RANDOM"))));
    ui.text("Publish the candidate:");
    ui.quote("sed 's/20261130/mine/g; s/1482233/7/' config/samples/author.yaml > target/mine.yaml");
    ui.quote("publication-operator plan -f target/mine.yaml; kubectl apply -f target/mine.yaml");
    ui.text("If you kept the DDL worker busy, release it:");
    ui.quote(&curl(last, &Client::resume_statement()));
}

fn keep_running(ui: &Terminal, env: &Environment) {
    let shown = |path: Result<std::path::PathBuf>, name: &str| {
        path.map_or_else(|_| name.to_owned(), |path| path.display().to_string())
    };
    ui.title("Left running");
    ui.text("Paste this into another terminal:");
    ui.quote(&format!("cd {}", paths::root().display()));
    ui.quote(&format!("export KUBECONFIG={}", env.control_plane.kubeconfig().display()));
    ui.quote(&format!("alias kubectl={}", shown(paths::tool("kubectl"), "kubectl")));
    ui.quote(&format!("alias publication-operator={}", shown(paths::operator(), "publication-operator")));
    ui.text("Commands to try:");
    ui.quote(
        "publication-operator doctor --cluster analytics -n platform       # checks the cluster; read-only",
    );
    ui.quote("publication-operator plan -f config/samples/author.yaml           # this publication has already finished");
    ui.quote(
        "publication-operator status orders-20261130 -n shop               # what happened on each replica",
    );
    ui.quote("publication-operator inspect --cluster analytics -n platform --database shop --target orders");
    ui.quote("kubectl -n shop describe cpub orders-20261130                     # conditions, events");
    ui.text("Repeat a request with the same invocationId. It succeeds, and the operator sends no statement:");
    ui.quote("sed 's/name: customers-1/name: again/' config/samples/author-first.yaml | kubectl apply -f -");
    ui.text("Query each replica directly, as the demo's ClickHouse user:");
    for member in &env.cluster.members {
        ui.quote(&format!(
            "{}  # {}",
            curl(member, "SELECT count() FROM shop.orders"),
            proof::called(&member.spec)
        ));
    }
    table_of_your_own(ui, env);
}
