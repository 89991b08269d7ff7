//! Tells an error from rows.
//!
//! A server that has sent a progress header can no longer change its status, so it reports an error with HTTP 200 and a header.
//! One that has sent rows appends the error to them.

use super::Error;
use crate::clickhouse::transport::error::ServerError;
use publication_protocol::types::server_error::QueryError;

/// What a transient error says if the statement itself is too large, so that a repeat would fail again.
const LASTING: &[&str] = &["Too many partitions", "Memory limit (for query)", "Query memory limit"];
/// It ends the message of every error.
const VERSION: &str = " (version ";
/// It begins an error that follows rows. From 25.11 it also ends that error.
const MARKER: &str = "__exception__";
/// It begins an error under `http_write_exception_in_output_format`. A row has no space after its colons.
const AS_JSON: &str = "{\"exception\": ";

/// An error that the server reported.
pub(crate) struct Exception {
    pub code: u32,
    pub message: String,
}

impl Exception {
    /// Reads the text of an answer that is known to have failed. `code` is that of its header.
    pub(super) fn read(text: &str, code: Option<u32>) -> Option<Self> {
        let json = text.rsplit_once(AS_JSON).and_then(|(_, rest)| rest.trim_end().strip_suffix('}'));
        let unescaped = json.and_then(|json| serde_json::from_str::<String>(json).ok());
        let text = unescaped.as_deref().unwrap_or(text);
        let text = text.split_once(MARKER).map_or(text, |(_, rest)| rest);
        // A row that comes before the error may quote another one. It has that inside a line, and the error begins one.
        let starts = || text.match_indices("Code: ").map(|(at, _)| at);
        let begins_a_line = |at: &usize| *at == 0 || text[..*at].ends_with('\n');
        let parsed = |at: usize| Some((ServerError::parse(&text[at..])?.code, &text[at..]));
        let found = starts().filter(begins_a_line).chain(starts()).find_map(parsed);
        // An error of a library, such as std::exception, has another form.
        let (code, message) = found.or(code.map(|code| (code, text)))?;
        let message = message.rsplit_once(VERSION).map_or(message, |(message, _)| message).trim();
        let message =
            if message.is_empty() { format!("ClickHouse error {code}") } else { message.to_owned() };
        Some(Self { code, message })
    }

    pub(crate) fn kind(&self) -> fn(String) -> Error {
        let lasts = LASTING.iter().any(|words| self.message.contains(words));
        if QueryError::Code(self.code).is_transient() && !lasts { Error::Unavailable } else { Error::Refused }
    }

    /// The symbol that ends a message, such as `(CANNOT_PARSE_TEXT)`.
    pub(crate) fn symbol(&self) -> &str {
        let last = self.message.rsplit_once('(').and_then(|(_, last)| last.strip_suffix(')'));
        last.filter(|name| name.bytes().all(|b| b.is_ascii_uppercase() || b == b'_')).unwrap_or("no name")
    }
}

impl From<Exception> for Error {
    fn from(exception: Exception) -> Self {
        exception.kind()(exception.message)
    }
}

/// Whether a body ends as an error does. A row of JSON ends with a brace, whatever its values are.
pub(super) fn ends_with_an_error(body: &[u8]) -> bool {
    let last = body.trim_ascii_end().rsplit(|byte| *byte == b'\n').next().unwrap_or_default();
    let has = |text: &str| memchr::memmem::find(last, text.as_bytes()).is_some();
    last == MARKER.as_bytes() || has(AS_JSON) || (last.ends_with(b")") && has(VERSION))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MESSAGE: &str = "Code: 241. DB::Exception: \"a\"\nb. (MEMORY_LIMIT_EXCEEDED)";
    const ROW: &str =
        "{\"exception\":\"Code: 60. DB::Exception: old. (UNKNOWN_TABLE) (version 24.8.4.1)\"}\n";

    #[test]
    fn an_error_is_found_in_each_form_and_a_row_is_none() {
        assert!(!ends_with_an_error(ROW.as_bytes()));
        let plain = format!("{MESSAGE} (version 25.8.2.1 (official build))\n");
        for error in [
            plain.clone(),
            format!("__exception__\r\n{plain}"),
            format!("\r\n__exception__\r\ntag\r\n{plain}{} tag\r\n__exception__\r\n", plain.len()),
            format!("{{\"exception\": {}}}\n", serde_json::json!(plain.trim())),
        ] {
            for rows in ["", ROW, "\0\0\0\0\0\0\0\n"] {
                let body = format!("{rows}{error}");
                assert!(ends_with_an_error(body.as_bytes()), "{body}");
                let Exception { code, message } = Exception::read(&body, None).unwrap();
                assert_eq!((code, message.as_str()), (241, MESSAGE), "{body}");
            }
        }
    }
}
