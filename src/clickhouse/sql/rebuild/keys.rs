//! Builds the SQL of the scans. Each groups rows by a key, and within that into *variants*, and looks for one group with a fault (Y-11).

use super::blocks::{
    FIRST_BLOCK, LAST_BLOCK, WITH_DELETED_ROWS, end_of_partition, partitions, place, within,
};
use super::hashes::{compared_hash, new_hash, of_columns, old_hash, row_values, wide_hash};
use super::pieces::{FOUND, list, lists};
use super::ranges::{Rows, in_range};
use super::shards::{and_real_shard, arrives_last, belongs_to, everywhere};
use super::source::{rows_of, unscanned_rows};
use crate::clickhouse::sql::{Sql, table};
use publication_protocol::observation::rebuild::Both;
use publication_protocol::rebuild::chunks::chunk::{ByShard, Chunk, Ranges};
use publication_protocol::rebuild::chunks::unit::Unit;
use publication_protocol::rebuild::comparison::division::Keys;
use publication_protocol::rebuild::comparison::identity::{Scan, Value};
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::input::Input;
use publication_protocol::rebuild::table::narrow_sum::NarrowSum;
use publication_protocol::sql::table::column::Column;

pub(super) fn scan(method: &Method, scan: &Scan, ranges: &Ranges, ends: &ByShard, keys: &Keys) -> String {
    let (faults, settings) = faults(method, scan, ranges, ends, keys, &copied_rows(method, ranges));
    format!("SELECT {FOUND} FROM {faults} LIMIT 1{settings}")
}

/// Looks for a hash of 64 bits that a copy has in common with an earlier one of its shard. That costs a fraction of the scan for shared
/// rows. Equal rows have equal hashes, so only a hit needs that scan. Other scans have no such query.
pub(in crate::clickhouse) fn equal_hashes(
    method: &Method,
    scan: &Scan,
    ends: &ByShard,
    keys: &Keys,
) -> Option<Sql> {
    let (Scan::Shared { key, columns, .. }, Input::Copies(copies)) = (scan, &method.input) else {
        return None;
    };
    let hash = narrow_hash(method, key, columns);
    let rows =
        Rows { method, keys, crosses_shards: true, undeleted: "", new_rows: String::new() }.below(ends);
    let (share, shards) = (in_share(keys, &hash)?, copies.shards());
    // How many earlier copies each one has in its shard.
    let ranks = Vec::from_iter(
        (0..shards.len()).map(|at| shards[..at].iter().filter(|shard| **shard == shards[at]).count()),
    );
    let hashes = |test: String| {
        format!("SELECT {hash} AS __our_hash FROM {rows} AND {share} AND {ranks:?}[_shard_num] {test}")
    };
    // No condition moves below a LIMIT, so the set stays on the server that runs the query.
    let each = (1..=*ranks.iter().max().filter(|rank| **rank > 0)?).map(|rank| {
        let (own, earlier) = (hashes(format!("= {rank}")), hashes(format!("< {rank}")));
        format!("(SELECT {FOUND} FROM ({own} LIMIT {}) WHERE __our_hash IN ({earlier}) LIMIT 1)", i64::MAX)
    });
    Some(Sql(Vec::from_iter(each).join(" UNION ALL ")))
}

fn narrow_hash(method: &Method, key: &[String], columns: &[Column]) -> String {
    format!("cityHash64({})", row_values(method, key, columns))
}

/// Selects the rows of a share by this hash. [`equal_hashes`] and the scan that confirms its hit must select the same ones.
fn in_share(keys: &Keys, hash: &str) -> Option<String> {
    match keys {
        Keys::Share { shares: 1, .. } => Some(in_range(keys.range())),
        Keys::Share { share, shares, .. } => {
            Some(format!("{} AND {hash} % {shares} = {share}", in_range(keys.range())))
        }
        Keys::OfNewRows | Keys::OfManyNewRows => None,
    }
}

