//! Builds the SQL for the rows that a TTL deletes (Y-3, Y-15).

use super::filter::is_copied;
use crate::clickhouse::sql::{Sql, table};
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::table::side::Expiry;

/// The condition for the rows that a rule ever deletes. A deadline of 0 means never, and a DateTime ends in 2106.
pub(super) fn applies(Expiry { at, condition }: &Expiry) -> String {
    format!("toDateTime({at}) > toDateTime(0) AND toYear({at}) < 2106 AND ({condition})")
}

/// With `toDateTime64`, the server also skips parts and granules if the deadline is a Date. No index may judge the rule's own condition.
fn has_ended(rule: &Expiry, at_seconds: u64) -> String {
    format!("toDateTime64({}, 0) <= toDateTime64({at_seconds}, 0) AND identity({})", rule.at, applies(rule))
}

fn any_has_ended(rules: &[Expiry], at_seconds: u64) -> String {
    Vec::from_iter(rules.iter().map(|it| has_ended(it, at_seconds)).chain(["0".to_owned()])).join(" OR ")
}

pub(super) fn has_expired(rules: &[Expiry], at_seconds: u64) -> String {
    format!("ifNull({}, 0)", any_has_ended(rules, at_seconds))
}

/// A row's first deadline under these rules, or else this time.
fn deadline(rules: &[Expiry], latest_seconds: u64) -> String {
    let each = rules.iter().map(|rule| {
        format!("ifNull(if({}, toUInt64(toDateTime({})), NULL), {latest_seconds}), ", applies(rule), rule.at)
    });
    format!("least({}{latest_seconds})", String::from_iter(each))
}

/// Gives the fields of `ExpiredRows`.
pub(in crate::clickhouse) fn expired(method: &Method, by_seconds: u64) -> Sql {
    let rules = &method.criteria.own_expiry;
    let old = deadline(&rules.old, by_seconds);
    Sql(format!(
        "SELECT CAST(_part, 'String') AS __our_part, __our_rows, CAST(__our_first, 'UInt64') AS __our_deadline FROM \
         (SELECT _part, count() AS __our_rows, min({old}) AS __our_first FROM {} WHERE ({}) AND ({}) AND {} GROUP BY _part)",
        table(&method.mapping.old.name),
        any_has_ended(&rules.old, by_seconds),
        any_has_ended(&rules.new, by_seconds),
        is_copied(method).as_deref().unwrap_or("1"),
    ))
}

pub(in crate::clickhouse) fn outlived(method: &Method, now_seconds: u64) -> Sql {
    Sql(format!(
        "SELECT DISTINCT CAST({}, 'String') AS __our_partition FROM {} WHERE {}",
        method.old_partition.as_deref().unwrap_or("''"),
        table(&method.mapping.new.name),
        any_has_ended(&method.criteria.target_expiry, now_seconds),
    ))
}
