//! Y-1, Y-2, Y-5: the SQL that copies, deletes and compares a rebuild's rows. No value leaves the server.

use crate::clickhouse::conversion::Conversion;
use crate::clickhouse::sql::{Sql, hashable, identifier, literal, literals, table};
use publication_protocol::unstable::rebuild::{Comparison, MISFIT, Method, Ranges, Rows, Scope, Side};
use std::collections::BTreeSet;

// Unlike `splitByChar`, `extract` keeps `_part` LowCardinality, so it does not run for each row.
const FIRST_BLOCK: &str = "toUInt64(extract(_part, '_([0-9]+)'))";
const LAST_BLOCK: &str = "toUInt64(extract(_part, '_[0-9]+_([0-9]+)'))";
/// TIMEOUT_EXCEEDED.
const TOO_LATE: u32 = 159;

/// A row's block. A part that was attached from another table has that table's numbers, so its own name bounds them.
fn block() -> String {
    format!("least(greatest(_block_number, {FIRST_BLOCK}), {LAST_BLOCK})")
}

/// The rows of these ranges.
fn within(ranges: &Ranges, rows: Rows) -> String {
    let parts = from_part_of(ranges, rows);
    match rows != Rows::Folded && ranges.values().any(|range| range.0 > 0) {
        true => format!("{parts} AND {} >= {}", block(), bound(ranges, |range| range.0)),
        false => parts,
    }
}

/// The same with the earlier rows of each range's first part. The conditions on the part's name let the server skip the other parts.
fn from_part_of(ranges: &Ranges, rows: Rows) -> String {
    if ranges.is_empty() {
        return "0".to_owned();
    }
    let mut all = format!("_partition_id IN ({})", literals(ranges.keys().map(String::as_str)));
    if rows != Rows::Folded && ranges.values().any(|range| range.0 > 0) {
        all += &format!(" AND {LAST_BLOCK} >= {}", bound(ranges, |range| range.0));
    }
    if rows != Rows::Folded && ranges.values().any(|range| range.1 < u64::MAX) {
        all +=
            &format!(" AND {FIRST_BLOCK} < {to} AND {} < {to}", block(), to = bound(ranges, |range| range.1));
    }
    all
}

/// One end of the range of a row's partition.
fn bound(ranges: &Ranges, of: fn(&(u64, u64)) -> u64) -> String {
    let (ids, blocks) =
        (literals(ranges.keys().map(String::as_str)), ranges.values().map(|it| of(it).to_string()));
    format!("transform(_partition_id, [{ids}], [{}], toUInt64(0))", Vec::from_iter(blocks).join(", "))
}

/// The rows of the same partitions that have arrived since.
fn later_than(ranges: &Ranges) -> String {
    within(&ranges.iter().map(|(id, range)| (id.clone(), (range.1, u64::MAX))).collect(), Rows::Kept)
}

fn with_final(side: &Side) -> String {
    format!("{}{}", table(&side.name), if side.family.is_empty() { "" } else { " FINAL" })
}

fn converted((name, from, to): &(String, String, String)) -> String {
    if from == to { identifier(name) } else { format!("CAST({}, {})", identifier(name), literal(to)) }
}

fn in_time(until_seconds: u64) -> String {
    format!("toUnixTimestamp(now()) <= {until_seconds}")
}

/// Whether later rows win or cancel earlier ones, so that the candidate must get them in the same order.
pub(in crate::clickhouse) fn is_ordered(method: &Method) -> bool {
    method.rows == Rows::Replaced || method.new.family.ends_with("Collapsing")
}

