//! The source's database beside the new one, and the statements that create its objects there.

use super::address::Address;
use super::fit::Columns;
use super::mention::{moved, on_cluster};
use super::object::{Object, Surroundings};
use super::table_settings::TableSettings;
use publication_protocol::rebuild::candidate::redesign::deduplication::{PLAIN_WINDOW, ServerWindows};
use publication_protocol::sql::engine::Engine;
use publication_protocol::sql::lexer::{Token, from_first_bracket, outer_parts, spanned};
use publication_protocol::sql::outer::split;
use publication_protocol::sql::quoting::identifier;
use publication_protocol::sql::shape::Shape;
use std::collections::{BTreeMap, BTreeSet};

const OVER_ALL_SHARDS: &str = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/all', '{shard}-{replica}')";

/// What the statements for the new cluster are made from.
pub(in crate::import) struct Schema<'a> {
    /// It is all that the source's database has.
    pub objects: &'a [Object],
    /// These are the columns of `objects`.
    pub columns: &'a Columns,
    pub surroundings: Surroundings,
    /// These are the source's defaults.
    pub windows: ServerWindows,
    pub table_settings: TableSettings,
    pub old_database: &'a str,
    pub database: &'a str,
    /// The new database has these objects.
    pub present: &'a [Object],
    pub cluster: &'a str,
    /// These names, as `present` writes them, stand for the new cluster.
    pub new_clusters: BTreeSet<String>,
    /// These tables and inner tables are replicated over all of several shards.
    pub unsharded: BTreeSet<String>,
    /// Each of these views appends in these shards of the source, and not yet in the new ones.
    pub appending: BTreeMap<String, BTreeSet<u32>>,
    pub is_sharded: bool,
    pub on_cluster: String,
    pub replicates: bool,
    pub in_replicated_database: bool,
    pub address: &'a Address,
    pub user: &'a str,
}

impl Schema<'_> {
    pub(in crate::import) fn namesake(&self, name: &str) -> Option<&Object> {
        self.present.iter().find(|it| it.name == name)
    }

    /// Gives what follows the name of a table that is copied, with the replication of the new cluster.
    pub(super) fn definition(&self, table: &Object) -> Option<String> {
        self.definition_with(table, self.replicates)
    }

    /// Each server refreshes a table of its own, except in a Replicated database.
    pub(super) fn refreshed_definition(&self, table: &Object) -> Option<String> {
        self.definition_with(table, self.in_replicated_database)
    }

    fn definition_with(&self, table: &Object, replicates: bool) -> Option<String> {
        let mut text = self.moved(from_first_bracket(&table.create_table_query)?);
        if table.is_log() {
            let comment = split(&text, |word| word == "COMMENT").get(1).map(|it| format!(" COMMENT {it}"));
            let columns = split(&text, |word| word == "ENGINE")[0];
            text = format!("{columns}ENGINE = MergeTree ORDER BY tuple(){}", comment.unwrap_or_default());
        }
        let mut shape = Shape::parse(&text)?;
        if replicates && !shape.is_replicated {
            shape.replicate(
                self.windows.get(PLAIN_WINDOW).filter(|_| !table.is_log()).map_or("0", String::as_str),
            );
        } else if shape.is_replicated && !replicates {
            shape.unreplicate(&self.windows);
        }
        self.table_settings.adapt(&mut shape, table);
        let beside = if self.unsharded.contains(&table.name) { OVER_ALL_SHARDS } else { "MergeTree" };
        Some(shape.sql_beside(&Engine::parse(beside), self.in_replicated_database))
    }

    pub(super) fn create_table(&self, name: &str, definition: &str) -> String {
        format!(
            "CREATE TABLE {}.{}{} {definition}",
            identifier(self.database),
            identifier(name),
            self.on_cluster
        )
    }

    /// Gives a text of the source with the new database and the new cluster.
    pub(super) fn moved(&self, text: &str) -> String {
        let text = moved(text, self.old_database, self.database, self.objects);
        on_cluster(&text, &self.surroundings.own_clusters, self.cluster)
    }

    /// Gives the source's CREATE for the new cluster. The inner table of a view gets the replication that it needs there.
    pub(super) fn statement(&self, object: &Object) -> String {
        let (mut text, store) = (self.moved(&object.create_table_query), object.store(self.objects));
        let inner = match object.is_refreshed() {
            _ if store.name == object.name => None,
            true => self.refreshed_definition(store),
            false => self.definition(store),
        };
        let parts = outer_parts(&text);
        let columns = parts.iter().position(|it| text[it.start..].starts_with('(')).unwrap_or(0);
        let rest =
            parts[columns..].iter().find(|it| ["DEFINER", "SQL", "AS"].contains(&&text[(*it).clone()]));
        match (rest, inner) {
            // It must not add rows before its time, nor on each replica.
            (Some(rest), _) if object.appends() => {
                text.insert_str(rest.start, "EMPTY ");
                return text;
            }
            (Some(rest), Some(inner)) => {
                let inner = split(&inner, |word| word == "COMMENT")[0];
                text.replace_range(parts[columns].start..rest.start, &format!("{inner} "));
            }
            _ => {}
        }
        self.for_every_server(text)
    }

    pub(super) fn for_every_server(&self, mut create: String) -> String {
        let tokens = spanned(&create);
        if let Some(name) = tokens.windows(2).find(|it| it[0].0 == Token::Symbol('.')) {
            create.insert_str(name[1].1.end, &self.on_cluster);
        }
        create
    }
}
