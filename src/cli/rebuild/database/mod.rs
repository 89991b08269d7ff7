//! `replicate DATABASE` and `rebalance DATABASE` preview each table, ask once, and then rebuild one table after the other. This file has
//! what they share, and `shards` decides which tables a rebalance moves.

mod rebalance;
mod replicate;
mod shards;

pub(super) use rebalance::{is_database, rebalance};
pub(super) use replicate::replicate;

use super::Args;
use super::cancel::cancel;
use super::follow::await_end;
use super::start::{is_unconfirmed, start};
use super::subject::{Subject, command};
use super::tasks::command_of;
use crate::api::TableRebuild;
use crate::author::Session;
use crate::cli::exit::{COULD_NOT_TELL, NOT_FINISHED};
use crate::cli::failure::Stop;
use crate::cli::output::note;
use crate::cli::printed::shell_word;
use crate::cli::publish::Place;
use crate::cli::submit::Kube;
use crate::cli::target::{Table, has_ended, qualified, reference};
use crate::cli::{clusters, confirm};
use crate::loader::Target;
use std::io::stderr;

/// One run of a command over a database.
struct Batch {
    /// Each table is rebuilt with these options.
    args: Args,
    kube: Kube,
    /// The name of the command.
    kind: &'static str,
    database: String,
    /// The namespace and the name of the PublicationCluster.
    cluster: String,
    is_dry_run: bool,
    is_confirmed: bool,
}

/// How the preview or the rebuild of one table has ended.
enum Step {
    Done,
    /// The table is as it should be already.
    Needless,
    Refused(Refusal),
    /// The command was interrupted or has timed out, and must exit with this code.
    Stopped(u8),
}

struct Refusal {
    why: String,
    /// The risks that the operator has named.
    risks: Vec<String>,
    /// The command for this table alone.
    command: String,
}

impl Batch {
    async fn open(mut args: Args, kind: &'static str) -> Result<Self, Stop> {
        args.check_for_database()?;
        let database = args.target.trim_end_matches(".*").to_owned();
        let kube = Kube::connect(&args.access, args.namespace.as_ref()).await?;
        let cluster = match &args.cluster {
            Some(cluster) => qualified(cluster, kube.namespace()),
            None => clusters::for_author(kube.client(), kube.namespace(), &database, None).await?,
        };
        let (is_dry_run, is_confirmed) = (args.dry_run, args.yes);
        (args.cluster, args.database, args.yes) = (Some(reference(&cluster)), Some(database.clone()), true);
        Ok(Self { args, kube, kind, database, cluster, is_dry_run, is_confirmed })
    }

    /// Gives the person's login, and the servers that the operator publishes on.
    async fn servers(&self) -> Result<(Session, Target), Stop> {
        let session = self.args.connection.session_for("the tables of a database are listed")?;
        let (client, namespace) = (self.kube.client(), self.kube.namespace());
        let place = Place { client, namespace, cluster: &reference(&self.cluster), database: &self.database };
        // No table has an empty name, so this finds only the servers.
        let servers = place.read(&self.args.connection, &session, "").await?;
        Ok((session, servers))
    }

    /// Shows what the operator says about a table.
    async fn preview(&mut self, table: &str) -> Result<Step, Stop> {
        (self.args.target, self.args.dry_run) = (table.to_owned(), true);
        let mut subject = Subject::find(&self.args).await?;
        // A command that was killed in its preview has left this.
        let is_left = |it: &&TableRebuild| self.is_running(it) && is_unconfirmed(it) && !self.is_dry_run;
        if let Some(left) = subject.latest.as_ref().filter(is_left) {
            cancel(&subject, left).await?;
            subject = Subject::find(&self.args).await?;
        }
        let previewed =
            self.object(&subject).await.map(|object| object.map_or(Step::Needless, |_| Step::Done));
        self.or_refusal(&subject, previewed)
    }

    async fn rebuild(&mut self, table: &str) -> Result<Step, Stop> {
        (self.args.target, self.args.dry_run, self.args.is_previewed) = (table.to_owned(), false, true);
        let subject = Subject::find(&self.args).await?;
        let rebuilt = async {
            let Some(object) = self.object(&subject).await? else { return Ok(Step::Needless) };
            Ok(match await_end(&subject, object).await?.1 {
                0 => Step::Done,
                code @ (NOT_FINISHED | COULD_NOT_TELL) => Step::Stopped(code),
                _ => Step::Refused(self.refusal(&subject, "its rebuild has failed or is blocked".to_owned())),
            })
        };
        self.or_refusal(&subject, rebuilt.await)
    }

    /// Gives the rebuild that an interrupted command has left running, or else starts one. There is none if it is needless.
    async fn object(&self, subject: &Subject<'_>) -> Result<Option<TableRebuild>, Stop> {
        note(&format!("\n{}:", subject.table.name()));
        match subject.latest.as_ref().filter(|it| self.is_running(it) && !it.spec.suspend) {
            Some(running) => Ok(Some(running.clone())),
            None => start(subject, Vec::new()).await,
        }
    }

    fn is_running(&self, rebuild: &TableRebuild) -> bool {
        command_of(&rebuild.spec) == self.kind && !has_ended(rebuild)
    }

    fn or_refusal(&self, subject: &Subject<'_>, step: Result<Step, Stop>) -> Result<Step, Stop> {
        let Err(Stop::Refused(why)) = step else { return step };
        note(&why);
        Ok(Step::Refused(self.refusal(subject, why)))
    }

    fn refusal(&self, subject: &Subject<'_>, why: String) -> Refusal {
        let risks = subject.offered_risks.get().cloned().unwrap_or_default();
        Refusal { why, command: self.command(&subject.table.target, &risks), risks }
    }

    /// Gives the command for one table, with the risks that are accepted already and with these.
    fn command(&self, table: &str, risks: &[String]) -> String {
        let table = Table {
            cluster: self.cluster.clone(),
            database: self.database.clone(),
            target: table.to_owned(),
        };
        let risks = self.args.accept.iter().map(ToString::to_string).chain(risks.iter().cloned());
        command(self.kind, &table, self.kube.namespace())
            + &String::from_iter(risks.map(|it| format!(" --accept {it}")))
    }

    fn command_for_view(&self, view: &str) -> String {
        format!(
            "{} --to-table {}  # a view without TO, which first gets a table of its own",
            self.command(view, &[]),
            shell_word(&format!("{view}_data"))
        )
    }

    async fn consent(&self, question: &str, instead: &str) -> Result<(), Stop> {
        let asked = async {
            let answer = confirm::yes(stderr(), self.args.output, question, instead).await;
            answer.map_err(|why| Stop::Refused(format!("{why}. Nothing was rebuilt")))
        };
        if self.is_confirmed { Ok(()) } else { self.kube.unless_interrupted(asked).await }
    }
}
