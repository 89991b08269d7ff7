//! SQL of U-1 and U-2: counts the rows without a parent.
//!
//! The keys of both sides are grouped together. Unlike a join or an IN, that goes to disk when the keys outgrow the memory limit.

use super::checks::across_shards;
use super::{identifier, literal, literals, table};
use publication_protocol::admission::checks::{Keys, Orphans};

/// An alias hides a column of the same name, so these are names that no table has.
const KEY: &str = "__publication_key";
const COPIES: &str = "__publication_copies";

/// Gives the child's rows as `rows`, and its orphans as `found`.
pub(super) fn count(orphans: &Orphans, (rows, found): (&str, &str)) -> String {
    let names: Vec<_> = (0..orphans.widen.len()).map(|at| format!("{KEY}_{at}")).collect();
    let key = names.join(", ");
    let sides =
        [("child", &orphans.child[..]), ("parent", &orphans.parent), ("before", orphans.before.as_slice())];
    let mut arms = Vec::new();
    for (side, tables) in sides {
        let arm = |keys: &Keys| {
            format!("SELECT {key}, {COPIES}, '{side}' AS side FROM {}", grouped(keys, &names, &orphans.widen))
        };
        arms.extend(tables.iter().map(arm));
    }
    let mut orphaned = vec!["parents = 0".to_owned()];
    orphaned.extend(orphans.before.as_ref().map(|_| "earlier > 0".to_owned()));
    orphaned.extend(names.iter().map(|name| format!("isNotNull({name})")));
    format!(
        "SELECT sum(children) AS {rows}, sumIf(children, {}) AS {found} FROM (\
         SELECT {key}, sumIf({COPIES}, side = 'child') AS children, countIf(side = 'parent') AS parents, \
         countIf(side = 'before') AS earlier FROM ({}) GROUP BY {key})",
        orphaned.join(" AND "),
        arms.join(" UNION ALL "),
    )
}

/// Each key at most once for each shard, with its number of rows.
fn grouped(keys: &Keys, names: &[String], widen: &[bool]) -> String {
    let column = |((column, name), widen): ((&String, &String), &bool)| {
        let column = identifier(column);
        if *widen { format!("toInt128({column}) AS {name}") } else { format!("{column} AS {name}") }
    };
    let columns: Vec<_> = keys.columns.iter().zip(names).zip(widen).map(column).collect();
    let mut from = table(&keys.source.table);
    if keys.source.merged {
        from.push_str(" FINAL");
    }
    if !keys.without_partitions.is_empty() {
        let replaced = literals(keys.without_partitions.iter().map(String::as_str));
        from.push_str(&format!(" WHERE _partition_id NOT IN ({replaced})"));
    }
    let over = |from: &str| {
        format!(
            "SELECT {}, count() AS {COPIES} FROM {from} GROUP BY {}",
            columns.join(", "),
            names.join(", ")
        )
    };
    let Some(cluster) = &keys.cluster else { return format!("({})", over(&from)) };
    match across_shards(cluster, &keys.source).filter(|_| keys.without_partitions.is_empty()) {
        Some(all) => format!("({})", over(&all)),
        None => format!("cluster({}, view({}))", literal(cluster), over(&from)),
    }
}
