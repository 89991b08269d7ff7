//! docs/reference/status.md and docs/operations/troubleshooting.md: every word that a status can say and that is no error code has one line, `explain`
//! prints it, and nothing else has one.
#![allow(clippy::panic, clippy::unwrap_used)]

use publication_operator::api::Reason;
use publication_operator::cli::explain::{explain, list};
use publication_operator::cli::words::all;
use publication_protocol::driver::diagnose::StuckCause;
use publication_protocol::types::code::ErrorCode;
use std::collections::BTreeSet;

/// What may be emitted is typed (`Reason`), so this is all of it.
// proves: F-3
#[test]
fn every_word_that_is_emitted_has_one_line_and_every_line_a_word() {
    let lines: Vec<&str> = all().iter().map(|word| word.name).collect();
    let words: BTreeSet<&str> = lines.iter().copied().collect();
    assert_eq!(lines.len(), words.len(), "a word has two lines: {lines:?}");
    assert_eq!(words, Reason::words());
    let stuck: BTreeSet<&str> = StuckCause::each().iter().map(StuckCause::as_str).collect();
    let page: BTreeSet<&str> = all()
        .iter()
        .filter(|word| word.stands_in.contains("does not progress"))
        .map(|word| word.name)
        .collect();
    assert_eq!(page, stuck, "docs/operations/troubleshooting.md");
}

#[test]
fn each_is_explained_with_what_to_do() {
    for word in all() {
        let topic = explain(word.name).unwrap();
        let page = topic.page.unwrap();
        assert!(topic.name == word.name && page.contains("\nWhat to do: "), "{page}");
        assert!(!page.contains("](") && !page.contains('`'), "{page}");
        assert!([word.stands_in, word.meaning, word.remedy].iter().all(|cell| cell.len() > 3), "{word:?}");
        assert!(list().iter().any(|topic| topic.name == word.name));
    }
    // A code is a code, also where it stands as a reason.
    for code in ErrorCode::ALL {
        assert_eq!(explain(code.reason()).unwrap().name, code.as_str());
    }
}

#[test]
fn codes_that_a_line_names_exist() {
    let codes: BTreeSet<&str> = ErrorCode::ALL.iter().map(|code| code.as_str()).collect();
    let named = |word: &publication_operator::cli::words::Word| {
        let parts = word.stands_in.split('`').map(str::to_owned).collect::<Vec<_>>();
        parts
            .into_iter()
            .filter(|part| part.contains('_') && part.to_uppercase() == *part)
            .collect::<Vec<_>>()
    };
    for word in all() {
        assert!(named(&word).iter().all(|code| codes.contains(code.as_str())), "{word:?}");
    }
}
