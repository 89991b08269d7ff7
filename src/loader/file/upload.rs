//! Streams the rows behind the INSERT, once. A load counts only if the file was read to its end and every row arrived.

use super::locale::Locale;
use super::stream::Meter;
use super::{Column, Layout, in_thread, refused};
use crate::author::{Error, Result, Session};
use crate::loader::Loaded;
use futures::FutureExt;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Bytes, Frame};
use publication_protocol::types::text::amount;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, OnceLock};
use tokio::sync::mpsc;

const CHUNK_BYTES: usize = 256 << 10;
const CHUNKS_AHEAD: usize = 2;

/// Whatever the user's profile says, the server skips nothing, fills in nothing, and splits a row as the client did.
const STRICT: &[(&str, &str)] = &[
    ("input_format_allow_errors_num", "0"),
    ("input_format_allow_errors_ratio", "0"),
    ("input_format_null_as_default", "0"),
    ("input_format_skip_unknown_fields", "0"),
    ("input_format_native_decode_types_in_binary_format", "0"),
    ("format_tsv_null_representation", "\\N"),
    ("input_format_tsv_detect_header", "0"),
    ("input_format_tsv_empty_as_default", "0"),
    ("input_format_tsv_skip_first_lines", "0"),
    ("input_format_json_ignore_unknown_keys_in_named_tuple", "0"),
    ("input_format_parquet_allow_missing_columns", "0"),
    ("input_format_parquet_case_insensitive_column_matching", "0"),
    ("precise_float_parsing", "1"),
    // The tests of one column can have a thousand elements.
    ("max_ast_elements", "1000000"),
    // The slow tests then run only for values that the quick ones did not pass.
    ("short_circuit_function_evaluation", "enable"),
];

/// What follows the header of a file.
pub(super) trait Rows: Send {
    /// Reads the next piece, and appends what is ready for the server.
    fn next(&mut self, out: &mut Vec<u8>) -> Result<Step>;

    /// What the rows so far say about their dates and numbers.
    fn locale(&self) -> Option<&Locale> {
        None
    }
}

pub(super) enum Step {
    Row,
    /// A row without a value, which is left out.
    Empty,
    /// Of a format whose rows only the server can count.
    Bytes,
    End,
}

struct Sent {
    rows: Option<u64>,
    empty: u64,
}

pub(crate) struct Upload {
    format: &'static str,
    settings: Vec<(String, String)>,
    rows: Mutex<Option<Box<dyn Rows>>>,
    /// For each test of the values, what is wrong with a line that fails it.
    complaints: Vec<String>,
    meter: Arc<Meter>,
    sent: OnceLock<Sent>,
}

impl Upload {
    pub(super) fn new(
        layout: Layout,
        settings: Vec<(String, String)>,
        complaints: Vec<String>,
        meter: Arc<Meter>,
    ) -> Self {
        let rows = Mutex::new(Some(layout.rows));
        Self { format: layout.format, settings, rows, complaints, meter, sent: OnceLock::new() }
    }

    /// The bytes read so far, and the size of the file if it is known.
    pub(crate) fn progress(&self) -> (u64, Option<u64>) {
        (self.meter.read.load(Relaxed), self.meter.size.get().copied())
    }

    /// Fails unless the candidate has each row that was sent. Gives the warning about empty rows, if there were any.
    pub(crate) fn check_count(&self, loaded: &Loaded) -> Result<Option<String>> {
        let Sent { rows, empty } = self.sent.get().ok_or_else(|| refused("it was not sent to its end"))?;
        if let Some(rows) = rows.filter(|rows| loaded.exact && *rows != loaded.rows) {
            return Err(Error::Unavailable(format!(
                "the file has {}, but the candidate has {}",
                amount(rows, "row"),
                loaded.rows
            )));
        }
        Ok((*empty > 0).then(|| format!("{empty} empty row(s) of the file were left out")))
    }

    /// Like [`Session::load`].
    pub(in crate::loader) async fn send(
        &self,
        session: &Session,
        insert: &str,
        settings: &[(&str, &str)],
        columns: &[Column],
        with_values: bool,
    ) -> Result<()> {
        let rows = self.rows.lock().ok().and_then(|mut rows| rows.take());
        let rows = rows.ok_or_else(|| refused("it can be sent only once"))?;
        let statement = format!("{insert} FORMAT {}\n", self.format);
        let size = (statement.len() + CHUNK_BYTES).to_string();
        let own = self.settings.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let settings: Vec<_> = own.chain([STRICT, settings, &[("max_query_size", &size)]].concat()).collect();

        let (chunks, mut queue) = mpsc::channel(CHUNKS_AHEAD);
        // The queue stays open until the reader's own error is known, which says more than the broken request.
        let open = chunks.clone();
        let read = in_thread(move || pump(rows, statement.into_bytes(), &chunks)).inspect(|_| drop(open));
        // Only an empty chunk ends the request. Otherwise the connection breaks, so the server sees no complete INSERT.
        let body = futures::stream::poll_fn(move |context| {
            queue.poll_recv(context).map(|chunk| match chunk {
                Some(chunk) if chunk.is_empty() => None,
                Some(chunk) => Some(Ok(Frame::data(chunk))),
                None => Some(Err(std::io::Error::other("the file was not read to its end"))),
            })
        });
        let load =
            session.load(BodyExt::boxed_unsync(StreamBody::new(body)), &settings, columns, with_values);
        let (sent, ()) = tokio::try_join!(read, load).map_err(|error| self.explained(error))?;
        self.sent
            .set(sent.ok_or_else(|| Error::Unavailable("ClickHouse stopped reading the file".into()))?)
            .ok();
        Ok(())
    }

    fn explained(&self, error: Error) -> Error {
        let Error::Refused(why) = &error else { return error };
        match super::misfit(why).and_then(|(line, test)| Some((line, self.complaints.get(test)?))) {
            Some((0, complaint)) => refused(format!("in one row, {complaint}")),
            Some((line, complaint)) => refused(format!("line {line}: {complaint}")),
            None => error,
        }
    }
}

/// None if the request ended first.
fn pump(mut rows: Box<dyn Rows>, mut chunk: Vec<u8>, chunks: &mpsc::Sender<Bytes>) -> Result<Option<Sent>> {
    let mut sent = Sent { rows: Some(0), empty: 0 };
    loop {
        match rows.next(&mut chunk)? {
            Step::Row => sent.rows = sent.rows.map(|rows| rows + 1),
            Step::Empty => sent.empty += 1,
            Step::Bytes => sent.rows = None,
            Step::End => break,
        }
        if chunk.len() >= CHUNK_BYTES {
            let full = std::mem::replace(&mut chunk, Vec::with_capacity(2 * CHUNK_BYTES));
            if chunks.blocking_send(full.into()).is_err() {
                return Ok(None);
            }
        }
    }
    let is_sent = chunk.is_empty() || chunks.blocking_send(chunk.into()).is_ok();
    Ok((is_sent && chunks.blocking_send(Bytes::new()).is_ok()).then_some(sent))
}
