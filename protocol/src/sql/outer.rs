//! Finds words in a text outside of its brackets and quotes, and keeps the text as it is written.

use super::lexer::outer_parts;

/// Splits the text at each of its outer words or symbols for which `ends` holds.
pub fn split(text: &str, mut ends: impl FnMut(&str) -> bool) -> Vec<&str> {
    let (mut pieces, mut start) = (Vec::new(), 0);
    for part in outer_parts(text).into_iter().filter(|part| ends(&text[part.clone()])) {
        pieces.push(text[start..part.start].trim_start());
        start = part.end;
    }
    pieces.push(text[start..].trim_start());
    pieces
}

/// Whether one of these words or symbols stands outside of all brackets and quotes.
pub fn has_outer(text: &str, words: &[&str]) -> bool {
    split(text, |part| words.iter().any(|word| word.eq_ignore_ascii_case(part))).len() > 1
}