pub(in crate::clickhouse) fn copy(method: &Method, ranges: &Ranges, until_seconds: u64) -> Sql {
    let names = Vec::from_iter(method.columns.iter().map(|(name, ..)| identifier(name))).join(", ");
    let mut guards =
        vec![format!("NOT throwIf(NOT {}, 'too late', toInt32({TOO_LATE}))", in_time(until_seconds))];
    for (code, column @ (name, from, to)) in (MISFIT..).zip(&method.columns).filter(|(_, it)| it.1 != it.2) {
        let Conversion { mut changes, rounds } = Conversion::of(&identifier(name), from, to);
        let back = format!("CAST({}, {})", converted(column), literal(from));
        let differs =
            |value: String| format!("toString(tuple({value})) != toString(tuple({}))", identifier(name));
        // The old value will be gone, so '007' must not become 7, nor a long decimal the nearest float.
        if rounds || from.contains("String") || from.contains("Decimal") {
            changes.push([converted(column), back].map(differs).join(" AND "));
        }
        // Float32 prints 0.1 too, but stores another number.
        let wide = to.replace("BFloat16", "Float64").replace("Float32", "Float64");
        if rounds && wide != *to {
            let exact = |value: String| format!("toString(tuple(CAST({value}, {})))", literal(&wide));
            changes.push([converted(column), identifier(name)].map(exact).join(" != "));
        }
        guards.extend(
            changes.iter().map(|changes| format!("NOT throwIf({changes}, 'does not fit', toInt32({code}))")),
        );
    }
    let (source, place, order) = match is_ordered(method) {
        true => (
            table(&method.old.name),
            format!(", ({}, _part_offset) AS __place", block()),
            " ORDER BY __place",
        ),
        false => (with_final(&method.old), String::new(), ""),
    };
    Sql(format!(
        "INSERT INTO {} ({names}) SELECT {} FROM (SELECT {names}{place} FROM {source} WHERE {}) WHERE {}{order}",
        table(&method.new.name),
        Vec::from_iter(method.columns.iter().map(converted)).join(", "),
        within(ranges, method.rows),
        guards.join(" AND "),
    ))
}

/// The expressions that give a candidate's row the partition that it had in the target, and the id from their values.
fn old_partition(method: &Method) -> (String, String) {
    let key = method.old.partition_key.join(", ");
    match (method.located, method.old.partition_key == method.new.partition_key) {
        (false, _) => ("tuple()".to_owned(), "''".to_owned()),
        (true, true) => ("_partition_id".to_owned(), "_partition_id".to_owned()),
        (true, false) if key.is_empty() => ("tuple()".to_owned(), "'all'".to_owned()),
        (true, false) => (key.clone(), format!("partitionId({key})")),
    }
}

pub(in crate::clickhouse) fn wipe(
    method: &Method,
    partitions: Option<&BTreeSet<String>>,
    until_seconds: u64,
) -> Sql {
    let of = |ids: &BTreeSet<String>| {
        format!("{} IN ({}) AND ", old_partition(method).1, literals(ids.iter().map(String::as_str)))
    };
    let these = partitions.map(of).unwrap_or_default();
    Sql(format!("ALTER TABLE {} DELETE WHERE {these}{}", table(&method.new.name), in_time(until_seconds)))
}

