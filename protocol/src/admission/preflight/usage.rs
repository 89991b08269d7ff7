//! What the text of a view, a dictionary or a forwarding table says: which tables it uses, and which of their columns.

use super::Definition;
use super::merge::Pattern;
use crate::sql::engine::EngineName;
use crate::sql::parse::{TableName, Token, begins_with_table, tokenize};
use crate::sql::table::column::Column;
use crate::sql::table::graph::destination;
use crate::sql::table::graph::forwards;
use crate::sql::walk::{Brackets, called, depths, name, name_or_text, parenthesised, split_parenthesised};
use std::collections::BTreeSet;

/// A definition in its parts.
pub(super) struct Usage<'a> {
    pub(super) of: &'a Definition,
    /// The columns that it has itself.
    pub(super) declared: Vec<Column>,
    /// A view's query, a table's engine or a dictionary's source. A source is followed by the SQL in its strings.
    pub(super) body: Vec<Token>,
}

impl<'a> Usage<'a> {
    /// None if the text is not shown, or cannot be read.
    pub(super) fn of(of: &'a Definition) -> Option<Self> {
        let tokens = tokenize(&of.create_query).filter(|tokens| !tokens.is_empty())?;
        let ends_head = |token: &Token| *token == Token::Symbol('(') || token.is_word("AS");
        let rest = &tokens[tokens.iter().position(ends_head).unwrap_or(tokens.len())..];
        let (list, body) = split_parenthesised(rest).unwrap_or((&[], rest));
        let declared = Column::all_in(list);
        let mut body = body.to_vec();
        if of.engine.is_view() {
            body.drain(..body.iter().position(|token| token.is_word("AS")).unwrap_or_default());
        } else if of.engine.is_dictionary() {
            let texts = ["QUERY", "WHERE", "INVALIDATE_QUERY"].map(|key| argument(&body, key).map(tokenize));
            for inside in texts.into_iter().flatten() {
                body.extend(inside?);
            }
        }
        Some(Self { of, declared, body })
    }

    /// Whether it is a materialized view with this table behind `TO`.
    pub(super) fn writes(&self, table: &TableName) -> bool {
        self.destination().as_ref() == Some(table)
    }

    /// The table behind the `TO` of a materialized view.
    pub(super) fn destination(&self) -> Option<TableName> {
        self.of.engine.is_materialized_view().then(|| destination(&self.of.create_query))?
    }

    pub(super) fn reads(&self, table: &TableName) -> bool {
        mentions(&self.body, table)
            || self.patterns().iter().any(|pattern| pattern.matches(table))
            || (self.of.engine.is_dictionary() && self.is_source(table))
    }

    /// Whether it passes this name to `dictGet` or `dictionary`.
    pub(super) fn looks_up(&self, dictionary: &TableName) -> bool {
        self.body.contains(&Token::Text(shown(dictionary)))
    }

    pub(super) fn patterns(&self) -> Vec<Pattern> {
        Pattern::all_in(&self.body, &self.of.name.database)
    }

    /// `SOURCE(CLICKHOUSE(… DB 'd' TABLE 't' …))`, or a name without a database in its QUERY.
    fn is_source(&self, table: &TableName) -> bool {
        let database = argument(&self.body, "DB");
        let bare = |two: &[Token]| is_before_table(&two[0]) && name(&two[1]) == Some(&table.table);
        (argument(&self.body, "TABLE") == Some(&table.table)
            && database.unwrap_or(&self.of.name.database) == table.database)
            || (database.unwrap_or("default") == table.database && self.body.windows(2).any(bare))
    }

    /// Whether its query has this keyword.
    pub(super) fn has(&self, keyword: &str) -> bool {
        self.body.iter().any(|token| token.is_word(keyword))
    }

    /// Which columns it reads. A name counts for every table of the query.
    pub(super) fn selection(&self) -> Selection {
        let declared = || self.declared.iter().filter(|its| its.is_stored()).map(|its| its.name.clone());
        let mut selection = Selection::default();
        let is_dictionary = self.of.engine.is_dictionary();
        if self.of.engine.is_view() || (is_dictionary && argument(&self.body, "QUERY").is_some()) {
            selection.named = names_in(&self.body);
        } else {
            selection.named.extend(declared());
            selection.named.extend(is_dictionary.then(|| names_in(&self.body)).into_iter().flatten());
            return selection;
        }
        let by_position = is_dictionary || self.has("UNION") || self.has("INTERSECT");
        // The depths of brackets at which a SELECT list may stand.
        let (mut selects, depths) = (BTreeSet::new(), depths(&self.body, Brackets::Round).skip(1));
        for (at, (three, depth)) in self.body.windows(3).zip(depths).enumerate() {
            let [before, token, after] = three else { continue };
            match token {
                Token::Symbol(')') => drop(selects.remove(&(depth + 1))),
                Token::Symbol('*') if is_wildcard(&self.body[..=at]) => {
                    let filters = self.body[..at].iter().rev().take(3).any(|token| token.is_word("IN"));
                    let listed = selects.contains(&depth) && !before.is_word("DISTINCT") && !filters;
                    selection.whole_rows |= by_position || !listed || after.is_word("APPLY");
                    // The columns of a join are called `table.column`.
                    let short = declared().filter_map(|name| Some(name.split_once('.')?.1.to_owned()));
                    selection.starred.extend(declared().chain(short));
                    selection.whole_rows |= self.declared.is_empty();
                }
                _ if token.is_word("SELECT") => drop(selects.insert(depth)),
                _ => selection.whole_rows |= token.is_word("COLUMNS") && *after == Token::Symbol('('),
            }
        }
        selection
    }
}

