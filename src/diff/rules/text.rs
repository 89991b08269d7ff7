//! Reads and rewrites the text of an SQL expression, with the lexer's help.

use publication_protocol::sql::lexer::{has_name, outer_parts, split_arguments, unquoted};
use publication_protocol::sql::varying::Varying;

/// Whether the expression may read this column. The name of a nested column need not be quoted.
pub(super) fn reads(expression: &str, column: &str) -> bool {
    has_name(expression, column) || column.split('.').all(|part| has_name(expression, part))
}

/// Gives the elements of a key as `system.tables` prints it.
pub(crate) fn elements(key: &str) -> Vec<String> {
    let list = split_arguments(&format!("({key})")).map(|(items, _)| items).unwrap_or_default();
    let [only] = list.as_slice() else { return list };
    match split_arguments(only.strip_prefix("tuple").unwrap_or(only)) {
        Some((inner, "")) => elements(&inner.join(", ")),
        _ => list,
    }
}

/// Splits the text at each of its outer words or symbols for which `ends` holds.
pub(crate) fn split(text: &str, mut ends: impl FnMut(&str) -> bool) -> Vec<&str> {
    let (mut pieces, mut start) = (Vec::new(), 0);
    for part in outer_parts(text).into_iter().filter(|part| ends(&text[part.clone()])) {
        pieces.push(text[start..part.start].trim_start());
        start = part.end;
    }
    pieces.push(text[start..].trim_start());
    pieces
}

/// Whether one of these words or symbols stands outside of all brackets and quotes.
pub(crate) fn has_outer(text: &str, words: &[&str]) -> bool {
    split(text, |part| words.iter().any(|word| word.eq_ignore_ascii_case(part))).len() > 1
}

/// Offers each name to `replace`, with its bracket if it is a call, and puts what that returns in its place.
pub(super) fn rewritten(text: &str, replace: &mut dyn FnMut(&str, Option<&str>) -> Option<String>) -> String {
    let (mut result, mut done) = (String::new(), 0);
    let parts = outer_parts(text);
    for (at, part) in parts.iter().enumerate() {
        if part.start < done {
            continue;
        }
        result += &text[done..part.start];
        done = part.end;
        let word = &text[part.clone()];
        if word.len() >= 2 && word.starts_with(['(', '[']) && word.ends_with([')', ']']) {
            let inside = rewritten(&word[1..word.len() - 1], replace);
            result += &format!("{}{inside}{}", &word[..1], &word[word.len() - 1..]);
            continue;
        }
        let bracket = parts.get(at + 1).filter(|next| text[next.start..].starts_with('('));
        match replace(&unquoted(word), bracket.map(|it| &text[it.clone()])) {
            Some(other) => (result, done) = (result + &other, bracket.unwrap_or(part).end),
            None => result += word,
        }
    }
    result + &text[done..]
}

/// Whether the expression calls a function such as now(), rand() or dictGet().
pub(super) fn is_nondeterministic(expression: &str) -> bool {
    let mut found = false;
    rewritten(expression, &mut |name, bracket| {
        found |= bracket.is_some() && Varying::Unrepeatable.applies_to(name);
        None
    });
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_has_the_same_elements_however_it_is_printed() {
        for key in ["a, f(b, 1)", "(a, f(b, 1))", "tuple(a, f(b, 1))", "((a, f(b, 1)))"] {
            assert_eq!(elements(key), ["a", "f(b, 1)"], "{key}");
        }
        assert_eq!(elements("(a + 1) * 2"), ["(a + 1) * 2"]);
        assert!(elements("").is_empty() && elements("tuple()").is_empty());
    }

    #[test]
    fn names_are_replaced_at_any_depth_but_not_in_texts() {
        let mut replace = |name: &str, bracket: Option<&str>| match (name, bracket) {
            ("now", Some("()")) => Some("1".to_owned()),
            ("at", None) => Some("x".to_owned()),
            _ => None,
        };
        assert_eq!(
            rewritten("f([`at`, now()], 'at now()') > at(at) -- at", &mut replace),
            "f([x, 1], 'at now()') > at(x) -- at"
        );
        assert!(is_nondeterministic("toDate(now64(3))") && !is_nondeterministic("now_at + f('now()')"));
    }
}
