//! Y-12: a view groups the rows of one insert, and a backfill those of one chunk. Both give the same table only if the target's
//! merges finish what the query's aggregates have begun.

use super::query::{Select, called, inside, is_query, name, outer};
use crate::rebuild::expression::{bare, reads};
use crate::rebuild::side::{Column, Family, Side};
use crate::sql::data_type::Type;
use crate::sql::parse::{Token, parenthesised, render, split_list};
use std::collections::BTreeSet;

/// In lower case, as all names of functions here.
const COMBINATORS: [&str; 13] = [
    "simplestate",
    "state",
    "if",
    "array",
    "map",
    "merge",
    "distinct",
    "ornull",
    "ordefault",
    "foreach",
    "resample",
    "argmin",
    "argmax",
];
/// The results of several blocks combine in the same way with and without these.
const NEUTRAL_COMBINATORS: [&str; 5] = ["simplestate", "state", "if", "ornull", "array"];
/// Their results do not depend on the order of the rows, unless they add floats.
const REPEATABLE: [&str; 6] = ["count", "sum", "min", "max", "uniq", "uniqexact"];
const CONVERSIONS: [&str; 6] = ["assumenotnull", "cast", "toint", "touint", "tofloat", "todecimal"];
/// An alias may name itself, and then means the source's column.
const ALIASES_DEEP: usize = 4;

/// The outermost SELECT of a view that groups rows.
#[derive(Debug)]
pub(super) struct Grouping<'a> {
    select: &'a Select<'a>,
    /// The server's aggregate functions.
    aggregates: &'a BTreeSet<String>,
}

/// An expression that is one call.
struct Call<'a> {
    /// Without neutral combinators.
    function: String,
    arguments: Vec<&'a [Token]>,
}

impl<'a> Grouping<'a> {
    /// None if each row passes the query by itself.
    pub(super) fn of(
        chain: &'a [Select<'a>],
        aggregates: &'a BTreeSet<String>,
    ) -> Result<Option<Self>, &'static str> {
        let mut all = chain.iter().map(|select| Self { select, aggregates });
        let outermost = all.next().filter(Self::groups);
        if all.any(|it| it.groups()) {
            return Err("it groups rows in a subquery; move GROUP BY and DISTINCT to the outermost SELECT");
        }
        Ok(outermost)
    }

    fn groups(&self) -> bool {
        let Select { expressions, is_distinct, has_group_by, .. } = self.select;
        *is_distinct || *has_group_by || expressions.iter().any(|it| self.has_aggregate(it, 0))
    }

    /// Why this column of the table would depend on the blocks. `output` is the query's column of its name.
    pub(super) fn objection(&self, table: &Side, column: &Column, output: &Column) -> Option<&'static str> {
        let data_type = Type::parse(&column.data_type);
        let merge = data_type.aggregate.as_deref().map_or("sum".to_owned(), plain);
        let is_state = data_type.name == "AggregateFunction";
        let Some(expression) = self.aggregate_of(column) else {
            let adds = table.combines(column) && (is_state || merge.starts_with("sum"));
            return adds.then_some("is not aggregated, but merges add it up; add it to the sorting key");
        };
        let call = Call::of(expression);
        let function = call.as_ref().map_or("", |it| &it.function);
        if table.has_in_keys(column) {
            return Some(
                "is an aggregate in the table's keys, where merges do not finish it; take it out of the keys",
            );
        }
        let fits = if table.family == Family::Replacing {
            function == "any" || call.as_ref().is_some_and(|it| self.follows_version(table, it))
        } else if !table.combines(column) {
            function == "any"
        } else if is_state {
            output.data_type.starts_with("AggregateFunction(")
        } else if merge == "sum" {
            let is_cut = output.data_type.contains("Float") && !column.data_type.contains("Float");
            !is_cut && self.is_additive(expression, ALIASES_DEEP)
        } else {
            // For a block without a matching row, minIf gives 0.
            let gives_zero = function == "min" && call.as_ref().is_some_and(|it| it.arguments.len() > 1);
            function == merge && (!gives_zero || output.data_type.contains("Nullable"))
        };
        (!fits).then_some(
            "is an aggregate that merges do not finish; store its state in an AggregatingMergeTree",
        )
    }

    /// Whether two runs over the same rows give the column the same values.
    pub(super) fn is_repeatable(&self, output: &Column) -> bool {
        self.aggregate_of(output).is_none_or(|expression| {
            let is_listed = Call::of(expression).is_some_and(|it| REPEATABLE.contains(&it.function.as_str()));
            is_listed && !output.data_type.contains("Float")
        })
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
        self.select
            .aliases
            .get(column.name.as_str())
            .copied()
            .filter(|it| self.has_aggregate(it, ALIASES_DEEP))
    }

    fn aliased(&self, token: &Token, depth: usize) -> Option<&'a [Token]> {
        self.select.aliases.get(name(token).filter(|_| depth > 0)?).copied()
    }

    fn has_aggregate(&self, mut tokens: &[Token], depth: usize) -> bool {
        while let [first, rest @ ..] = tokens {
            let is_found = match called(tokens) {
                Some(function) => self.is_aggregate(&function.to_lowercase()),
                None => self.aliased(first, depth).is_some_and(|it| self.has_aggregate(it, depth - 1)),
            };
            if is_found {
                return true;
            }
            let subquery = parenthesised(tokens).filter(|it| is_query(it));
            tokens = &rest[subquery.map_or(0, <[Token]>::len)..];
        }
        false
    }

    fn is_aggregate(&self, function: &str) -> bool {
        let mut shorter = COMBINATORS.iter().filter_map(|it| function.strip_suffix(it));
        self.aggregates.contains(function) || shorter.any(|it| self.is_aggregate(it))
    }

    /// Whether its value for two blocks is the sum of its values for each.
    fn is_additive(&self, tokens: &[Token], depth: usize) -> bool {
        let is_additive = |part: &[Token]| self.is_additive(part, depth);
        if let Some(at) = outer(tokens).find(|at| matches!(tokens[*at], Token::Symbol('+' | '-'))) {
            return (at == 0 || is_additive(&tokens[..at])) && is_additive(&tokens[at + 1..]);
        }
        match tokens {
            [alias] => self.aliased(alias, depth).is_some_and(|it| self.is_additive(it, depth - 1)),
            [Token::Number(_), Token::Symbol('*'), rest @ ..]
            | [rest @ .., Token::Symbol('*' | '/'), Token::Number(_)] => is_additive(rest),
            [Token::Symbol('('), ..] => inside(tokens).is_some_and(is_additive),
            _ => Call::of(tokens).is_some_and(|call| {
                let Call { function, arguments } = &call;
                let is_or_zero = ["ifnull", "coalesce"].contains(&function.as_str())
                    && matches!(arguments[1..], [[Token::Number(zero)]] if zero == "0");
                let is_exact = is_or_zero || (call.converts() && !arguments[0].contains(&Token::Symbol('/')));
                ["count", "sum"].contains(&function.as_str()) || (is_exact && is_additive(arguments[0]))
            }),
        }
    }

    /// With the version `max(x)`, merges keep the row that has the right `max(x)` and `argMax(…, x)`.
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

/// The name of an aggregate function in lower case, without its neutral combinators.
pub(in crate::rebuild) fn plain(function: &str) -> String {
    let function = function.to_lowercase();
    let shorter = NEUTRAL_COMBINATORS.iter().find_map(|it| function.strip_suffix(it));
    shorter.map(plain).unwrap_or(function)
}
