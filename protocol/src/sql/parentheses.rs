//! Removes redundant parentheses. Newer servers print those that the author wrote, and older ones only their own.

use super::parse::Token;
use super::walk::{inside, split_list, split_parenthesised};

/// Words that a whole expression follows.
const OPENERS: &str = "DEFAULT MATERIALIZED ALIAS EPHEMERAL TTL CHECK ASSUME SELECT WHERE BY";
/// Words that follow a whole expression.
const CLOSERS: &str = "TTL CODEC STATISTICS SETTINGS TYPE AS WHERE GROUP ORDER DESC";
const OPERATORS: &str = "AND OR NOT IN LIKE ILIKE";

/// Leaves out the parentheses around a whole expression, and around a single name, literal or call. The others decide
/// precedence, and every server prints them.
pub(crate) fn without_redundant(tokens: &[Token]) -> Vec<Token> {
    let (mut kept, mut rest) = (Vec::new(), tokens);
    while let Some((first, tail)) = rest.split_first() {
        let Some((inside, after)) = split_parenthesised(rest) else {
            kept.push(first.clone());
            rest = tail;
            continue;
        };
        rest = after;
        let inside = without_redundant(inside);
        if is_redundant(&kept, &inside, rest.first()) {
            kept.extend(inside);
        } else {
            kept.extend([Token::Symbol('(')].into_iter().chain(inside).chain([Token::Symbol(')')]));
        }
    }
    kept
}

fn is_redundant(before: &[Token], inside: &[Token], after: Option<&Token>) -> bool {
    let opens = match before {
        [] | [.., Token::Symbol(',' | '[')] => true,
        [.., index, Token::Word(_) | Token::Quoted(_)] if is_one_of(index, "INDEX") => true,
        [.., last] => is_one_of(last, OPENERS),
    };
    let closes = after.is_none_or(|it| matches!(it, Token::Symbol(',' | ']')) || is_one_of(it, CLOSERS));
    let is_call = !opens
        && matches!(before.last(), Some(it @ (Token::Word(_) | Token::Quoted(_))) if !is_one_of(it, OPERATORS));
    let is_expression =
        inside.first().is_some_and(|first| !is_one_of(first, "SELECT WITH")) && split_list(inside).len() == 1;
    is_expression && !is_call && (opens && closes || is_operand(inside))
}

fn is_operand(tokens: &[Token]) -> bool {
    match tokens {
        [_] | [Token::Symbol('-'), Token::Number(_)] => true,
        [Token::Word(_) | Token::Quoted(_), Token::Symbol('.'), Token::Word(_) | Token::Quoted(_)] => true,
        [name @ Token::Word(_), arguments @ ..] => !is_one_of(name, OPERATORS) && inside(arguments).is_some(),
        _ => inside(tokens).is_some(),
    }
}

/// Servers print keywords in upper case, so a column called `type` is none.
fn is_one_of(token: &Token, keywords: &str) -> bool {
    matches!(token, Token::Word(word) if keywords.split(' ').any(|keyword| keyword == word))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::parse::tokenize;

    fn plain(text: &str) -> Vec<Token> {
        without_redundant(&tokenize(text).expect("tokens"))
    }

    /// What 26.11 and 25.8 print for one CREATE TABLE.
    #[test]
    fn both_prints_of_a_definition_are_equal() {
        for (new, old) in [
            ("(id), (toYYYYMM((d)))", "id, toYYYYMM(d)"),
            ("((p, id))", "(p, id)"),
            ("`b` UInt64 MATERIALIZED (id) + (p * 2)", "`b` UInt64 MATERIALIZED id + (p * 2)"),
            ("DEFAULT ('x') TTL (d + toIntervalDay(1))", "DEFAULT 'x' TTL d + toIntervalDay(1)"),
            ("DEFAULT -(id), DEFAULT NOT (p), DEFAULT (-1)", "DEFAULT -id, DEFAULT NOT p, DEFAULT -1"),
            ("DEFAULT (id IN (1, 2)), DEFAULT (l)[(1)]", "DEFAULT id IN (1, 2), DEFAULT l[1]"),
            ("arrayMap(x -> (x + 1), [(id)])", "arrayMap(x -> (x + 1), [id])"),
            ("if((p > 1), (1), (2))", "if(p > 1, 1, 2)"),
            ("DEFAULT ((p >= 1) AND (p <= 2))", "DEFAULT (p >= 1) AND (p <= 2)"),
            ("INDEX i (id + 1) TYPE minmax", "INDEX i id + 1 TYPE minmax"),
            ("CONSTRAINT c CHECK (id > 0)", "CONSTRAINT c CHECK id > 0"),
            ("PROJECTION p (SELECT sum((id)) GROUP BY (p))", "PROJECTION p (SELECT sum(id) GROUP BY p)"),
        ] {
            assert_eq!(plain(new), plain(old), "{new}");
        }
    }

    #[test]
    fn parentheses_that_mean_something_stay() {
        for text in [
            "(a + b) * 2, a - (b - c), -(a + b), (a OR b) AND c, NOT (a AND b), (NOT a) = b",
            "f(a), f(a + b), f((a, b)), f(), quantile(0.5)(a + b), ((a, b), c), [(a, b)], (a, b).1",
            "`a` Nullable(UInt8) DEFAULT (SELECT 1) CODEC(ZSTD(1)), type(a), a IN (1, 2), (",
        ] {
            assert_eq!(Some(plain(text)), tokenize(text), "{text}");
        }
    }
}
