//! Builds the SQL that searches each table for new rows by its own sorting key (Y-11).

use super::blocks::{FIRST_BLOCK, LAST_BLOCK, end_of_partition, partitions};
use super::keys::{copied_rows, faults, faulty, select, wraps};
use super::pieces::{FOUND, lists};
use super::ranges::Rows;
use super::source::unscanned_rows;
use crate::clickhouse::sql::table;
use publication_protocol::observation::parts::Ends;
use publication_protocol::rebuild::chunks::chunk::{ByShard, Ranges};
use publication_protocol::rebuild::comparison::division::Keys;
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::lookup::{Lookup, Search};
use publication_protocol::rebuild::table::narrow_sum::NarrowSum;

/// These say what a row shows about the copied rows of its old key. The highest of a key counts.
const UNCOPIED: u8 = 0;
const MERGED_WITH_COPIED: u8 = 1;
const COPIED: u8 = 2;

pub(super) fn lookup(method: &Method, lookup: &Lookup, ranges: &Ranges, watermarks: &Ends) -> String {
    let (keys, new_rows) = (&Keys::OfNewRows, unscanned_rows(method, ranges));
    let rows = Rows { method, keys, crosses_shards: false, undeleted: "", new_rows };
    let (identity, copied) = (lists(&lookup.identity), copied_rows(method, ranges));
    let in_target = |key: &str| {
        let own = if method.scans_each_partition_alone() { partitions(ranges) } else { "1".to_owned() };
        format!("{} WHERE {own} AND {}", table(&method.mapping.old.name), rows.has_key(key, key))
    };
    let (found, settings) = match &lookup.search {
        Search::InCandidate(scan) => faults(method, scan, ranges, &ByShard::new(), keys, &copied),
        Search::AmongUncancelled { key, scan } => {
            let uncancelled = format!("SELECT {} FROM {}", identity.old, in_target(&lists(key).old));
            let copied = format!("{copied} AND ({}) IN ({uncancelled})", identity.new);
            faults(method, scan, ranges, &ByShard::new(), keys, &copied)
        }
        Search::Overflow(sums) => {
            let values = sums.clone().map(|all: Vec<NarrowSum>| {
                format!("tuple({})", Vec::from_iter(all.into_iter().map(|it| it.argument)).join(", "))
            });
            let each = (1_usize..).zip(&sums.new).map(|(at, it)| wraps(it, &format!("__our_value.{at}")));
            let both = rows.with_candidate(&copied, &lookup.identity, &[], &values);
            (faulty(&both, &Vec::from_iter(each).join(" OR "), "max(__our_variant)"), "")
        }
        Search::OtherValue { key, element } => {
            let (key, end) = (lists(key), end_of_partition(&[(0, watermarks.clone())].into(), ""));
            // One read gives the new rows and the copied ones, so that no merge comes between them.
            let shows = format!(
                "multiIf({LAST_BLOCK} < {end}, {COPIED}, {FIRST_BLOCK} < {end}, {MERGED_WITH_COPIED}, {UNCOPIED})"
            );
            let in_candidate = format!(
                "{} WHERE {copied} AND {}",
                table(&method.mapping.new.name),
                rows.has_key(&identity.new, &identity.old)
            );
            let both = format!(
                "{} UNION ALL {}",
                select(&key.old, &element.old, &shows, &in_target(&key.old)),
                select(&key.new, &element.new, &COPIED.to_string(), &in_candidate),
            );
            (
                faulty(
                    &both,
                    "max(__our_value)",
                    &format!("count() > 1 OR max(__our_variant) = {MERGED_WITH_COPIED}"),
                ),
                "",
            )
        }
    };
    format!("SELECT {FOUND} FROM {found} LIMIT 1{settings}")
}
