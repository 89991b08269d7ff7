//! The sorting key, the partition key and the other keys of a table.

use crate::sql::lexer::split_arguments;

/// Gives the elements of a key or of a list, without any outer brackets and `tuple(…)`.
pub fn elements(key: &str) -> Vec<String> {
    let list = split_arguments(&format!("({key})")).map(|(items, _)| items).unwrap_or_default();
    let [only] = list.as_slice() else { return list };
    match split_arguments(only.strip_prefix("tuple").unwrap_or(only)) {
        Some((inner, "")) => elements(&inner.join(", ")),
        _ => list,
    }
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
}
