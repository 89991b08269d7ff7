//! Finds the objects that a command line names, by their own name or by that of their table.

use super::access::Access;
use super::exit::{block_on, could_not_tell, usage_error};
use super::failure::Failure;
use super::target::{self, Table, Written};
use crate::api::{ClusterPublication, PublicationSet, TableRebuild};
use crate::planner::screen::is_partial;
use clap::ArgMatches;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use std::collections::BTreeSet;
use std::process::ExitCode;

/// What may stand before the name of a set: our own word, and those of kubectl.
const SET_PREFIXES: [&str; 4] = ["set/", "pubs/", "publicationset/", "publicationset.clickhouse.dpone.dev/"];
const REBUILD_PREFIXES: [&str; 4] =
    ["rebuild/", "trebuild/", "tablerebuild/", "tablerebuild.clickhouse.dpone.dev/"];
/// The NAME of these commands can also be DATABASE.TABLE, with any characters.
const TAKE_A_TABLE: [&str; 5] = ["approve", "receipt", "reclaim", "repair", "status"];

pub(super) enum Named {
    Publication(Box<ClusterPublication>),
    Set(Box<PublicationSet>),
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
        let is_table = id == "name" && TAKE_A_TABLE.contains(&command) && may_be_a_table(&name);
        let odd = odd_character(&name).filter(|_| !is_table)?;
        Some(format!("{field}: {name:?} contains {odd:?}. A Kubernetes name has only a-z, 0-9, '-' and '.'"))
    })
}

/// Gives the first character that keeps the name out of a URL.
pub(super) fn odd_character(name: &str) -> Option<char> {
    name.chars().find(|c| !c.is_ascii_alphanumeric() && !"-._/".contains(*c))
}

/// Whether the name has the form DATABASE.TABLE, and not KIND/NAME.
pub(super) fn may_be_a_table(name: &str) -> bool {
    name.contains('.') && !name.contains('/')
}

fn rebuild_name(text: &str) -> Option<&str> {
    REBUILD_PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix))
}

pub(super) fn set_name(text: &str) -> Option<&str> {
    SET_PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix))
}

