//! N-9: what is left to do for the target's dependents once it has been published.

use super::merge::Pattern;
use super::usage::{Usage, shown};
use super::{ConfiguredDictionary, Definition};
use crate::sql::parse::{TableName, Token};

/// Views of views are followed this far. It also ends a cycle.
const DEPTH_MAX: usize = 16;

/// The table, and all that show its rows: views, dictionaries and forwarding tables, also through one another. Each comes after
/// those that it reads. A materialized view keeps its own rows, so it is not among them. A configured dictionary has no database.
pub fn readers_of(
    table: &TableName,
    definitions: &[Definition],
    configured: &[ConfiguredDictionary],
) -> Vec<TableName> {
    let passing = definitions.iter().filter(|its| its.engine != "MaterializedView");
    let usages: Vec<Usage<'_>> = passing.filter_map(Usage::of).collect();
    let (mut all, mut level) = (vec![table.clone()], vec![table.clone()]);
    for _ in 0..DEPTH_MAX {
        let reads = |usage: &&Usage<'_>| {
            level.iter().any(|name| *name != usage.of.name && (usage.reads(name) || usage.looks_up(name)))
        };
        let loads = |its: &&ConfiguredDictionary| level.iter().any(|name| its.table() == Some(&shown(name)));
        let loading = configured.iter().filter(loads);
        let loading = loading.map(|its| TableName { database: String::new(), table: its.name.clone() });
        level = usages.iter().filter(reads).map(|usage| usage.of.name.clone()).chain(loading).collect();
        all.retain(|name| !level.contains(name));
        all.extend(level.iter().cloned());
    }
    all
}

/// Whether this view's query reads the table or the dictionary itself. A text that cannot be read is taken to do so.
pub(crate) fn reads(view: &Definition, table: &TableName) -> bool {
    Usage::of(view).is_none_or(|usage| usage.reads(table) || usage.looks_up(table))
}

/// Whether a call of `merge` among these tokens may read the table. `own` is the database of a call that names none.
pub(crate) fn merges(tokens: &[Token], own: &str, table: &TableName) -> bool {
    Pattern::all_in(tokens, own).iter().any(|it| it.matches(table) || it.is_unreadable(&table.database))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::lexer::lex;

    fn table(name: &str) -> TableName {
        TableName { database: "db".into(), table: name.into() }
    }

    // proves: N-9
    #[test]
    fn a_configured_dictionary_is_a_reader_only_of_its_source() {
        let configured = [
            ("whole", "ClickHouse: db.t"),
            ("filtered", "ClickHouse: db.t, where: id > 0"),
            ("unrelated", "ClickHouse: db.u"),
            ("foreign", "MySQL: db.t"),
        ]
        .map(|(name, source)| ConfiguredDictionary { name: name.into(), source: source.into() });
        let readers = readers_of(&table("t"), &[], &configured);
        assert_eq!(Vec::from_iter(readers.iter().map(shown)), ["db.t", ".whole", ".filtered"]);
    }

    #[test]
    fn a_view_reads_what_it_selects_from_or_looks_up_and_anything_if_its_text_is_hidden() {
        for (text, expected) in [
            ("CREATE VIEW db.v AS SELECT id FROM db.t", true),
            ("CREATE VIEW db.v AS SELECT dictGet('db.t', 'name', id) FROM db.u", true),
            ("CREATE VIEW db.v AS SELECT id FROM db.u", false),
            ("", true),
        ] {
            let view = Definition { name: table("v"), engine: "View".into(), create_query: text.into() };
            assert_eq!(reads(&view, &table("t")), expected, "{text}");
        }
    }

    #[test]
    fn a_merge_call_may_read_a_table_of_its_database_if_its_pattern_matches_or_is_computed() {
        for (call, expected) in [
            ("merge('^t')", true),
            ("merge('db', '^t')", true),
            ("merge('db', concat('^', 'u'))", true),
            ("merge('db', '^u')", false),
            ("merge('other', '^t')", false),
            ("merge('other', concat('^', 't'))", false),
        ] {
            assert_eq!(merges(&lex(call), "db", &table("t")), expected, "{call}");
        }
    }
}
