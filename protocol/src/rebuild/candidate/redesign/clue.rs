//! Extracts from a ClickHouse error the place or the name in the author's SQL that has caused it. Nothing else of the server's message
//! is kept (Y-16).

use super::Redesign;
use crate::sql::lexer::{has_name, outer_parts};
use crate::types::text::printable;

const POSITION: &str = "Syntax error: failed at position ";
/// In a server's message, a name that it does not know follows each of these texts.
const BEFORE_NAME: [&str; 9] = [
    "Unknown data type family: ",
    "Unknown codec family: ",
    "Unknown function ",
    "Function with name ",
    "Missing columns: ",
    "Unknown expression or function identifier ",
    "Unknown Index type ",
    "Unknown table engine ",
    "Version column ",
];
const WORD_BYTES_MAX: usize = 40;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Clue {
    /// The parser has stopped after so many bytes of the statement.
    Offset(usize),
    Unknown(String),
}

impl Clue {
    pub fn in_message(message: &str) -> Option<Self> {
        let (_, message) = message.split_once("Exception: ")?;
        if let Some(rest) = message.strip_prefix(POSITION) {
            return Some(Self::Offset(first_word(rest).parse::<usize>().ok()?.checked_sub(1)?));
        }
        let rest = BEFORE_NAME.iter().find_map(|it| message.strip_prefix(it))?;
        Some(Self::Unknown(first_word(rest.trim_start_matches(['\'', '`'])).to_owned()))
    }

    /// Gives a message with the name that the server does not know, provided that the author's own `text` contains that name.
    pub(crate) fn unknown_in(&self, text: &str) -> Option<String> {
        let Self::Unknown(name) = self else { return None };
        has_name(text, name)
            .then(|| format!("it does not know {}; correct that name", printable(name, WORD_BYTES_MAX)))
    }

    /// Explains the server's error, quoting only words that the author has written. `draft` is the statement that the server has
    /// parsed.
    pub(crate) fn explain(&self, redesign: &Redesign, draft: &str) -> Option<String> {
        match self {
            Self::Unknown(_) => {
                let texts = [&redesign.order_by, &redesign.partition_by, &redesign.engine, &redesign.sql];
                texts.into_iter().flatten().find_map(|text| self.unknown_in(text))
            }
            Self::Offset(offset) => {
                let rest = draft.get(*offset..)?;
                let Some(word) = outer_parts(rest).into_iter().next().map(|part| &rest[part]) else {
                    return Some("it ends too early".to_owned());
                };
                // The parsed statement ends with the author's text, so the unparsed rest also locates the mistake in that text.
                let before = redesign.sql.as_ref().and_then(|sql| sql.strip_suffix(rest));
                let line =
                    before.map(|it| format!(" in line {}", it.split('\n').count())).unwrap_or_default();
                Some(format!(
                    "the mistake is at or just before \"{}\"{line}",
                    printable(word, WORD_BYTES_MAX)
                ))
            }
        }
    }
}

fn first_word(text: &str) -> &str {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-16
    #[test]
    fn only_words_of_the_author_are_shown() {
        let sql = "CREATE TABLE events (\n  id Uint32\n  at Date) ENGINE = MergeTree ORDER BY id";
        let redesign = Redesign { sql: Some(sql.to_owned()), ..Redesign::default() };
        let draft = sql.replace("events", "t");
        for (message, said) in [
            (
                "Unknown data type family: Uint32. Maybe you meant",
                Some("it does not know Uint32; correct that name"),
            ),
            ("Function with name `secret` does not exist", None),
            (
                "Syntax error: failed at position 32 (at)",
                Some("the mistake is at or just before \"at\" in line 3"),
            ),
            ("Cannot parse 'id'", None),
        ] {
            let clue = Clue::in_message(&format!("Code: 1. DB::Exception: {message}"));
            assert_eq!(clue.and_then(|it| it.explain(&redesign, &draft)).as_deref(), said, "{message}");
        }
    }
}