/// A [`scan`] over all rows. It gives each key with the shards, or the values, that disagree (Y-14).
pub(in crate::clickhouse) fn listing(method: &Method, scan: &Scan) -> Option<String> {
    method.pools_rows().then(|| {
        let (faults, settings) = faults(method, scan, &Ranges::new(), &ByShard::new(), &Keys::all(), "1");
        format!(
            "SELECT any(__our_key) AS split_key, groupArray(__our_by) AS split_between FROM {faults}{settings}"
        )
    })
}

pub(super) fn wrapping(method: &Method, ranges: &Ranges) -> String {
    let (candidate, key) = (table(&method.mapping.new.name), list(method.criteria.identity.new.iter()));
    let new_rows = format!("{candidate} WHERE {}", within(ranges));
    let rows = Rows { method, keys: &Keys::OfNewRows, crosses_shards: false, undeleted: "", new_rows };
    let sums = method.feed().into_iter().flat_map(|it| &it.narrow_sums);
    format!(
        "SELECT {FOUND} FROM {candidate} WHERE {} AND {} GROUP BY {key} HAVING {} LIMIT 1",
        partitions(ranges),
        rows.has_key(&key, &key),
        Vec::from_iter(sums.map(|it| wraps(it, &it.argument))).join(" OR "),
    )
}

