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
    let known = Known::read(client, namespace, Some(database)).await?;
    if let Some(cluster) = only(known.clusters_of(target))? {
        return Ok(cluster);
    }
    let visible = Visible::read(client, namespace).await?;
    only(visible.usable(namespace, Some(database), known))?.ok_or_else(|| {
        visible.none(format!(
            "no PublicationCluster lets namespace {namespace} use database {database}. Choose the namespace with -n, or ask the platform team to add it to spec.access"
        ))
    })
}

/// Gives NAMESPACE/NAME of the only cluster with this database. If a namespace is given, the cluster is in it or admits it.
/// Where that does not decide, it takes the cluster that an author in the namespace would get.
pub(super) async fn for_platform(
    client: &Client,
    namespace: Option<&str>,
    database: Option<&str>,
    target: Option<&str>,
) -> Result<String, Stop> {
    let of_author = namespace.unwrap_or(client.default_namespace());
    let visible = Visible::read(client, of_author).await?;
    let mut found = visible.names(|cluster| {
        let guest = namespace.filter(|it| cluster.namespace().as_deref() != Some(it));
        match (guest, database) {
            (Some(guest), Some(database)) => admits(cluster, guest, visible.labels.as_ref(), database),
            (None, Some(database)) => cluster.spec.access.iter().any(|rule| lists(rule, database)),
            (guest, None) => guest.is_none(),
        }
    });
    if found.is_empty() || (found.len() > 1 && namespace.is_some()) {
        let known = Known::read(client, of_author, database).await?;
        let own = known.clusters_of(target);
        if !own.is_empty() {
            found = own;
        } else if found.is_empty() {
            found = visible.usable(of_author, database, known);
        }
    }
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
    rules_for(cluster, namespace, labels).iter().any(|rule| lists(rule, database))
}

/// The entries of `spec.access` that apply to the namespace.
fn rules_for<'a>(
    cluster: &'a PublicationCluster,
    namespace: &str,
    labels: Option<&BTreeMap<String, String>>,
) -> Vec<&'a AccessRule> {
    let home = cluster.namespace().unwrap_or_default();
    let applies = |rule: &&AccessRule| match labels {
        None if rule.namespaces.needs_labels() => true,
        _ => rule.namespaces.matches(&home, namespace, labels.unwrap_or(&BTreeMap::new())),
    };
    cluster.spec.access.iter().filter(applies).collect()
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

/// The tables that the publications and rebuilds of one namespace name.
struct Known(BTreeSet<Table>);

impl Known {
    async fn read(client: &Client, namespace: &str, database: Option<&str>) -> Result<Self, Stop> {
        let publications = unless_unavailable(named::all(client, Some(namespace)).await)?;
        let mut tables = Table::all(&publications, &named::rebuilds(client, Some(namespace)).await?);
        tables.retain(|table| database.is_none_or(|it| table.database == it));
        Ok(Self(tables))
    }

    fn clusters_of(&self, target: Option<&str>) -> BTreeSet<String> {
        let own = self.0.iter().filter(|table| Some(table.target.as_str()) == target);
        own.map(|table| table.cluster.clone()).collect()
    }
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

    /// The clusters on which the namespace may use this database, or any database.
    fn usable(&self, namespace: &str, database: Option<&str>, known: Known) -> BTreeSet<String> {
        let mut usable = self.names(|cluster| {
            let rules = rules_for(cluster, namespace, self.labels.as_ref());
            rules.iter().any(|rule| database.is_none_or(|it| lists(rule, it)))
        });
        // The author's role does not include PublicationClusters, but the namespace's other tables name theirs.
        if !self.is_complete {
            usable.extend(known.0.into_iter().map(|table| table.cluster));
        }
        usable
    }

    /// `why` says that no cluster fits, which only a complete list can show.
    fn none(&self, why: String) -> Stop {
        let hidden = "cannot find the PublicationCluster, because you may not list those of all namespaces. Pass --cluster NAMESPACE/NAME";
        Stop::Refused(if self.is_complete { why } else { hidden.to_owned() })
    }
}
