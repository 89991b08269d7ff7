//! Finds the columns that the clock, chance or the server fills. They make a row differ between the copies that have it (Y-21).

use crate::observation::rebuild::Table;
use crate::sql::lexer::lex;
use crate::sql::parse::{Token, table_elements};
use crate::sql::varying::Varying;
use crate::sql::walk::{before_last_item, called, name, split_list};
use std::collections::BTreeSet;

/// Gives the names that get such a value in any of these tables and views, by a default or an alias, also through one another.
/// A name counts for all tables, because views pass most columns on under their own names.
pub(super) fn stamped<'a>(tables: impl Iterator<Item = &'a Table>) -> BTreeSet<String> {
    let texts = BTreeSet::from_iter(tables.map(|it| it.create_query.as_str()));
    let values = Vec::from_iter(texts.into_iter().flat_map(|it| defaults(it).into_iter().chain(aliases(it))));
    let mut names = BTreeSet::new();
    while let Some((name, _)) =
        values.iter().find(|(name, value)| !names.contains(name) && is_stamped(value, &names))
    {
        names.insert(name.clone());
    }
    names
}

fn is_stamped(value: &[Token], stamped: &BTreeSet<String>) -> bool {
    (0..value.len()).any(|at| match called(&value[at..]) {
        Some(function) => Varying::Stamp.applies_to(function),
        None => name(&value[at]).is_some_and(|it| stamped.contains(it) || it.starts_with("CURRENT_")),
    })
}

fn defaults(create_query: &str) -> Vec<(String, Vec<Token>)> {
    let elements = table_elements(create_query).unwrap_or_default();
    let default = |column: &[Token]| {
        let start = column
            .iter()
            .position(|it| ["DEFAULT", "MATERIALIZED", "EPHEMERAL"].iter().any(|word| it.is_word(word)))?;
        Some((name(column.first()?)?.to_owned(), column[start + 1..].to_vec()))
    };
    split_list(&elements).into_iter().filter_map(default).collect()
}

/// Gives each `expression AS name` of a query, at any depth.
fn aliases(create_query: &str) -> Vec<(String, Vec<Token>)> {
    let tokens = lex(create_query);
    let alias = |at: usize| {
        let alias = name(tokens.get(at + 1).filter(|_| tokens[at].is_word("AS"))?)?;
        let before = before_last_item(&tokens[..at], &["SELECT", "WITH", "FROM", "JOIN"])?;
        let is_table = tokens[before].is_word("FROM") || tokens[before].is_word("JOIN");
        (!is_table).then(|| (alias.to_owned(), tokens[before + 1..at].to_vec()))
    };
    (0..tokens.len()).filter_map(alias).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stamp_is_followed_through_defaults_and_views() {
        let tables = [
            "CREATE TABLE d.raw (`id` UInt64, `seen` DateTime DEFAULT now(), `day` Date MATERIALIZED toDate(seen), `now` UInt8 DEFAULT 1) ENGINE = Null",
            "CREATE MATERIALIZED VIEW d.v TO d.t (`id` UInt64) AS SELECT r.id AS id, if(id > 1, day, toDate(0)) AS first_day, \
             [generateUUIDv4(), x] AS tokens, now AS flag FROM (SELECT * FROM d.raw WHERE at > now()) AS r",
        ];
        let tables = tables.map(|it| Table { create_query: it.to_owned(), ..Table::default() });
        assert_eq!(Vec::from_iter(stamped(tables.iter())), ["day", "first_day", "seen", "tokens"]);
    }
}
