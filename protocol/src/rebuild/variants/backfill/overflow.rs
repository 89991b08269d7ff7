//! Guards a backfill against integer overflows. It aggregates larger batches than the original inserts, so a total can exceed a type
//! that has always been wide enough. ClickHouse would wrap it without an error, so the copy tests each total, and also the sums that
//! later merges will make (Y-12).

use super::grouping::Grouping;
use super::select::{Select, has_lambda};
use crate::rebuild::candidate::mapping::{Inserted, Mapping};
use crate::rebuild::method::Method;
use crate::rebuild::method::input::Input;
use crate::rebuild::table::aggregates::{is_state, plain};
use crate::rebuild::table::narrow_sum::{NARROW_INTEGERS, NarrowSum};
use crate::rebuild::table::side::Side;
use crate::sql::data_type::Type;
use crate::sql::lexer::spanned;
use crate::sql::parse::Token;
use crate::sql::quoting::{identifier, literal};
use crate::sql::table::column::Column;
use crate::sql::walk::{called, parenthesised, split_list};
use crate::types::server_error::OVERFLOW;
use std::collections::BTreeMap;

/// The aggregate functions that pick the value of one row, so their results do not grow with the size of a batch.
const PICKING: [&str; 6] = ["min", "max", "any", "anylast", "argmin", "argmax"];

/// Rewrites the view's query so that it cannot overflow silently. Each narrowing conversion of a total, such as `toUInt16(count())`,
/// gets a check, and `sumWithOverflow` becomes `sum`.
pub(super) fn guarded_query(text: &str, grouping: &Grouping<'_>) -> String {
    let (tokens, spans): (Vec<_>, Vec<_>) = spanned(text).into_iter().unzip();
    // Maps the start and the end of a range of the text to its replacement.
    let mut edits = BTreeMap::new();
    let around_argument = |call: usize, first: &[Token], before: &str, after: &str| {
        let (start, end) = (spans[call + 2].start, spans[call + 2 + first.len()].start);
        [((start, start), before.to_owned()), ((end, end), after.to_owned())]
    };
    // Before this token index we are in a lambda whose parameter may be a total, so every conversion there is checked.
    let mut lambda_end = 0;
    for at in 0..tokens.len() {
        if let Some(arguments) =
            parenthesised(&tokens[at..]).filter(|it| has_lambda(it) && can_grow(it, grouping))
        {
            lambda_end = lambda_end.max(at + split_list(arguments)[0].len());
        }
        if let Some(Widened { function, merges_states }) = Widened::of(&tokens[at..]) {
            edits.insert((spans[at].start, spans[at].end), function);
            if let Some(arguments) = parenthesised(&tokens[at + 1..]).filter(|_| merges_states) {
                edits.extend(around_argument(at, split_list(arguments)[0], "finalizeAggregation(", ")"));
            }
        }
        let Some((value, data_type)) = conversion(&tokens[at..]) else { continue };
        if let Some(guard) =
            guard("__our_total", data_type).filter(|_| at < lambda_end || can_grow(value, grouping))
        {
            edits.extend(around_argument(at, value, &format!("arrayFirst(__our_total -> {guard}, ["), "])"));
        }
    }
    let mut text = text.to_owned();
    edits.into_iter().rev().for_each(|((start, end), new)| text.replace_range(start..end, &new));
    text
}

/// Gives an overflow check for each total that the table stores in another type than the query gives. [`limit_sums`] checks the integer
/// columns that merges add up.
pub(super) fn column_guards(mapping: &Mapping, grouping: &Grouping<'_>) -> Vec<String> {
    let of = |Inserted { column, .. }: &Inserted| {
        let output = mapping.old.column(&column.name).filter(|it| !is_state(it))?;
        let name = &[Token::Quoted(column.name.clone())];
        let is_converted = output.data_type != column.data_type
            || grouping.select.reaches(name, &|it| Widened::of(it).is_some());
        guard(&identifier(&column.name), &column.data_type)
            .filter(|_| is_converted && can_grow(name, grouping) && !is_summed_integer(&mapping.new, column))
    };
    mapping.inserted.iter().filter_map(of).collect()
}

/// Tells each view which columns the table sums in 32 bits or fewer, and adds an overflow check for each value that the view writes to
/// one of them.
pub(super) fn limit_sums(table: &Side, views: &mut [Method]) {
    let (mut types, mut signed_sums) = (BTreeMap::new(), Vec::new());
    for column in table.columns.iter().filter(|it| is_summed_integer(table, it)) {
        // A negative amount wraps in an unsigned column, but merges still give the right sum. If a view may subtract, check against the
        // signed type, which alone tells such an amount from a large one.
        let mut outputs = views.iter().filter_map(|it| it.mapping.old.column(&column.name));
        let may_subtract = outputs.any(|it| Type::parse(&it.data_type).name.starts_with("Int"));
        let name = Type::parse(&column.data_type).name;
        signed_sums.extend((may_subtract && name.starts_with('U')).then(|| column.name.clone()));
        types.insert(&column.name, if may_subtract { name.replace('U', "") } else { name });
    }
    let sums = NarrowSum::all(table, |Column { name, .. }| {
        types.get(name).map_or(identifier(name), |data_type| format!("to{data_type}({})", identifier(name)))
    });
    for Method { mapping, input, .. } in views {
        let Input::View(feed) = input else { continue };
        let filled = types.iter().filter(|(name, _)| mapping.inserted(name).is_some());
        feed.guards.extend(filled.filter_map(|(name, data_type)| guard(&identifier(name), data_type)));
        feed.narrow_sums.clone_from(&sums);
        feed.signed_sums.clone_from(&signed_sums);
    }
}

