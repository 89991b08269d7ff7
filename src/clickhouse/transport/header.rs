//! What an answer claims to hold, read on the wire before the client does.
//!
//! The client makes room for as many columns as the first bytes say, and takes nested types apart by recursion. Whatever
//! stands at an endpoint could so end the process, and with it every team's publications.

/// No answer that we ask for has as many columns, as long names and types, or types nested as deeply.
const COLUMNS_MAX: u64 = 256;
const TEXT_BYTES_MAX: u64 = 4 * 1024;
const DEPTH_MAX: u32 = 16;
/// A line of the head, or of a chunk's size.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// Reads along as far as the last column's type.
#[derive(Debug)]
pub(in crate::clickhouse) struct Header {
    line: Vec<u8>,
    http: Http,
    body: Body,
}

#[derive(Debug, Clone, Copy)]
enum Http {
    /// The first line of a head, empty ones before it passed over.
    Status,
    /// `rows`: status 200, the only one whose body is rows.
    Fields {
        interim: bool,
        rows: bool,
        chunked: bool,
    },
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
    pub(in crate::clickhouse) fn new() -> Self {
        Self { line: Vec::new(), http: Http::Status, body: Body::Columns { value: 0, bits: 0 } }
    }

    /// Whether the client may have these bytes.
    pub(in crate::clickhouse) fn admits(&mut self, bytes: &[u8]) -> bool {
        bytes.iter().all(|byte| matches!(self.body, Body::Known) || self.take(*byte).is_some())
    }

    fn take(&mut self, byte: u8) -> Option<()> {
        match self.http {
            Http::Plain => self.body = self.body.take(byte)?,
            Http::Chunk(0) => {
                if byte == b'\n' {
                    self.http = Http::ChunkSize;
                }
            }
            Http::Chunk(left) => {
                self.http = Http::Chunk(left - 1);
                self.body = self.body.take(byte)?;
            }
            Http::Status | Http::Fields { .. } | Http::ChunkSize if byte != b'\n' => {
                self.line.push(byte);
                return (self.line.len() <= LINE_BYTES_MAX).then_some(());
            }
            Http::Status | Http::Fields { .. } | Http::ChunkSize => {
                let line =
                    String::from_utf8_lossy(&std::mem::take(&mut self.line)).trim().to_ascii_lowercase();
                self.line_ends(&line)?;
            }
        }
        Some(())
    }

    fn line_ends(&mut self, line: &str) -> Option<()> {
        self.http = match self.http {
            Http::Status if line.is_empty() => Http::Status,
            Http::Status => {
                let status = line.split(' ').nth(1).unwrap_or_default();
                Http::Fields { interim: status.starts_with('1'), rows: status == "200", chunked: false }
            }
            Http::Fields { interim, rows, chunked } if !line.is_empty() => {
                Http::Fields { interim, rows, chunked: chunked || line.starts_with("transfer-encoding:") }
            }
            Http::Fields { interim: true, .. } => Http::Status,
            Http::Fields { rows: false, .. } => {
                self.body = Body::Known;
                Http::Plain
            }
            Http::Fields { chunked: true, .. } => Http::ChunkSize,
            Http::Fields { .. } | Http::Plain | Http::Chunk(_) => Http::Plain,
            Http::ChunkSize => {
                let digits = line.split(';').next().unwrap_or_default().trim();
                Http::Chunk(u64::from_str_radix(digits, 16).ok()?)
            }
        };
        Some(())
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
        let whole = Header::new().admits(answer);
        let mut bytewise = Header::new();
        assert_eq!(answer.iter().all(|byte| bytewise.admits(&[*byte])), whole);
        whole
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
        ] {
            assert_eq!(admits(&answer(head, body)), good, "{head} {body:?}");
        }
        let bare = [b"HTTP/1.1 200 OK\nA: b\n\n", &huge[..]].concat();
        assert!(!admits(&bare), "the client takes bare line feeds");
    }
}
