//! Finds why a backfill may give the target's rows other values than they have, although the source has lost nothing (Y-12).

use super::source::Reading;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::method::feed::{Feed, Split};
use crate::rebuild::table::aggregates::plain;
use crate::rebuild::table::expression::reads;
use crate::rebuild::table::side::Side;
use crate::sql::parse::{TableName, Token, begins_with_table, tokenize};
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::sql::walk::{called, functions};
use crate::types::finding::Finding;
use crate::types::risk::Risk;

pub(super) const STAMPS: &str = "now() or the like gives the time of the backfill to";
/// Functions whose names begin like this read a dictionary or a Join table.
const LOOKUPS: [&str; 3] = ["dict", "joinget", "region"];
/// The results of these aggregate functions depend on the order of their rows.
const BY_ORDER: [&str; 10] = [
    "any",
    "anylast",
    "anyheavy",
    "any_value",
    "first_value",
    "last_value",
    "array_agg",
    "grouparray",
    "grouparraylast",
    "groupconcat",
];

/// Gives each cause that can change one of these columns of the new table.
pub(super) fn changes(mapping: &Mapping, feed: &Feed, columns: &[&Column]) -> Vec<String> {
    let named = |cause: &str, is_changed: &dyn Fn(&Column) -> bool| {
        let names = Vec::from_iter(columns.iter().filter(|it| is_changed(it)).map(|it| it.name.as_str()));
        (!names.is_empty()).then(|| format!("{cause} {}", names.join(", ")))
    };
    let all = [
        feed.looks_up
            .then(|| "a JOIN, a subquery or a dictionary gives today's values, also for old rows".to_owned()),
        named("a dictionary gives today's values to the default of", &|it| {
            has_lookup(&mapping.on_old(&identifier(&it.name)))
        }),
        named(STAMPS, &|it| feed.stamped.contains(&it.name)),
        named("the order of the inserts is unknown, and decides the value of", &|it| {
            feed.unordered.contains(&it.name)
        }),
    ];
    all.into_iter().flatten().collect()
}

/// Refuses a result of which merges would keep any one row's value, unless the view has given it `earlier` and that was so in the `target`.
pub(crate) fn check_dimensions(
    mapping: &Mapping,
    feed: &Feed,
    target: &Side,
    earlier: &[Column],
) -> Result<(), Finding> {
    let was_so = |name: &str| {
        earlier.iter().any(|column| column.name == name)
            && target.arbitrary_columns().is_some_and(|names| names.contains(&name))
    };
    // With `any(…)`, the author has asked for one row's value.
    let is_meant = |name: &str| matches!(feed.splits.get(name), Some(Split::Total(_)));
    let mut names = mapping.new.arbitrary_columns().unwrap_or_default();
    names.retain(|name| mapping.old.column(name).is_some() && !was_so(name) && !is_meant(name));
    if names.is_empty() {
        return Ok(());
    }
    let why = format!(
        "it gives {}, which the sorting key lacks, so merges would mix the rows of different values; add it to the key (--order-by), or add Deduplication to spec.accept",
        names.join(", ")
    );
    Err(feed.refused(why).unless_accepted(Risk::Deduplication))
}

/// Whether the text of the view's query shows that it reads another table or a dictionary.
pub(super) fn looks_up(text: &str, source: &Side) -> bool {
    reads_another_table(text, &source.name) || calls_a_lookup(text, source)
}

pub(super) fn unordered(reading: &Reading<'_>) -> Vec<String> {
    let columns = reading.mapping.new.stored_columns().into_iter();
    columns.filter(|column| depends_on_the_order(reading, column)).map(|column| column.name.clone()).collect()
}

/// Whether FROM, JOIN or IN is followed by a table other than the source. This also finds a table that the operator's user cannot see.
fn reads_another_table(text: &str, source: &TableName) -> bool {
    let tokens = tokenize(text).unwrap_or_default();
    (1..tokens.len()).any(|at| {
        let takes_a_table = ["FROM", "JOIN", "IN"].iter().any(|it| tokens[at].is_word(it));
        let rest = &tokens[at + 1..];
        let rest = rest.strip_prefix(&[Token::Symbol('(')]).unwrap_or(rest);
        takes_a_table
            && !tokens[at - 1].is_word("ARRAY")
            && matches!(rest, [Token::Word(_) | Token::Quoted(_), Token::Symbol('.'), ..])
            && !begins_with_table(rest, source)
    })
}

pub(crate) fn has_lookup(expression: &str) -> bool {
    functions(expression).iter().any(|it| LOOKUPS.iter().any(|start| it.to_lowercase().starts_with(start)))
}

/// Whether the query calls a lookup, also through the ALIAS columns of its source.
pub(super) fn calls_a_lookup(text: &str, source: &Side) -> bool {
    let (mut open, mut followed) = (vec![text], Vec::new());
    while let Some(expression) = open.pop() {
        if has_lookup(expression) {
            return true;
        }
        for column in reads(expression, &source.columns) {
            if column.is_alias() && !followed.contains(&column) {
                followed.push(column);
                open.push(&column.default);
            }
        }
    }
    false
}

/// Whether the view or the table's merges choose among the rows of a key, or list them, in the order in which they come.
fn depends_on_the_order(Reading { select, mapping, .. }: &Reading<'_>, column: &Column) -> bool {
    let new = &mapping.new;
    let is_by_order = |function: &str| BY_ORDER.contains(&plain(function).as_str());
    let calls_one = |output: &&Column| {
        select.reaches(&[Token::Quoted(output.name.clone())], &|it| called(it).is_some_and(is_by_order))
    };
    let is_key = |output: &&Column| new.follows_from(&identifier(&output.name), &new.identity());
    let merges_choose = match new.merge_of(column) {
        Some(merge) => is_by_order(&merge),
        None => new.arbitrary_columns().is_some_and(|names| names.contains(&column.name.as_str())),
    };
    let outputs = reads(&mapping.on_old(&identifier(&column.name)), &mapping.old.columns);
    outputs.iter().any(calls_one) || (merges_choose && !outputs.iter().all(is_key))
}
