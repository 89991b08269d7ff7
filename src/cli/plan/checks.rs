//! runs a manifest's checks for `plan`, with the operator's queries and limits.

use super::assemble::Seen;
use crate::api::{ExtendedCluster, PlanMode};
use crate::cli::audit::AuditView;
use crate::cli::note::{Level, Note};
use crate::clickhouse::MemberCatalog;
use crate::cluster_access::checks::Runner;
use crate::cluster_access::credentials::{Asker, connect_as_caller};
use crate::kubernetes::audit::{change, checks};
use crate::kubernetes::room::Room;
use kube::Client;
use publication_protocol::admission::checks::{CheckTerms, ContentAsk, Measured, Subject, Unmeasured, audit};
use publication_protocol::canonical::Digest;
use publication_protocol::code::ErrorCode;
use publication_protocol::finding::Finding;
use publication_protocol::ports::Catalog;
use publication_protocol::rule::Rule;
use std::sync::Arc;

/// Runs the checks of an admissible candidate, and adds their findings.
pub(super) async fn add(
    client: &Client,
    cluster: &ExtendedCluster,
    terms: &CheckTerms,
    seen: &mut Seen,
    (mode, view): (PlanMode, &mut AuditView),
) {
    let bound = seen.review.as_ref().and_then(|review| review.bound.as_ref());
    let (Some(names), Some(bound), true) = (&seen.names, bound, terms.apply()) else { return };
    if mode == PlanMode::SkipChecks {
        let message = "plan did not look at checks and approval, because of --skip-checks";
        return seen.notes.push(Note::plain(Level::Warn, Rule::R1.id(), message.to_owned()));
    }
    // `plan` shows no approval digest, so the operation's id does not matter.
    let subject = Subject::admitted(Digest::of_bytes(&[]), names, bound);
    match run(client, cluster, &subject, terms, mode).await {
        Ok((results, notes)) => {
            *view = AuditView { references: std::mem::take(&mut view.references), ..results };
            seen.notes.extend(notes);
        }
        Err(finding) => seen.notes.push(Note::of(&finding, false)),
    }
}

async fn run(
    client: &Client,
    cluster: &ExtendedCluster,
    subject: &Subject<'_>,
    terms: &CheckTerms,
    mode: PlanMode,
) -> Result<(AuditView, Vec<Note>), Finding> {
    let connection = &Arc::new(connect_as_caller(client, cluster).await?);
    let catalog = MemberCatalog::new(Arc::clone(connection));
    let ask = ContentAsk::new(subject.names(), terms);
    let before = audit(subject, terms, &catalog.contents(&ask).await)?;
    if mode == PlanMode::BeforeLoad {
        let impossible = |(name, why): (&String, &String)| {
            Note::of(&Rule::R1.blocks(ErrorCode::CheckNotRun, format!("check {name}: {why}")), false)
        };
        return Ok((AuditView::default(), before.not_run.iter().map(impossible).collect()));
    }
    let runner = Runner {
        client: client.clone(),
        cluster: Arc::new(cluster.clone()),
        connection: Arc::clone(connection),
        sql_user: terms.sql_user.clone(),
        asker: Asker::Caller,
    };
    let mut measured = Measured::new(before.binding());
    let mut unreadable = Vec::new();
    for job in &before.jobs {
        let measurement = runner.measure(job).await;
        // What the caller may not read, the operator may.
        if matches!(&measurement, Err(Unmeasured::User(why)) if why.code == ErrorCode::ReferenceDenied) {
            unreadable.push(format!("check {}:", job.name));
        }
        measured.by_check.insert(job.name.clone(), measurement);
    }
    let mut terms = terms.clone();
    terms.measured = Some(measured);
    let after = audit(subject, &terms, &catalog.contents(&ask).await)?;
    let note = |finding: &Finding| match finding.code {
        ErrorCode::ApprovalRequired => Note::plain(
            Level::Warn,
            Rule::R4.id(),
            "the publication needs an approval before the swap".to_owned(),
        ),
        ErrorCode::ChecksRunning => {
            Note::plain(Level::Wait, Rule::R2.id(), "the tables changed while the checks ran".to_owned())
        }
        _ => Note::of(finding, unreadable.iter().any(|check| finding.message.starts_with(check))),
    };
    let view = AuditView {
        change: Some(change(&after.change, Room::FULL)),
        checks: checks(&after.checked.results, &after.not_run, Room::FULL),
        ..AuditView::default()
    };
    Ok((view, after.findings.iter().map(note).collect()))
}
