//! What the PublicationCluster says before a load. Reading it is optional, and its Secret is never read.

use super::{Args, Connection, Destination};
use crate::api::{self, ClusterRef, ConditionType, PublicationCluster, TablePlacement};
use crate::author::Session;
use crate::cli::access::stated;
use crate::cli::clusters::admits;
use crate::cli::failure::Stop;
use crate::cli::output::note;
use crate::cli::submit::Submission;
use crate::cluster_access::{labels, no_cluster};
use crate::loader::Target;
use kube::api::ListParams;
use kube::{Api, Client};

/// The servers that the operator publishes on.
struct Platform {
    cluster_name: String,
    /// `serverUUID()` of each.
    servers: Vec<String>,
}

pub(super) async fn target(
    args: &Args,
    submission: &Submission<'_>,
    session: &Session,
) -> Result<Target, Stop> {
    let (client, namespace) = (submission.client(), submission.namespace());
    let place = Place { client, namespace, cluster: &args.to.cluster, database: &args.to.database };
    place.read(&args.connection, session, &args.to.target).await
}

/// A database of a PublicationCluster, and the namespace that publishes there.
pub(in crate::cli) struct Place<'a> {
    pub client: &'a Client,
    pub namespace: &'a str,
    pub cluster: &'a ClusterRef,
    pub database: &'a str,
}

impl Place<'_> {
    /// Reads a table on the servers that the operator publishes on.
    pub(in crate::cli) async fn read(
        &self,
        connection: &Connection,
        session: &Session,
        table: &str,
    ) -> Result<Target, Stop> {
        let platform = check(self).await?;
        let cluster = platform.as_ref().map(|platform| platform.cluster_name.clone());
        let given = stated(connection.clickhouse_cluster.as_ref());
        if let Some((cluster, given)) =
            cluster.as_ref().zip(given.as_ref()).filter(|(own, given)| own != given)
        {
            note(&format!(
                "warning: --clickhouse-cluster {given} is not used, because the PublicationCluster has {cluster}"
            ));
        }
        let cluster = cluster.or(given);
        let target = Target::read(session, cluster.as_deref(), self.database, table).await?;
        let bound = platform.map(|platform| platform.servers).unwrap_or_default();
        let name = &self.cluster.name;
        match bound.iter().filter(|server| target.servers().any(|own| own == *server)).count() {
            all if all == bound.len() => Ok(target),
            0 => Err(Stop::Refused(format!(
                "the ClickHouse URL leads to other servers than those of PublicationCluster {name}"
            ))),
            _ => Err(Stop::Unknown(format!(
                "a server of PublicationCluster {name} was replaced or removed. Try again when its status has the new list, which may need a change of spec.members or a verdict"
            ))),
        }
    }
}

/// Stops if the operator would not take the publication now. None if the author may not read the PublicationCluster.
async fn check(place: &Place<'_>) -> Result<Option<Platform>, Stop> {
    let (client, namespace) = (place.client, place.namespace);
    let home = place.cluster.namespace_or(namespace);
    let shown = format!("PublicationCluster {home}/{}", place.cluster.name);
    let cluster = match Api::<PublicationCluster>::namespaced(client.clone(), home)
        .get_opt(&place.cluster.name)
        .await
    {
        Ok(Some(cluster)) => cluster,
        Ok(None) => {
            let remedy = no_cluster(home, &place.cluster.name).remedy.unwrap_or_default();
            return Err(Stop::Refused(format!("--cluster: {shown} does not exist. {remedy}")));
        }
        Err(kube::Error::Api(status)) if status.code == 403 => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    if !admits(&cluster, namespace, labels(client, namespace).await.ok().as_ref(), place.database) {
        return Err(Stop::Refused(format!(
            "{shown} does not allow the namespace {namespace} to publish to the database {}. Ask the platform team to add it to spec.access",
            place.database
        )));
    }
    if cluster.spec.suspend {
        return Err(Stop::Unknown(format!("{shown} is suspended. Try again when it is resumed")));
    }
    let status = cluster.status.unwrap_or_default();
    if !api::is_true(&status.conditions, ConditionType::Ready) {
        let why =
            status.error.map(|error| format!(": {} ({})", error.message, error.code)).unwrap_or_default();
        return Err(Stop::Unknown(format!("{shown} is not ready{why}")));
    }
    let servers = status.replicas.into_iter().filter_map(|replica| replica.server_uuid).collect();
    Ok(Some(Platform { cluster_name: cluster.spec.cluster_name, servers }))
}

/// Only a placed table may be missing on some servers. The operator has the last word if the author may not read placements.
pub(super) async fn check_placement(
    Destination { cluster, database, target }: &Destination,
    submission: &Submission<'_>,
    lacking: &[&str],
) -> Result<(), Stop> {
    if lacking.is_empty() {
        return Ok(());
    }
    let (shown, lacking) = (format!("{database}.{target}"), lacking.join(", "));
    let home = cluster.namespace_or(submission.namespace());
    let places = |placement: &TablePlacement| {
        let spec = &placement.spec;
        spec.cluster_ref.name == cluster.name && spec.database == *database && spec.table == *target
    };
    match Api::<TablePlacement>::namespaced(submission.client().clone(), home)
        .list(&ListParams::default())
        .await
    {
        Ok(all) if all.items.iter().any(places) => {}
        Err(kube::Error::Api(status)) if status.code == 403 => {}
        Err(error) => return Err(error.into()),
        Ok(_) => {
            return Err(Stop::Refused(format!(
                "{shown} does not exist on {lacking}. Create it there, or ask the platform team for a TablePlacement"
            )));
        }
    }
    note(&format!("{shown} is not on {lacking}, so the candidate is built on the other servers only."));
    Ok(())
}
