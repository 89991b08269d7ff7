//! `replicate DATABASE` previews each plain table, asks once, and then replicates one table after the other (Y-21).

use super::Args;
use super::follow::follow;
use super::start::start;
use super::subject::{Subject, command};
use crate::api::TableRebuild;
use crate::cli::exit::{COULD_NOT_TELL, NOT_FINISHED, REFUSED};
use crate::cli::failure::Stop;
use crate::cli::output::{Format, note, screen, tell};
use crate::cli::printed::shell_word;
use crate::cli::publish::Place;
use crate::cli::submit::Kube;
use crate::cli::target::{has_ended, qualified, reference};
use crate::cli::{clusters, confirm};
use publication_protocol::rebuild::variants::replicate::separate::{Reason, Separate};
use std::io::stderr;

/// No command can replicate such tables, so they are only named.
const STAYING: [Reason; 2] = [Reason::Refreshed, Reason::Engine];

/// Converts the tables that need no decision. The exit code is 0 only if none remains that can be replicated.
pub(super) async fn replicate(mut args: Args) -> Result<u8, Stop> {
    args.check_for_database()?;
    let (database, is_dry_run, is_confirmed) = (args.target.clone(), args.dry_run, args.yes);
    let mut kube = Kube::connect(&args.access, args.namespace.as_ref()).await?;
    let separate = list(&mut args, &kube, &database).await?;
    let (staying, tables): (Vec<_>, Vec<_>) =
        separate.into_iter().partition(|it| STAYING.contains(&it.reason));
    kube.catch_signals(None)?;
    (args.database, args.replicate, args.dry_run, args.yes) = (Some(database.clone()), true, true, true);
    let (mut ready, mut remaining) = (Vec::new(), Vec::new());
    for Separate { name, is_inner, .. } in tables {
        args.target = name.table;
        let subject = Subject::find(&args).await?;
        if is_inner {
            let command = command("replicate", &subject.table, kube.namespace());
            remaining.push(format!(
                "{command} --to-table {}  # a view without TO, which first gets a table of its own",
                shell_word(&format!("{}_data", args.target))
            ));
            continue;
        }
        note(&format!("\n{}:", subject.table.name()));
        match object(&subject).await {
            Err(Stop::Refused(why)) => {
                note(&why);
                remaining.push(command_after(&subject));
            }
            previewed => ready.extend(previewed?.map(|_| args.target.clone())),
        }
    }
    let count = ready.len() + remaining.len();
    note(&format!("\nPlain tables: {count}. Ready to be replicated: {}.", ready.len()));
    if is_dry_run {
        return report(&staying, &remaining, "Dry run: nothing was changed.");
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
            Ok(code @ (NOT_FINISHED | COULD_NOT_TELL)) => return Ok(code),
            Ok(_) => remaining.push(command("replicate", &subject.table, kube.namespace())),
            Err(Stop::Refused(why)) => {
                note(&why);
                remaining.push(command_after(&subject));
            }
            Err(stop) => return Err(stop),
        }
    }
    let other = if staying.iter().any(|it| it.reason == Reason::Refreshed) { "other " } else { "" };
    report(&staying, &remaining, &format!("Every {other}MergeTree table of {database} is replicated."))
}

/// Finds the database's PublicationCluster, gives it to `args`, and lists the separate tables on all its servers.
async fn list(args: &mut Args, kube: &Kube, database: &str) -> Result<Vec<Separate>, Stop> {
    let session = args.connection.session_for("the tables of a database are listed")?;
    let (client, namespace) = (kube.client(), kube.namespace());
    let cluster = match &args.cluster {
        Some(cluster) => qualified(cluster, namespace),
        None => clusters::for_author(client, namespace, database, None).await?,
    };
    args.cluster = Some(reference(&cluster));
    let cluster = &reference(&cluster);
    // No table has an empty name, so this finds only the servers.
    let servers = Place { client, namespace, cluster, database }.read(&args.connection, &session, "").await?;
    let listing = servers.listing(&session).await?;
    if !listing.uneven.is_empty() {
        let names = listing.uneven.join(", ");
        note(&format!(
            "Warning: some servers lack {names}. Before clients use those servers, create them there, or drop them everywhere if a migration has dropped them."
        ));
    }
    Ok(listing.separate)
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

/// Gives the command to print for a refused table, with the risks that the refusal names.
fn command_after(subject: &Subject<'_>) -> String {
    let named = subject.offered_risks.get().into_iter().flatten();
    let options = String::from_iter(named.map(|risk| format!(" --accept {risk}")));
    command("replicate", &subject.table, subject.kube.namespace()) + &options
}

fn report(staying: &[Separate], remaining: &[String], if_none: &str) -> Result<u8, Stop> {
    let warning = |reason: Reason| {
        let names = Vec::from_iter(staying.iter().filter(|it| it.reason == reason).map(|it| &*it.name.table));
        (!names.is_empty())
            .then(|| format!("Warning: {}: {}. {}\n", reason.text(), names.join(", "), reason.remedy()))
    };
    let result = match remaining {
        [] => if_none.to_owned(),
        _ => format!(
            "These tables remain separate. Read above why, and then run:\n  {}",
            remaining.join("\n  ")
        ),
    };
    let text = String::from_iter(STAYING.into_iter().filter_map(warning)) + &result;
    tell(&(), Format::Table, |()| screen(&text))?;
    Ok(if remaining.is_empty() { 0 } else { REFUSED })
}
