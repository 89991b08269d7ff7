//! Fuzzes the lexer, and the readers of types, expressions, engines, TTLs and definitions.
#![no_main]

#[allow(dead_code)]
#[path = "../../../protocol/tests/fuzz_support/texts.rs"]
mod texts;

use publication_protocol::sql::lexer::{outer_parts, tokenize, unquoted};
use publication_protocol::sql::parse::Token;
use publication_protocol::sql::quoting::{identifier, literal};

libfuzzer_sys::fuzz_target!(|text: &str| {
    if let Some(tokens) = tokenize(text) {
        assert_eq!(tokenize(&texts::render(&tokens)), Some(tokens), "spelling says nothing");
    }
    assert_eq!(tokenize(&literal(text)), Some(vec![Token::Text(text.to_owned())]));
    assert_eq!(unquoted(&identifier(text)), text);
    assert!(outer_parts(text).is_sorted_by(|one, next| one.end <= next.start));
    publication_protocol::fuzzing::sql(text);
});
