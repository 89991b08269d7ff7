//! Lists how two table definitions differ. Both tables must exist, because only a CREATE normalizes the spelling of types, codecs and
//! functions (Y-16).

use crate::sql::engine::{LOOSE_DIMENSIONS, MERGED_VECTORS};
use crate::sql::lexer::has_name;
use crate::sql::quoting::identifier;
use crate::sql::shape::{CLAUSES, Shape, column_clauses, column_name};

/// The suggested ALTER statements are left out if they are longer than this, because the status would cut them off.
const ADVICE_BYTES_MAX: usize = 1_000;

/// The settings of granules and disks that ALTER cannot change, or not for the rows that a table has already.
const FIXED_SETTINGS: [&str; 8] = [
    "index_granularity",
    "index_granularity_bytes",
    "enable_mixed_granularity_parts",
    "use_const_adaptive_granularity",
    "enable_index_granularity_compression",
    "storage_policy",
    "disk",
    "table_disk",
];

/// Gives a diff of the two definitions: `-` before each line that only the old table has, and `+` before each that only the new one
/// has.
pub fn difference(old: &Shape, new: &Shape) -> Vec<String> {
    let only = |sign: char, this: &Shape, that: &Shape| -> Vec<String> {
        let clauses = changed_clauses(old, new).filter_map(|it| this.line(it));
        own_elements(this, that).cloned().chain(clauses).map(|line| format!("{sign} {line}")).collect()
    };
    let mut lines = [only('-', old, new), only('+', new, old)].concat();
    match (old.is_replicated, new.is_replicated) {
        (false, true) => lines.push("the table becomes replicated".to_owned()),
        (true, false) => lines.push("the table is no longer replicated".to_owned()),
        _ => {}
    }
    let order = shared_columns(new, new);
    if !order.starts_with(&shared_columns(old, new)) {
        lines.push(format!("the columns are in another order: {}", order.join(", ")));
    }
    lines
}

impl Shape {
    /// Whether the table still has one of the `dropped` columns, or a Nested field of one. If so, the rebuild has work to do and cannot
    /// end as `Unchanged`.
    pub fn has_any(&self, dropped: &[String]) -> bool {
        self.columns()
            .any(|(own, _)| dropped.iter().any(|it| own == *it || own.starts_with(&format!("{it}."))))
    }
}

/// The columns, indexes, projections and constraints that the other table does not have in the same form.
pub(crate) fn own_elements<'a>(this: &'a Shape, other: &'a Shape) -> impl Iterator<Item = &'a String> {
    this.elements.iter().filter(|it| !other.elements.contains(it))
}

/// Gives the columns that both tables have, in the order of the first.
fn shared_columns(this: &Shape, other: &Shape) -> Vec<String> {
    let others = Vec::from_iter(other.columns().map(|(name, _)| name));
    this.columns().map(|(name, _)| name).filter(|name| others.contains(name)).collect()
}

pub(super) fn changed_clauses(old: &Shape, new: &Shape) -> impl Iterator<Item = &'static str> {
    CLAUSES.into_iter().filter(|clause| meaning(old, clause) != meaning(new, clause))
}

/// Normalizes a clause for comparison, so that spellings which the server prints differently, but which mean the same, are equal.
fn meaning(shape: &Shape, clause: &str) -> Vec<String> {
    let mut items = shape.key(clause);
    if clause == "PRIMARY KEY" && items == shape.key("ORDER BY") {
        items.clear();
    } else if clause == "PRIMARY KEY" && !shape.get(clause).is_empty() {
        // `PRIMARY KEY tuple()` must differ from no clause at all, which means that the sorting key is the primary key.
        items.push(String::new());
    } else if clause == "SETTINGS" {
        items.retain(|it| !it.starts_with(LOOSE_DIMENSIONS) && !it.starts_with(MERGED_VECTORS));
        items.sort();
    }
    items
}

/// Gives a message with the ALTER statements that make the same change without a rebuild, if there are any. `table` may end with `ON
/// CLUSTER`.
pub fn alter_instead(table: &str, old: &Shape, new: &Shape) -> Option<String> {
    if old.is_replicated != new.is_replicated || shared_columns(old, new) != shared_columns(new, old) {
        return None;
    }
    let mut commands = column_commands(old, new)?;
    for element in own_elements(old, new).filter(|it| column_name(it).is_none()) {
        commands.insert(0, format!("DROP {}", index_name(element)?));
    }
    for element in own_elements(new, old).filter(|it| column_name(it).is_none()) {
        commands.extend([format!("ADD {element}"), format!("MATERIALIZE {}", index_name(element)?)]);
    }
    for clause in changed_clauses(old, new) {
        match (clause, new.line(clause)) {
            ("TTL" | "COMMENT", Some(line)) => commands.push(format!("MODIFY {line}")),
            ("TTL", None) => commands.push("REMOVE TTL".to_owned()),
            ("SETTINGS", _) => commands.extend(setting_commands(old, new)?),
            _ => return None,
        }
    }
    let statements = Vec::from_iter(commands.iter().map(|it| format!("ALTER TABLE {table} {it};")));
    let advice = format!("ALTER can make this change without a rebuild: {}", statements.join(" "));
    (!commands.is_empty() && advice.len() <= ADVICE_BYTES_MAX).then_some(advice)
}

