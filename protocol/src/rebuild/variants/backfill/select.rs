//! Parses a view's query into the nested SELECTs through which the rows of its source table pass (Y-12).

use crate::rebuild::table::query::is_query;
use crate::sql::parse::{TableName, Token, begins_with_table};
use crate::sql::walk::{
    before_last_item, called, find, inside, name, outer, parenthesised, split_list, split_parenthesised,
};
use std::collections::{BTreeMap, BTreeSet};

/// A backfill refuses a view with one of these clauses. They would give other rows on each run, or only as many rows for a large batch
/// as for one insert.
const REFUSED_CLAUSES: [&str; 8] =
    ["LIMIT", "OFFSET", "FETCH", "INTERSECT", "EXCEPT", "PASTE", "TOTALS", "SAMPLE"];
/// With one of these clauses, the result for a row depends on the other rows of its insert. Each has the words for the error message.
const RELATING_CLAUSES: [(&str, &str); 5] = [
    ("HAVING", "it has HAVING"),
    ("QUALIFY", "it has QUALIFY"),
    ("RIGHT", "it has a RIGHT JOIN"),
    ("FULL", "it has a FULL JOIN"),
    ("FILL", "it has WITH FILL"),
];
/// Each use of a subquery of WITH is parsed again, so a few that each use the one before twice would take for ever.
const USES_MAX: usize = 1000;
const NOT_FIRST: &str = "it has a SELECT whose first table is not its source; use one view for each source";

/// The subqueries of a WITH clause that read the view's source table, by name.
type Named<'a> = BTreeMap<&'a str, &'a [Token]>;

#[derive(Debug, Default)]
pub(super) struct Select<'a> {
    /// The expressions in the WITH and SELECT lists, without named subqueries.
    pub(super) expressions: Vec<&'a [Token]>,
    pub(super) aliases: BTreeMap<&'a str, &'a [Token]>,
    /// The aliases that are defined inside expressions and clauses, and those from the WITH of an outer SELECT.
    other_aliases: BTreeMap<&'a str, &'a [Token]>,
    pub(super) is_distinct: bool,
    /// The tokens after the first table of FROM: joins, WHERE, GROUP BY and so on.
    pub(super) clauses: &'a [Token],
    /// If the first table of FROM is a subquery, this has its SELECT, or each SELECT of its UNION.
    pub(super) inner: Vec<Self>,
    /// Why a row's result depends on the other rows of its insert, apart from GROUP BY and DISTINCT.
    pub(super) relates_rows: Option<&'static str>,
}

impl<'a> Select<'a> {
    pub(super) fn of_view(tokens: &'a [Token], source: &TableName) -> Result<Self, String> {
        if find(tokens, "UNION").is_some() {
            return Err(
                "an insert may run only the first SELECT of its UNION; write SELECT * FROM (… UNION ALL …)"
                    .into(),
            );
        }
        Self::parse(tokens, source, Named::new(), &mut 0)
    }

    /// `uses` counts how often the whole query has read from a subquery of WITH.
    fn parse(
        tokens: &'a [Token],
        source: &TableName,
        mut named: Named<'a>,
        uses: &mut usize,
    ) -> Result<Self, String> {
        let mut select = Self::default();
        let from = select.parse_head(tokens, source, &mut named).ok_or(NOT_FIRST)?;
        if begins_with_table(from, source) {
            select.clauses = &from[3..];
        } else if let Some((subquery, clauses)) = split_parenthesised(from) {
            select.clauses = clauses;
            select.parse_inner(subquery, source, &named, uses)?;
        } else {
            let mut others = named.clone();
            let subquery = from.first().and_then(|it| others.remove(name(it)?)).ok_or(NOT_FIRST)?;
            select.clauses = &from[1..];
            *uses += 1;
            if *uses > USES_MAX {
                return Err(format!(
                    "written out, it reads the subqueries of its WITH more than {USES_MAX} times; split it into several views"
                ));
            }
            select.parse_inner(subquery, source, &others, uses)?;
        }
        for tokens in [select.expressions.clone(), vec![select.clauses]].concat() {
            select.other_aliases.extend(aliases_in(tokens));
        }
        let with = aliases_in(tokens.get(1..find(tokens, "SELECT").unwrap_or(0)).unwrap_or_default());
        select.inner.iter_mut().for_each(|inner| inner.inherit(&with));
        if let Some(clause) = REFUSED_CLAUSES.into_iter().find(|it| find(select.clauses, it).is_some()) {
            return Err(format!(
                "it has {clause}, which acts on each insert; apply that when you read the target"
            ));
        }
        select.relates_rows = select.relates_rows.or(select.relation(source, &named));
        Ok(select)
    }

