//! `replicate DATABASE` previews each plain table, asks once, and then replicates one table after the other (Y-21).

use super::follow::follow;
use super::start::start;
use super::subject::{Subject, command};
use super::{Args, RISKS};
use crate::api::{RebuildRisk, TableRebuild};
use crate::cli::exit::{NOT_FINISHED, REFUSED};
use crate::cli::failure::Stop;
use crate::cli::output::{Format, note, screen, tell};
use crate::cli::publish::Place;
use crate::cli::submit::Kube;
use crate::cli::target::{has_ended, qualified, reference};
use crate::cli::{clusters, confirm};
use crate::loader::PlainTable;
use std::io::stderr;

/// Converts the tables that need no decision. The exit code is 0 only if no plain table remains.
pub(super) async fn replicate(mut args: Args) -> Result<u8, Stop> {
    check_options(&args)?;
    let (database, is_dry_run, is_confirmed) = (args.target.clone(), args.dry_run, args.yes);
    let mut kube = Kube::connect(&args.access, args.namespace.as_ref()).await?;
    let tables = list(&mut args, &kube, &database).await?;
    kube.catch_signals(None)?;
    (args.database, args.replicate, args.dry_run, args.yes) = (Some(database.clone()), true, true, true);
    let (mut ready, mut remaining) = (Vec::new(), Vec::new());
    for PlainTable { name, is_inner } in tables {
        args.target = name;
        let subject = Subject::find(&args).await?;
        if is_inner {
            let command = command("replicate", &subject.table, kube.namespace());
            remaining.push(format!(
                "{command}  # a view with an inner table; this prints how to give it one of its own"
            ));
            continue;
        }
        note(&format!("\n{}:", subject.table.name()));
        match object(&subject).await {
            Err(Stop::Refused(why)) => remaining.push(to_be_run(&subject, &why)),
            previewed => ready.extend(previewed?.map(|_| args.target.clone())),
        }
    }
    let count = ready.len() + remaining.len();
    note(&format!("\nPlain tables: {count}. Ready to be replicated: {}.", ready.len()));
    if is_dry_run {
        return report(&remaining, "Dry run: nothing was changed.");
    }
    if !(is_confirmed || ready.is_empty()) {
        kube.unless_interrupted(consent()).await?;
    }
    args.dry_run = false;
    for table in ready {
        args.target = table;
        let subject = Subject::find(&args).await?;
        note(&format!("\n{}:", subject.table.name()));
        match convert(&subject).await {
            Ok(0) => {}
            Ok(NOT_FINISHED) => return Ok(NOT_FINISHED),
            Ok(_) => remaining.push(command("replicate", &subject.table, kube.namespace())),
            Err(Stop::Refused(why)) => remaining.push(to_be_run(&subject, &why)),
            Err(stop) => return Err(stop),
        }
    }
    report(&remaining, &format!("Every MergeTree table of {database} is replicated."))
}

fn check_options(args: &Args) -> Result<(), Stop> {
    let is_of_writers =
        |risk: &RebuildRisk| matches!(risk, RebuildRisk::LostInserts | RebuildRisk::RepeatedInserts);
    let controls = args.suspend || args.resume || args.switch || args.cancel || args.needs_no_object();
    let what = if !args.accept.iter().all(is_of_writers) {
        "a risk about rows is accepted"
    } else if controls || args.manual || args.no_wait {
        "a rebuild is controlled or left running"
    } else if args.output != Format::Table || !args.checks.list()?.is_empty() {
        "--output and checks are given"
    } else {
        return Ok(());
    };
    Err(Stop::Refused(format!("{what} for one table at a time: write it as DATABASE.TABLE")))
}

/// Finds the database's PublicationCluster, gives it to `args`, and lists the plain tables on all its servers.
async fn list(args: &mut Args, kube: &Kube, database: &str) -> Result<Vec<PlainTable>, Stop> {
    let session = args.connection.session_for("the tables of a database are listed")?;
    let (client, namespace) = (kube.client(), kube.namespace());
    let cluster = match &args.cluster {
        Some(cluster) => qualified(cluster, namespace),
        None => clusters::for_author(client, namespace, database, None).await?,
    };
    let cluster = args.cluster.insert(reference(&cluster));
    // No table has an empty name, so this finds only the servers.
    let servers = Place { client, namespace, cluster, database }.read(&args.connection, &session, "").await?;
    let listing = servers.listing(&session).await?;
    if !listing.uneven.is_empty() {
        let names = Vec::from_iter(listing.uneven).join(", ");
        note(&format!(
            "Warning: some servers lack {names}. Create them there before clients use those servers."
        ));
    }
    Ok(listing.plain)
}

/// Gives the rebuild that an interrupted command has left running, or else starts one. There is none if the table is replicated by now.
async fn object(subject: &Subject<'_>) -> Result<Option<TableRebuild>, Stop> {
    match subject
        .latest
        .as_ref()
        .filter(|it| it.spec.replicate.is_some() && !it.spec.suspend && !has_ended(it))
    {
        Some(running) => Ok(Some(running.clone())),
        None => start(subject, Vec::new()).await,
    }
}

async fn convert(subject: &Subject<'_>) -> Result<u8, Stop> {
    match object(subject).await? {
        Some(object) => follow(subject, object).await,
        None => Ok(0),
    }
}

async fn consent() -> Result<(), Stop> {
    let (question, instead) = ("Type yes to replicate them: ", "Pass --yes to replicate them");
    let consent = confirm::yes(stderr(), Format::Table, question, instead).await;
    consent.map_err(|why| Stop::Refused(format!("{why}. Nothing was rebuilt")))
}

/// Prints why a table is refused, and gives its command, with the risk that the refusal names.
fn to_be_run(subject: &Subject<'_>, why: &str) -> String {
    note(why);
    let named = RISKS.iter().filter(|risk| why.contains(&format!("{risk} to spec.accept")));
    let options = String::from_iter(named.map(|risk| format!(" --accept {risk}")));
    command("replicate", &subject.table, subject.kube.namespace()) + &options
}

fn report(remaining: &[String], if_none: &str) -> Result<u8, Stop> {
    let text = match remaining {
        [] => if_none.to_owned(),
        _ => {
            format!("These tables remain plain. Read above why, and then run:\n  {}", remaining.join("\n  "))
        }
    };
    tell(&(), Format::Table, |()| screen(&text))?;
    Ok(if remaining.is_empty() { 0 } else { REFUSED })
}
