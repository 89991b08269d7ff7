//! N-9: what is left to do for the target's dependents once it has been published.

use super::merge::Pattern;
use super::usage::{Usage, shown};
use super::{ConfiguredDictionary, Definition};
use crate::sql::engine::EngineName;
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
    let passing = definitions.iter().filter(|its| !its.engine.is_materialized_view());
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

/// The last load of a dictionary on one server. Its times are whole seconds before the server was asked.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Load {
    /// When it began.
    pub began_seconds_ago: u64,
    /// It has not ended.
    pub is_running: bool,
    /// It ended with an error.
    pub has_failed: bool,
    /// The dictionary has an `update_field`, so a load that the server began by itself has kept the old rows.
    pub is_incremental: bool,
}

/// What a dictionary needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// It has the new rows.
    Nothing,
    /// It is reading the new rows, and a reload would begin that again.
    Wait,
    /// It has old rows, or may have.
    Reload,
}

impl Load {
    /// Only a load that began after the last change of what the dictionary reads counts. Both times are rounded.
    pub fn need(self, changed_seconds_ago: u64) -> Need {
        let is_late_enough = self.began_seconds_ago + 1 < changed_seconds_ago && !self.is_incremental;
        match self {
            Self { is_running: true, .. } if is_late_enough => Need::Wait,
            Self { has_failed: false, .. } if is_late_enough => Need::Nothing,
            _ => Need::Reload,
        }
    }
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

    // proves: N-9
    #[test]
    fn only_a_whole_load_that_began_after_the_swap_spares_a_reload() {
        let late = Load { began_seconds_ago: 8, ..Load::default() };
        for (load, expected) in [
            (late, Need::Nothing),
            (Load { is_running: true, has_failed: true, ..late }, Need::Wait),
            (Load { has_failed: true, ..late }, Need::Reload),
            (Load { is_incremental: true, ..late }, Need::Reload),
            (Load { began_seconds_ago: 9, ..late }, Need::Reload),
            (Load { began_seconds_ago: 11, is_running: true, ..late }, Need::Reload),
        ] {
            assert_eq!(load.need(10), expected, "{load:?}");
        }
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
