//! The connection of one call, made and watched here: the `clickhouse` crate's HTTP client is sealed, its connector
//! is not.
//!
//! A [`Wire`] belongs to one call at a time. It allows one connection, counts what is written to it, asks a gate right before
//! the first byte, and can be sealed: after that no byte leaves, whatever the client's background task still does.

use super::header::{Header, Rejected};
use super::meter::RequestMeter;
use hyper::rt::{Read, ReadBuf, ReadBufCursor, Write};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::rt::TokioIo;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::net::TcpStream;
use tower_service::Service;

/// Asked right before the first byte; `false` closes the wire with nothing written.
pub(in crate::clickhouse) type Gate = Box<dyn FnOnce() -> bool + Send>;

/// Watches one call.
#[derive(Clone)]
pub(in crate::clickhouse) struct Wire(Arc<Mutex<State>>);

struct State {
    connects: u32,
    meter: RequestMeter,
    written: u64,
    answer_bytes_left: u64,
    first: Vec<u8>,
    gate: Option<Gate>,
    sealed: bool,
    /// Of an answer that is to be rows.
    header: Option<Header>,
    refused: bool,
}

/// What a call did.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::clickhouse) struct Traffic {
    /// Connections asked for.
    pub(in crate::clickhouse) connects: u32,
    /// Requests begun.
    pub(in crate::clickhouse) requests: u32,
    /// Bytes that the connection took.
    pub(in crate::clickhouse) written: u64,
    /// How the answer begins.
    pub(in crate::clickhouse) opening: Opening,
    /// It was to be rows, and claims what no answer of ours has.
    pub(in crate::clickhouse) refused: bool,
}

/// What the first bytes of an answer are. The bytes themselves are told to nobody.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::clickhouse) enum Opening {
    /// There were none.
    Nothing,
    /// HTTP of this status.
    Http(u16),
    /// A TLS record, where HTTP was expected.
    Tls,
    /// Something else.
    Other,
}

/// `HTTP/1.1 200`
const OPENING_BYTES: usize = 12;

impl Opening {
    fn of(first: &[u8]) -> Self {
        let mut response = httparse::Response::new(&mut []);
        // The first bytes are never a whole head, but the parser sets the status as soon as it has read it.
        let status = response.parse(first).ok().and(response.code);
        match (first, status) {
            ([], _) => Self::Nothing,
            (_, Some(status)) => Self::Http(status),
            // Alert or handshake, of TLS 1.x.
            ([0x15 | 0x16, 0x03, ..], None) => Self::Tls,
            (_, None) => Self::Other,
        }
    }
}

impl Wire {
    /// A wire for one call whose answer may have `answer_bytes_max` bytes, head included.
    pub(in crate::clickhouse) fn new(answer_bytes_max: u64, gate: Option<Gate>) -> Self {
        Self(Arc::new(Mutex::new(State::new(answer_bytes_max, gate))))
    }

    /// A wire for an answer in rows.
    pub(in crate::clickhouse) fn of_rows(answer_bytes_max: u64) -> Self {
        let wire = Self::new(answer_bytes_max, None);
        wire.reopen(answer_bytes_max);
        wire
    }

    /// Starts again for another answer in rows, on the same connection if that is still open.
    pub(in crate::clickhouse) fn reopen(&self, answer_bytes_max: u64) {
        *self.lock() = State { header: Some(Header::new()), ..State::new(answer_bytes_max, None) };
    }

