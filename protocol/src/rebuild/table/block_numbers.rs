//! What a rebuild does where it cannot turn on `enable_block_number_column`, which newer servers allow only in a CREATE (Y-2).

use crate::admission::preflight::versions::line;
use crate::observation::rebuild::{Server, TableSnapshot};
use crate::sql::parse::TableName;
use std::collections::BTreeSet;

const FIXED_FROM: (u32, u32) = (26, 11);

/// Whether an ALTER can set and reset `enable_block_number_column` on this server.
pub(crate) fn can_be_altered(server: &Server) -> bool {
    line(&server.version) < Some(FIXED_FROM)
}

/// The tables whose merges will lose the block numbers of their rows during the rebuild. The copy must track their whole parts.
pub(crate) fn unnumbered(snapshot: &TableSnapshot) -> BTreeSet<&TableName> {
    if snapshot.servers.iter().all(can_be_altered) {
        return BTreeSet::new();
    }
    let tables = snapshot.servers.iter().flat_map(|server| &server.tables);
    tables.filter(|table| !table.is_numbered()).map(|table| &table.name).collect()
}