/// Gives the partition and both row counts of each difference.
pub(in crate::clickhouse) fn compare(method: &Method, ask: &Comparison) -> Sql {
    let rules = method.old.expiry.iter().chain(&method.new.expiry);
    let expired = rules
        .map(|(at, when)| format!("toDateTime({at}) <= toDateTime({}) AND ({when})", ask.alive_at_seconds));
    let expired = Vec::from_iter(expired.chain(["0".to_owned()])).join(" OR ");
    let alive = format!("NOT ifNull({expired}, 0)");
    let hash = |value: fn(&(String, String, String)) -> String| {
        let each = method.columns.iter().map(|column| match column.2.starts_with("AggregateFunction") {
            true => hashable(&format!("finalizeAggregation({})", value(column)), ""),
            false => hashable(&value(column), &column.2),
        });
        format!("cityHash64({})", Vec::from_iter(each).join(", "))
    };
    let proof = Proof { method, alive, hashes: [hash(converted), hash(|column| identifier(&column.0))] };
    let (rows, only) = match &ask.scope {
        Scope::Remainder { old, .. } if method.rows == Rows::Replaced => {
            return proof.replaced_remainder(old);
        }
        Scope::Remainder { old, new } => (proof.kept(old, &within(new, Rows::Kept), false), None),
        Scope::Count => (counts(method, &expired), None),
        Scope::Bulk { old, only_these } => {
            let ids = literals(old.keys().map(String::as_str).chain([""]));
            let is_by_id = *only_these && (old.is_empty() || old_partition(method).1 == "_partition_id");
            let new = if is_by_id { format!("_partition_id IN ({ids})") } else { "1".to_owned() };
            let rows = if method.rows == Rows::Kept {
                proof.kept(old, &new, method.located)
            } else {
                proof.merged(old, &new)
            };
            (rows, only_these.then_some(ids))
        }
    };
    Sql(format!(
        "SELECT toString(__p) AS partition, toUInt64(sumIf(__n, __side = 0)) AS old_rows, toUInt64(sumIf(__n, __side = 1)) AS new_rows \
         FROM ({rows}) WHERE {} GROUP BY partition HAVING old_rows != new_rows OR sumIf(__h, __side = 0) != sumIf(__h, __side = 1) LIMIT 3000",
        only.map_or("1".to_owned(), |ids| format!("__p IN ({ids})"))
    ))
}

/// All rows less the expired ones. The server knows the first number, and can skip parts for the second.
fn counts(method: &Method, expired: &str) -> String {
    let count = |(at, side): (u8, &Side)| {
        let name = table(&side.name);
        let all = format!("SELECT {at} AS __side, '' AS __p, toInt64(count()) AS __n, 0 AS __h FROM {name}");
        format!("{all} UNION ALL SELECT {at}, '', -toInt64(count()), 0 FROM {name} WHERE {expired}")
    };
    [(0, &method.old), (1, &method.new)].map(count).join(" UNION ALL ")
}

/// The parts that the comparisons share.
struct Proof<'a> {
    method: &'a Method,
    alive: String,
    /// Of a row of the target, as the candidate would store it, and of a row of the candidate.
    hashes: [String; 2],
}

