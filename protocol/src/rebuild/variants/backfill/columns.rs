//! Finds the columns that a view reads and fills, and the cases in which a backfill would fill them differently (Y-12).

use super::select::Select;
use crate::rebuild::candidate::mapping::{Inserted, Mapping};
use crate::rebuild::table::expression::{names, reads};
use crate::rebuild::table::side::Side;
use crate::sql::data_type::{Kind, Type};
use crate::sql::parse::{Token, tokenize};
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::sql::varying::is_clock;
use crate::sql::walk::{called, functions, inside, name};

/// Gives the names of the view's result columns that are written as `now() AS name`. Gives none if the query also uses the current time
/// for anything else.
pub(super) fn clock_results<'a>(tokens: &[Token], select: &Select<'a>) -> Vec<&'a str> {
    let is_only_the_time = |(alias, expression): &(&&str, &&[Token])| {
        called(expression).is_some_and(is_clock)
            && inside(&expression[1..]).is_some()
            && tokens.iter().filter(|it| name(it) == Some(alias)).count() == 1
    };
    let results = Vec::from_iter(select.aliases.iter().filter(is_only_the_time).map(|(alias, _)| *alias));
    let calls = (0..tokens.len()).filter(|at| called(&tokens[*at..]).is_some_and(is_clock)).count();
    if calls == results.len() { results } else { Vec::new() }
}

/// Gives the new table's stored columns that get the time of the insert, from a default or from one of the view's `clock_results`.
pub(super) fn stamped<'a>(mapping: &'a Mapping, clock_results: &[&str]) -> Vec<&'a Column> {
    let mut columns = mapping.new.stored_columns();
    columns.retain(|column| {
        let value = mapping.on_old(&identifier(&column.name));
        functions(&value).iter().any(|it| is_clock(it))
            || names(&value).iter().any(|it| clock_results.contains(&it.as_str()))
    });
    columns
}

/// Gives the source's stored columns that the query names. Gives all of them if it uses `*`, `COLUMNS(…)` or an ALIAS column.
pub(super) fn inputs(text: &str, source: &Side) -> Vec<Column> {
    let selects_all = |pair: &[Token]| {
        let begins_an_item = matches!(pair[0], Token::Symbol('(' | ',' | '.'))
            || pair[0].is_word("SELECT")
            || pair[0].is_word("DISTINCT");
        pair[0].is_word("COLUMNS") || (begins_an_item && pair[1] == Token::Symbol('*'))
    };
    let named = reads(text, &source.columns);
    let reads_all = named.iter().any(|it| it.is_alias())
        || tokenize(&text.replace("count(*)", "")).unwrap_or_default().windows(2).any(selects_all);
    source.stored_columns().into_iter().filter(|it| reads_all || named.contains(it)).cloned().collect()
}

/// The columns that the view leaves to their defaults.
pub(super) fn unfilled(mapping: &Mapping) -> impl Iterator<Item = &Column> {
    mapping.new.columns.iter().filter(|it| !it.is_alias() && mapping.inserted(&it.name).is_none())
}

/// Why an INSERT of the query's result would fill the table differently than the view does.
pub(super) fn objections(mapping: &Mapping) -> Vec<String> {
    let mut all = Vec::new();
    for Inserted { column, .. } in &mapping.inserted {
        let Column { name, data_type, .. } = column;
        if column.is_ephemeral() {
            all.push(format!("servers differ in whether a view fills the EPHEMERAL column {name}; select the stored columns"));
        }
        if mapping.old.column(name).is_some_and(|given| has_another_zone(given, column))
            && unfilled(mapping)
                .any(|it| it.is_stored() && reads(&it.default, &mapping.new.columns).contains(&column))
        {
            all.push(format!(
                "a default of the table reads {name}, which the view gives in another time zone, and only the view's own inserts would follow that; CAST it to {data_type} in the view"
            ));
        }
    }
    if mapping.inserted.is_empty() {
        all.push("it fills no column; name its results with AS".into());
    }
    all
}

/// Objects if the view writes through a Distributed table whose column types or defaults differ from the target's. That table converts
/// the view's rows and fills in its own defaults, which a backfill would bypass.
pub(super) fn forwarding_objection(mapping: &Mapping, forwarded: &[Column], key: &str) -> Option<String> {
    let differs = |column: &&Column| {
        let is_filled = mapping.inserted(&column.name).is_some();
        match forwarded.iter().find(|it| it.name == column.name && it.is_ordinary()) {
            Some(its) if is_filled => its.data_type != column.data_type,
            Some(its) => its.default != column.default,
            None => is_filled,
        }
    };
    let is_missing = |its: &&Column| {
        mapping.new.column(&its.name).is_none_or(|it| !it.is_stored() || it.data_type != its.data_type)
    };
    let column =
        mapping.new.columns.iter().find(differs).or(reads(key, forwarded).into_iter().find(is_missing))?;
    Some(format!(
        "column {} differs between its Distributed table and the target; give it the same type and default in both",
        column.name
    ))
}

fn has_another_zone(one: &Column, other: &Column) -> bool {
    let [one, other] = [one, other].map(|it| Type::parse(&it.data_type));
    one.kind() == Kind::DateTime && one.name == other.name && one.zone() != other.zone()
}