/// The columns that a reader needs.
#[derive(Default)]
pub(super) struct Selection {
    /// By their names.
    pub(super) named: BTreeSet<String>,
    /// Through a `*` whose result it declares.
    pub(super) starred: BTreeSet<String>,
    /// All of them in their order, as `cityHash64(*)` or a UNION does.
    pub(super) whole_rows: bool,
}

/// Whether a `*` after these tokens stands for columns. `count(*)` reads none.
fn is_wildcard(before: &[Token]) -> bool {
    match before {
        [.., function, Token::Symbol('(')] => !function.is_word("count"),
        [.., Token::Symbol(',' | '.')] => true,
        [.., word] => word.is_word("SELECT") || word.is_word("DISTINCT"),
        [] => false,
    }
}

/// The names that may be columns: not those of functions, tables and aliases, nor those that `* EXCEPT` leaves out.
pub(super) fn names_in(tokens: &[Token]) -> BTreeSet<String> {
    let (mut names, mut rest) = (BTreeSet::new(), tokens);
    while let [token, tail @ ..] = rest {
        rest = match (token, tail) {
            (Token::Symbol('*'), [except, left_out @ ..]) if except.is_word("EXCEPT") => {
                left_out.get(parenthesised(left_out).map_or(1, |list| list.len() + 2)..).unwrap_or_default()
            }
            (_, [_, Token::Symbol('.'), _, more @ ..])
                if is_before_table(token) && !is_array_join(tokens, tail) =>
            {
                more
            }
            (_, [alias, more @ ..]) if token.is_word("AS") && name(alias).is_some() => more,
            (Token::Word(_), [Token::Symbol('('), ..]) => tail,
            _ => {
                names.extend(name(token).map(str::to_owned));
                tail
            }
        };
    }
    names
}

/// Whether `tail`, which follows a JOIN in `tokens`, follows an ARRAY JOIN. That names columns.
fn is_array_join(tokens: &[Token], tail: &[Token]) -> bool {
    tokens.iter().rev().nth(tail.len() + 1).is_some_and(|token| token.is_word("ARRAY"))
}

fn is_before_table(token: &Token) -> bool {
    token.is_word("FROM") || token.is_word("JOIN")
}

pub(super) fn shown(name: &TableName) -> String {
    format!("{}.{}", name.database, name.table)
}

/// An argument of `CLICKHOUSE(…)`.
fn argument<'a>(tokens: &'a [Token], key: &str) -> Option<&'a str> {
    let at =
        tokens.windows(2).position(|two| two[0].is_word("CLICKHOUSE") && two[1] == Token::Symbol('('))?;
    let arguments = parenthesised(tokens.get(at + 1..)?)?;
    name_or_text(arguments.get(arguments.iter().position(|token| token.is_word(key))? + 1)?)
}

/// Whether `database.table` stands there (servers qualify every name in a view's text), or both are arguments of a table
/// function or an engine. A column `table` of something called `database` looks the same, and counts too.
fn mentions(tokens: &[Token], table: &TableName) -> bool {
    let as_arguments = |three: &[Token]| {
        matches!(three, [database, Token::Symbol(','), name]
            if name_or_text(database) == Some(&table.database) && name_or_text(name) == Some(&table.table))
    };
    let calls = (0..tokens.len()).filter(|at| called(&tokens[*at..]).is_some_and(forwards));
    tokens.windows(3).any(|three| begins_with_table(three, table))
        || calls.filter_map(|at| parenthesised(&tokens[at + 1..])).any(|arguments| {
            arguments.windows(3).any(as_arguments) || arguments.contains(&Token::Text(shown(table)))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: B-9
    #[test]
    fn a_table_is_mentioned_by_both_of_its_names_in_their_places() {
        let table = TableName { database: "db".into(), table: "t".into() };
        let found = |text: &str| mentions(&tokenize(text).expect("tokens"), &table);
        for text in [
            "x db.t",
            "`db`.`t`",
            "cluster('c', db.t)",
            "remote('h', 'db.t')",
            "remoteSecure('h', 'db', 't')",
            "a b c d e f g remote('h', db, t)",
        ] {
            assert!(found(text), "{text}");
        }
        for text in [
            "db t",
            "db.u",
            "x.t",
            "f(db, t)",
            "remote('h', db, u)",
            "remote('h', x, t)",
            "remote('h', db.u, t)",
            "remote('h', t, db)",
            "remote(db) , t",
            "remote('h', x, y) db, t",
        ] {
            assert!(!found(text), "{text}");
        }
    }
}