    /// Reads WITH and the list of SELECT, and gives what follows FROM.
    fn parse_head(
        &mut self,
        tokens: &'a [Token],
        source: &TableName,
        named: &mut Named<'a>,
    ) -> Option<&'a [Token]> {
        let (head, from) = tokens.split_at(find(tokens, "FROM").filter(|_| is_query(tokens))?);
        let (with, listed) = head.split_at(find(head, "SELECT")?);
        self.is_distinct = find(listed, "DISTINCT") == Some(1);
        let lists = [with.get(1..).unwrap_or_default(), &listed[1 + usize::from(self.is_distinct)..]];
        for item in lists.into_iter().flat_map(split_list) {
            match item {
                [expression @ .., keyword, alias] if keyword.is_word("AS") => {
                    self.aliases.insert(name(alias)?, expression);
                    self.expressions.push(expression);
                }
                [own, keyword, query @ ..] if keyword.is_word("AS") => {
                    if reads_source(query, source, named) {
                        named.insert(name(own)?, inside(query)?);
                    }
                }
                _ => self.expressions.push(item),
            }
        }
        Some(&from[1..])
    }

    fn parse_inner(
        &mut self,
        tokens: &'a [Token],
        source: &TableName,
        named: &Named<'a>,
        uses: &mut usize,
    ) -> Result<(), String> {
        let tokens = inside(tokens).unwrap_or(tokens);
        let Some(at) = find(tokens, "UNION") else {
            let inner = Self::parse(tokens, source, named.clone(), uses)?;
            self.relates_rows = self.relates_rows.or(inner.relates_rows);
            self.inner.push(inner);
            return Ok(());
        };
        if !tokens.get(at + 1).is_some_and(|it| it.is_word("ALL")) {
            self.relates_rows = Some("it has UNION DISTINCT");
        }
        self.parse_inner(&tokens[..at], source, named, uses)?;
        self.parse_inner(tokens.get(at + 2..).unwrap_or_default(), source, named, uses)
    }

    fn relation(&self, source: &TableName, named: &Named<'_>) -> Option<&'static str> {
        let clauses = self.clauses;
        if self.expressions.iter().chain([&clauses]).any(|it| reads_source(it, source, named)) {
            Some("it reads its source twice")
        } else if self.expressions.iter().any(|it| it.contains(&Token::Word("OVER".into()))) {
            Some("it has a window function")
        } else if outer(clauses)
            .any(|at| at > 0 && clauses[at - 1].is_word("ANY") && clauses[at].is_word("INNER"))
        {
            // An ANY INNER JOIN also keeps only one row for each key of the left table.
            Some("it has an ANY INNER JOIN")
        } else {
            RELATING_CLAUSES.into_iter().find(|(word, _)| find(clauses, word).is_some()).map(|(_, why)| why)
        }
    }

    fn inherit(&mut self, aliases: &[(&'a str, &'a [Token])]) {
        for (alias, expression) in aliases {
            self.other_aliases.entry(alias).or_insert(expression);
        }
        self.inner.iter_mut().for_each(|inner| inner.inherit(aliases));
    }

    pub(super) fn aliased(&self, alias: &str) -> Option<&'a [Token]> {
        self.aliases.get(alias).or(self.other_aliases.get(alias)).copied()
    }

    /// Whether `test` matches at any position of the expression, or of an alias that it uses, including the aliases of inner SELECTs.
    /// `test` gets the tokens from that position on.
    pub(super) fn reaches(&self, tokens: &[Token], test: &dyn Fn(&[Token]) -> bool) -> bool {
        // Follow each alias only once. In `sum(n) AS n` the alias seems to refer to itself, but the inner `n` is the source's column.
        let (mut open, mut followed) = (vec![(self, tokens)], BTreeSet::new());
        while let Some((select, tokens)) = open.pop() {
            for rest in outside_of_subqueries(tokens) {
                if test(rest) {
                    return true;
                }
                let Some(own) = name(&rest[0]) else { continue };
                let is_call = called(rest).is_some();
                if followed.insert((std::ptr::from_ref(select), own, is_call)) {
                    open.extend(
                        select.aliased(own).filter(|it| !is_call || is_lambda(it)).map(|it| (select, it)),
                    );
                    if !is_call {
                        open.extend(select.inner.iter().map(|inner| (inner, &rest[..1])));
                    }
                }
            }
        }
        false
    }

    /// Whether a value that matches `test` can reach another expression in a way that [`Self::reaches`] cannot follow: as the argument
    /// of a named lambda, or as a subquery's column that is taken by position or by a name that the server has made up.
    pub(super) fn passes_unnamed(&self, test: &dyn Fn(&[Token]) -> bool) -> bool {
        let calls_a_lambda = |rest: &[Token]| {
            called(rest).and_then(|it| self.aliased(it)).is_some_and(is_lambda)
                && parenthesised(&rest[1..]).is_some_and(|arguments| self.reaches(arguments, test))
        };
        let has_column_list =
            matches!(self.clauses, [keyword, _, Token::Symbol('('), ..] if keyword.is_word("AS"));
        let is_unnamed = |inner: &Self| {
            let by_position = has_column_list || self.inner.len() > 1;
            let has_name = |it: &[Token]| it.len() == 1 || inner.aliases.values().any(|named| *named == it);
            inner.expressions.iter().any(|it| (by_position || !has_name(it)) && inner.reaches(it, test))
        };
        self.expressions.iter().flat_map(|it| outside_of_subqueries(it)).any(calls_a_lambda)
            || self.inner.iter().any(|it| is_unnamed(it) || it.passes_unnamed(test))
    }
}

