//! Names what an import does not move, although it belongs to the database or uses it.

use crate::author::Error::Refused;
use crate::import::Result;
use crate::import::endpoint::{Endpoint, Objects};
use crate::import::rules::mention::names_any_of;
use crate::import::rules::plan::Scope;
use crate::import::table::Table;
use publication_protocol::sql::quoting::literal;
use serde::Deserialize;
use std::collections::BTreeSet;

pub(super) async fn warnings(
    source: &Endpoint,
    objects: &Objects,
    scope: &Scope,
    tables: &[Table],
) -> Result<Vec<String>> {
    let listed = |what: &str, names: BTreeSet<String>| {
        (!names.is_empty()).then(|| format!("{what}: {}", Vec::from_iter(names).join(", ")))
    };
    let select = format!(
        "SELECT DISTINCT table AS name FROM system.detached_parts WHERE {}",
        source.among(tables.iter().flat_map(Table::sources).map(|(_, source)| &source.name))
    );
    let detached = match source.names_anywhere(&select).await {
        Err(Refused(_)) => {
            Some("detached parts stay behind. To see whether there are any, grant your login on the source SELECT ON system.detached_parts".to_owned())
        }
        stores => {
            let stores = stores?;
            let names = tables.iter().filter(|it| it.sources().any(|(_, source)| stores.contains(&source.name))).map(|it| it.name.clone());
            listed("these tables have detached parts, which stay behind unless you attach them on the source", names.collect())
        }
    };
    let elsewhere = objects
        .others
        .values()
        .flatten()
        .filter(|it| scope.includes(it) && !it.appends() && objects.get(&it.name).is_none());
    let elsewhere = listed(
        "these stay behind, because the server of --from-url lacks them",
        elsewhere.map(|it| it.name.clone()).collect(),
    );
    let users = listed(
        "these objects of other databases use the source's tables, and stay behind",
        users(source, objects, scope).await?,
    );
    Ok([detached, elsewhere, users].into_iter().flatten().collect())
}

/// The login sees the materialized views of any database among a table's readers, but other objects only where it has a grant.
async fn users(source: &Endpoint, objects: &Objects, scope: &Scope) -> Result<BTreeSet<String>> {
    #[derive(Deserialize)]
    struct User {
        name: String,
        definition: String,
    }
    let database = literal(&source.database);
    let select = format!(
        "SELECT concat(database, '.', table) AS name, create_table_query AS definition FROM \
         (SELECT database, name AS table, create_table_query FROM system.tables WHERE database IN \
         (SELECT name FROM system.databases WHERE engine IN ('Atomic', 'Ordinary', 'Replicated') AND name NOT IN ('system', {database})) \
         AND position(create_table_query, {database}) > 0)"
    );
    let ours = Vec::from_iter(objects.own.iter().filter(|it| scope.includes(it)));
    let names = BTreeSet::from_iter(ours.iter().map(|it| it.name.as_str()));
    let seen = source
        .ask::<User>(&select)
        .await?
        .into_iter()
        .filter(|it| names_any_of(&it.definition, &source.database, &names));
    let readers =
        ours.iter().flat_map(|it| &it.all_readers).filter(|(database, _)| *database != source.database);
    Ok(seen.map(|it| it.name).chain(readers.map(|(database, view)| format!("{database}.{view}"))).collect())
}
