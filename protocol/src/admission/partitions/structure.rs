//! T-2: differences between the target and the source for which a server refuses REPLACE PARTITION, or misreads the parts after it.

use crate::observation::partitions::{PartedTable, ReplicaPartitions};
use crate::sql::elements::Element;
use crate::sql::parentheses::without_redundant;
use crate::sql::parse::{Token, tokenize};

/// The first words of the clauses of `engine_full`.
const CLAUSES: [&str; 6] = ["PARTITION", "PRIMARY", "ORDER", "SAMPLE", "TTL", "SETTINGS"];

/// The first difference that the catalog can name.
pub(super) fn difference(its: &ReplicaPartitions) -> Option<String> {
    let ReplicaPartitions { target, source, .. } = its;
    let type_in = |table: &PartedTable, name: &String| {
        table.columns.iter().find(|(its, _)| its == name).map(|(_, data_type)| data_type.clone())
    };
    let column = target.columns.iter().chain(&source.columns).find_map(|(name, _)| {
        match (type_in(target, name), type_in(source, name)) {
            (Some(old), Some(new)) => (old != new).then(|| format!("column {name} is {new}, not {old}")),
            (Some(_), None) => Some(format!("it lacks column {name}")),
            (None, _) => Some(format!("it has the extra column {name}")),
        }
    });
    let keys =
        ["partition key", "sorting key", "primary key"].into_iter().zip(target.keys.iter().zip(&source.keys));
    let plain = |key: &str| tokenize(key).map(|tokens| without_redundant(&tokens));
    let key = keys
        .filter(|(_, (old, new))| plain(old) != plain(new))
        .map(|(key, _)| format!("its {key} differs"))
        .next();
    let named = [
        ("engine", &target.engine, &source.engine),
        ("storage policy", &target.storage_policy, &source.storage_policy),
    ];
    let other = named.into_iter().find(|(_, old, new)| old != new);
    let other = other.map(|(what, old, new)| format!("its {what} is {new}, not {old}"));
    let [old, new] = [target, source].map(|table| tokenize(&table.engine_full).unwrap_or_default());
    column
        .or(key)
        .or(other)
        .or_else(|| spelling(&old, &new))
        .or_else(|| granules(&old, &new, its.fixed_granules))
}

/// The default, codec, index or other element in which two schemas differ.
pub(super) fn other_element(its: &ReplicaPartitions) -> Option<String> {
    Element::first_difference(&its.target.named_elements, &its.source.named_elements)
}

/// A column whose type names no time zone has that of the session which created the table, and the keys follow it.
pub(super) fn other_zone(its: &ReplicaPartitions) -> Option<String> {
    let ((name, old), (_, new)) =
        its.target.zones.iter().zip(&its.source.zones).find(|(old, new)| old != new)?;
    Some(format!(
        "column {name} is in time zone {new}, not {old}, because of the session_timezone of a CREATE"
    ))
}

/// A server compares keys as they are written, and the catalog's key columns hide `DESC`, `tuple` and an explicit PRIMARY KEY.
fn spelling(target: &[Token], source: &[Token]) -> Option<String> {
    let keys = [("PARTITION", "BY"), ("PRIMARY", "KEY"), ("ORDER", "BY")];
    keys.into_iter().find_map(|(first, second)| {
        let how = match (clause(target, first), clause(source, first)) {
            (old, new) if old == new => return None,
            (None, _) => "has the extra clause",
            (_, None) => "lacks the clause",
            _ => "has another text in the clause",
        };
        Some(format!("it {how} {first} {second}"))
    })
}

/// Without parentheses: newer servers print redundant ones, and ignore them.
fn clause<'a>(engine: &'a [Token], first: &str) -> Option<Vec<&'a Token>> {
    let start = engine.iter().position(|token| matches!(token, Token::Word(word) if word == first))?;
    let is_own = |token: &&Token| !matches!(token, Token::Word(word) if CLAUSES.contains(&word.as_str()));
    let own = engine.iter().skip(start + 1).take_while(is_own);
    Some(own.filter(|token| !matches!(token, Token::Symbol('(' | ')'))).collect())
}

