//! Y-2: selects rows by their block numbers. Conditions on a part's name let the server skip the other parts.

use super::expiry::has_expired;
use super::filter::{is_copied, prewhere};
use super::keys::list;
use super::shards::taken_rows;
use crate::clickhouse::sql::{literal, literals, table};
use publication_protocol::observation::parts::Ends;
use publication_protocol::rebuild::chunks::chunk::{Chunk, Ranges, Slice};
use publication_protocol::rebuild::chunks::unit::Unit;
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::feed::Feed;
use publication_protocol::rebuild::method::input::Input;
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

/// Y-8: the query that people run for the rows from these blocks on.
pub(crate) fn late_rows(old: &TableName, first_blocks: &Ends) -> String {
    let each = first_blocks
        .iter()
        .map(|(id, block)| format!("(_partition_id = {} AND __block >= {block})", literal(id)));
    format!(
        "WITH greatest({FIRST_BLOCK}, least(_block_number, {LAST_BLOCK})) AS __block SELECT * FROM {} WHERE {}",
        table(old),
        Vec::from_iter(each).join(" OR ")
    )
}

/// Like [`rows_of`], also for a slice or an order by offsets. It ends the query, after `clauses`.
pub(super) fn chunk_of(method: &Method, chunk: &Chunk, clauses: &str) -> String {
    match &method.input {
        // The view gets only the row that a merge would keep, so the order of its results does not matter.
        Input::View(feed) if method.mirrors() => {
            let version = String::from_iter(method.mapping.old.version().map(|it| format!("{it} DESC, ")));
            let key = list(method.criteria.identity.old.iter());
            let newest = format!(" ORDER BY {version}{FIRST_BLOCK} DESC, _part_offset DESC LIMIT 1 BY {key}");
            through(feed, &stored_chunk(method, chunk, &newest)) + clauses
        }
        Input::View(feed) => through(feed, &stored_chunk(method, chunk, "")) + clauses,
        Input::Target | Input::Copies(_) | Input::Kept(_) => stored_chunk(method, chunk, clauses),
    }
}

/// The same for the rows of the source itself, before they pass a view.
pub(super) fn stored_chunk(method: &Method, chunk: &Chunk, clauses: &str) -> String {
    let reads_offsets = chunk.slice.is_some() || method.is_ordered();
    if !(reads_offsets && method.skips_deleted_rows) {
        return stored_rows(method, chunk, None) + &taken_rows(method, chunk, "") + clauses;
    }
    // PREWHERE, so that no conversion fails on a deleted row.
    let rows = stored_rows(method, chunk, Some("_row_exists".to_owned()));
    rows + &taken_rows(method, chunk, " AND _row_exists") + clauses + WITH_DELETED_ROWS
}

/// What follows FROM for these rows of the target, or for what a view makes of them. It ends in a condition.
pub(super) fn rows_of(method: &Method, chunk: &Chunk) -> String {
    let rows = stored_rows(method, chunk, None);
    method.feed().map(|feed| through(feed, &rows)).unwrap_or(rows)
}

/// Y-11: the same for the new rows of a scan. Those of a rebalance or a union may begin within a part, so it takes the keys of that whole part.
pub(super) fn unscanned_rows(method: &Method, ranges: &Ranges) -> String {
    if method.pools_rows() && method.unit == Unit::Part {
        return format!(
            "{} WHERE {}",
            table(&method.mapping.old.name),
            overlapping(&unprefixed(method, ranges))
        );
    }
    rows_of(method, &Chunk { ranges: ranges.clone(), ..Chunk::default() })
}

/// An insert passes a view without any index. No condition moves below a LIMIT, so the view's own do not meet one here either.
pub(super) fn through(feed: &Feed, rows: &str) -> String {
    let columns = [vec!["*".to_owned()], feed.computed.clone()].concat().join(", ");
    let input = format!("SELECT * FROM (SELECT {columns} FROM {rows}) LIMIT {}", i64::MAX);
    format!("({}) WHERE {}", feed.query.over(&input), feed.is_recomputed)
}

/// The condition `first` is tested before the filter.
fn stored_rows(method: &Method, chunk: &Chunk, first: Option<String>) -> String {
    let rules = &method.criteria.own_expiry.new;
    let lasts = chunk
        .expired_seconds
        .filter(|_| !rules.is_empty())
        .map(|at| format!(" AND NOT {}", has_expired(rules, at)));
    format!(
        "{}{}{} WHERE {}{}",
        table(&method.mapping.old.name),
        if method.unit == Unit::Partition { " FINAL" } else { "" },
        prewhere([first, is_copied(method)]),
        blocks_of(method, chunk),
        lasts.unwrap_or_default(),
    )
}

/// Counts the stored rows of each part that has blocks of the chunk, with the columns of a checksum.
pub(super) fn counts_of_parts(method: &Method, chunk: &Chunk) -> String {
    let offsets = chunk.slice.as_ref().map(|it| format!(" AND {}", has_offsets(&it.offsets)));
    format!(
        "SELECT CAST(_part, 'String') AS __partition, __rows, toUInt64(0) AS __hash FROM \
         (SELECT _part, count() AS __rows FROM {} WHERE {}{} GROUP BY _part{WITH_DELETED_ROWS})",
        table(&method.mapping.old.name),
        overlapping(&unprefixed(method, &chunk.ranges)),
        offsets.unwrap_or_default(),
    )
}

pub(super) fn has_offsets(Range { start, end }: &Range<u64>) -> String {
    format!("_part_offset >= {start} AND _part_offset < {end}")
}

/// The method's own ranges, by the ids that their partitions have on the server.
fn unprefixed(method: &Method, ranges: &Ranges) -> Ranges {
    ranges
        .iter()
        .filter_map(|(id, range)| Some((id.strip_prefix(method.prefix())?.to_owned(), range.clone())))
        .collect()
}

/// Selects all rows of the parts that have any of these blocks.
fn overlapping(ranges: &Ranges) -> String {
    let Range { start, end } = bounds(ranges);
    format!("{} AND {LAST_BLOCK} >= {start} AND {FIRST_BLOCK} < {end}", partitions(ranges))
}

fn blocks_of(method: &Method, Chunk { ranges, slice, .. }: &Chunk) -> String {
    let ranges = &unprefixed(method, ranges);
    let Range { start, end } = bounds(ranges);
    let blocks = match method.unit {
        Unit::Block if method.mirrors() => overlapping(ranges),
        Unit::Block => within(ranges),
        Unit::Part => format!("{} AND {FIRST_BLOCK} >= {start} AND {LAST_BLOCK} < {end}", partitions(ranges)),
        Unit::Partition => {
            return format!("{} AND {}", partitions(ranges), is_visible_with_final(&method.mapping.old));
        }
    };
    let Some((Slice { part, offsets }, (id, range))) = slice.as_ref().zip(ranges.first_key_value()) else {
        return blocks;
    };
    // The server tests each condition again for every row, and those on blocks cost more than the query of a usual view.
    let is_whole = range.start <= part.min_block && part.max_block < range.end;
    format!(
        "startsWith(_part, {}) AND {}{}",
        literal(&format!("{id}_{}_{}_", part.min_block, part.max_block)),
        has_offsets(offsets),
        if is_whole { String::new() } else { format!(" AND {blocks}") },
    )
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
