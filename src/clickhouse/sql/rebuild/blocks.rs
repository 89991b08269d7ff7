//! Selects rows by their block numbers. Conditions on a part's name let the server skip the other parts (Y-2).

use crate::clickhouse::sql::{literal, literals, table};
use publication_protocol::observation::parts::Ends;
use publication_protocol::rebuild::chunks::chunk::{ByShard, Ranges};
use publication_protocol::rebuild::table::side::{Family, Side};
use publication_protocol::sql::parse::TableName;
use std::ops::Range;

// Unlike `splitByChar`, `extract` keeps `_part` LowCardinality, so it does not run for each row.
pub(super) const FIRST_BLOCK: &str = "toUInt64(extract(_part, '_([0-9]+)'))";
pub(super) const LAST_BLOCK: &str = "toUInt64(extract(_part, '_[0-9]+_([0-9]+)'))";
/// A query that ends in this must test `_row_exists` in every table that it reads.
pub(super) const WITH_DELETED_ROWS: &str = " SETTINGS apply_deleted_mask = 0";

/// A query that tests `_part_offset` only in PREWHERE needs this in WHERE. Otherwise 25.8 fails to apply a lightweight UPDATE to its rows.
pub(super) const KEEPS_OFFSETS: &str = "NOT ignore(_part_offset)";

/// Orders the rows of a partition as they were inserted. It has 112 bits, because a server aggregates a number much faster than a tuple.
pub(super) fn place() -> String {
    format!("(bitShiftLeft(toUInt128({FIRST_BLOCK}), 48) + _part_offset)")
}

/// The query that people run for the rows from these blocks on (Y-8).
pub(crate) fn late_rows(old: &TableName, first_blocks: &Ends) -> String {
    let each = first_blocks
        .iter()
        .map(|(id, block)| format!("(_partition_id = {} AND __our_block >= {block})", literal(id)));
    format!(
        "WITH greatest({FIRST_BLOCK}, least(_block_number, {LAST_BLOCK})) AS __our_block SELECT * FROM {} WHERE {}",
        table(old),
        Vec::from_iter(each).join(" OR ")
    )
}

pub(super) fn has_offsets(Range { start, end }: &Range<u64>) -> String {
    format!("_part_offset >= {start} AND _part_offset < {end}")
}

/// FINAL passes a partition of one merged part through as it is, so a query needs this condition too.
pub(super) fn is_visible_with_final(table: &Side) -> String {
    let alive = table.tombstone().map(|column| format!("{column} = 0"));
    let uncancelled =
        table.sign().filter(|_| table.family == Family::Collapsing).map(|sign| format!("{sign} = 1"));
    alive.or(uncancelled).unwrap_or_else(|| "1".to_owned())
}

/// A part that was attached from another table has that table's block numbers, so they count only in a part that reaches beyond a range.
/// There, a number outside of the part stands for its first block.
pub(super) fn within(ranges: &Ranges) -> String {
    let Range { start, end } = bounds(ranges);
    let below = format!(
        "{} AND {FIRST_BLOCK} < {end} AND ({LAST_BLOCK} < {end} OR _block_number NOT BETWEEN {end} AND {LAST_BLOCK})",
        partitions(ranges)
    );
    if ranges.values().all(|it| it.start == 0) {
        return below;
    }
    format!(
        "{below} AND {LAST_BLOCK} >= {start} AND ({FIRST_BLOCK} >= {start} OR _block_number BETWEEN {start} AND {LAST_BLOCK})"
    )
}

pub(super) fn partitions(ranges: &Ranges) -> String {
    format!("_partition_id IN ({})", literals(ranges.keys().map(String::as_str).chain([""])))
}

/// The range of a row's partition.
pub(super) fn bounds(ranges: &Ranges) -> Range<String> {
    let bound = |of: fn(&Range<u64>) -> u64| {
        let blocks = Vec::from_iter(ranges.values().map(|it| of(it).to_string()));
        if blocks.iter().all(|it| *it == blocks[0]) {
            return blocks.first().map_or("0", |it| it).to_owned();
        }
        let ids = literals(ranges.keys().map(String::as_str));
        format!("transform(_partition_id, [{ids}], [{}], toUInt64(0))", blocks.join(", "))
    };
    bound(|it| it.start)..bound(|it| it.end)
}

/// The block at which a row's partition ends, or 0 for one that is not listed with this prefix.
pub(super) fn end_of_partition(by_shard: &ByShard, prefix: &str) -> String {
    by_shard.iter().fold("0".to_owned(), |others, (shard, ends)| {
        let known = ends.iter().filter_map(|(id, end)| Some((id.strip_prefix(prefix)?.to_owned(), 0..*end)));
        let own = bounds(&known.chain([(String::new(), 0..0)]).collect()).end;
        if *shard == 0 { own } else { format!("if(_shard_num = {shard}, {own}, {others})") }
    })
}
