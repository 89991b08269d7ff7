//! Reads and rewrites the text of an SQL expression, with the lexer's help.

use publication_protocol::sql::lexer::{has_name, outer_parts, unquoted};
use publication_protocol::sql::varying::Varying;

/// Whether the expression may read this column. The name of a nested column need not be quoted.
pub(super) fn reads(expression: &str, column: &str) -> bool {
    has_name(expression, column) || column.split('.').all(|part| has_name(expression, part))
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
