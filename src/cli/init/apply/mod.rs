//! With `--apply`, the `init` command creates the users and objects that it would otherwise print.
//!
//! Every check comes before the first change. A run keeps no state of its own: a password is in its Secret before its user is
//! created, and every statement can be repeated, so the next run finishes one that was interrupted.

mod object;
mod plan;
mod registration;
mod server;
mod settings;
mod users;

use super::setup::{self, Setup};
use super::{Args, Given, render};
use crate::cli::failure::Failure;
use crate::cli::inspect::At;
use crate::cli::installer::Installer;
use crate::cli::output::{Format, for_people, put};
use crate::cli::printed::{as_typed, shell_word};
use crate::cli::{confirm, doctor};
use crate::clickhouse::catalog::survey::Survey;
use crate::presentation::note::Level;
use object::Home;
use plan::Plan;
use server::Server;

const REFUSED: u8 = 1;
const NOT_READY: u8 = 2;

/// Why a run ends before its first change.
enum Stop {
    /// Somebody must change something. What follows an empty line is text to copy.
    Refused(String),
    /// The servers need this configuration file.
    Settings(String),
    Failed(Failure),
}

impl<E: Into<Failure>> From<E> for Stop {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

/// Gives the exit code.
pub(super) async fn run(args: &Args, given: &Given, survey: &Survey) -> Result<u8, Failure> {
    let first = Server::new(&given.login, &given.endpoint)?;
    let why = match confirmed_plan(args, given, survey, &first).await {
        Ok(plan) => {
            let unfinished = |why| format!("{why}. Run the same command again to finish the setup");
            plan.perform(&first).await.map_err(unfinished)?;
            return examine(&plan.setup, &plan.home).await;
        }
        Err(Stop::Failed(error)) => return Err(error),
        Err(Stop::Refused(why)) => why,
        Err(Stop::Settings(file)) => {
            put(&file)?;
            settings::advice(args, survey)
        }
    };
    eprintln!("{}Nothing was changed.", as_typed(&render::comment("", &format!("error: {why}"))));
    Ok(REFUSED)
}

async fn confirmed_plan<'a>(
    args: &'a Args,
    given: &Given,
    survey: &Survey,
    first: &Server,
) -> Result<Plan<'a>, Stop> {
    let mut servers = vec![first.clone()];
    if settings::lacks_a_cluster(survey) {
        settings::check(args, survey, &servers).await?;
    }
    let mut setup = setup::gather(args, given, survey).await?;
    for replica in setup.replicas.iter().filter(|it| it.server.is_ok() && it.address != given.endpoint) {
        servers.push(Server::new(&given.login, &replica.address)?);
    }
    settings::check(args, survey, &servers).await?;
    let blocks = setup.notes.iter().filter(|(level, _)| *level == Level::Block);
    let blocks: Vec<&str> = blocks.map(|(_, why)| why.as_str()).collect();
    if !blocks.is_empty() {
        return Err(Stop::Refused(blocks.join(". ")));
    }
    let (client, namespace) = args.access.connect(args.namespace.as_ref()).await?;
    setup.namespace = Some(namespace.clone());
    let home = Home { client, namespace };
    let cluster = registration::wanted(&home, &mut setup, &servers).await?;
    users::check_administrator(first, &setup, Installer::of(&survey.marks)).await?;
    let plan = Plan::new(setup, home, cluster, &given.login.tls, &servers).await?;
    put(&plan.text())?;
    if !args.yes {
        let asked = confirm::yes(std::io::stderr(), Format::Table, "Type yes to continue: ", "Pass --yes");
        asked.await.map_err(Stop::Refused)?;
    }
    Ok(plan)
}

/// Waits for the operator, and runs `doctor` if this machine reaches every server.
async fn examine(setup: &Setup<'_>, home: &Home) -> Result<u8, Failure> {
    let cluster = format!("{}/{}", home.namespace, setup.args.name);
    put(&format!(
        "The users, grants and objects are in place. Waiting for the operator to check {cluster}.\n"
    ))?;
    let is_ready = registration::becomes_ready(home, &setup.args.name).await?;
    let mut code = 0;
    if setup.replicas.iter().all(|replica| replica.server.is_ok()) {
        let at = At { cluster: cluster.clone(), namespace: None, access: setup.args.access.clone() };
        let report = doctor::examine(&at, false).await;
        let shown = if setup.args.verbose { doctor::screen::table } else { doctor::screen::findings };
        put(&for_people(&shown(&report)))?;
        code = report.verdict.exit_code();
    } else {
        put(
            "This machine does not reach every server, so run doctor in the operator's pod (docs/reference/commands.md).\n",
        )?;
    }
    if !is_ready {
        eprintln!(
            "error: {cluster} exists, but is not Ready. Check that the operator runs, watches this namespace and reaches the servers. Then run the same command again"
        );
        return Ok(if code == 0 { NOT_READY } else { code });
    }
    let next = if code == 0 {
        next_commands(setup, home)
    } else {
        "Fix the findings above before you publish.\n".to_owned()
    };
    put(&as_typed(&format!("{cluster} is Ready.\n{next}")))?;
    Ok(code)
}

fn next_commands(setup: &Setup<'_>, home: &Home) -> String {
    let namespace = setup.args.authors.first().unwrap_or(&home.namespace);
    let database = setup.args.databases.first().map_or("DATABASE", String::as_str);
    let (table, database) = (shell_word(&format!("{database}.TABLE")), shell_word(database));
    format!(
        "With CLICKHOUSE_URL, CLICKHOUSE_USER and CLICKHOUSE_PASSWORD set, go on with one of these:\n  \
         publication-operator certify {database} -n {namespace}  # tries the operator on scratch tables\n  \
         publication-operator publish {table} -n {namespace} --query 'SELECT 1 AS id' --order-by id\n"
    )
}