/// A plain name means the ClusterPublication if there is one, and else the set.
pub(super) async fn find(client: &Client, namespace: &str, name: &str) -> kube::Result<Option<Named>> {
    if odd_character(name).is_some() || rebuild_name(name).is_some() {
        return Ok(None);
    }
    let sets: Api<PublicationSet> = Api::namespaced(client.clone(), namespace);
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
pub(super) async fn all(client: &Client, namespace: Option<&str>) -> kube::Result<Vec<ClusterPublication>> {
    let (publications, sets): (Api<ClusterPublication>, Api<PublicationSet>) = match namespace {
        Some(one) => (Api::namespaced(client.clone(), one), Api::namespaced(client.clone(), one)),
        None => (Api::all(client.clone()), Api::all(client.clone())),
    };
    let everything = ListParams::default();
    let mut all = publications.list(&everything).await?.items;
    let sets = unless_unavailable(sets.list(&everything).await.map(|list| list.items))?;
    all.extend(sets.iter().flat_map(PublicationSet::tables));
    Ok(all)
}

/// Lists the TableRebuilds of one namespace or of all.
pub(super) async fn rebuilds(client: &Client, namespace: Option<&str>) -> kube::Result<Vec<TableRebuild>> {
    let api: Api<TableRebuild> = match namespace {
        Some(one) => Api::namespaced(client.clone(), one),
        None => Api::all(client.clone()),
    };
    unless_unavailable(api.list(&ListParams::default()).await.map(|list| list.items))
}

/// Finds the TableRebuild NAME or rebuild/NAME.
pub(super) async fn rebuild(
    client: &Client,
    namespace: &str,
    name: &str,
) -> kube::Result<Option<TableRebuild>> {
    let name = rebuild_name(name).unwrap_or(name);
    Ok(rebuilds(client, Some(namespace)).await?.into_iter().find(|object| object.name_any() == name))
}

/// What a namespace has of one table.
#[derive(Default)]
pub(super) struct OfTable {
    pub(super) publications: Vec<ClusterPublication>,
    /// It is the running rebuild, or else the newest.
    pub(super) rebuild: Option<TableRebuild>,
}

/// Finds the objects of the table that passes the test. If several tables do, the error names an object of each.
pub(super) async fn of_table(
    client: &Client,
    namespace: &str,
    is_meant: impl Fn(&Table) -> bool,
) -> Result<OfTable, Failure> {
    let (publications, rebuilds) =
        (all(client, Some(namespace)).await?, rebuilds(client, Some(namespace)).await?);
    let tables = Vec::from_iter(Table::all(&publications, &rebuilds).into_iter().filter(is_meant));
    let of = |table: &Table| OfTable {
        publications: publications.iter().filter(|it| Table::of(it) == *table).cloned().collect(),
        rebuild: table.latest_rebuild(&rebuilds).cloned(),
    };
    if tables.len() <= 1 {
        return Ok(tables.first().map(of).unwrap_or_default());
    }
    let each = tables.iter().filter_map(|table| {
        let OfTable { publications, rebuild } = of(table);
        let last = target::newest(&publications).map(shown).or(rebuild.as_ref().map(shown_rebuild))?;
        Some(format!("{last} for {} on {}", table.name(), table.cluster))
    });
    Err(format!("the name means several tables. Pass {}", Vec::from_iter(each).join(", or ")).into())
}

/// Gives the database and the table, or else prints why not and gives the exit code. A name without its database must be that of
/// exactly one table which the namespace has published or rebuilt.
pub(super) fn table_of(
    written: Result<Written<'_>, String>,
    access: &Access,
    namespace: Option<&String>,
) -> Result<(String, String), ExitCode> {
    let name = match written.map_err(|why| usage_error(&why))? {
        Written::Whole { database, table } => return Ok((database, table)),
        Written::WithoutDatabase(name) => name,
    };
    let known = block_on(async {
        let (client, namespace) = access.connect(namespace).await?;
        let publications = unless_unavailable(all(&client, Some(&namespace)).await)?;
        Ok(Table::all(&publications, &rebuilds(&client, Some(&namespace)).await?))
    });
    let known = known.map_err(|error| could_not_tell(&error))?;
    let mut databases =
        BTreeSet::from_iter(known.into_iter().filter(|it| it.target == name).map(|it| it.database));
    let why = match (databases.pop_first(), databases.pop_first()) {
        (Some(database), None) => return Ok((database, name.to_owned())),
        (Some(one), Some(other)) => format!("{name} can mean {one}.{name} or {other}.{name}"),
        (None, _) => format!("the namespace has published no table {name}"),
    };
    Err(usage_error(&format!("{why}. Write it as DATABASE.TABLE")))
}

/// Gives the newest of these publications, or the set that it is part of.
pub(super) async fn newest(
    client: &Client,
    publications: &[ClusterPublication],
) -> kube::Result<Option<Named>> {
    let Some(newest) = target::newest(publications) else { return Ok(None) };
    find(client, &newest.namespace().unwrap_or_default(), &shown(newest)).await
}

/// Gives the publication that switches the table, once the operator has created it.
pub(super) async fn publication_of(client: &Client, rebuild: &TableRebuild) -> kube::Result<Option<Named>> {
    find(client, &rebuild.namespace().unwrap_or_default(), &publication_name(rebuild)).await
}

pub(super) fn publication_name(rebuild: &TableRebuild) -> String {
    crate::cluster_access::rebuild::publication(rebuild).name_any()
}

/// A person's role need not include every kind. What the person may not list counts as absent.
pub(super) fn unless_unavailable<T: Default>(answer: kube::Result<T>) -> kube::Result<T> {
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

pub(super) fn shown_rebuild(object: &TableRebuild) -> String {
    format!("{}{}", REBUILD_PREFIXES[0], object.name_any())
}

/// What a publication does, for a title.
pub(super) fn effect(candidate: &str, target: &str) -> String {
    let verb = if is_partial(candidate, target) { "replaces partitions of" } else { "becomes" };
    format!("{candidate} {verb} {target}")
}
