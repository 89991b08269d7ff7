//! Z-1: where rollups may follow a publication, and the user that computes them.

use super::credentials::{Asker, connect_rebuild_user};
use super::{checks, is_own_entry, scope};
use crate::api::{AccessRule, ClusterPublication, PublicationCluster, PublicationRisk};
use crate::clickhouse::Connection;
use crate::clickhouse::rebuild::Servers;
use kube::Client;
use publication_protocol::admission::checks::ApprovalNeed;
use publication_protocol::admission::rollups::{Job, RollupTerms};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::risk::Risk;
use std::sync::Arc;

/// A rollup may be in each database of an entry that admits the object and has a `rebuildUser`. The publication's approval must also
/// stand for that of every other entry with this database.
pub(super) fn terms(
    object: &ClusterPublication,
    cluster: &PublicationCluster,
    entries: &[&AccessRule],
    approval: ApprovalNeed,
) -> RollupTerms {
    let usable = entries.iter().filter(|entry| is_own_entry(object, entry) && entry.rebuild_user.is_some());
    let stricter =
        cluster.spec.access.iter().filter(|entry| entry.approval.map(checks::need) > Some(approval));
    let mut terms = RollupTerms::default();
    let mut users = usable.clone().filter_map(|entry| entry.rebuild_user.as_ref());
    terms.user = users.next().map(|login| login.secret_ref.name.clone()).unwrap_or_default();
    terms.databases = usable.flat_map(|entry| &entry.databases).filter_map(scope).collect();
    terms.need_approval = stricter.flat_map(|entry| &entry.databases).filter_map(scope).collect();
    terms.accepted = object.spec.accept.iter().map(|risk| risk_of(*risk)).collect();
    terms
}

/// The rollups that the status lists, each with its candidate.
pub(crate) fn shown(object: &ClusterPublication) -> Vec<(TableName, String)> {
    let listed = object.status.iter().flat_map(|status| status.rollups.clone());
    listed.map(|one| (TableName { database: one.database, table: one.table }, one.candidate)).collect()
}

fn risk_of(risk: PublicationRisk) -> Risk {
    match risk {
        PublicationRisk::StaleViews => Risk::StaleViews,
        PublicationRisk::OverlappingLoads => Risk::OverlappingLoads,
        PublicationRisk::LostHistory => Risk::LostHistory,
        PublicationRisk::RecomputedValues => Risk::RecomputedValues,
        PublicationRisk::OtherBatches => Risk::OtherBatches,
        PublicationRisk::Deduplication => Risk::Deduplication,
    }
}

/// The servers on which a job runs.
pub(crate) async fn servers<'a>(
    (client, asker): (&Client, Asker),
    cluster: &PublicationCluster,
    connection: Arc<Connection>,
    job: &Job,
) -> Result<Servers<'a>, Finding> {
    let mut servers = Servers::new(connection);
    servers.user = Some(connect_rebuild_user(client, cluster, &job.user, asker).await?);
    servers.memory_bytes = checks::limits(cluster).memory_bytes;
    servers.tag = Job::tag(&job.owner.uid);
    Ok(servers)
}
