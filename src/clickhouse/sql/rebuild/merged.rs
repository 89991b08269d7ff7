//! Builds the SQL that merges some partitions of both tables, and compares the results (Y-15).
//!
//! Each table gives one row for each identity, with a hash of its values. The hashes of the target are added, and those of the
//! candidate subtracted.

use super::blocks::{FIRST_BLOCK, LAST_BLOCK, WITH_DELETED_ROWS, is_visible_with_final, place};
use super::expiry::has_expired;
use super::filter::{is_compared, prewhere};
use super::hashes::{bits, compared_hash, key_values};
use super::ranges::{in_partitions, in_range};
use super::shards::{and_real_shard, arrives_last, belongs_to, everywhere, watermark};
use super::sums::{OldPartition, finalized, readings, stored_rows};
use crate::clickhouse::sql::{Sql, hashable, identifier, literal};
use publication_protocol::driver::rebuild::port::Merging;
use publication_protocol::observation::parts::Ends;
use publication_protocol::rebuild::chunks::unit::Unit;
use publication_protocol::rebuild::comparison::criteria::{Aggregate, Content};
use publication_protocol::rebuild::comparison::division::{KeyRange, Keys};
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::method::input::Input;
use publication_protocol::rebuild::table::side::{Family, Side};
use publication_protocol::sql::values::canonical;

/// These stand in place of a hash. A merge may remove the first kind of row at any time, and a TTL the second.
const REMOVABLE: u64 = 0;
const EXPIRING: u64 = 1;
/// Floats have no exact hash. They are added up in about so many groups of keys, and compared with a tolerance.
const FLOAT_GROUPS: usize = 1 << 18;

/// One table in one query.
struct Rows<'a> {
    method: &'a Method,
    query: &'a Merging,
    of_candidate: bool,
}

/// The answer to `Comparison::Merged`.
pub(in crate::clickhouse) fn compare(method: &Method, query: &Merging) -> Sql {
    let [old, new] = [false, true].map(|of_candidate| Rows { method, query, of_candidate });
    let OldPartition { names, id, .. } = OldPartition::of(method, false);
    let mut differs = "sumIf(__our_sign * toInt64(__our_value), __our_counts) != 0".to_owned();
    let mut keys = names.clone();
    for (at, Aggregate { error, .. }) in floats(method).enumerate() {
        // The tolerance has a floor, because amounts that cancel out leave different remainders.
        differs += &format!(
            " OR abs(sumIf(__our_sign * __our_float{at}, __our_counts)) > (2 + sumIf(abs(__our_float{at}), __our_counts)) * {error} / 2e6"
        );
        let partitions = query.copied.values().map(Ends::len).max().unwrap_or(0);
        keys = format!("{names}, reinterpretAsUInt64(__our_key) % {}", FLOAT_GROUPS / partitions.max(1));
    }
    if query.keys.is_some() && !method.criteria.expiry.new.is_empty() {
        // One table may still have an expiring row of a key, which the other has merged into a row that lasts.
        keys = format!("{names}, __our_key");
        differs = format!("min(__our_counts) AND ({differs})");
    }
    if counts_joined_rows(method, query) {
        differs = format!("({differs}) OR max(__our_sign * __our_joined) > 1");
    }
    let compared = format!(
        "(SELECT {names}, countIf(__our_sign = 1 AND __our_counts) AS __our_equal, countIf(__our_sign = 1 AND NOT __our_counts) AS __our_skipped, \
         countIf(__our_sign = 1 AND __our_value = {EXPIRING}) AS __our_ending, \
         {differs} AS __our_differs FROM (SELECT *, __our_value != {EXPIRING} AND {} AS __our_counts FROM (SELECT * FROM ({}) UNION ALL SELECT * FROM ({}))) \
         GROUP BY {keys}) GROUP BY {names}",
        old.has_no_later_row(),
        old.merged(),
        new.merged(),
    );
    let fields = [
        ("partition", id.as_str()),
        ("rows", "sum(__our_equal)"),
        ("left_out", "sum(__our_skipped)"),
        ("expiring", "sum(__our_ending)"),
        ("hash", "max(__our_differs)"),
    ];
    Sql([readings(&fields, &compared), old.stored(), new.stored()].join(" UNION ALL "))
}

/// FINAL joins the rows of one key in the candidate alone, which shows them. GROUP BY joins them in the target too.
fn counts_joined_rows(method: &Method, query: &Merging) -> bool {
    query.keys.is_some() && method.compares_joined_keys()
}

fn floats(method: &Method) -> impl Iterator<Item = &Aggregate> {
    let all = if let Content::Aggregates(all) = &method.criteria.content { all.as_slice() } else { &[] };
    all.iter().filter(|it| it.error > 0)
}

