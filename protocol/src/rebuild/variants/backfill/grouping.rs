//! Checks whether a view's GROUP BY gives the same totals in a backfill. The view aggregates each insert separately, and the backfill
//! much larger batches. The totals agree only if the target's merges, or its readers, can combine the partial results (Y-12).

use super::select::{Select, outside_of_subqueries};
use crate::rebuild::method::feed::Split;
use crate::rebuild::table::aggregates::{adds_up, is_aggregate, is_state, named_by, plain};
use crate::rebuild::table::expression::{bare, reads};
use crate::rebuild::table::side::{Family, Side};
use crate::sql::parse::{Token, render};
use crate::sql::table::column::Column;
use crate::sql::walk::{called, find, inside, name, outer, split_list};
use std::collections::BTreeSet;

/// The aggregate functions whose results do not depend on the order of the rows, unless they add floats.
const REPEATABLE: [&str; 6] = ["count", "sum", "min", "max", "uniq", "uniqexact"];
/// Aliases are followed only this deep, because one may refer to itself. An expression behind more aliases does not count as a sum, so
/// its view needs the risk `OtherBatches`.
const ALIASES_DEEP: usize = 16;
const CONVERSIONS: [&str; 6] = ["assumenotnull", "cast", "toint", "touint", "tofloat", "todecimal"];

/// The aggregates of one SELECT.
#[derive(Debug)]
pub(super) struct Grouping<'a> {
    pub(super) select: &'a Select<'a>,
    /// The server's aggregate functions.
    pub(super) aggregates: &'a BTreeSet<String>,
}

/// An expression that consists of one function call.
struct Call<'a> {
    /// The function's name in lower case, without combinators such as `If` and `State`.
    function: String,
    arguments: Vec<&'a [Token]>,
}

impl<'a> Grouping<'a> {
    pub(super) fn groups(&self) -> bool {
        let Select { expressions, is_distinct, clauses, .. } = self.select;
        *is_distinct
            || find(clauses, "GROUP").is_some()
            || expressions.iter().flat_map(|it| outside_of_subqueries(it)).any(|it| self.is_aggregate(it))
            || self.groups_inside()
    }

    fn groups_inside(&self) -> bool {
        self.select.inner.iter().any(|select| Self { select, ..*self }.groups())
    }

