//! Checks whether a view gives the same result for merged source rows. The view has seen the rows as they were inserted, but a backfill
//! sees only what the source table's merges have left of them (Y-12).

use super::grouping::Grouping;
use super::select::Select;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::comparison::criteria::Aggregate;
use crate::rebuild::method::feed::Merged;
use crate::rebuild::table::aggregates::plain;
use crate::rebuild::table::expression::reads;
use crate::rebuild::table::side::{Family, Side};
use crate::sql::parse::{Token, render, tokenize};
use crate::sql::quoting::identifier;
use crate::sql::table::column::Column;
use crate::sql::walk::{called, find, name, parenthesised, split_list, split_parenthesised};

/// The aggregate functions that give the same result however often they see a value.
const IDEMPOTENT: [&str; 7] = ["min", "max", "any", "uniq", "uniqexact", "uniqcombined", "groupuniq"];

/// A view's parsed query with its source table and its target's columns, to judge what the source's merges mean for a backfill.
pub(super) struct Reading<'a> {
    pub(super) source: &'a Side,
    pub(super) select: &'a Select<'a>,
    pub(super) grouping: &'a Grouping<'a>,
    pub(super) mapping: &'a Mapping,
}

impl Reading<'_> {
    pub(super) fn merged(&self) -> Merged {
        match Aggregate::lasting_sums(self.source) {
            _ if !self.source.merges_rows() => Merged::Never,
            _ if self.source.family == Family::Replacing && self.is_exact() => Merged::Mirrored,
            sums if sums.is_empty() => Merged::Otherwise,
            sums => Merged::Summed(sums),
        }
    }

    /// Whether the view gives the same target table for the source's merged rows as it did for the inserted ones.
    pub(super) fn is_exact(&self) -> bool {
        let is_simple = self.select.inner.is_empty()
            && !self.selects_with("APPLY")
            && !self.selects_with("REPLACE")
            && self.select.relates_rows.is_none()
            && self.reads_only_keys(self.select.clauses);
        match self.source.family {
            Family::Plain => true,
            // A merge removes a row whose sums are all 0. That changes no sum, but a list of keys would lack it.
            Family::Summing if self.mapping.inserted.iter().all(|it| self.fills_with_keys(&it.column)) => {
                false
            }
            Family::Summing | Family::Aggregating if self.grouping.groups() => {
                is_simple && self.select.expressions.iter().all(|it| self.only_merges(it))
            }
            Family::Summing | Family::Aggregating => is_simple && self.passes_sums_on(),
            Family::Replacing => is_simple && self.mirrors().unwrap_or(false),
            Family::Collapsing | Family::VersionedCollapsing => false,
        }
    }

    fn selects_with(&self, word: &str) -> bool {
        self.select.expressions.iter().any(|it| it.contains(&Token::Word(word.into())))
    }

    /// Whether the tokens begin with a column that a merge can change.
    fn is_value(&self, tokens: &[Token]) -> bool {
        let is_named = |it: &&Column| {
            name(&tokens[0]).is_some_and(|own| it.name == own || it.name.split('.').next() == Some(own))
        };
        let is_key = |it: &Column| self.source.follows_from(&identifier(&it.name), &self.source.identity());
        called(tokens).is_none() && !self.source.columns.iter().filter(is_named).all(is_key)
    }

    fn reads_only_keys(&self, tokens: &[Token]) -> bool {
        !self.select.reaches(tokens, &|it| self.is_value(it))
    }

    fn fills_with_keys(&self, column: &Column) -> bool {
        self.reads_only_keys(&[Token::Quoted(column.name.clone())])
    }

    /// Whether the expression uses the source's non-key columns only to aggregate them as the source's own merges do, and never counts
    /// rows.
    fn only_merges(&self, tokens: &[Token]) -> bool {
        let mut merged = 0;
        for at in (0..tokens.len()).filter(|at| self.grouping.is_aggregate(&tokens[*at..])) {
            let function = plain(called(&tokens[at..]).unwrap_or_default());
            let (first, rest) = split_parenthesised(&tokens[at + 1..]).unwrap_or_default();
            // The first brackets of quantilesMerge(0.5)(state) have its parameters.
            let arguments = parenthesised(rest).unwrap_or(first);
            let column = self.bare(split_list(arguments)[0]);
            if column.and_then(|it| self.source.merge_of(it)).as_ref() == Some(&function) {
                merged += 1;
            } else if self.source.family == Family::Summing || !IDEMPOTENT.contains(&function.as_str()) {
                // Not even `min` or `uniq` is safe over a SummingMergeTree, whose merges remove a key if its sums are all 0.
                return false;
            }
        }
        let reads_all = tokens.first().is_some_and(|it| *it == Token::Symbol('*') || it.is_word("COLUMNS"));
        !reads_all && (0..tokens.len()).filter(|at| self.is_value(&tokens[*at..])).count() == merged
    }

    /// Whether a view without GROUP BY passes the source's sums and states on unchanged, into columns that the target merges in the
    /// same way.
    fn passes_sums_on(&self) -> bool {
        let new = &self.mapping.new;
        let is_filled = |column: &Column| self.mapping.inserted(&column.name).is_some();
        let fits = |column: &Column| match new.merge_of(column) {
            None if !is_filled(column) => {
                reads(&column.default, &new.columns).iter().all(|it| it.is_stored() && !new.combines(it))
            }
            None => self.fills_with_keys(column),
            Some(_) if !is_filled(column) => column.default.is_empty(),
            merge => self.origin(column).and_then(|it| self.source.merge_of(it)) == merge,
        };
        new.merges_rows() && new.stored_columns().into_iter().all(fits)
    }

    /// Whether each source row becomes one row of a ReplacingMergeTree with the same keys and version, so that both tables replace the
    /// same rows.
    fn mirrors(&self) -> Option<bool> {
        let (source, new) = (self.source, &self.mapping.new);
        let multiplies = find(self.select.clauses, "JOIN").is_some() || self.selects_with("arrayJoin");
        let key: Vec<String> = new.identity().iter().map(|it| self.on_source(it)).collect::<Option<_>>()?;
        Some(
            new.family == Family::Replacing
                && !multiplies
                && !self.grouping.groups()
                && key.iter().all(|it| source.follows_from(it, &source.identity()))
                && source.identity().iter().all(|it| source.follows_from(it, &key))
                && new.version().map(|it| self.on_source(it)) == source.version().cloned().map(Some),
        )
    }

    /// Rewrites an expression over the target's columns with the source's column names. Gives `None` unless the view passes those
    /// columns on unchanged.
    fn on_source(&self, expression: &str) -> Option<String> {
        let mut tokens = tokenize(expression)?;
        for token in &mut tokens {
            if let Token::Word(own) | Token::Quoted(own) = token
                && let Some(column) = self.mapping.new.column(own)
            {
                own.clone_from(&self.origin(column).filter(|it| it.data_type == column.data_type)?.name);
            }
        }
        Some(render(&tokens))
    }

    /// The source's column that fills this column of the target.
    fn origin(&self, column: &Column) -> Option<&Column> {
        self.mapping.inserted(&column.name)?;
        let Some(expression) = self.select.aliases.get(column.name.as_str()) else {
            return self.source.column(&column.name);
        };
        // If the query also defines an alias with the source column's name, the name means that alias and not the column.
        self.bare(expression)
            .filter(|it| it.name == column.name || !self.select.aliases.contains_key(it.name.as_str()))
    }

    fn bare(&self, expression: &[Token]) -> Option<&Column> {
        match expression {
            [only] | [_, Token::Symbol('.'), only] => self.source.column(name(only)?),
            _ => None,
        }
    }
}
