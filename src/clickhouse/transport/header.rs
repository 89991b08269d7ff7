//! What an answer claims to hold, read on the wire before the client does.
//!
//! The client makes room for as many columns as the first bytes say, and takes nested types apart by recursion. Whatever
//! stands at an endpoint could so end the process, and with it every team's publications.

use super::heartbeat::{HEAD_BYTES_MAX, HEADERS_MAX};
use httparse::Status;

/// No answer that we ask for has as many columns, as long names and types, or types nested as deeply.
const COLUMNS_MAX: u64 = 256;
const TEXT_BYTES_MAX: u64 = 4 * 1024;
const DEPTH_MAX: u32 = 16;

/// Reads along as far as the last column's type.
#[derive(Debug)]
pub(super) struct Header {
    /// The HTTP head, or the line with a chunk's size, until it is complete.
    pending: Vec<u8>,
    http: Http,
    body: Body,
}

/// Why the client does not get an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rejected {
    /// The head is not valid HTTP. The client, which uses the same parser, would fail on it too.
    NotHttp,
    /// The body cannot be the rows that were asked for.
    NotRows,
}

#[derive(Debug, Clone, Copy)]
enum Http {
    Head,
    ChunkSize,
    /// Bytes left, then the end of a line.
    Chunk(u64),
    Plain,
}

/// Numbers have seven bits in a byte, the lowest first.
#[derive(Debug, Clone, Copy)]
enum Body {
    Columns {
        value: u64,
        bits: u32,
    },
    /// Texts to come, this one included: all names, then all types.
    Length {
        texts: u64,
        value: u64,
        bits: u32,
    },
    Text {
        texts: u64,
        left: u64,
        depth: u32,
    },
    Known,
}

impl Header {
    pub(super) fn new() -> Self {
        Self { pending: Vec::new(), http: Http::Head, body: Body::Columns { value: 0, bits: 0 } }
    }

    /// Whether the client may have these bytes.
    pub(super) fn check(&mut self, bytes: &[u8]) -> Result<(), Rejected> {
        for byte in bytes {
            if matches!(self.body, Body::Known) {
                break;
            }
            self.take(*byte)?;
        }
        Ok(())
    }

    fn take(&mut self, byte: u8) -> Result<(), Rejected> {
        match self.http {
            Http::Plain => self.body = self.body.take(byte).ok_or(Rejected::NotRows)?,
            Http::Chunk(0) => {
                if byte == b'\n' {
                    self.http = Http::ChunkSize;
                }
            }
            Http::Chunk(left) => {
                self.http = Http::Chunk(left - 1);
                self.body = self.body.take(byte).ok_or(Rejected::NotRows)?;
            }
            // Empty lines may come before a head.
            Http::Head if self.pending.is_empty() && matches!(byte, b'\r' | b'\n') => {}
            Http::Head | Http::ChunkSize if self.pending.len() >= HEAD_BYTES_MAX => {
                return Err(Rejected::NotRows);
            }
            Http::Head => {
                self.pending.push(byte);
                if self.pending.ends_with(b"\n\r\n") || self.pending.ends_with(b"\n\n") {
                    self.head_ends()?;
                }
            }
            Http::ChunkSize => {
                self.pending.push(byte);
                if byte == b'\n' {
                    match httparse::parse_chunk_size(&std::mem::take(&mut self.pending)) {
                        Ok(Status::Complete((_, size))) => self.http = Http::Chunk(size),
                        Ok(Status::Partial) | Err(_) => return Err(Rejected::NotRows),
                    }
                }
            }
        }
        Ok(())
    }

    fn head_ends(&mut self) -> Result<(), Rejected> {
        let head = std::mem::take(&mut self.pending);
        let mut headers = vec![httparse::EMPTY_HEADER; HEADERS_MAX.min(head.len())];
        let mut response = httparse::Response::new(&mut headers);
        response.parse(&head).ok().filter(Status::is_complete).ok_or(Rejected::NotHttp)?;
        let encoding =
            response.headers.iter().rfind(|header| header.name.eq_ignore_ascii_case("transfer-encoding"));
        let has_failed =
            response.headers.iter().any(|it| it.name.eq_ignore_ascii_case("x-clickhouse-exception-code"));
        match (response.code, encoding) {
            // With a heartbeat, the status has left before the statement fails.
            (Some(200), _) if has_failed => self.body = Body::Known,
            // Another head follows an interim one.
            (Some(100..200), _) => {}
            (Some(200), None) => self.http = Http::Plain,
            (Some(200), Some(encoding)) if encoding.value.eq_ignore_ascii_case(b"chunked") => {
                self.http = Http::ChunkSize;
            }
            (Some(200), Some(_)) => return Err(Rejected::NotRows),
            // The client reads rows only from a 200.
            _ => self.body = Body::Known,
        }
        Ok(())
    }
}