impl Proof<'_> {
    /// The count and the sum of the hashes on each side.
    fn kept(&self, old: &Ranges, new: &str, by_partition: bool) -> String {
        let Self { method, alive, hashes } = self;
        let side = |at: usize, name: &Side, rows: &str, (key, id): (String, String)| {
            let (key, id) = if by_partition { (key, id) } else { ("tuple()".to_owned(), "''".to_owned()) };
            let grouped = if key == "tuple()" { String::new() } else { format!(" GROUP BY {key}") };
            format!(
                "SELECT {at} AS __side, toString({id}) AS __p, count() AS __n, sum({}) AS __h FROM {} WHERE {rows} AND {alive}{grouped}",
                hashes[at],
                table(&name.name)
            )
        };
        let by_id = ("_partition_id".to_owned(), "_partition_id".to_owned());
        let old = side(0, &method.old, &within(old, Rows::Kept), by_id);
        format!("{old} UNION ALL {}", side(1, &method.new, new, old_partition(method)))
    }

    /// A number for a sorting key, which is the same in both tables.
    fn key(&self, side: &Side) -> String {
        let is_retyped =
            self.method.columns.iter().any(|(_, from, to)| from != to || from.contains("Nullable"));
        let key = if side.sorting_key.is_empty() { "0" } else { &side.sorting_key };
        if is_retyped { format!("sipHash64(toString(tuple({key})))") } else { format!("sipHash64({key})") }
    }

    fn version(&self) -> &str {
        self.method.new.arguments.first().map_or("0", String::as_str)
    }

    /// The rows that FINAL shows. A key with a later row is left to the remainder, because a merge may have replaced its row.
    fn merged(&self, ranges: &Ranges, new: &str) -> String {
        let Self { method, alive, hashes } = self;
        let (old_table, id) = (table(&method.old.name), old_partition(method).1);
        let is_replacing = method.rows == Rows::Replaced && !method.old.family.is_empty();
        let key = if is_replacing { self.key(&method.old) } else { "0".to_owned() };
        let rows = within(ranges, method.rows);
        let old = if method.deduplicates {
            // If the newest rows of a key differ, no engine can say which one is meant.
            let newest = |hash: &str| format!("max(({}, {hash})).2", self.version());
            let (one, other) = (newest(&hashes[0]), newest(&format!("bitNot({})", hashes[0])));
            format!(
                "SELECT 0 AS __side, toString({id}) AS __p, 1 AS __n, if({one} = bitNot({other}), {one}, 0) AS __h, 0 AS __k \
                 FROM {old_table} WHERE {rows} AND {alive} GROUP BY __p, {}",
                self.key(&method.new)
            )
        } else {
            // PREWHERE comes before FINAL, so a later row hides no earlier one.
            let rows = if is_replacing && !ranges.is_empty() {
                format!("PREWHERE {rows} WHERE")
            } else {
                format!("WHERE {rows} AND")
            };
            format!(
                "SELECT 0 AS __side, toString({id}) AS __p, 1 AS __n, {} AS __h, {key} AS __k FROM {} {rows} {alive}",
                hashes[0],
                with_final(&method.old)
            )
        };
        let new = format!(
            "SELECT 1, toString({id}), 1, {}, {key} FROM {} WHERE {new} AND {alive}",
            hashes[1],
            with_final(&method.new)
        );
        let late = if is_replacing {
            format!(" WHERE __k NOT IN (SELECT {key} FROM {old_table} WHERE {})", later_than(ranges))
        } else {
            String::new()
        };
        format!("SELECT * FROM ({old} UNION ALL {new}){late}")
    }

    /// The candidate must have the newest row that the ranges have for each key, or one with a higher version.
    fn replaced_remainder(&self, ranges: &Ranges) -> Sql {
        let Self { method, alive, hashes: [old_hash, new_hash] } = self;
        let (old, new, key, version) =
            (table(&method.old.name), table(&method.new.name), self.key(&method.new), self.version());
        // Once merged, the rows of an attached part can look older than the range.
        let (rows, sorting) = (from_part_of(ranges, Rows::Kept), &method.new.sorting_key);
        let touched = if sorting.is_empty() {
            "1".to_owned()
        } else {
            format!("nullIn(({sorting}), (SELECT {sorting} FROM {old} WHERE {rows}))")
        };
        let is_nullable = method
            .columns
            .iter()
            .any(|(name, _, to)| to.contains("Nullable") && sorting.contains(name.as_str()));
        // Only IN uses the index.
        let touched = if is_nullable { touched } else { touched.replacen("nullIn", "in", 1) };
        Sql(format!(
            "SELECT '' AS partition, count() AS old_rows, toUInt64(0) AS new_rows FROM (SELECT __k FROM (\
             SELECT 0 AS __side, {key} AS __k, {version} AS __v, ({}, _part_offset) AS __place, {old_hash} AS __h FROM {old} WHERE {rows} AND {alive} \
             UNION ALL SELECT 1, {key}, {version}, (0, 0), {new_hash} FROM {new} WHERE {touched} \
             UNION ALL SELECT 2, {key}, {version}, (0, 0), 0 FROM {old} WHERE {}) \
             GROUP BY __k HAVING countIf(__side = 0) > 0 AND countIf(__side = 2) = 0 \
             AND NOT has(groupArrayIf(__h, __side = 1), argMaxIf(__h, (__v, __place), __side = 0)) \
             AND maxIf(__v, __side = 1) <= maxIf(__v, __side = 0)) HAVING old_rows > 0",
            block(),
            if method.old.family.is_empty() { "0".to_owned() } else { later_than(ranges) },
        ))
    }
}