/// Gives what follows FROM for the groups with a fault, and the clause that must end the query.
/// `copied` selects the candidate's rows.
pub(super) fn faults(
    method: &Method,
    scan: &Scan,
    ranges: &Ranges,
    ends: &ByShard,
    keys: &Keys,
    copied: &str,
) -> (String, &'static str) {
    let reads_offsets = method.unit != Unit::Partition
        && matches!(
            scan,
            Scan::Tied { .. } | Scan::Unchained { .. } | Scan::Uncancelled { .. } | Scan::Reordered { .. }
        );
    let place = if reads_offsets { place() } else { "0".to_owned() };
    let (undeleted, settings) = if reads_offsets && method.skips_deleted_rows {
        (" AND _row_exists", WITH_DELETED_ROWS)
    } else {
        ("", "")
    };
    let crosses_shards = method.pools_rows();
    let rows = Rows {
        method,
        keys,
        crosses_shards,
        undeleted,
        new_rows: unscanned_rows(method, ranges) + undeleted,
    };
    let nothing = Value { old: "0".to_owned(), new: "0".to_owned() };
    let query = match scan {
        Scan::Unordered { key, version } => {
            let value = Value {
                old: format!("({}, 0, {})", version.old, old_hash(method)),
                new: format!("({}, 0, {})", version.new, new_hash(method)),
            };
            faulty(
                &rows.with_candidate(copied, key, &[], &value),
                &is_tied("__our_value"),
                "max(__our_variant)",
            )
        }
        Scan::Shared { key, columns, indexed } => {
            let (row, indexed_key) = (wide_hash(method, key, columns), list(indexed.iter()));
            let uses_the_index = *keys == Keys::OfNewRows && !indexed.is_empty();
            let by_index =
                if uses_the_index { rows.has_key(&indexed_key, &indexed_key) } else { "1".to_owned() };
            format!(
                "(SELECT tuple({indexed_key}) AS __our_key, tuple({row}{}) AS __our_row, _shard_num AS __our_by FROM {} AND {by_index} AND {}) \
                 GROUP BY __our_row HAVING min(__our_by) != max(__our_by)",
                and_real_shard(method),
                rows.below(ends),
                in_share(keys, &narrow_hash(method, key, columns))
                    .unwrap_or_else(|| rows.has_key(&row, &row)),
            )
        }
        Scan::Hidden { tombstone } => format!("{} AND {tombstone} != 0", rows.new_rows),
        // Each row of a MergeTree is a variant of its own, and a server groups hashes much faster than tuples.
        Scan::Joined { identity } if !method.mapping.old.merges_rows() && !method.has_nullable_key() => {
            format!(
                "(SELECT count() AS __our_variant FROM ({}) GROUP BY sipHash128(__our_key)) WHERE __our_variant > 1",
                rows.of_target(ends, identity, "0")
            )
        }
        Scan::Joined { identity } => faulty(&rows.of_target(ends, identity, "0"), "count()", "count() > 1"),
        Scan::Tied { identity, version } => {
            let rank = arrives_last(method).map_or(version.clone(), |last| format!("({version}, {last})"));
            let value = format!("({rank}, {place}, {})", compared_hash(method, false));
            faulty(&rows.of_target(ends, identity, &value), "max(__our_value)", &is_tied("__our_variant"))
        }
        Scan::Overflows { identity, sums } => {
            let each = || (1_usize..).zip(sums);
            let values = Vec::from_iter(sums.iter().map(|it| it.argument.as_str())).join(", ");
            let of_a_variant =
                each().map(|(at, it)| format!("{}WithOverflow(__our_value.{at})", it.function));
            faulty(
                &rows.of_target(ends, identity, &format!("tuple({values})")),
                &format!("tuple({})", Vec::from_iter(of_a_variant).join(", ")),
                &Vec::from_iter(each().map(|(at, it)| wraps(it, &format!("__our_variant.{at}"))))
                    .join(" OR "),
            )
        }
        Scan::Unchained { identity, sign, values } => {
            let (state, stays) = (of_columns(values), belongs_to(method, "_shard_num"));
            // A shard's first row may cancel a state, and its last row may leave one. The hash 0 stands for none.
            let stays_cancels_leaves = "(any(__our_value.4), argMin(if(__our_value.2 < 0, __our_value.3, 0), __our_value.1), argMax(if(__our_value.2 > 0, __our_value.3, 0), __our_value.1))";
            let is_chained = "countIf(NOT __our_variant.1) = 1 AND sumIf(__our_variant.2, NOT __our_variant.1) = 0 \
                AND sumIf(__our_variant.3, NOT __our_variant.1) = sumIf(__our_variant.2, __our_variant.1)";
            faulty(
                &rows.of_target(ends, identity, &format!("({place}, {sign}, {state}, {stays})")),
                stays_cancels_leaves,
                &format!("count() > 1 AND NOT ({is_chained})"),
            )
        }
        Scan::Split { key, element } => faulty(
            &rows.with_candidate(copied, key, std::slice::from_ref(element), &nothing),
            "count()",
            "count() > 1",
        ),
        Scan::Uncancelled { key, elements, sign, keeps_twins } => {
            let value = Value {
                old: format!("({}, (1, {place}))", sign.old),
                new: format!("({}, (0, toUInt128(0)))", sign.new),
            };
            let last_state_and_balance = "(maxIf(__our_value.2, __our_value.1 > 0), sum(__our_value.1))";
            let several_stay = if *keeps_twins {
                "sum(abs(__our_variant.2)) > 1"
            } else {
                "countIf(__our_variant.2 != 0) > 1"
            };
            // A cancelling row that has the values of the next state would cancel that, instead of the earlier one.
            let an_earlier_stays = "max(__our_variant.2) > 0 AND max(__our_variant).2 <= 0";
            faulty(
                &rows.with_candidate(copied, key, elements, &value),
                last_state_and_balance,
                &format!("{several_stay} OR ({an_earlier_stays})"),
            )
        }
        Scan::Reordered { key, old_version, new_version } => {
            // The target's new rows come after all rows of the candidate.
            let value = Value {
                old: format!(
                    "({}, {}, (1, {place}), {})",
                    old_version.old,
                    new_version.old,
                    old_hash(method)
                ),
                new: format!(
                    "({}, {}, (0, {place}), {})",
                    old_version.new,
                    new_version.new,
                    new_hash(method)
                ),
            };
            let differs = "argMax(__our_value.4, (__our_value.1, __our_value.3)) != argMax(__our_value.4, (__our_value.2, __our_value.3))";
            faulty(&rows.with_candidate(copied, key, &[], &value), differs, "max(__our_variant)")
        }
    };
    (query, settings)
}

/// Whether a merge of these values would give another sum than a reader gets.
pub(super) fn wraps(NarrowSum { function, .. }: &NarrowSum, values: &str) -> String {
    format!("{function}({values}) != {function}WithOverflow({values})")
}

