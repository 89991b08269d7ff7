//! Checks and plans a rebuild that gives each shard one replicated table with the rows of all its plain copies (Y-21).
//!
//! `separate` lists the tables that need it. `obstacles` and `definition` judge one table, and `shared` the rows that several copies
//! have. `readers` refuses what depends on the copies being separate, under any name that `shown` finds.

pub mod definition;
pub mod mirror;
pub(crate) mod obstacles;
pub mod readers;
pub mod separate;
pub mod shared;
mod shown;
mod stamps;

use crate::observation::rebuild::{Both, Table, TableSnapshot};
use crate::rebuild::method::Method;
use crate::rebuild::method::copies::Copies;
use crate::rebuild::method::input::Input;
use crate::rebuild::space::storage::Storage;
use crate::rebuild::table::expression::bare;
use crate::rebuild::table::side::{Family, Side};
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

const NO_WAY_BACK: &str =
    "there is no way back after the switch, because the rows cannot be divided among the servers again";
const MUTATIONS_FAIL: &str = "afterwards, a DELETE or an UPDATE with now() or a subquery fails with error 36; put the values into the statement, or add SETTINGS allow_nondeterministic_mutations = 1 if every replica computes the same ones";
const CREATE_AS_FAILS: &str = "afterwards, CREATE TABLE … AS this table fails with error 36; add ON CLUSTER, or an engine such as ENGINE = MergeTree ORDER BY …";

/// Warns of the statements that work on a plain table and fail on a replicated one, if the rebuild makes the table replicated.
pub(crate) fn statement_warnings(tables: Both<&Table>) -> Vec<String> {
    if tables.old.keeper_path.is_some() || tables.new.keeper_path.is_none() {
        return Vec::new();
    }
    let of_create = (!tables.new.in_replicated_database).then_some(CREATE_AS_FAILS);
    [MUTATIONS_FAIL].into_iter().chain(of_create).map(str::to_owned).collect()
}

impl Copies {
    /// Replaces each server's table size in `storage` by that of all copies of its shard, which is what its new table will have.
    pub(crate) fn add_up(&self, storage: &mut BTreeMap<ServerUuid, Storage>) {
        for shard in self.by_shard() {
            let sources = Vec::from_iter(shard.iter().filter_map(|it| storage.get(&it.server).cloned()));
            for copy in shard {
                let Some(own) = storage.get_mut(&copy.server) else { continue };
                own.target_bytes = sources.iter().map(|it| it.target_bytes).sum();
                for volume in &mut own.volumes {
                    let alike = sources.iter().flat_map(|it| &it.volumes).filter(|it| it.name == volume.name);
                    volume.used.old = alike.map(|it| it.used.old).sum();
                }
            }
        }
    }

    /// Turns `method` into a union of these copies. Only its scans depend on which copies have rows, because that can change.
    pub(crate) fn extend(self, method: &mut Method, snapshot: &TableSnapshot, deduplicates: bool) {
        let table = &method.mapping.new;
        if table.version().is_some() {
            let stamped = stamps::stamped(snapshot.servers.iter().flat_map(|it| &it.tables));
            let decides = |name: &String| table.arguments.iter().any(|it| bare(it).as_ref() == Some(name));
            let names = values(table).map(|it| it.name.clone());
            method.criteria.stamped = names.filter(|it| stamped.contains(it) && !decides(it)).collect();
            method.criteria.columns_left_out.extend(method.criteria.stamped.clone());
        }
        if !keeps_the_last(table) {
            // The copies were meant to be one table, so the engine merges their rows as it does those of one copy.
            // That needs `Deduplication` only if it would drop a value that no version has replaced.
            method.pool_keys(deduplicates || table.arbitrary_columns().is_none() || self.rivals().is_empty());
        } else if !needs_an_order(table) {
            // Rows with the same key are equal, so no scan is needed.
            method.criteria.regroups = true;
        }
        method.warnings.extend(method.mapping.new.arbitrary_columns().map(|names| {
            format!("for a key that several copies have, merges keep any one value of {}; if those differ, that needs Deduplication", names.join(", "))
        }));
        method.warnings.push(NO_WAY_BACK.to_owned());
        method.input = Input::Copies(self);
    }
}

/// Whether merges choose among the rows of a key by the order of their inserts. No order is known between the rows of two servers.
fn keeps_the_last(table: &Side) -> bool {
    table.family == Family::Collapsing || (table.family == Family::Replacing && table.version().is_none())
}

/// Whether that order can change a result.
fn needs_an_order(table: &Side) -> bool {
    keeps_the_last(table) && (table.family == Family::Collapsing || values(table).next().is_some())
}

/// Gives the columns in which two rows with the same keys can differ.
fn values(table: &Side) -> impl Iterator<Item = &Column> {
    let (columns, identity) = (table.stored_columns().into_iter(), table.identity());
    columns.filter(move |it| !table.follows_from(&identifier(&it.name), &identity))
}
