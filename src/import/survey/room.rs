//! Checks that the new servers have the storage policies of the tables, and room for their rows.

use crate::import::endpoint::Objects;
use crate::import::table::Table;
use crate::import::{Import, Result};
use crate::presentation::text::size;
use publication_protocol::sql::lexer::has_name;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// The merges of the new parts need room too.
const ROOM_FACTOR: f64 = 1.2;

impl Import<'_> {
    pub(super) async fn lack_of_room(&self, present: &Objects) -> Result<Vec<String>> {
        #[derive(Deserialize)]
        struct Policy {
            name: String,
            free_bytes: f64,
        }
        let select = "SELECT policy_name AS name, sum(toFloat64(unreserved_space)) AS free_bytes \
             FROM (SELECT DISTINCT policy_name, arrayJoin(disks) AS disk FROM system.storage_policies) AS policies \
             JOIN (SELECT name AS disk, unreserved_space FROM system.disks) AS disks USING (disk) GROUP BY policy_name";
        let new = &self.shared.destination.endpoint;
        let servers = new
            .all
            .ask::<Policy>(select)
            .await
            .map_err(|error| error.within("cannot read the new servers' disks"))?;
        let (mut needed, mut refusals) = (BTreeMap::<(Option<u32>, &str), u64>::new(), BTreeSet::new());
        for table @ Table { source, copy, live, .. } in self.tables.iter().filter(|it| !it.is_live()) {
            let names_policy = ["storage_policy", "disk"].iter().any(|it| has_name(&source.engine_full, it));
            let policy = present
                .get(live)
                .or((names_policy && source.is_merge_tree()).then_some(source))
                .map_or("default", |it| &it.storage_policy);
            if live.is_empty() && servers.values().any(|all| all.iter().all(|it| it.name != policy)) {
                let name = &table.name;
                refusals.insert(format!(
                    "{name} has the storage policy or disk {policy}, which the new servers lack. Create the table there yourself, with one that they have"
                ));
            }
            for (own, source) in table.sources() {
                let shard = &self.shared.source.shards[own.shard];
                let copied = present.on(shard.new.server().id).iter().find(|it| it.name == *copy);
                // A table with one copy is on all shards.
                let number = (table.copies.len() > 1).then_some(shard.number);
                *needed.entry((number, policy)).or_default() +=
                    source.stored_bytes.saturating_sub(copied.map_or(0, |it| it.stored_bytes));
            }
        }
        for (server, Policy { name, free_bytes }) in
            servers.iter().flat_map(|(id, all)| all.iter().map(move |it| (*id, it)))
        {
            let bytes: u64 =
                [None, new.shard_of(server)].iter().filter_map(|shard| needed.get(&(*shard, name))).sum();
            let bytes = bytes as f64 * ROOM_FACTOR;
            if bytes > *free_bytes {
                refusals.insert(format!(
                    "the import needs {} on the disks of the storage policy {name}, but {} has {} free. Enlarge them, or leave tables out with --skip",
                    size(bytes as i64),
                    new.address_of(server),
                    size(*free_bytes as i64)
                ));
            }
        }
        Ok(refusals.into_iter().collect())
    }
}
