//! Warns of what a table's users do that could keep the rebuild from catching up (Y-3).

use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Rows, Tables};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::request::Request;
use crate::observation::parts::Parts;
use crate::rebuild::changes::bulk::TAIL_BYTES_MAX;
use crate::rebuild::changes::replay::Outcome;
use crate::rebuild::chunks::chunk::Size;
use crate::rebuild::chunks::unit::Unit;
use crate::rebuild::method::Method;
use crate::rebuild::method::lookup::may_read_all_keys;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use std::collections::BTreeSet;

/// A mutation of this age may well come again.
const LATELY_SECONDS: u64 = 86_400;
/// A scan reads the keys of about so many rows in a millisecond.
const KEYS_PER_MS: u64 = 10_000;

pub(super) async fn warnings(
    port: &(impl Tables + Rows),
    request: &Request,
    method: &Method,
    copiers: &[Pair<'_>],
) -> Result<BTreeSet<String>, Finding> {
    let mut warnings = BTreeSet::from_iter(method.dictionaries.iter().map(|TableName { database, table }| {
        format!(
            "any change of the dictionary {database}.{table}, also a new key, starts the copy again; if its source keeps changing, use a dictionary with LIFETIME(0) until the switch"
        )
    }));
    for Pair { server, tables } in copiers {
        warnings.extend(of_scans(request, method, &tables.old.parts).map(str::to_owned));
        for own in method.each_in_use() {
            let Some(table) = server.named(&own.mapping.old.name) else { continue };
            let name = &table.name.table;
            let mut outcomes = BTreeSet::new();
            if table.parts.last_mutation > 0 {
                let mut finished = port.finished_mutations(&server.uuid, &table.name).await?;
                finished.retain(|it| {
                    it.changes_rows() && server.now_seconds() < it.created_seconds + LATELY_SECONDS
                });
                outcomes.extend(finished.iter().map(|it| Outcome::of(method, table, it)));
            }
            if outcomes.contains(&Some(Outcome::Doubtful)) {
                let tried = Reader { port, method, server }.try_added_values().await;
                outcomes.extend(tried.is_err_and(|it| !it.is_transient()).then_some(None));
            }
            if outcomes.contains(&None) || table.parts.has_patches {
                warnings.insert(format!(
                    "{name} has had an UPDATE or a DELETE lately that the new table cannot repeat; each makes the rebuild copy rows again, so stop them until the switch"
                ));
            } else if outcomes.contains(&Some(Outcome::Doubtful)) {
                warnings.insert(format!(
                    "{name} has had a DELETE lately after which its partitions must be compared again; the switch needs a break in such DELETEs for as long as one comparison takes"
                ));
            }
            if !outcomes.is_empty() && own.reads_the_target() {
                warnings.insert(format!(
                    "no pause stops an UPDATE or a DELETE of {name}; after one that comes during the switch the rebuild ends as Failed, and you must repeat it on the new table"
                ));
            }
            let bytes = Size::of(table.parts.list.iter()).bytes;
            if own.unit == Unit::Part && bytes > request.threshold(8 * TAIL_BYTES_MAX) {
                let cost = if own.old_partition.is_some() { "that partition" } else { "all rows" };
                warnings.insert(format!(
                    "if new rows of {name} merge with a large part that is copied, the rebuild copies {cost} again; if the status keeps saying so, stop those inserts until the switch"
                ));
            }
        }
    }
    Ok(warnings)
}

/// Says if the scan of the last rows is skipped, or may be too slow for the pause (Y-11).
fn of_scans(request: &Request, method: &Method, target: &Parts) -> Option<&'static str> {
    if !method.can_skip_scans() {
        return None;
    }
    if request.skips_last_scans() {
        return Some(
            "with UncheckedKeys, the rows that arrive after the main copy merge by the new keys without a scan, as those after the switch do",
        );
    }
    let rows = if method.scans_each_partition_alone() && method.keeps_partitions() {
        target.partitions().values().map(|it| it.rows).max()?
    } else {
        target.rows()
    };
    // The rehearsal counts its time twice.
    let is_slow = 2 * rows > request.threshold(KEYS_PER_MS * request.max_pause_ms);
    (is_slow && method.scans.iter().any(|scan| may_read_all_keys(scan, method))).then_some(
        "new rows may need a scan of all keys, which is likely too slow for the pause; raise maxPauseSeconds (--max-pause), or add UncheckedKeys to spec.accept (--accept) to let the last rows merge by the new keys unscanned",
    )
}
