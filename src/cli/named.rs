//! The ClusterPublication or PublicationSet that a command line names.

use super::{Failure, target};
use crate::api::{ClusterPublication, ExtendedPublication, ExtendedSet};
pub(super) use crate::planner::screen::is_partial;
use clap::ArgMatches;
use kube::api::ListParams;
use kube::{Api, Client};

/// What may stand before the name of a set: our own word, and those of kubectl.
const SET_PREFIXES: [&str; 4] = ["set/", "pubs/", "publicationset/", "publicationset.clickhouse.dpone.dev/"];

pub(super) enum Named {
    Publication(Box<ClusterPublication>),
    Set(Box<ExtendedSet>),
}

/// The first Kubernetes name on a command line that cannot be part of a URL. The client would blame the connection for it.
pub(super) fn misspelt(line: &ArgMatches) -> Option<String> {
    let (command, given) = line.subcommand()?;
    let fields = [
        ("namespace", "--namespace"),
        ("platform_namespace", "--platform-namespace"),
        ("cluster", "--cluster"),
        ("name", "NAME"),
    ];
    // That one is a table's.
    fields.into_iter().filter(|(id, _)| (command, *id) != ("adjudicate", "name")).find_map(|(id, field)| {
        let name = given.try_get_raw(id).ok()??.next()?.to_string_lossy();
        let odd = name.chars().find(|c| !c.is_ascii_alphanumeric() && !"-._/".contains(*c))?;
        Some(format!("{field}: {name:?} contains {odd:?}. A Kubernetes name has only a-z, 0-9, '-' and '.'"))
    })
}

/// The name in `set/NAME`.
pub(super) fn set_name(text: &str) -> Option<&str> {
    SET_PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix))
}

/// A plain name means the ClusterPublication if there is one, and else the set.
pub(super) async fn find(client: &Client, namespace: &str, name: &str) -> kube::Result<Option<Named>> {
    let sets: Api<ExtendedSet> = Api::namespaced(client.clone(), namespace);
    let set = match set_name(name) {
        Some(name) => sets.get_opt(name).await?,
        None => match Api::namespaced(client.clone(), namespace).get_opt(name).await? {
            Some(object) => return Ok(Some(Named::Publication(Box::new(object)))),
            None => unless_unavailable(sets.get_opt(name).await)?,
        },
    };
    Ok(set.map(|set| Named::Set(Box::new(set))))
}

/// The ClusterPublications of one namespace or of all, and the tables of the sets there as publications.
pub(super) async fn all(client: &Client, namespace: Option<&str>) -> kube::Result<Vec<ExtendedPublication>> {
    let (publications, sets): (Api<ExtendedPublication>, Api<ExtendedSet>) = match namespace {
        Some(one) => (Api::namespaced(client.clone(), one), Api::namespaced(client.clone(), one)),
        None => (Api::all(client.clone()), Api::all(client.clone())),
    };
    let everything = ListParams::default();
    let mut all = publications.list(&everything).await?.items;
    let sets = unless_unavailable(sets.list(&everything).await.map(|list| list.items))?;
    all.extend(sets.iter().flat_map(ExtendedSet::tables));
    Ok(all)
}

/// The newest publication of the table with this name, or the set that it is part of.
pub(super) async fn newest_of_table(
    client: &Client,
    namespace: &str,
    name: &str,
) -> Result<Option<Named>, Failure> {
    let mut tables = target::by_table(all(client, Some(namespace)).await?);
    tables.retain(|table, _| table.is_called(name));
    let newest: Vec<_> =
        tables.iter().filter_map(|(table, own)| Some((table, shown(target::newest(own)?)))).collect();
    match newest.as_slice() {
        [] => Ok(None),
        [(_, only)] => Ok(find(client, namespace, only).await?),
        several => {
            let each = several
                .iter()
                .map(|(table, last)| format!("{last} for {} on {}", table.name(), table.cluster));
            Err(format!("{name} means several tables. Pass {}", each.collect::<Vec<_>>().join(", or "))
                .into())
        }
    }
}

/// An older installation has no such kind, and an older role has no right to it.
fn unless_unavailable<T: Default>(answer: kube::Result<T>) -> kube::Result<T> {
    match answer {
        Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => Ok(T::default()),
        other => other,
    }
}

/// As a command line names it.
pub(super) fn shown(object: &ClusterPublication) -> String {
    let prefix = if object.is_of_set() { SET_PREFIXES[0] } else { "" };
    format!("{prefix}{}", object.metadata.name.as_deref().unwrap_or_default())
}

/// What a publication does, for a title.
pub(super) fn effect(candidate: &str, target: &str) -> String {
    let verb = if is_partial(candidate, target) { "replaces partitions of" } else { "becomes" };
    format!("{candidate} {verb} {target}")
}