/// Over tuples of a version, a place and a hash: the highest and the lowest hash of the highest version differ.
fn is_tied(row: &str) -> String {
    format!("max(({row}.1, {row}.3)).2 != bitNot(max(({row}.1, bitNot({row}.3))).2)")
}

/// `variant` aggregates the values of one variant, and `fault` the results of one key.
pub(super) fn faulty(rows: &str, variant: &str, fault: &str) -> String {
    format!(
        "(SELECT __our_key, __our_by, {variant} AS __our_variant FROM ({rows}) GROUP BY __our_key, __our_by) GROUP BY __our_key HAVING {fault}"
    )
}

impl Rows<'_> {
    /// What follows FROM for the target's rows below these blocks. Without `ends`, a query across shards reads all its rows.
    fn below(&self, ends: &ByShard) -> String {
        let target = everywhere(self.method, &self.method.mapping.old.name);
        if !self.crosses_shards {
            let ranges =
                ends.values().flatten().filter(|(_, end)| **end > 0).map(|(id, end)| (id.clone(), 0..*end));
            rows_of(self.method, &Chunk { ranges: ranges.collect(), ..Chunk::default() })
        } else if ends.is_empty() {
            format!("{target} WHERE 1")
        } else {
            format!("{target} WHERE {FIRST_BLOCK} < {}", end_of_partition(ends, self.method.prefix()))
        }
    }

    /// Old identities stay apart only in the target.
    fn of_target(&self, ends: &ByShard, identity: &Both<Vec<String>>, value: &str) -> String {
        let all = self.below(ends);
        let identity = identity.clone().map(|key| list(key.iter()));
        select(
            &(identity.new.clone() + &and_real_shard(self.method)),
            &identity.old,
            value,
            &format!("{all}{} AND {}", self.undeleted, self.has_key(&identity.new, &identity.new)),
        )
    }

    /// A row that the target has replaced or cancelled may be left only in the candidate, among the rows that `copied` selects.
    pub(super) fn with_candidate(&self, copied: &str, key: &[Value], by: &[Value], value: &Value) -> String {
        let (key, by) = (lists(key), lists(by));
        let share = if self.keys.is_share() { self.has_key(&key.old, &key.old) } else { "1".to_owned() };
        let copied = format!(
            "{} WHERE {copied} AND {}{}",
            table(&self.method.mapping.new.name),
            self.has_key(&key.new, &key.old),
            self.undeleted
        );
        let old = select(&key.old, &by.old, &value.old, &format!("{} AND {share}", self.new_rows));
        format!("{old} UNION ALL {}", select(&key.new, &by.new, &value.new, &copied))
    }
}

/// Selects the candidate's rows that can share a key with the target's rows in these ranges.
pub(super) fn copied_rows(method: &Method, ranges: &Ranges) -> String {
    let is_divided = method.scans_each_partition_alone() && method.keeps_partitions();
    if is_divided { partitions(ranges) } else { "1".to_owned() }
}

pub(super) fn select(key: &str, by: &str, value: &str, rows: &str) -> String {
    format!("SELECT tuple({key}) AS __our_key, tuple({by}) AS __our_by, {value} AS __our_value FROM {rows}")
}

/// Gives each partition of this shard with the first block that has to wait.
pub(in crate::clickhouse) fn waiting(method: &Method, shard: u64, moved: &ByShard) -> Sql {
    let (target, key) = (&method.mapping.old.name, list(method.criteria.identity.old.iter()));
    let listed = partitions(&moved.values().flatten().map(|(id, end)| (id.clone(), 0..*end)).collect());
    let new_rows = format!(
        "{} WHERE {listed} AND {LAST_BLOCK} >= {} AND _shard_num != {shard} AND {}",
        everywhere(method, target),
        end_of_partition(moved, ""),
        belongs_to(method, shard),
    );
    let arriving = Rows { method, keys: &Keys::OfNewRows, crosses_shards: false, undeleted: "", new_rows };
    Sql(format!(
        "SELECT CAST(_partition_id, 'String') AS __our_partition, min({FIRST_BLOCK}) FROM {} WHERE {listed} AND {} GROUP BY __our_partition",
        table(target),
        arriving.has_key(&key, &key),
    ))
}
