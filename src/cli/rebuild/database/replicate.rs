//! `replicate DATABASE` replicates each plain table that needs no decision (Y-21).

use super::{Args, Batch, Step};
use crate::cli::exit::REFUSED;
use crate::cli::failure::Stop;
use crate::cli::output::{Format, note, screen, tell};
use publication_protocol::rebuild::variants::replicate::separate::{Reason, Separate};

/// No command can replicate such tables, so they are only named.
const STAYING: [Reason; 2] = [Reason::Refreshed, Reason::Engine];

/// The exit code is 0 only if no table remains that can be replicated.
pub(in crate::cli::rebuild) async fn replicate(mut args: Args) -> Result<u8, Stop> {
    args.replicate = true;
    let mut batch = Batch::open(args, "replicate").await?;
    let (staying, tables): (Vec<_>, Vec<_>) =
        list(&batch).await?.into_iter().partition(|it| STAYING.contains(&it.reason));
    batch.kube.catch_signals(None)?;
    let (mut ready, mut remaining) = (Vec::new(), Vec::new());
    for Separate { name, is_inner, .. } in tables {
        if is_inner {
            remaining.push(batch.command_for_view(&name.table));
            continue;
        }
        match batch.preview(&name.table).await? {
            Step::Done => ready.push(name.table),
            Step::Refused(refusal) => remaining.push(refusal.command),
            Step::Needless | Step::Stopped(_) => {}
        }
    }
    let count = ready.len() + remaining.len();
    note(&format!("\nPlain tables: {count}. Ready to be replicated: {}.", ready.len()));
    if batch.is_dry_run {
        return report(&staying, &remaining, "Dry run: nothing was changed.");
    }
    if !ready.is_empty() {
        batch.consent("Type yes to replicate them: ", "Pass --yes to replicate them").await?;
    }
    for table in ready {
        match batch.rebuild(&table).await? {
            Step::Done | Step::Needless => {}
            Step::Refused(refusal) => remaining.push(refusal.command),
            Step::Stopped(code) => return Ok(code),
        }
    }
    let other = if staying.iter().any(|it| it.reason == Reason::Refreshed) { "other " } else { "" };
    report(
        &staying,
        &remaining,
        &format!("Every {other}MergeTree table of {} is replicated.", batch.database),
    )
}

/// Lists the separate tables on all servers.
async fn list(batch: &Batch) -> Result<Vec<Separate>, Stop> {
    let (session, servers) = batch.servers().await?;
    let listing = servers.listing(&session).await?;
    if !listing.uneven.is_empty() {
        let names = listing.uneven.join(", ");
        note(&format!(
            "Warning: some servers lack {names}. Before clients use those servers, create them there, or drop them everywhere if a migration has dropped them."
        ));
    }
    Ok(listing.separate)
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
