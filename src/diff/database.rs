//! Lists the tables of a database that store rows, and the old tables that a target has retained.

use super::Result;
use crate::author::Error::Refused;
use crate::author::Site;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::listed::ListedTable;
use publication_protocol::sql::table::view::inner_names;
use publication_protocol::types::identity::{RETIRED_INFIX, is_beside_target};
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Deserialize)]
struct Entry {
    #[serde(flatten)]
    listed: ListedTable,
    /// It is the operator's control table, or a table of requests.
    is_ours: bool,
}

/// What any server has in a database, apart from the operator's own tables.
#[derive(Default)]
pub(super) struct Contents {
    /// An inner table has the name of its materialized view here.
    pub stores: BTreeSet<String>,
    /// Each of these has its engine.
    pub others: BTreeMap<String, String>,
    /// These are candidates and old tables.
    pub beside_targets: BTreeSet<String>,
    /// A refreshable view replaces the rows of each of these, which are not among `stores`.
    pub refreshed: BTreeSet<String>,
}

/// Names the tables that are taken for ours, since a user's table could be among them.
pub(crate) fn left_out<'a>(beside_targets: impl IntoIterator<Item = &'a String>) -> Option<String> {
    let names = Vec::from_iter(beside_targets.into_iter().map(String::as_str)).join(", ");
    (!names.is_empty())
        .then(|| format!("these are left out, because they are named like candidates or old tables: {names}"))
}

/// Names the tables whose rows depend on the time of their last refresh.
pub(super) fn refreshed(tables: &BTreeSet<String>) -> Option<String> {
    let names = Vec::from_iter(tables.iter().map(String::as_str)).join(", ");
    (!names.is_empty()).then(|| {
        format!("these are left out, because a refreshable view replaces their rows: {names}. To compare one on a single server, name it and pass --local")
    })
}

pub(super) async fn contents(site: &Site, database: &str) -> Result<Contents> {
    site.check_sees_all_of(database).await?;
    let cluster = site.cluster(database, None).await?;
    let exists = cluster
        .ask::<BTreeMap<String, String>>(&format!(
            "SELECT name FROM system.databases WHERE name = {}",
            literal(database)
        ))
        .await?;
    if exists.values().all(Vec::is_empty) {
        return Err(Refused(format!(
            "{} has no database {database}. Write a table as DATABASE.TABLE",
            cluster.session.label()
        )));
    }
    let mut contents = Contents::default();
    for entries in entries(site, database, "1").await?.values() {
        let names = BTreeSet::from_iter(entries.iter().map(|it| it.listed.name.as_str()));
        contents.refreshed.extend(entries.iter().filter_map(|it| it.listed.replaced_table(database)));
        // A refresh fills a temporary inner table.
        let is_hidden = |name: &str| name.starts_with(".inner") || name.starts_with(".tmp");
        let shown = entries.iter().filter(|it| !it.is_ours && !is_hidden(&it.listed.name));
        for ListedTable { name, uuid, engine, .. } in shown.map(|it| &it.listed) {
            let has_inner_table = inner_names(name, uuid).iter().any(|it| names.contains(it.as_str()));
            if is_beside_target(name, |target| names.contains(target)) {
                contents.beside_targets.insert(name.clone());
            } else if engine.class().may_store_rows() || has_inner_table {
                contents.stores.insert(name.clone());
            } else {
                contents.others.insert(name.clone(), engine.clone());
            }
        }
    }
    contents.stores = &contents.stores - &contents.refreshed;
    Ok(contents)
}

/// Gives the only old table that is kept beside the target.
pub(super) async fn retained(site: &Site, target: &TableName) -> Result<TableName> {
    let (database, prefix) = (&target.database, format!("{}{RETIRED_INFIX}", target.table));
    let all = entries(site, database, &format!("startsWith(name, {})", literal(&prefix))).await?;
    let mut names = BTreeSet::from_iter(all.into_values().flatten().map(|it| it.listed.name));
    if names.len() > 1 {
        let listed = Vec::from_iter(names.iter().map(|it| format!("{database}.{it}"))).join(", ");
        return Err(Refused(format!(
            "several old tables are retained: {listed}. Name one of them before the live table. `history` tells which is which"
        )));
    }
    let none = || Refused(format!("no table {database}.{prefix}* is retained, or your login may not see it"));
    Ok(TableName { database: database.clone(), table: names.pop_first().ok_or_else(none)? })
}

async fn entries(site: &Site, database: &str, condition: &str) -> Result<BTreeMap<u64, Vec<Entry>>> {
    let select = format!(
        "SELECT {}, toBool(match(engine_full, '^KeeperMap\\\\(\\'/publication(_requests|_selftest)?/')) AS is_ours \
         FROM system.tables WHERE database = {} AND {condition}",
        ListedTable::FIELDS,
        literal(database)
    );
    site.cluster(database, None).await?.ask(&select).await
}
