//! Walks over tokens to find brackets, the items of a list, keywords and calls. For parts of a text, see [`super::lexer::outer_parts`].

use super::lexer::{Token, tokenize};
use std::collections::BTreeSet;

/// The brackets that a walk counts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Brackets {
    Round,
    RoundAndSquare,
}

/// Gives for each token how many brackets are open after it. A bracket that closes without having been opened makes that negative.
pub(crate) fn depths<'a>(
    tokens: impl IntoIterator<Item = &'a Token>,
    counted: Brackets,
) -> impl Iterator<Item = isize> {
    tokens.into_iter().scan(0, move |depth, token| {
        *depth += match token {
            Token::Symbol('[' | ']') if counted == Brackets::Round => 0,
            Token::Symbol('(' | '[') => 1,
            Token::Symbol(')' | ']') => -1,
            _ => 0,
        };
        Some(*depth)
    })
}

/// Gives the tokens between a leading `(` and the `)` that closes it, and the tokens after that.
pub fn split_parenthesised(tokens: &[Token]) -> Option<(&[Token], &[Token])> {
    tokens.first().filter(|it| **it == Token::Symbol('('))?;
    let end = depths(tokens, Brackets::Round).position(|depth| depth == 0)?;
    Some((&tokens[1..end], &tokens[end + 1..]))
}

/// The tokens between a leading `(` and the `)` that closes it.
pub fn parenthesised(tokens: &[Token]) -> Option<&[Token]> {
    Some(split_parenthesised(tokens)?.0)
}

/// Gives the tokens between the parentheses, if one pair encloses all of `tokens`.
pub(crate) fn inside(tokens: &[Token]) -> Option<&[Token]> {
    split_parenthesised(tokens).and_then(|(inner, rest)| rest.is_empty().then_some(inner))
}

/// Gives the indexes of the tokens after which no bracket is open.
pub(crate) fn outer(tokens: &[Token]) -> impl Iterator<Item = usize> {
    depths(tokens, Brackets::RoundAndSquare).enumerate().filter_map(|(at, depth)| (depth == 0).then_some(at))
}

/// Finds a keyword outside of all brackets. The match is case-sensitive, because a column may have the same name in lower case.
pub(crate) fn find(tokens: &[Token], keyword: &str) -> Option<usize> {
    outer(tokens).find(|at| matches!(&tokens[*at], Token::Word(word) if word == keyword))
}

/// Splits at the commas outside of brackets. The list ends at a closing bracket that it did not open, or with the tokens.
pub(crate) fn split_list(tokens: &[Token]) -> Vec<&[Token]> {
    let end = depths(tokens, Brackets::RoundAndSquare).position(|depth| depth < 0).unwrap_or(tokens.len());
    let ends = outer(&tokens[..end]).filter(|at| tokens[*at] == Token::Symbol(',')).chain([end]);
    ends.scan(0, |start, end| Some(&tokens[std::mem::replace(start, end + 1)..end])).collect()
}

/// Finds the token before the last item of a list: a comma, one of these keywords, or a bracket that is still open.
pub(crate) fn before_last_item(tokens: &[Token], keywords: &[&str]) -> Option<usize> {
    let separates = |it: &Token| *it == Token::Symbol(',') || keywords.iter().any(|word| it.is_word(word));
    let mut backwards = (0..tokens.len()).rev().zip(depths(tokens.iter().rev(), Brackets::RoundAndSquare));
    backwards.find(|(at, depth)| *depth > 0 || (*depth == 0 && separates(&tokens[*at]))).map(|(at, _)| at)
}

/// Gives the text of a word or a quoted identifier.
pub(crate) fn name(token: &Token) -> Option<&str> {
    if let Token::Word(name) | Token::Quoted(name) = token { Some(name) } else { None }
}

/// Gives the text of a name or a string. An engine or a table function takes either for the name of a table.
pub(crate) fn name_or_text(token: &Token) -> Option<&str> {
    if let Token::Text(text) = token { Some(text) } else { name(token) }
}

/// Gives the function's name, if the tokens begin with a function call.
pub(crate) fn called(tokens: &[Token]) -> Option<&str> {
    name(tokens.first()?).filter(|_| tokens.get(1) == Some(&Token::Symbol('(')))
}

/// Gives the names of the functions that the text calls. It takes every word before an opening bracket, so some are keywords.
pub(crate) fn functions(text: &str) -> BTreeSet<String> {
    let tokens = tokenize(text).unwrap_or_default();
    tokens.windows(2).filter_map(called).map(str::to_owned).collect()
}
