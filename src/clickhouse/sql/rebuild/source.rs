//! Selects the rows that the copy reads for a chunk: those of the target, or what a view makes of its source's (Y-2, Y-12).

use super::blocks::{
    FIRST_BLOCK, LAST_BLOCK, WITH_DELETED_ROWS, bounds, end_of_partition, has_offsets, is_visible_with_final,
    partitions, within,
};
use super::expiry::has_expired;
use super::filter::{is_copied, prewhere};
use super::hashes::key_values;
use super::pieces::list;
use super::ranges::Rows;
use super::shards::{belongs_to, everywhere};
use crate::clickhouse::sql::{literal, literals, table};
use publication_protocol::observation::parts::Part;
use publication_protocol::rebuild::chunks::chunk::{ByShard, Chunk, Ranges, Slice};
use publication_protocol::rebuild::chunks::unit::Unit;
use publication_protocol::rebuild::comparison::division::Keys;
use publication_protocol::rebuild::method::feed::Feed;
use publication_protocol::rebuild::method::input::Input;
use publication_protocol::rebuild::method::{Method, Pass};
use std::ops::Range;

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

/// The same for the new rows of a scan. Those of a rebalance or a union may begin within a part, so it takes the keys of that whole part
/// (Y-11).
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
        "SELECT 'part' AS __our_kind, CAST(_part, 'String') AS __our_part, toUInt64(0) AS __our_hour, __our_rows, toUInt64(0) AS __our_hash FROM \
         (SELECT _part, count() AS __our_rows FROM {} WHERE {}{} GROUP BY _part{WITH_DELETED_ROWS})",
        table(&method.mapping.old.name),
        overlapping(&unprefixed(method, &chunk.ranges)),
        offsets.unwrap_or_default(),
    )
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

fn blocks_of(method: &Method, Chunk { ranges, slice, large_parts, is_by_name, .. }: &Chunk) -> String {
    if *is_by_name {
        return format!("_part IN ({})", literals(large_parts.iter().map(|part| part.name.as_str())));
    }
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
    // The server tests each condition again for every row, and those on blocks cost more than the query of a usual view.
    if let Some((Slice { part, offsets }, (id, range))) = slice.as_ref().zip(ranges.first_key_value()) {
        let blocks = if is_within(part, range) { String::new() } else { format!(" AND {blocks}") };
        return format!(
            "startsWith(_part, {}) AND {}{blocks}",
            literal(&name_start(id, part)),
            has_offsets(offsets)
        );
    }
    let is_whole = |part: &&Part| {
        ranges
            .iter()
            .any(|(id, range)| is_within(part, range) && part.name.starts_with(&name_start(id, part)))
    };
    let names = literals(large_parts.iter().filter(is_whole).map(|it| it.name.as_str()));
    if names.is_empty() {
        return blocks;
    }
    // The first half reads no column, so the server still skips the other parts.
    format!("(_part IN ({names}) OR {}) AND (_part IN ({names}) OR {blocks})", overlapping(ranges))
}

fn is_within(part: &Part, range: &Range<u64>) -> bool {
    range.start <= part.min_block && part.max_block < range.end
}

/// A mutation changes only the rest of a part's name.
fn name_start(id: &str, part: &Part) -> String {
    format!("{id}_{}_{}_", part.min_block, part.max_block)
}

/// Continues the condition of a chunk, for the rows that a rebalance takes from it.
fn taken_rows(method: &Method, chunk: &Chunk, undeleted: &'static str) -> String {
    match &chunk.rivals {
        Some(rivals) => without_beaten_rows(method, chunk, rivals, undeleted),
        None if method.pass == Pass::All || chunk.ranges.is_empty() => String::new(),
        None if method.pass == Pass::Moving => format!(" AND NOT {}", belongs_to(method, chunk.shard)),
        None => format!(" AND {}", belongs_to(method, chunk.shard)),
    }
}

/// A row that loses to a rival is left out, because it would win if it arrived after that.
fn without_beaten_rows(method: &Method, chunk: &Chunk, rivals: &ByShard, undeleted: &'static str) -> String {
    let (identity, stays) = (&method.criteria.identity.old, belongs_to(method, chunk.shard));
    let version = method.mapping.on_old(method.mapping.new.version().map_or("0", |it| it));
    let row = format!("sipHash128({}, {version})", key_values(method, identity));
    let new_rows = format!("{}{undeleted} AND NOT {stays}", rows_of(method, chunk));
    let (moving, key) = (
        Rows { method, keys: &Keys::OfNewRows, crosses_shards: true, undeleted, new_rows },
        list(identity.iter()),
    );
    format!(
        " AND ({stays} OR {row} NOT IN (SELECT {row} FROM {} WHERE {} AND {FIRST_BLOCK} < {}{undeleted} AND {} AND {}))",
        everywhere(method, &method.mapping.old.name),
        partitions(&chunk.ranges),
        end_of_partition(rivals, ""),
        belongs_to(method, "_shard_num"),
        moving.has_key(&key, &key),
    )
}