fn is_summed_integer(table: &Side, column: &Column) -> bool {
    table.merge_of(column).as_deref() == Some("sum")
        && NARROW_INTEGERS.contains(&Type::parse(&column.data_type).name.as_str())
}

/// What replaces a call of `sumWithOverflow`, which keeps the type of its argument.
struct Widened {
    /// The name of the replacing function, which adds in 64 bits.
    function: String,
    /// The call merges aggregate states. They would wrap while they merge, so the new function gets each state's finalized value
    /// instead.
    merges_states: bool,
}

impl Widened {
    /// Gives the replacement, if the tokens begin with a `sumWithOverflow` call. A call that returns a state gets none, because the
    /// state's type names its function.
    fn of(tokens: &[Token]) -> Option<Self> {
        let (sum, combinators) = called(tokens)?.split_once("WithOverflow")?;
        let (combinators, merges_states) = match combinators.split_once("Merge") {
            None if !gives_a_state(combinators) => (combinators, false),
            // An `If` or `Array` before `Merge` has only chosen what went into the state, so the replacement drops it.
            Some(("" | "If" | "Array", of_call @ ("" | "If"))) => (of_call, true),
            _ => return None,
        };
        Some(Self { function: identifier(&format!("{sum}{combinators}")), merges_states })
    }
}

fn gives_a_state(function: &str) -> bool {
    function.replace("SimpleState", "").contains("State")
}

/// Says why the view is refused, if it uses the value of a `sumWithOverflow` call that cannot be rewritten to a 64-bit `sum`.
pub(super) fn objection(tokens: &[Token], select: &Select<'_>) -> Option<String> {
    let wraps = |it: &[Token]| {
        called(it).is_some_and(|name| name.contains("WithOverflow")) && Widened::of(it).is_none()
    };
    (0..tokens.len()).find_map(|at| {
        let function = called(&tokens[at..])?;
        let is_unguarded = if function == "finalizeAggregation" {
            select.reaches(parenthesised(&tokens[at + 1..])?, &wraps)
        } else {
            wraps(&tokens[at..]) && !gives_a_state(function)
        };
        is_unguarded.then(|| format!("{function} could overflow unnoticed in a larger batch; use states of sum instead of sumWithOverflow"))
    })
}

/// The value and the type, if the tokens begin with `toType(value)`, `CAST(value, 'Type')` or one of their variants.
fn conversion(tokens: &[Token]) -> Option<(&[Token], &str)> {
    let function = called(tokens)?.split("Or").next()?;
    match split_list(parenthesised(&tokens[1..])?)[..] {
        [value, [Token::Text(data_type)], ..] if function.to_lowercase().ends_with("cast") => {
            Some((value, data_type))
        }
        [value, ..] => Some((value, function.strip_prefix("to").filter(|it| NARROW_INTEGERS.contains(it))?)),
        [] => None,
    }
}

/// Whether this value can grow with the size of a batch, because it comes from a sum, a count or the like. If the query passes such a
/// total on in a way that cannot be traced by name, every value counts as one.
fn can_grow(value: &[Token], grouping: &Grouping<'_>) -> bool {
    let is_total = |tokens: &[Token]| {
        let picks = called(tokens).is_some_and(|it| PICKING.contains(&plain(it).as_str()));
        tokens[0] == Token::Word("OVER".into()) || (grouping.is_aggregate(tokens) && !picks)
    };
    grouping.select.reaches(value, &is_total) || grouping.select.passes_unnamed(&is_total)
}

/// Gives a SQL condition that throws if the value differs between `data_type` and its 64-bit form. Gives `None` for a type without
/// integers of 32 bits or fewer.
fn guard(value: &str, data_type: &str) -> Option<String> {
    let narrow = Type::parse(data_type).text;
    let wide = NARROW_INTEGERS.iter().fold(narrow.clone(), |text, name| text.replace(name, "Int64"));
    let [in_narrow, in_wide] =
        [&narrow, &wide].map(|it| format!("toString(CAST(assumeNotNull({value}), {}))", literal(it)));
    (wide != narrow && !narrow.contains("AggregateFunction(")).then(|| {
        format!(
            "NOT throwIf(isNotNull({value}) AND {in_narrow} != {in_wide}, 'overflow', toInt32({OVERFLOW}))"
        )
    })
}
