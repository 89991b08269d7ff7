//! The ClusterPublication or PublicationSet that a command line names.

use crate::api::{ClusterPublication, ExtendedPublication, ExtendedSet};
use clap::ArgMatches;
use kube::api::ListParams;
use kube::{Api, Client};
use publication_protocol::identity::PARTITION_INFIX;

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

/// The namespace's ClusterPublications, and the tables of its sets as publications.
pub(super) async fn all(client: &Client, namespace: &str) -> kube::Result<Vec<ClusterPublication>> {
    let everything = ListParams::default();
    let mut all = Api::namespaced(client.clone(), namespace).list(&everything).await?.items;
    let sets = Api::<ExtendedSet>::namespaced(client.clone(), namespace).list(&everything).await;
    let sets = unless_unavailable(sets.map(|list| list.items))?;
    all.extend(sets.iter().flat_map(ExtendedSet::tables).map(ExtendedPublication::into_released));
    Ok(all)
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

/// T-1: whether the candidate replaces only partitions. Both names have their database, or neither has.
pub(super) fn is_partial(candidate: &str, target: &str) -> bool {
    candidate.strip_prefix(target).is_some_and(|suffix| suffix.starts_with(PARTITION_INFIX))
}

/// What a publication does, for a title.
pub(super) fn effect(candidate: &str, target: &str) -> String {
    let verb = if is_partial(candidate, target) { "replaces partitions of" } else { "becomes" };
    format!("{candidate} {verb} {target}")
}
