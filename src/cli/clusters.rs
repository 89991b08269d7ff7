//! Finds the PublicationCluster if the command line names none. It never chooses among several.

use super::failure::Stop;
use super::named::{self, unless_unavailable};
use super::target::Table;
use crate::api::{AccessRule, PublicationCluster};
use crate::cluster_access::labels;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use std::collections::{BTreeMap, BTreeSet};

/// Gives NAMESPACE/NAME of the cluster that the table's own objects name, or else of the only one that the namespace may use.
pub(super) async fn for_author(
    client: &Client,
    namespace: &str,
    database: &str,
    target: Option<&str>,
) -> Result<String, Stop> {
    let publications = unless_unavailable(named::all(client, Some(namespace)).await)?;
    let mut known = Table::all(&publications, &named::rebuilds(client, Some(namespace)).await?);
    known.retain(|table| table.database == database);
    let own = known.iter().filter(|table| Some(table.target.as_str()) == target);
    if let Some(cluster) = only(own.map(|table| table.cluster.clone()).collect())? {
        return Ok(cluster);
    }
    let visible = Visible::read(client, namespace).await?;
    let mut usable = visible.names(|cluster| admits(cluster, namespace, visible.labels.as_ref(), database));
    // The author's role does not include PublicationClusters, but the database's other tables name theirs.
    if !visible.is_complete {
        usable.extend(known.into_iter().map(|table| table.cluster));
    }
    only(usable)?.ok_or_else(|| {
        visible.none(format!(
            "no PublicationCluster lets namespace {namespace} use database {database}. Choose the namespace with -n, or ask the platform team to add it to spec.access"
        ))
    })
}

/// Gives NAMESPACE/NAME of the only cluster with this database. If a namespace is given, the cluster is in it or admits it.
pub(super) async fn for_platform(
    client: &Client,
    namespace: Option<&str>,
    database: Option<&str>,
) -> Result<String, Stop> {
    let visible = Visible::read(client, namespace.unwrap_or(client.default_namespace())).await?;
    let found = visible.names(|cluster| {
        let guest = namespace.filter(|it| cluster.namespace().as_deref() != Some(it));
        match (guest, database) {
            (Some(guest), Some(database)) => admits(cluster, guest, visible.labels.as_ref(), database),
            (None, Some(database)) => cluster.spec.access.iter().any(|rule| lists(rule, database)),
            (guest, None) => guest.is_none(),
        }
    });
    only(found)?.ok_or_else(|| {
        let with = database.map(|it| format!(" with database {it}")).unwrap_or_default();
        let of = namespace.map(|it| format!(" for namespace {it}")).unwrap_or_default();
        visible.none(format!("found no PublicationCluster{with}{of}. Pass --cluster NAMESPACE/NAME"))
    })
}

/// Whether the namespace may publish to the database. If its labels are unknown, any selector may match them.
pub(super) fn admits(
    cluster: &PublicationCluster,
    namespace: &str,
    labels: Option<&BTreeMap<String, String>>,
    database: &str,
) -> bool {
    let home = cluster.namespace().unwrap_or_default();
    cluster.spec.access.iter().any(|rule| match labels {
        None if rule.namespaces.needs_labels() => lists(rule, database),
        _ => rule.admits(&home, namespace, labels.unwrap_or(&BTreeMap::new()), database),
    })
}

fn lists(rule: &AccessRule, database: &str) -> bool {
    rule.databases.iter().any(|pattern| pattern.matches(database))
}

fn only(mut clusters: BTreeSet<String>) -> Result<Option<String>, Stop> {
    if clusters.len() <= 1 {
        return Ok(clusters.pop_first());
    }
    let each = Vec::from_iter(clusters).join(" or --cluster ");
    Err(Stop::Refused(format!("cannot tell which PublicationCluster you mean. Pass --cluster {each}")))
}

/// What the caller may read of the clusters and of one namespace.
struct Visible {
    clusters: Vec<PublicationCluster>,
    /// If this is false, the list has at most the clusters of that namespace.
    is_complete: bool,
    labels: Option<BTreeMap<String, String>>,
}

impl Visible {
    async fn read(client: &Client, namespace: &str) -> kube::Result<Self> {
        let list = async |api: Api<PublicationCluster>| {
            unless_unavailable(api.list(&ListParams::default()).await.map(|list| Some(list.items)))
        };
        let (clusters, is_complete) = match list(Api::all(client.clone())).await? {
            Some(all) => (all, true),
            None => (list(Api::namespaced(client.clone(), namespace)).await?.unwrap_or_default(), false),
        };
        Ok(Self { clusters, is_complete, labels: labels(client, namespace).await.ok() })
    }

    fn names(&self, fits: impl Fn(&PublicationCluster) -> bool) -> BTreeSet<String> {
        let fitting = self.clusters.iter().filter(|it| fits(it));
        fitting.map(|it| format!("{}/{}", it.namespace().unwrap_or_default(), it.name_any())).collect()
    }

    /// `why` says that no cluster fits, which only a complete list can show.
    fn none(&self, why: String) -> Stop {
        let hidden = "cannot find the PublicationCluster, because you may not list those of all namespaces. Pass --cluster NAMESPACE/NAME";
        Stop::Refused(if self.is_complete { why } else { hidden.to_owned() })
    }
}