    /// Says why the result for a row depends on the other rows of its insert, in any way other than the outermost GROUP BY.
    pub(super) fn relates_rows(&self) -> Option<&'static str> {
        self.select.relates_rows.or(self.groups_inside().then_some("it groups rows in a subquery"))
    }

    /// Says how this column of the target changes if the same rows arrive in other batches. `output` is the query's result column of
    /// the same name, if it has one.
    pub(super) fn split(&self, table: &Side, column: &Column, output: Option<&Column>) -> Split {
        let merge = table.merge_of(column);
        let Some(output) = output.filter(|it| self.is_aggregated(it)) else {
            // If a grouping view gives a summed column a value that is no aggregate, merges add that value once for each insert.
            let is_added = merge.is_some_and(|it| is_state(column) || it.starts_with("sum"));
            let has_value = output.is_some() || !["", "0"].contains(&column.default.as_str());
            return if self.groups() && is_added && has_value { Split::Changed } else { Split::Same };
        };
        let Some(expression) = self.aggregate_of(column).filter(|_| self.relates_rows().is_none()) else {
            return Split::Changed;
        };
        let call = Call::of(expression);
        let is_cut = output.data_type.contains("Float") && !column.data_type.contains("Float");
        let function = match &call {
            _ if is_state(output) => "state",
            _ if !is_cut && self.is_additive(expression, ALIASES_DEEP, &mut BTreeSet::new()) => "sum",
            // `minIf` gives 0 for a batch without a matching row, so the minimum over all batches can be wrong.
            Some(it)
                if it.function == "min"
                    && it.arguments.len() > 1
                    && !output.data_type.contains("Nullable") =>
            {
                ""
            }
            Some(it) if it.function != "sum" => &it.function,
            _ => "",
        };
        let is_finished = match merge {
            Some(merge) => function == if is_state(column) { "state" } else { &merge },
            None if !table.merges_rows() => {
                ["state", "sum", "min", "max", "any"].contains(&function)
                    || named_by(column).is_some_and(|it| plain(&it) == function)
            }
            None if table.has_in_keys(column) => ["min", "max", "any"].contains(&function),
            None if table.family == Family::Replacing => {
                function == "any" || call.as_ref().is_some_and(|it| self.follows_version(table, it))
            }
            None => function == "any",
        };
        if is_finished { Split::Total(function.to_owned()) } else { Split::Changed }
    }

    /// Whether two runs over the same rows give the column the same values.
    pub(super) fn is_repeatable(&self, output: &Column) -> bool {
        let is_float = output.data_type.contains("Float");
        if !self.is_aggregated(output) {
            return !is_float || self.relates_rows().is_none();
        }
        let call = self.aggregate_of(output).and_then(Call::of);
        !is_float
            && !self.groups_inside()
            && call.is_some_and(|it| REPEATABLE.contains(&it.function.as_str()))
    }

    /// Whether the query cuts a sum of the source's fractions to a whole number.
    pub(super) fn rounds(&self, output: &Column, source: &Side) -> bool {
        let has_fractions = |it: &Column| it.data_type.contains("Float") || it.data_type.contains("Decimal");
        let converted =
            self.aggregate_of(output).filter(|it| Call::of(it).is_some_and(|call| call.converts()));
        !has_fractions(output)
            && converted.is_some_and(|it| reads(&render(it), &source.columns).into_iter().any(has_fractions))
    }

    fn aggregate_of(&self, column: &Column) -> Option<&'a [Token]> {
        self.select.aliases.get(column.name.as_str()).copied().filter(|_| self.is_aggregated(column))
    }

    fn is_aggregated(&self, output: &Column) -> bool {
        self.select.reaches(&[Token::Quoted(output.name.clone())], &|it| self.is_aggregate(it))
    }

    /// Whether the tokens begin with the call of an aggregate function.
    pub(super) fn is_aggregate(&self, tokens: &[Token]) -> bool {
        called(tokens).is_some_and(|it| is_aggregate(&it.to_lowercase(), self.aggregates))
    }

    /// Whether the expression's value for two batches together is the sum of its values for each. One part that is not decides the
    /// whole, so an alias that has been `seen` at this depth needs no second look.
    fn is_additive(&self, tokens: &'a [Token], depth: usize, seen: &mut BTreeSet<(&'a str, usize)>) -> bool {
        let mut is_additive = |part: &'a [Token]| self.is_additive(part, depth, seen);
        if let Some(at) = outer(tokens).find(|at| matches!(tokens[*at], Token::Symbol('+' | '-'))) {
            return (at == 0 || is_additive(&tokens[..at])) && is_additive(&tokens[at + 1..]);
        }
        match tokens {
            [alias] => {
                let Some(alias) = name(alias).filter(|_| depth > 0) else { return false };
                !seen.insert((alias, depth))
                    || self.select.aliased(alias).is_some_and(|it| self.is_additive(it, depth - 1, seen))
            }
            [Token::Number(_), Token::Symbol('*'), rest @ ..]
            | [rest @ .., Token::Symbol('*' | '/'), Token::Number(_)] => is_additive(rest),
            [Token::Symbol('('), ..] => inside(tokens).is_some_and(is_additive),
            _ => Call::of(tokens).is_some_and(|call| {
                let Call { function, arguments } = &call;
                let is_or_zero = ["ifnull", "coalesce"].contains(&function.as_str())
                    && matches!(arguments[1..], [[Token::Number(zero)]] if zero == "0");
                let is_exact = is_or_zero || (call.converts() && !arguments[0].contains(&Token::Symbol('/')));
                adds_up(function) || (is_exact && is_additive(arguments[0]))
            }),
        }
    }

    /// Whether a ReplacingMergeTree keeps the right value of this call. If its version column is `max(x)`, the surviving row has the
    /// right `max(x)` and `argMax(…, x)`.
    fn follows_version(&self, table: &Side, call: &Call<'_>) -> bool {
        let version = table.version().and_then(|it| Call::of(self.select.aliases.get(bare(it)?.as_str())?));
        version.filter(|it| it.function == "max").is_some_and(|version| match call.function.as_str() {
            "max" => call.arguments == version.arguments,
            "argmax" => call.arguments[1..] == version.arguments,
            _ => false,
        })
    }
}

impl<'a> Call<'a> {
    fn converts(&self) -> bool {
        CONVERSIONS.iter().any(|it| self.function.starts_with(it))
    }

    fn of(tokens: &'a [Token]) -> Option<Self> {
        Some(Self { function: plain(called(tokens)?), arguments: split_list(inside(&tokens[1..])?) })
    }
}
