//! Checks and plans a rebuild that gives each shard one replicated table with the rows of all its plain copies (Y-21).
//!
//! `definition` judges the tables, `readers` what depends on the copies being separate, and `shared` the rows that several have.

pub mod definition;
pub mod readers;
pub mod shared;
mod stamps;

use super::copies::Copies;
use super::method::Method;
use super::side::Family;
use super::storage::Storage;
use crate::record::rebuild::Variant;
use crate::types::identity::ServerUuid;
use std::collections::BTreeMap;

const NO_WAY_BACK: &str =
    "there is no way back after the switch, because the rows cannot be divided among the servers again";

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

    /// Turns `method` into a union of these copies. It does not depend on which copies have rows, because that can change.
    pub(crate) fn extend(self, method: &mut Method) {
        if !needs_an_order(method) {
            // The copies were meant to be one table, so the engine merges their rows as it does those of one copy.
            method.pool_keys(true);
        }
        method.warnings.extend(method.mapping.new.arbitrary_columns().map(|names| {
            format!("for a key that several copies have, merges keep any one value of {}", names.join(", "))
        }));
        method.warnings.push(NO_WAY_BACK.to_owned());
        method.variant = Variant::Union;
        method.copies = self;
    }
}

/// Whether the order of the inserts decides what merges keep. No order is known between the rows of two servers.
fn needs_an_order(method: &Method) -> bool {
    let table = &method.mapping.new;
    table.family == Family::Collapsing || (table.family == Family::Replacing && table.version().is_none())
}
