//! Writes the statements for the objects that an import leaves to the user.

use super::object::{Kind, Object};
use super::schema::Schema;
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::quoting::{identifier, literal};
use serde::Serialize;
use std::collections::BTreeSet;

/// An object that the import neither creates nor fills.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct ByHand {
    pub name: String,
    pub reason: String,
    /// They are for the new cluster.
    pub statements: Vec<String>,
}

impl Schema<'_> {
    pub(super) fn by_hand(&self, object: &Object, reason: &str) -> ByHand {
        let advice = match object.engine.as_str() {
            _ if object.has_secret() => ". Write the secret in place of [HIDDEN]",
            "Distributed" => {
                ". It names another cluster than that of the source, which the new servers must have"
            }
            _ => "",
        };
        ByHand {
            name: object.name.clone(),
            reason: format!("{reason}{advice}{}", self.lone_inserts(object)),
            statements: vec![self.statement(object)],
        }
    }

    /// It is for a table that stores rows which cannot be published. Gives none if the new table has rows already.
    pub(super) fn carried_over(&self, object: &Object) -> Option<ByHand> {
        let (name, on_cluster) = (&object.name, &self.on_cluster);
        let qualified = |name: &str| format!("{}.{}", identifier(self.database), identifier(name));
        let source = self.address.table(self.old_database, name, &literal(self.user));
        let columns = self.columns.stored(name).into_iter();
        let columns = Vec::from_iter(columns.map(|it| identifier(&it.name))).join(", ");
        let of_file = if object.engine == "File" { ", engine_file_empty_if_not_exists = 1" } else { "" };
        let insert = |into: &str| {
            let into = qualified(into);
            format!(
                "INSERT INTO {into} ({columns}) SELECT {columns} FROM {source} \
                 WHERE (SELECT throwIf(count() > 0, 'it has rows already') FROM {into}) = 0 \
                 SETTINGS insert_deduplicate = 0, insert_allow_materialized_columns = 1{of_file}"
            )
        };
        let by_hand = |reason: &str, statements| {
            Some(ByHand { name: name.clone(), reason: reason.to_owned(), statements })
        };
        let namesake = self.namesake(name);
        let present = namesake.map(|it| it.store(self.present));
        if present.is_some_and(Object::has_rows) {
            return None;
        }
        let mut statements = Vec::from_iter(present.is_none().then(|| self.statement(object)));
        if object.engine == "Set" {
            return by_hand("no query can read a Set, so fill it as you did before", statements);
        }
        if object.engine == "TimeSeries" {
            let reason = "its rows are not copied. Read them with timeSeriesData, timeSeriesTags and timeSeriesMetrics on the source, \
                and insert them into the same functions here";
            return by_hand(reason, statements);
        }
        let views =
            BTreeSet::from_iter(namesake.into_iter().chain(present).flat_map(|it| &it.all_readers).map(
                |(database, view)| format!("TABLE {}.{}{on_cluster}", identifier(database), identifier(view)),
            ));
        statements.extend(views.iter().map(|it| format!("DETACH {it} PERMANENTLY")));
        statements.push(insert(name));
        statements.extend(views.iter().map(|it| format!("ATTACH {it}")));
        let engine = &present.unwrap_or_else(|| object.store(self.objects)).engine;
        let reason = match engine.is_replicated() || engine == "KeeperMap" {
            true => "its rows are not copied. Run the INSERT on one server",
            false => "its rows are not copied, and it is not replicated. Run the INSERT on each replica",
        };
        let advice = match views.is_empty() {
            true => "",
            false => {
                ". DETACH keeps its views from taking the rows twice. Run ATTACH last, even if the INSERT fails"
            }
        };
        let shards = match self.is_sharded && engine != "KeeperMap" {
            true => {
                ". The INSERT reads one shard, so give it the address of the source's shard in each new one"
            }
            false => "",
        };
        by_hand(&format!("{reason}{shards}{advice}{}", self.lone_inserts(object)), statements)
    }

    /// A materialized view runs only on the server that takes the INSERT, and a table such as a `Join` passes no rows on.
    fn lone_inserts(&self, view: &Object) -> String {
        let written = match view.destination() {
            Some(name) if name.database == self.old_database => {
                self.objects.iter().find(|table| table.name == name.table)
            }
            Some(_) => None,
            None => Some(view),
        };
        let is_local = |table: &&Object| {
            let present = self.namesake(&table.name).map(|present| present.store(self.present));
            let engine = &present.unwrap_or_else(|| table.store(self.objects)).engine;
            table.kind(self.objects, &self.surroundings) == Kind::Stored
                && !engine.is_replicated()
                && engine != "KeeperMap"
        };
        match written.filter(is_local) {
            Some(table) if view.is_materialized_view() && !view.is_refreshed() && self.replicates => format!(
                ". Later inserts fill {} only on the replica that takes them, because it is not replicated. \
                 For the same rows on all replicas, use a replicated table with a dictionary over it",
                table.name
            ),
            _ => String::new(),
        }
    }
}
