//! Builds the SQL that samples the sorting key, and selects a range of it (Y-11, Y-15).

use super::shards::everywhere;
use crate::clickhouse::sql::{Sql, literal, literals};
use publication_protocol::observation::rebuild::Both;
use publication_protocol::rebuild::comparison::division::{Border, KeyRange, Keys};
use publication_protocol::rebuild::method::Method;
use std::collections::BTreeSet;

/// Every value of these types is either below a border or not. That does not hold for NULL and NaN.
const ORDERED_TYPES: &str = "U?Int|Bool|Decimal|Date(32)?\\b|String|FixedString|UUID|Enum|IPv";
/// A longer key does not become a border.
const BORDER_DIGITS_MAX: usize = 400;
/// Beyond this number, the last range takes all further keys.
const SAMPLES_MAX: usize = 2_000;

/// Each row has the values of one key up to the first of another type, each with a comma after it.
pub(in crate::clickhouse) fn borders(
    method: &Method,
    elements: &[String],
    partitions: Option<&BTreeSet<String>>,
    step: u64,
) -> Sql {
    // A query across shards must not depend on the time zone of each server.
    let times = if method.keeps_rows_in_place() { "DateTime" } else { "DateTime.*'" };
    let types = literal(&format!("^(LowCardinality\\()?({ORDERED_TYPES}|{times})"));
    let text = elements.iter().rev().fold("''".to_owned(), |rest, element| {
        format!("if(match(toTypeName({element}), {types}), concat(hex(ifNull(toString({element}), '')), ',', {rest}), '')")
    });
    Sql(format!(
        "SELECT __our_border FROM \
         (SELECT CAST({text}, 'String') AS __our_border, tuple({}) AS __our_key FROM {} WHERE {} AND rand() % {step} = 0) \
         WHERE length(__our_border) BETWEEN 1 AND {BORDER_DIGITS_MAX} ORDER BY __our_key LIMIT {SAMPLES_MAX}",
        elements.join(", "),
        everywhere(method, &method.mapping.old.name),
        in_partitions(partitions),
    ))
}

/// `None` stands for all partitions.
pub(super) fn in_partitions(ids: Option<&BTreeSet<String>>) -> String {
    let listed = ids.map(|ids| literals(ids.iter().map(String::as_str).chain([""])));
    listed.map_or("1".to_owned(), |ids| format!("_partition_id IN ({ids})"))
}

/// `None` stands for all keys.
pub(super) fn in_range(range: Option<&KeyRange>) -> String {
    let Some(KeyRange { elements, from, until, .. }) = range else { return "1".to_owned() };
    let from = from.iter().map(|border| format!("NOT {}", is_below(elements, border)));
    Vec::from_iter(from.chain(until.iter().map(|border| is_below(elements, border)))).join(" AND ")
}

/// The primary index does not narrow a comparison of tuples, so this one is spelled out.
fn is_below(elements: &[String], border: &Border) -> String {
    elements.iter().zip(border).rev().fold("0".to_owned(), |rest, (element, digits)| {
        let value = format!("CAST(unhex({}), toTypeName({element}))", literal(digits));
        format!("(({element}) < {value} OR (({element}) = {value} AND {rest}))")
    })
}

/// The rows of one query.
pub(super) struct Rows<'a> {
    pub(super) method: &'a Method,
    pub(super) keys: &'a Keys,
    pub(super) crosses_shards: bool,
    /// Follows the condition of each table, if the server does not hide deleted rows.
    pub(super) undeleted: &'static str,
    /// The uncopied rows of the target.
    pub(super) new_rows: String,
}

impl Rows<'_> {
    /// Selects the rows whose key this query covers.
    pub(super) fn has_key(&self, key: &str, in_target: &str) -> String {
        let text = |key: &str| format!("toString(tuple({key}))");
        let hash = |key: &str| {
            // A key has the same text in both tables, also if it has another type, but that is slow to hash.
            let needs_text = self.method.has_nullable_key() || !self.method.compares_joined_keys();
            format!("cityHash64({})", if needs_text { text(key) } else { key.to_owned() })
        };
        let both = Both { old: in_target, new: key };
        let Both { old: wanted, new: own } = match self.keys {
            Keys::Share { shares: 1, .. } => return in_range(self.keys.range()),
            Keys::Share { share, shares, .. } => {
                return format!("{} AND {} % {shares} = {share}", in_range(self.keys.range()), hash(key));
            }
            Keys::OfManyNewRows => both.map(hash),
            // A set leaves out the keys that have a NULL.
            Keys::OfNewRows if self.method.has_nullable_key() => both.map(text),
            Keys::OfNewRows => both.map(str::to_owned),
        };
        // Only IN uses the primary key.
        let test = if self.crosses_shards { "globalIn" } else { "in" };
        format!("{test}(({own}), (SELECT {wanted} FROM {}))", self.new_rows)
    }
}