/// Gives the rest of `tokens` from each position on, but skips the positions inside subqueries.
pub(super) fn outside_of_subqueries(tokens: &[Token]) -> impl Iterator<Item = &[Token]> {
    let all = std::iter::successors(Some(tokens), |rest| {
        let subquery = parenthesised(rest).filter(|it| is_query(it));
        rest.get(1 + subquery.map_or(0, <[Token]>::len)..)
    });
    all.filter(|rest| !rest.is_empty())
}

/// Finds each `AS name` at any depth. Its expression begins after the last comma or open bracket.
fn aliases_in(tokens: &[Token]) -> Vec<(&str, &[Token])> {
    let aliases = outside_of_subqueries(tokens).filter(|rest| rest[0].is_word("AS")).filter_map(|rest| {
        let before = &tokens[..tokens.len() - rest.len()];
        Some((name(rest.get(1)?)?, &before[before_last_item(before, &[]).map_or(0, |at| at + 1)..]))
    });
    aliases.collect()
}

fn is_lambda(expression: &[Token]) -> bool {
    has_lambda(inside(expression).unwrap_or(expression))
}

pub(super) fn has_lambda(arguments: &[Token]) -> bool {
    outer(arguments).any(|at| arguments[at..].starts_with(&[Token::Symbol('-'), Token::Symbol('>')]))
}

/// Whether the tokens read the source table, directly or through a subquery of WITH. A name that is followed by a dot only qualifies a
/// column, and does not count.
fn reads_source(tokens: &[Token], source: &TableName, named: &Named<'_>) -> bool {
    let is_dot = |at: usize| tokens.get(at) == Some(&Token::Symbol('.'));
    (0..tokens.len()).filter(|at| *at == 0 || !is_dot(at - 1)).any(|at| {
        (begins_with_table(&tokens[at..], source) && !is_dot(at + 3))
            || (name(&tokens[at]).is_some_and(|it| named.contains_key(it)) && !is_dot(at + 1))
    })
}