/// Gives `INDEX name`, unless the element is something else or its name is quoted.
fn index_name(element: &str) -> Option<String> {
    let name = element.strip_prefix("INDEX ")?.split(' ').next().filter(|it| !it.starts_with('`'))?;
    Some(format!("INDEX {name}"))
}

fn column_commands(old: &Shape, new: &Shape) -> Option<Vec<String>> {
    let dropped = old.columns().filter(|(name, _)| new.column(name).is_none());
    let mut commands = Vec::from_iter(dropped.map(|(name, _)| format!("DROP COLUMN {}", identifier(&name))));
    let mut place = "FIRST".to_owned();
    for (name, declaration) in new.columns() {
        match old.column(&name) {
            None => commands.push(format!("ADD COLUMN {declaration} {place}")),
            Some(before) if before == declaration => {}
            Some(before) if can_modify(old, &name, before, declaration) => {
                commands.push(format!("MODIFY COLUMN {declaration}"));
            }
            Some(_) => return None,
        }
        place = format!("AFTER {}", identifier(&name));
    }
    Some(commands)
}

/// Whether MODIFY COLUMN can turn the declaration `before` into `after`. That statement keeps any clause that it does not name, and
/// refuses most changes of a column that something else reads.
fn can_modify(old: &Shape, name: &str, before: &str, after: &str) -> bool {
    let keywords = |it: &str| Vec::from_iter(column_clauses(it)[1..].iter().map(|it| format!("{it:.3}")));
    let others = old.elements.iter().map(String::as_str).filter(|it| *it != before);
    keywords(before).iter().all(|it| keywords(after).contains(it))
        && !others.chain(CLAUSES.map(|it| old.get(it))).any(|it| has_name(it, name))
        && !["Nullable(", "AggregateFunction("].iter().any(|it| before.contains(it))
        && !["ALIAS", "EPHEMERAL"].iter().any(|it| has_name(after, it))
}

fn setting_commands(old: &Shape, new: &Shape) -> Option<Vec<String>> {
    let (old, new) = (old.settings(), new.settings());
    let reset = old.keys().filter(|name| !new.contains_key(*name));
    let reset = reset.map(|name| (name, format!("RESET SETTING {name}")));
    let changed = new.iter().filter(|(name, value)| old.get(*name) != Some(value));
    let changed = changed.map(|(name, value)| (name, format!("MODIFY SETTING {name} = {value}")));
    reset
        .chain(changed)
        .map(|(name, command)| (!FIXED_SETTINGS.contains(&name.as_str())).then_some(command))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-16
    #[test]
    fn only_another_meaning_is_a_difference() {
        let table = |clauses: &str| {
            Shape::parse(&format!("(`a` UInt8, `b` UInt8) ENGINE = MergeTree {clauses}")).unwrap()
        };
        let old = table("ORDER BY a SETTINGS x = 1, y = 2");
        for same in [
            "PARTITION BY tuple() ORDER BY tuple(a) SETTINGS x = 1, y = 2",
            "PARTITION BY (tuple()) ORDER BY a SETTINGS x = 1, y = 2",
            "PRIMARY KEY a ORDER BY (a) SETTINGS y = 2, x = 1",
        ] {
            assert_eq!(difference(&old, &table(same)), [""; 0], "{same}");
        }
        for (other, added) in [
            ("PRIMARY KEY tuple() ORDER BY a SETTINGS x = 1, y = 2", "+ PRIMARY KEY tuple()"),
            ("ORDER BY (a, b) SETTINGS x = 1, y = 2", "+ ORDER BY (a, b)"),
            ("ORDER BY a SETTINGS x = 2, y = 1", "+ SETTINGS x = 2, y = 1"),
        ] {
            assert_eq!(difference(&old, &table(other)).pop().unwrap(), added);
        }
    }

    // proves: Y-16
    #[test]
    fn only_its_whole_name_makes_a_setting_one_that_alter_cannot_change() {
        let table = |more: &str| {
            Shape::parse(&format!("(`a` UInt8) ENGINE = MergeTree ORDER BY a SETTINGS x = 1{more}")).unwrap()
        };
        for (setting, can_alter) in [
            ("min_free_disk_bytes_to_perform_insert = 1", true),
            ("merge_workload = 'disk'", true),
            ("disk = 'cold'", false),
            ("storage_policy = 'cold'", false),
            ("index_granularity = 1024", false),
        ] {
            let (without, with) = (table(""), table(&format!(", {setting}")));
            assert_eq!(alter_instead("t", &without, &with).is_some(), can_alter, "{setting}");
            assert_eq!(alter_instead("t", &with, &without).is_some(), can_alter, "{setting}");
        }
    }
}