/// A part with fixed granules does not store their size. A table with another size takes it, and returns wrong rows.
fn granules(target: &[Token], source: &[Token], fixed_by_default: bool) -> Option<String> {
    let setting = |engine: &[Token], name: &str| {
        clause(engine, "SETTINGS")?.windows(3).find_map(|window| match window {
            [key, Token::Symbol('='), Token::Number(value) | Token::Text(value)] if key.is_word(name) => {
                Some(value.clone())
            }
            _ => None,
        })
    };
    let is_fixed =
        |engine| setting(engine, "index_granularity_bytes").map_or(fixed_by_default, |it| it == "0");
    let differing = match is_fixed(source) {
        true => (setting(target, "index_granularity") != setting(source, "index_granularity")).then_some(""),
        false => is_fixed(target).then_some("_bytes"),
    };
    differing.map(|suffix| format!("its index_granularity{suffix} differs"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(target: PartedTable, source: PartedTable) -> ReplicaPartitions {
        ReplicaPartitions { target, source, ..ReplicaPartitions::default() }
    }

    fn pairs(list: &[(&str, &str)]) -> Vec<(String, String)> {
        list.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect()
    }

    fn engine(clauses: &str) -> PartedTable {
        PartedTable { engine_full: format!("MergeTree {clauses}"), ..PartedTable::default() }
    }

    // proves: T-2
    #[test]
    fn a_column_that_is_missing_extra_or_of_another_type_is_named() {
        let table =
            |columns: &[(&str, &str)]| PartedTable { columns: pairs(columns), ..PartedTable::default() };
        let (id, day) = (("id", "UInt64"), ("day", "Date"));
        for (source, expected) in [
            (vec![id, day], None),
            (vec![id, ("day", "Date32")], Some("column day is Date32, not Date")),
            (vec![id], Some("it lacks column day")),
            (vec![id, day, ("note", "String")], Some("it has the extra column note")),
        ] {
            assert_eq!(difference(&pair(table(&[id, day]), table(&source))).as_deref(), expected);
        }
    }

    // proves: T-2
    #[test]
    fn a_column_in_another_time_zone_is_named() {
        let table =
            |zone| PartedTable { zones: pairs(&[("at", "UTC"), ("seen", zone)]), ..PartedTable::default() };
        assert_eq!(other_zone(&pair(table("UTC"), table("UTC"))), None);
        let found = other_zone(&pair(table("UTC"), table("Asia/Tokyo"))).expect("a difference");
        assert!(found.starts_with("column seen is in time zone Asia/Tokyo, not UTC"), "{found}");
    }

    // proves: T-2
    #[test]
    fn keys_must_be_written_alike_apart_from_parentheses() {
        for (source, expected) in [
            ("PARTITION BY day ORDER BY id", None),
            ("PARTITION BY (day) ORDER BY (id) TTL day + toIntervalDay(1)", None),
            ("PARTITION BY day ORDER BY id DESC", Some("it has another text in the clause ORDER BY")),
            ("PARTITION BY tuple(day) ORDER BY id", Some("it has another text in the clause PARTITION BY")),
            ("PARTITION BY day PRIMARY KEY id ORDER BY id", Some("it has the extra clause PRIMARY KEY")),
            ("ORDER BY id", Some("it lacks the clause PARTITION BY")),
        ] {
            let its = pair(engine("PARTITION BY day ORDER BY id"), engine(source));
            assert_eq!(difference(&its).as_deref(), expected, "{source}");
        }
    }

    // proves: T-2
    #[test]
    fn fixed_granules_need_the_same_size_and_a_target_with_them_takes_no_others() {
        let (fixed, adaptive) = (", index_granularity_bytes = 0", ", index_granularity_bytes = 1024");
        let (size, kind) =
            (Some("its index_granularity differs"), Some("its index_granularity_bytes differs"));
        let table = |(rows, more): (u32, &str)| {
            engine(&format!("ORDER BY id SETTINGS index_granularity = {rows}{more}"))
        };
        for (target, source, fixed_granules, expected) in [
            ((8192, ""), (64, ""), false, None),
            ((8192, ""), (64, ""), true, size),
            ((8192, adaptive), (64, adaptive), true, None),
            ((8192, ""), (64, fixed), false, size),
            ((8192, ""), (8192, fixed), false, None),
            ((8192, fixed), (8192, fixed), false, None),
            ((8192, fixed), (8192, ""), false, kind),
        ] {
            let its = ReplicaPartitions { fixed_granules, ..pair(table(target), table(source)) };
            assert_eq!(difference(&its).as_deref(), expected, "{target:?} {source:?} {fixed_granules}");
        }
    }
}
