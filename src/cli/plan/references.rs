//! U-1, U-2: scans for orphans for `plan`, with the operator's queries and limits.

use super::assemble::Seen;
use crate::api::{ExtendedCluster, ExtendedPublication, PlanMode};
use crate::cli::audit::AuditView;
use crate::cli::note::{Level, Note};
use crate::clickhouse::{Authority, Connection, MemberCatalog};
use crate::cluster_access::checks::Runner;
use crate::cluster_access::credentials::Asker;
use crate::cluster_access::{names, terms::terms};
use crate::kubernetes::audit::references;
use crate::kubernetes::room::Room;
use kube::Client;
use publication_protocol::admission::Terms;
use publication_protocol::admission::checks::Measured;
use publication_protocol::admission::references::introduce;
use publication_protocol::code::ErrorCode;
use publication_protocol::driver::review_references;
use publication_protocol::finding::Finding;
use publication_protocol::intent::Intent;
use publication_protocol::record::Record;
use publication_protocol::rule::Rule;
use std::sync::Arc;

/// U-2: tells a table of a set about the others. One whose spec is wrong is reported in its own plan.
pub(super) fn among(
    own: &mut Terms,
    object: &ExtendedPublication,
    set: &[ExtendedPublication],
    cluster: &ExtendedCluster,
) {
    let asked = |table: &ExtendedPublication| {
        names(table, &cluster.spec.cluster_name).ok().zip(terms(table, cluster, &[]).ok())
    };
    let Some((names, _)) = asked(object) else { return };
    let mut others: Vec<_> = set.iter().filter_map(asked).collect();
    let others = others.iter_mut().map(|(names, terms)| (&*names, terms));
    introduce(&mut others.chain([(&names, own)]).collect::<Vec<_>>());
}

/// Judges the references of an admissible candidate, stored ones included. Returns whether the publication would
/// take the record of another table (U-3).
pub(super) async fn add(
    (client, cluster, connection): (&Client, &ExtendedCluster, &Arc<Connection>),
    (intent, terms): (&Intent, &Terms),
    seen: &mut Seen,
    (mode, view): (PlanMode, &mut AuditView),
) -> bool {
    let mut rows = seen.read.iter().flat_map(|read| &read.rows).flat_map(|(_, row)| row);
    let stored = rows.next().and_then(|row| Record::decode_extended(&row.row).ok());
    let stored = stored.is_some_and(|(_, it)| it.references != Default::default());
    let declared = terms.references.declared.as_ref();
    // Until the other tables can be looked at, the lists tell.
    let likely = declared.map_or(stored, |list| !list.is_empty());
    let bound = seen.review.as_ref().and_then(|review| review.bound.clone());
    let Some(bound) = bound.filter(|_| stored || declared.is_some()) else { return likely };
    let (control, catalog) =
        (Authority::new(Arc::clone(connection)), MemberCatalog::new(Arc::clone(connection)));
    let mut found = review_references((intent, terms), &bound.inventory, &control, &catalog).await;
    if let (Ok(first), PlanMode::Full) = (&found, mode) {
        let runner = Runner {
            client: client.clone(),
            cluster: Arc::new(cluster.clone()),
            connection: Arc::clone(connection),
            sql_user: None,
            asker: Asker::Caller,
        };
        let mut measured = Measured::new(intent.operation);
        for job in &first.jobs {
            measured.by_check.insert(job.name.clone(), runner.measure(job).await);
        }
        let mut terms = terms.clone();
        terms.checks.measured = Some(measured);
        found = review_references((intent, &terms), &bound.inventory, &control, &catalog).await;
    }
    let found = match found {
        Ok(found) => found,
        Err(finding) => {
            seen.notes.push(Note::of(&finding, false));
            return likely;
        }
    };
    let note = |finding: &Finding| match (finding.code, mode) {
        (ErrorCode::ChecksRunning, PlanMode::Full) => Note::plain(
            Level::Wait,
            Rule::R2.id(),
            "the tables changed during the scan for orphans".to_owned(),
        ),
        (ErrorCode::ChecksRunning, PlanMode::SkipChecks) => Note::plain(
            Level::Warn,
            finding.rule,
            "plan did not scan for orphans, because of --skip-checks".to_owned(),
        ),
        _ => Note::of(finding, false),
    };
    seen.notes.extend(found.findings.iter().map(note));
    if mode == PlanMode::Full {
        view.references = references(&found.results, Room::FULL);
    }
    found.has_guests()
}
