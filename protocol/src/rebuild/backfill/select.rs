//! Y-12: the SELECTs through which the rows of a view's source pass.

use super::query::{begins_with_table, find, inside, is_query, name, outer};
use crate::sql::parse::{TableName, Token, parenthesised, split_list};
use std::collections::BTreeMap;

/// With these, a chunk would give other rows each time, or only as many as one insert does.
const REFUSED_CLAUSES: [&str; 8] =
    ["LIMIT", "OFFSET", "FETCH", "INTERSECT", "EXCEPT", "PASTE", "TOTALS", "SAMPLE"];
/// With these, what becomes of a row depends on the other rows of its insert.
const RELATING_CLAUSES: [(&str, &str); 5] = [
    ("HAVING", "it has HAVING"),
    ("QUALIFY", "it has QUALIFY"),
    ("RIGHT", "it has a RIGHT JOIN"),
    ("FULL", "it has a FULL JOIN"),
    ("FILL", "it has WITH FILL"),
];
/// An alias may name itself, and then means the source's column.
pub(super) const ALIASES_DEEP: usize = 4;
const NOT_FIRST: &str = "it has a SELECT whose first table is not its source; use one view for each source";

/// The subqueries of WITH that read the source.
type Named<'a> = BTreeMap<&'a str, &'a [Token]>;

#[derive(Debug, Default)]
pub(super) struct Select<'a> {
    /// Those of WITH and of SELECT, without named subqueries.
    pub(super) expressions: Vec<&'a [Token]>,
    pub(super) aliases: BTreeMap<&'a str, &'a [Token]>,
    pub(super) is_distinct: bool,
    /// What follows its first table.
    pub(super) clauses: &'a [Token],
    /// If that table is a subquery, this has its SELECT, or each one of its UNION ALL.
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
        Self::parse(tokens, source, Named::new())
    }

    fn parse(tokens: &'a [Token], source: &TableName, mut named: Named<'a>) -> Result<Self, String> {
        let mut select = Self::default();
        let from = select.parse_head(tokens, source, &mut named).ok_or(NOT_FIRST)?;
        if begins_with_table(from, source) {
            select.clauses = &from[3..];
        } else if let Some(subquery) = parenthesised(from) {
            select.clauses = &from[subquery.len() + 2..];
            select.parse_inner(subquery, source, &named)?;
        } else {
            let mut others = named.clone();
            let subquery = from.first().and_then(|it| others.remove(name(it)?)).ok_or(NOT_FIRST)?;
            select.clauses = &from[1..];
            select.parse_inner(subquery, source, &others)?;
        }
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
    ) -> Result<(), String> {
        let tokens = inside(tokens).unwrap_or(tokens);
        let Some(at) = find(tokens, "UNION") else {
            let inner = Self::parse(tokens, source, named.clone())?;
            self.relates_rows = self.relates_rows.or(inner.relates_rows);
            self.inner.push(inner);
            return Ok(());
        };
        if !tokens.get(at + 1).is_some_and(|it| it.is_word("ALL")) {
            self.relates_rows = Some("it has UNION DISTINCT");
        }
        self.parse_inner(&tokens[..at], source, named)?;
        self.parse_inner(tokens.get(at + 2..).unwrap_or_default(), source, named)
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
            // That keeps one row of each key from the left table too.
            Some("it has an ANY INNER JOIN")
        } else {
            RELATING_CLAUSES.into_iter().find(|(word, _)| find(clauses, word).is_some()).map(|(_, why)| why)
        }
    }

    pub(super) fn aliased(&self, token: &Token, depth: usize) -> Option<&'a [Token]> {
        self.aliases.get(name(token).filter(|_| depth > 0)?).copied()
    }

    /// Whether the test holds from some token on, in the expression or in the aliases that it uses, also those of inner SELECTs.
    pub(super) fn reaches(
        &self,
        mut tokens: &[Token],
        depth: usize,
        test: &dyn Fn(&[Token]) -> bool,
    ) -> bool {
        while let [first, rest @ ..] = tokens {
            let is_name = depth > 0 && name(first).is_some() && rest.first() != Some(&Token::Symbol('('));
            let in_alias = || self.aliased(first, depth).is_some_and(|it| self.reaches(it, depth - 1, test));
            let in_inner = || self.inner.iter().any(|it| it.reaches(&tokens[..1], ALIASES_DEEP, test));
            if test(tokens) || (is_name && (in_alias() || in_inner())) {
                return true;
            }
            let subquery = parenthesised(tokens).filter(|it| is_query(it));
            tokens = &rest[subquery.map_or(0, <[Token]>::len)..];
        }
        false
    }
}

/// A name with a dot behind it only qualifies a column.
fn reads_source(tokens: &[Token], source: &TableName, named: &Named<'_>) -> bool {
    let is_dot = |at: usize| tokens.get(at) == Some(&Token::Symbol('.'));
    (0..tokens.len()).filter(|at| *at == 0 || !is_dot(at - 1)).any(|at| {
        (begins_with_table(&tokens[at..], source) && !is_dot(at + 3))
            || (name(&tokens[at]).is_some_and(|it| named.contains_key(it)) && !is_dot(at + 1))
    })
}
