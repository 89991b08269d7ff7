//! Turns the texts of the corpus into rows, and tokens into text. The targets of `make fuzz` use this file too.

use publication_protocol::observation::queue::{ExceptionText, QueueRow};
use publication_protocol::record::RawRow;
use publication_protocol::sql::parse::Token;
use publication_protocol::types::canonical::Digest;

fn escaped(text: &str, quote: char) -> String {
    let inside: String =
        text.chars().flat_map(|c| if c == quote || c == '\\' { vec!['\\', c] } else { vec![c] }).collect();
    format!("{quote}{inside}{quote}")
}

/// Tokens in one spelling of several.
pub fn render(tokens: &[Token]) -> String {
    let mut text = String::new();
    for token in tokens {
        match token {
            Token::Word(word) | Token::Number(word) => text.push_str(word),
            Token::Quoted(name) => text.push_str(&escaped(name, '`')),
            Token::Text(value) => text.push_str(&escaped(value, '\'')),
            Token::Symbol(c) => text.push(*c),
        }
        text.push(' ');
    }
    text
}

/// A row from text: the columns in one line, the payload in the rest; its digest is made to fit.
pub fn record_row(text: &str) -> RawRow {
    let (columns, payload) = text.split_once('\n').unwrap_or((text, ""));
    let mut columns = columns.split(' ').map(str::to_owned);
    let mut next = || columns.next().unwrap_or_default();
    let (target_key, operation_id, fence_token, phase) = (next(), next(), next(), next());
    RawRow {
        target_key,
        operation_id,
        fence_token,
        phase,
        dispatch_epoch: next().parse().unwrap_or(0),
        payload: payload.to_owned(),
        payload_sha256: Digest::of_bytes(payload.as_bytes()).to_string(),
    }
}

pub fn rows_of(text: &str) -> Vec<QueueRow> {
    text.split('\n').map(row_of).collect()
}

fn row_of(line: &str) -> QueueRow {
    let mut cells = line.split('\t').map(|cell| (cell != "\\N").then(|| cell.to_owned()));
    let mut next = || cells.next().flatten();
    QueueRow {
        entry: next().unwrap_or_default(),
        token: next().unwrap_or_default(),
        cluster: next().unwrap_or_default(),
        query: next().unwrap_or_default(),
        host: next(),
        port: next().and_then(|p| p.parse().ok()),
        status: next(),
        exception_code: next().and_then(|c| c.parse().ok()),
        exception_text: match next().as_deref() {
            Some("Empty") => ExceptionText::Empty,
            Some("Some") => ExceptionText::Some,
            _ => ExceptionText::Null,
        },
    }
}