    /// Ends writing for good and says what was written. What is returned can no longer change, connects excepted.
    pub(in crate::clickhouse) fn seal(&self) -> Traffic {
        let mut state = self.lock();
        state.sealed = true;
        Traffic {
            connects: state.connects,
            requests: state.meter.requests(),
            written: state.written,
            opening: Opening::of(&state.first),
            refused: state.refused,
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A poisoned lock is one whose holder panicked; its counts are still the ones that were reached.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn new(answer_bytes_max: u64, gate: Option<Gate>) -> Self {
        Self {
            connects: 0,
            meter: RequestMeter::default(),
            written: 0,
            answer_bytes_left: answer_bytes_max,
            first: Vec::new(),
            gate,
            sealed: false,
            header: None,
            refused: false,
        }
    }

    /// Whether bytes may leave now.
    fn open(&mut self) -> io::Result<()> {
        if let Some(gate) = self.gate.take() {
            self.sealed = self.sealed || !gate();
        }
        if self.sealed { Err(io::Error::other("sealed")) } else { Ok(()) }
    }
}

/// Makes the one connection of a wire.
#[derive(Clone)]
pub(in crate::clickhouse) struct Connector {
    pub(in crate::clickhouse) inner: HttpsConnector<HttpConnector>,
    /// For name look-up, TCP and TLS together.
    pub(in crate::clickhouse) timeout: Duration,
    pub(in crate::clickhouse) wire: Wire,
}

type BoxError = Box<dyn std::error::Error + Send + Sync>;

impl Service<http::Uri> for Connector {
    type Response = Stream;
    type Error = BoxError;
    type Future = Pin<Box<dyn Future<Output = Result<Stream, BoxError>> + Send>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, uri: http::Uri) -> Self::Future {
        let connects = {
            let mut state = self.wire.lock();
            state.connects = state.connects.saturating_add(1);
            state.connects
        };
        if connects > 1 {
            return Box::pin(async { Err(BoxError::from("one connection only")) });
        }
        let (connecting, wire, timeout) = (self.inner.call(uri), self.wire.clone(), self.timeout);
        Box::pin(async move {
            let inner = tokio::time::timeout(timeout, connecting).await??;
            Ok(Stream { inner, wire })
        })
    }
}

/// The connection.
pub(in crate::clickhouse) struct Stream {
    inner: MaybeHttpsStream<TokioIo<TcpStream>>,
    wire: Wire,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        self.inner.connected()
    }
}

const CHUNK_BYTES: usize = 16 * 1024;

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        mut into: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        // Through a buffer of our own: a cursor that is handed on does not tell how much was read.
        let mut bytes = [0_u8; CHUNK_BYTES];
        let room = into.remaining().min(CHUNK_BYTES);
        let mut chunk = ReadBuf::new(&mut bytes[..room]);
        std::task::ready!(Pin::new(&mut self.inner).poll_read(cx, chunk.unfilled()))?;
        let read = chunk.filled();
        let mut state = self.wire.lock();
        let left = state.answer_bytes_left.checked_sub(read.len() as u64);
        state.answer_bytes_left = left.ok_or_else(|| io::Error::other("the answer is too long"))?;
        let missing = OPENING_BYTES.saturating_sub(state.first.len()).min(read.len());
        state.first.extend_from_slice(&read[..missing]);
        if let Some(Err(rejected)) = state.header.as_mut().map(|header| header.check(read)) {
            state.refused = rejected == Rejected::NotRows;
            return Poll::Ready(Err(io::Error::other("the answer holds no rows")));
        }
        into.put_slice(read);
        Poll::Ready(Ok(()))
    }
}

impl Write for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        // The lock is held while writing: sealing cannot fall between the check and the write.
        let wire = self.wire.clone();
        let mut state = wire.lock();
        state.open()?;
        let written = std::task::ready!(Pin::new(&mut self.inner).poll_write(cx, bytes))?;
        state.written += written as u64;
        state.meter.feed(&bytes[..written]);
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_bytes_tell_what_answered() {
        for (first, opening) in [
            (&b""[..], Opening::Nothing),
            (b"HTTP/1.1 200", Opening::Http(200)),
            (b"HTTP/1.0 502", Opening::Http(502)),
            (b"HTTP/1.1 20", Opening::Other),
            (b"SSH-2.0-Open", Opening::Other),
            (b"\x15\x03\x03\x00\x02", Opening::Tls),
        ] {
            assert_eq!(Opening::of(first), opening, "{first:?}");
        }
    }
}
