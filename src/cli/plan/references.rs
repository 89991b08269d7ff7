//! U-1, U-2: scans for orphans for `plan`, with the operator's queries and limits.

use super::assemble::Seen;
use crate::api::{ExtendedCluster, ExtendedPublication};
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

/// Judges the references of an admissible candidate, stored ones included. Without a view for the results no scan runs.
pub(super) async fn add(
    (client, cluster, connection): (&Client, &ExtendedCluster, &Arc<Connection>),
    (intent, terms): (&Intent, &Terms),
    seen: &mut Seen,
    view: Option<&mut AuditView>,
) {
    let Some(bound) = seen.review.as_ref().and_then(|review| review.bound.clone()) else { return };
    let mut rows = seen.read.iter().flat_map(|read| &read.rows).flat_map(|(_, row)| row);
    let stored = rows.next().and_then(|row| Record::decode_extended(&row.row).ok());
    if terms.references.declared.is_none() && stored.is_none_or(|(_, it)| it.references == Default::default())
    {
        return;
    }
    let (control, catalog) =
        (Authority::new(Arc::clone(connection)), MemberCatalog::new(Arc::clone(connection)));
    let mut found = review_references((intent, terms), &bound.inventory, &control, &catalog).await;
    if let (Ok(first), true) = (&found, view.is_some()) {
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
        Err(finding) => return seen.notes.push(Note::of(&finding, false)),
    };
    let note = |finding: &Finding| match (finding.code, view.is_some()) {
        (ErrorCode::ChecksRunning, true) => Note::plain(
            Level::Wait,
            Rule::R2.id(),
            "the tables changed during the scan for orphans".to_owned(),
        ),
        (ErrorCode::ChecksRunning, false) => Note::plain(
            Level::Warn,
            finding.rule,
            "plan did not scan for orphans, because of --skip-checks".to_owned(),
        ),
        _ => Note::of(finding, false),
    };
    seen.notes.extend(found.findings.iter().map(note));
    if let Some(view) = view {
        view.references = references(&found.results, Room::FULL);
    }
}