impl Body {
    /// None: no answer of ours.
    fn take(self, byte: u8) -> Option<Self> {
        let (more, seven) = (byte & 0x80 != 0, u64::from(byte & 0x7f));
        let add = |value: u64, bits: u32| (bits < 21).then(|| (value | seven << bits, bits + 7));
        Some(match self {
            Self::Known => Self::Known,
            Self::Columns { value, bits } => {
                let (value, bits) = add(value, bits)?;
                match value {
                    _ if more => Self::Columns { value, bits },
                    0 => Self::Known,
                    1..=COLUMNS_MAX => Self::Length { texts: 2 * value, value: 0, bits: 0 },
                    _ => return None,
                }
            }
            Self::Length { texts, value, bits } => {
                let (value, bits) = add(value, bits)?;
                match value {
                    _ if more => Self::Length { texts, value, bits },
                    0 => Self::next(texts),
                    1..=TEXT_BYTES_MAX => Self::Text { texts, left: value, depth: 0 },
                    _ => return None,
                }
            }
            Self::Text { texts, left, depth } => {
                let depth = match byte {
                    b'(' => depth + 1,
                    b')' => depth.saturating_sub(1),
                    _ => depth,
                };
                match left {
                    _ if depth > DEPTH_MAX => return None,
                    1 => Self::next(texts),
                    _ => Self::Text { texts, left: left - 1, depth },
                }
            }
        })
    }

    fn next(texts: u64) -> Self {
        if texts > 1 { Self::Length { texts: texts - 1, value: 0, bits: 0 } } else { Self::Known }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admits(answer: &[u8]) -> bool {
        let whole = Header::new().check(answer);
        let mut bytewise = Header::new();
        assert_eq!(answer.iter().try_for_each(|byte| bytewise.check(&[*byte])), whole);
        whole.is_ok()
    }

    fn answer(head: &str, body: &[u8]) -> Vec<u8> {
        [head.as_bytes(), b"\r\n\r\n", body].concat()
    }

    const OK: &str = "HTTP/1.1 200 OK\r\nContent-Length: 9";
    const CHUNKED: &str = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked";

    // proves: B-2
    #[test]
    fn rows_pass_and_claims_that_would_end_the_process_do_not() {
        let nested = "Array(".repeat(17);
        let deep = [&[1, 1, b'c', u8::try_from(nested.len()).unwrap()][..], nested.as_bytes()].concat();
        let huge = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1];
        for (head, body, good) in [
            (OK, &b"\x01\x01c\x06UInt64\xff\xff\xff\xff\xff"[..], true),
            (OK, b"\x02\x01c\x01d\x06UInt64\x17Array(Nullable(String))\xff\xff", true),
            (OK, b"", true),
            (OK, "<html>Это".as_bytes(), true),
            (OK, "Это страница".as_bytes(), false),
            (OK, &huge, false),
            (OK, b"\x01\xff\xff\xff\xff\x01", false),
            (OK, &deep, false),
            ("HTTP/1.1 502 Bad Gateway", &huge, true),
            ("\r\n\r\nHTTP/1.1 200 OK", &huge, false),
            ("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK", &huge, false),
            (CHUNKED, b"12\r\n\x01\x01c\x06UInt64\xff\xff\xff\xff\xff\xff\xff\xff\r\n", true),
            (CHUNKED, b"1\r\n\xff\r\n1;x\r\n\xff\r\n2\r\n\xff\xff\r\n", false),
            (CHUNKED, b"what\r\n", false),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: identity", b"1\r\n\x00\r\n", false),
        ] {
            assert_eq!(admits(&answer(head, body)), good, "{head} {body:?}");
        }
        let bare = [b"HTTP/1.1 200 OK\nA: b\n\n", &huge[..]].concat();
        assert!(!admits(&bare), "the client takes bare line feeds");
    }

    #[test]
    fn a_head_that_is_not_http_is_told_apart_from_a_body_that_is_not_rows() {
        assert_eq!(Header::new().check(b"SSH-2.0-OpenSSH\r\n\r\n"), Err(Rejected::NotHttp));
        assert_eq!(Header::new().check(&answer(CHUNKED, b"what\r\n")), Err(Rejected::NotRows));
    }
}
