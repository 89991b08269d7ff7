//! The tables whose rows a rebuild copies: the old table, and in a backfill the source table of each view (Y-2, Y-12).
//!
//! The Keeper record keeps the progress of all of them in one map, by partition id. For a view's source, the id has the view's number
//! as a prefix, as in `0/202601`. A rebalance that copies in two passes uses `m/202601` for the first one (Y-14).

use crate::observation::parts::{Ends, Part, Parts};
use crate::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::table::query;
use crate::record::rebuild::{Flow, Origin, Route, StoredViews};
use crate::sql::engine::EngineName;
use crate::types::canonical::{Canonical, Digest};
use crate::types::identity::Names;
use std::collections::BTreeSet;

/// The prefix of the partition ids under which the Keeper record tracks a rebalance's first pass,
/// [`Pass::Moving`](crate::rebuild::method::Pass::Moving).
pub const MOVING: &str = "m/";

/// One table that the copy reads on one server.
#[derive(Debug)]
pub(crate) struct Source<'a> {
    pub(crate) table: &'a Table,
    /// The prefix that this table's partition ids have in the Keeper record, such as `0/`.
    prefix: String,
    /// A backfill copies only these partitions of the target.
    only: Option<&'a BTreeSet<String>>,
}

impl<'a> Source<'a> {
    pub(crate) fn all<K>(flow: &'a Flow<StoredViews, K>, server: &'a Server, target: &'a Table) -> Vec<Self> {
        let (only, routes) = match &flow.origin {
            Origin::Views(views) => (Some(&views.kept), views.routes.as_slice()),
            Origin::Target | Origin::Copies => (None, &[][..]),
        };
        let own = Self { table: target, prefix: String::new(), only };
        let of_view = |(at, route): (usize, &Route)| {
            Some(Self { table: server.named(&route.source)?, prefix: prefix(at), only: None })
        };
        let collapses = target.engine.without_replicated() == "CollapsingMergeTree";
        let moving = (collapses && flow.destination.crosses_shards())
            .then(|| Self { prefix: MOVING.to_owned(), ..own });
        [own].into_iter().chain(moving).chain(routes.iter().enumerate().filter_map(of_view)).collect()
    }

    /// Adds this source's prefix to each partition id in `blocks`.
    pub(crate) fn keyed(&self, blocks: &Ends) -> Ends {
        blocks.iter().map(|(id, block)| (format!("{}{id}", self.prefix), *block)).collect()
    }

    /// Gives all parts to copy from these sources as one list, with each source's prefix on its partition ids.
    pub(crate) fn parts(sources: &[Self]) -> Parts {
        let mut all = Parts::default();
        for source @ Self { table, prefix, only } in sources {
            let is_copied = |id: &String| only.is_none_or(|kept| kept.contains(id));
            let keyed = |part: &Part| part.prefixed(prefix);
            all.list.extend(table.parts.list.iter().filter(|it| is_copied(&it.partition)).map(keyed));
            all.ends.extend(source.keyed(&table.parts.ends).into_iter().filter(|(id, _)| is_copied(id)));
            all.mutations.extend(source.keyed(&table.parts.mutations));
            all.patches.extend(source.keyed(&table.parts.patches));
            all.mutating |= table.parts.mutating;
            all.has_patches |= table.may_have_patches();
        }
        all.list.sort_by(|one, other| one.partition.cmp(&other.partition));
        all
    }
}

pub(crate) fn prefix(view: usize) -> String {
    format!("{view}/")
}

pub(crate) fn moving(id: &str) -> String {
    format!("{MOVING}{id}")
}

/// Gives the prefix of a partition id in the Keeper record, such as `0/` for `0/202601`. It is empty for a partition of the old table
/// itself.
pub(crate) fn prefix_of(key: &str) -> &str {
    &key[..key.find('/').map_or(0, |at| at + 1)]
}

/// Builds the request for a snapshot of the old and the new table, these views and their source tables.
pub(crate) fn request(names: &Names, routes: &[Route]) -> SnapshotRequest {
    SnapshotRequest {
        others: routes.iter().map(|it| it.view.clone()).collect(),
        sources: routes.iter().map(|it| it.source.clone()).collect(),
        ..SnapshotRequest::of(names)
    }
}

/// The digest of the views' queries, and of their sources' definitions and replica groups.
pub(crate) fn design(routes: &[Route], snapshot: &TableSnapshot) -> Digest {
    let of = |route: &Route, server: &Server| {
        let source = server.named(&route.source)?;
        let query = query::text_of(&server.named(&route.view)?.create_query)?;
        Some(format!("{} {} {query}", source.definition(), server.group_of(source)))
    };
    let each =
        routes.iter().flat_map(|route| BTreeSet::from_iter(snapshot.servers.iter().map(|it| of(route, it))));
    each.fold(Canonical::new("backfill/v1"), |all, it| all.text(&it.unwrap_or_default())).digest()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::parse::TableName;
    use crate::types::identity::ServerUuid;

    #[test]
    fn the_stored_digest_of_a_backfill_never_changes() {
        let name = |table: &str| TableName { database: "d".into(), table: table.into() };
        let source = Table {
            name: name("t"),
            engine_full: "ReplicatedMergeTree('/t', 'r1') ORDER BY id SETTINGS index_granularity = 8".into(),
            create_query: "CREATE TABLE d.t (`id` UInt64)".into(),
            keeper_path: Some("/t".into()),
            ..Table::default()
        };
        let view = Table {
            name: name("v"),
            create_query: "CREATE MATERIALIZED VIEW d.v TO d.u (`id` UInt64) AS SELECT id FROM d.t".into(),
            ..Table::default()
        };
        let server = Server {
            uuid: ServerUuid::parse("00000000-0000-0000-0000-000000000001").expect("a UUID"),
            label: String::new(),
            version: String::new(),
            now_ms: 0,
            tables: vec![source, view],
            running: [].into(),
        };
        let snapshot = TableSnapshot { servers: vec![server], failures: Vec::new() };
        let route = Route { view: name("v"), source: name("t"), through: None };
        assert_eq!(
            design(&[route], &snapshot).to_string(),
            "cb83f6fd97931c0ec6401ddbbbeadbe3b9c20dc61e68372bc332208a626b7fd4"
        );
    }
}
