//! The statements that change a working table or a slice table on one shard.

use super::Result;
use super::lock::{COPY, kill};
use super::rules::marks::Blocks;
use super::shards::Shard;
use super::table::{Shared, Table};
use crate::author::Error::Unavailable;
use crate::loader::{insert_settings, spilling_settings};
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::key::elements;

const DROPPING: &[(&str, &str)] = &[("alter_sync", "2"), ("max_partition_size_to_drop", "0")];

/// One copy of some parts of a partition.
pub(super) struct Insert<'a> {
    /// It is the table's name on the source's shard.
    pub from: &'a str,
    pub into: &'a str,
    pub id: &'a str,
    pub blocks: Blocks,
    /// The partition may have rows in `into`, which go first.
    pub replaces: bool,
    /// An INSERT that sorts a block by several columns can swap rows with one key, so this sorts them before.
    pub is_sorted: bool,
}

impl Insert<'_> {
    pub(super) async fn run(&self, shared: &Shared<'_>, shard: &Shard, table: &Table) -> Result<()> {
        if self.replaces {
            let drop = format!(
                "ALTER TABLE {} DROP PARTITION ID {}",
                shard.new.qualified(self.into),
                literal(self.id)
            );
            shard.new.session().execute(&drop, DROPPING).await?;
        }
        let (insert, query_id) = (self.sql(shard, table).await?, shared.destination.lock.query_id(COPY));
        let settings = [("query_id", query_id.as_str()), ("log_comment", &table.name)];
        let inserted = shard.puller.insert(&insert, &settings, shared.with_values).await;
        if matches!(inserted, Err(Unavailable(_))) {
            // It goes on if only its connection was cut.
            kill(&shard.new, &format!("query_id = {}", literal(&query_id))).await;
        }
        inserted
    }

    /// It copies the stored rows as they are, because FINAL would drop the deleted and cancelling rows that later inserts need.
    async fn sql(&self, shard: &Shard, table: &Table) -> Result<String> {
        let (session, columns) = (shard.new.session(), &table.columns);
        let mut select = format!("SELECT {columns} FROM {}", shard.remote(self.from));
        if !table.source.is_log() {
            select += &format!(" WHERE {}", condition(self.id, self.blocks));
        }
        // A Log table shows its rows in the order of their inserts.
        let is_ordered = table.merges_rows() || table.source.is_log();
        // Only settings in the statement reach the source if they have their default values.
        let mut of_read = Vec::from_iter(shard.settings.split(", "));
        if is_ordered {
            of_read.retain(|it| !it.starts_with("max_threads "));
            of_read.push("max_threads = 1");
        }
        let of_read = of_read.join(", ");
        let mut settings = format!(
            "{of_read}, optimize_on_insert = 0, parallel_distributed_insert_select = 0, {}",
            insert_settings(session, is_ordered).await?
        );
        if self.is_sorted {
            // The LIMIT keeps the sort on the new server, which numbers the rows as they arrive.
            let key = elements(&table.source.sorting_key).join(", ");
            select =
                format!("SELECT * FROM ({select} LIMIT {}) ORDER BY {key}, rowNumberInAllBlocks()", i64::MAX);
            settings.extend(
                spilling_settings(session).await?.iter().map(|(name, value)| format!(", {name} = {value}")),
            );
        }
        let into = shard.new.qualified(self.into);
        Ok(format!("INSERT INTO {into} ({columns}) SETTINGS {settings} {select} SETTINGS {of_read}"))
    }
}

/// Gives the condition for some parts of a partition.
pub(super) fn condition(id: &str, blocks: Blocks) -> String {
    let parts = blocks.condition().map(|it| format!(" AND {it}")).unwrap_or_default();
    format!("_partition_id = {}{parts}", literal(id))
}

/// Links the partition of each slice table to a working table, in their order. That fires no view.
pub(super) async fn attach(shard: &Shard, working: &str, id: &str, slice_tables: &[&String]) -> Result<()> {
    let new = &shard.new;
    let each = slice_tables
        .iter()
        .map(|it| format!("ATTACH PARTITION ID {} FROM {}", literal(id), new.qualified(it)));
    let sql = format!("ALTER TABLE {} {}", new.qualified(working), Vec::from_iter(each).join(", "));
    new.session().execute(&sql, &[("alter_sync", "1")]).await
}