impl Rows<'_> {
    fn side(&self) -> &Side {
        if self.of_candidate { &self.method.mapping.new } else { &self.method.mapping.old }
    }

    /// An expression over the candidate's columns, for a row of this table.
    fn own(&self, expression: &str) -> String {
        if self.of_candidate { expression.to_owned() } else { self.method.mapping.on_old(expression) }
    }

    fn table(&self) -> String {
        everywhere(self.method, &self.side().name)
    }

    fn range(&self) -> Option<&KeyRange> {
        self.query.keys.as_ref()?.range()
    }

    fn in_the_scope(&self) -> String {
        format!("{} AND {}", self.in_the_partitions(), in_range(self.range()))
    }

    /// A union reads the candidate on one replica of each shard.
    fn in_the_partitions(&self) -> String {
        let partitions = in_partitions(self.query.partitions.as_ref());
        match self.method.input {
            Input::Copies(_) if self.of_candidate => {
                format!("{partitions} AND has({:?}, _shard_num)", self.query.owners)
            }
            Input::Target | Input::Copies(_) | Input::Kept(_) | Input::View(_) => partitions,
        }
    }

    fn shard(&self) -> &str {
        if self.method.pools_rows() { "_shard_num" } else { "0" }
    }

    fn stored(&self) -> String {
        let counted =
            if self.range().is_some() || self.method.filter.is_some() { " AND _part_offset = 0" } else { "" };
        let rows = format!("{} WHERE {}{counted}", self.table(), self.in_the_partitions());
        stored_rows(&literal(&self.side().name.table), self.shard(), &rows)
    }

    /// The parts above the watermark are not read. But a merge may have put rows that are not copied yet into an older part, and
    /// only their keys are left out. A wrong block number does no harm here, because the next chunk copies that row.
    fn has_no_later_row(&self) -> String {
        if self.method.unit != Unit::Block {
            return "1".to_owned();
        }
        let end = watermark(self.method, &self.query.copied);
        format!(
            "__our_key NOT IN (SELECT {} FROM {}{} WHERE {} AND {FIRST_BLOCK} < {end} AND {LAST_BLOCK} >= {end} \
             AND _block_number BETWEEN {end} AND {LAST_BLOCK})",
            self.key(),
            self.table(),
            prewhere([is_compared(self.method)]),
            self.in_the_scope(),
        )
    }

    fn row_hash(&self) -> String {
        compared_hash(self.method, self.of_candidate)
    }

    /// A hash of the row's identity. A row of the candidate that is on the wrong shard gets another.
    fn key(&self) -> String {
        if !self.method.mapping.new.merges_rows() {
            return self.row_hash();
        }
        let identity = &self.method.criteria.identity;
        let values = key_values(self.method, if self.of_candidate { &identity.new } else { &identity.old });
        let is_misplaced = self.method.destination.crosses_shards().then(|| {
            if self.of_candidate {
                format!(", toUInt8(NOT {})", belongs_to(self.method, "_shard_num"))
            } else {
                ", 0".to_owned()
            }
        });
        // Among billions of keys, some have the same 64 bits. That matters only where rows are grouped by them.
        let (function, data_type) = if self.query.keys.is_some() {
            ("sipHash128", "FixedString(16)")
        } else {
            ("cityHash64", "UInt64")
        };
        let shard = is_misplaced.unwrap_or_else(|| and_real_shard(self.method));
        format!("CAST({function}({values}{shard}), '{data_type}')")
    }

    /// The copy has read the target with FINAL.
    fn was_final(&self) -> bool {
        !self.of_candidate && self.method.unit == Unit::Partition
    }

    /// Selects one row for each identity.
    fn merged(&self) -> String {
        let (mut from, mut conditions, mut end) = (self.table(), vec![self.in_the_scope()], String::new());
        let OldPartition { selected, names, .. } = OldPartition::of(self.method, self.of_candidate);
        if !self.of_candidate {
            // A condition on the names of parts applies before FINAL.
            conditions.push(format!("{FIRST_BLOCK} < {}", watermark(self.method, &self.query.copied)));
        }
        if let Some(Keys::Share { share, shares, .. }) = self.query.keys {
            conditions.push(format!("reinterpretAsUInt64(__our_key) % {shares} = {share}"));
            end = format!(" GROUP BY __our_key, {names}");
        }
        let mut undeleted = None;
        if self.was_final() || (self.side().merges_rows() && self.query.keys.is_none()) {
            from += " FINAL";
            conditions.push(is_visible_with_final(self.side()));
        } else if self.query.keys.is_some() && self.method.skips_deleted_rows {
            undeleted = Some("_row_exists".to_owned());
            end += WITH_DELETED_ROWS;
        }
        from += &prewhere([undeleted, is_compared(self.method).filter(|_| !self.of_candidate)]);
        let floats = floats(self.method).enumerate().map(|(at, it)| {
            format!(", ifNotFinite(toFloat64(ifNull({}, 0)), 0) AS __our_float{at}", self.aggregated(it))
        });
        let joined =
            if counts_joined_rows(self.method, self.query) { ", count() AS __our_joined" } else { "" };
        format!(
            "SELECT toInt8({}) AS __our_sign, {selected}, {} AS __our_key, CAST({}, 'UInt64') AS __our_value{}{joined} FROM {from} WHERE {}{end}",
            if self.of_candidate { -1 } else { 1 },
            self.key(),
            self.value(),
            String::from_iter(floats),
            conditions.join(" AND "),
        )
    }

    /// The hash of all that is compared exactly.
    fn value(&self) -> String {
        let expiry = &self.method.criteria.expiry;
        let expires = has_expired(
            if self.of_candidate { &expiry.new } else { &expiry.old },
            self.query.alive_at_seconds,
        );
        let hash = match &self.method.criteria.content {
            Content::Row => format!("reinterpretAsUInt64(__our_key) + {}", self.row_hash()),
            Content::Presence => "reinterpretAsUInt64(__our_key)".to_owned(),
            Content::Aggregates(all) => {
                let expires = if self.query.keys.is_some() { format!("max({expires})") } else { expires };
                return format!("if({expires}, {EXPIRING}, {})", self.hash_of_aggregates(all));
            }
        };
        let new = &self.method.mapping.new;
        // FINAL shows a cancelling row that has not met its row only in a VersionedCollapsingMergeTree.
        let cancelling = if self.method.mapping.old.family == Family::VersionedCollapsing {
            "reinterpretAsUInt64(__our_key)".to_owned()
        } else {
            REMOVABLE.to_string()
        };
        let tombstone = new.tombstone().map(|it| format!("{} != 0, {REMOVABLE}, ", self.own(it)));
        let special = tombstone.or(new.sign().map(|it| format!("{} != 1, {cancelling}, ", self.own(it))));
        let value = format!("multiIf({expires}, {EXPIRING}, {}{hash})", special.unwrap_or_default());
        if self.query.keys.is_none() {
            return value;
        }
        // Of the rows with the highest version or sign, merges keep the one that was inserted last.
        let rank = new.version().or(new.sign()).map_or("0".to_owned(), |it| self.own(it));
        let place = if self.was_final() { "0".to_owned() } else { place() };
        let last = arrives_last(self.method).unwrap_or_else(|| "0".to_owned());
        let kept = if new.version().is_some() {
            format!("argMax({value}, ({rank}, {last}, {place}))")
        } else {
            format!("argMax({value}, bitShiftLeft(toUInt128(2 * ({rank} > 0) + {last}), 112) + {place})")
        };
        match self.method.mapping.old.family {
            // Its rows cancel each other in pairs, so no merge changes the sum of their signs.
            Family::VersionedCollapsing => {
                format!(
                    "if(max({expires}), {EXPIRING}, if(sum({rank}) > 0, {kept}, {cancelling}) * sum({rank}))"
                )
            }
            Family::Collapsing => format!("if(sum({rank}) > 0, {kept}, {REMOVABLE})"),
            _ => kept,
        }
    }

    fn hash_of_aggregates(&self, all: &[Aggregate]) -> String {
        let exact = all.iter().filter(|it| it.error == 0).map(|it| match self.aggregated(it) {
            value if it.adds_up => bits(&value),
            value if it.is_state => hashable(&value, ""),
            value => hashable(&canonical(&value, &it.column.data_type), ""),
        });
        let exact = Vec::from_iter(exact);
        let hash =
            format!("cityHash64(__our_key{})", String::from_iter(exact.iter().map(|it| format!(", {it}"))));
        if self.method.mapping.new.family != Family::Summing
            || all.is_empty()
            || !all.iter().all(|it| it.adds_up)
        {
            return hash;
        }
        // A merge removes a row whose sums are all 0.
        format!(
            "if(0{}, {hash}, {REMOVABLE})",
            String::from_iter(exact.iter().map(|it| format!(" OR {it} != 0")))
        )
    }

    fn aggregated(&self, aggregate: &Aggregate) -> String {
        let value = self.own(&identifier(&aggregate.column.name));
        if self.query.keys.is_some() {
            format!("{}({value})", aggregate.function)
        } else {
            finalized(aggregate, &value)
        }
    }
}
