//! Answers with HTTP 200 and a proper end that are no success.

use bytes::Bytes;
use http::header::CONTENT_ENCODING;
use http::{HeaderValue, Response};

use super::forward::EXCEPTION_CODE;

const TAG: &str = "abcdefghijklmnop";
/// An error of this many bytes is a whole number of rows with up to eight 64-bit columns.
const ERROR_BYTES: usize = 8 * 840;
/// `Code: 241. DB::Exception: x` in gzip.
const GZIP: &[u8] = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x02\x03\x73\xce\x4f\x49\xb5\x52\x30\x32\x31\xd4\x53\x70\x71\xb2\xb2\x72\xad\x48\x4e\x2d\x28\xc9\xcc\xcf\xb3\x52\xa8\x00\x00\xe2\x45\x8a\xca\x1b\x00\x00\x00";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disguise {
    /// The server had sent a progress header when the statement failed.
    ErrorHeader,
    /// The error follows the rows as plain text, as in 24.8.
    ErrorAfterRows,
    /// It follows them in the tagged block of 25.11 and later.
    TaggedError,
    /// It is written as under `http_write_exception_in_output_format`.
    JsonError,
    XmlError,
    CompressedError,
    /// A proxy answers with a page of its own.
    Page,
    /// The server died after the head or a part of the lines, and a proxy has ended the body properly.
    RowsMissing,
}

impl Disguise {
    pub const ALL: [Self; 8] = [
        Self::ErrorHeader,
        Self::ErrorAfterRows,
        Self::TaggedError,
        Self::JsonError,
        Self::XmlError,
        Self::CompressedError,
        Self::Page,
        Self::RowsMissing,
    ];
    /// Each error has these words.
    pub const MESSAGE: &str = "from the fault proxy";

    pub(super) fn applied_to(self, answer: Response<Bytes>) -> Response<Bytes> {
        let (mut head, rows) = answer.into_parts();
        let error = |padding: usize| {
            let padding = " ".repeat(padding);
            format!(
                "Code: 241. DB::Exception: {}.{padding} (MEMORY_LIMIT_EXCEEDED) (version 25.8.2.1)",
                Self::MESSAGE
            )
        };
        let plain = error(ERROR_BYTES - error(0).len() - 1) + "\n";
        let after_rows = |text: String| [&rows, text.as_bytes()].concat();
        let body = match self {
            Self::ErrorHeader => {
                head.headers.insert(EXCEPTION_CODE, 241.into());
                plain.into_bytes()
            }
            Self::ErrorAfterRows => after_rows(plain),
            Self::TaggedError => {
                head.headers.insert("X-ClickHouse-Exception-Tag", HeaderValue::from_static(TAG));
                after_rows(format!(
                    "\r\n__exception__\r\n{TAG}\r\n{plain}{ERROR_BYTES} {TAG}\r\n__exception__\r\n"
                ))
            }
            Self::JsonError => after_rows(format!("{{\"exception\": \"{}\"}}\n", error(0))),
            Self::XmlError => {
                format!("<result>\n\t<exception>{}</exception>\n</result>\n", error(0)).into_bytes()
            }
            Self::CompressedError => {
                head.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
                GZIP.to_vec()
            }
            Self::Page => return Response::new("<html>\n\t<body>Please sign in</body>\n</html>\n".into()),
            Self::RowsMissing => {
                let is_json = rows.starts_with(b"{\"");
                let half = &rows[..if is_json { rows.len() / 2 } else { 0 }];
                half[..half.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1)].to_vec()
            }
        };
        Response::from_parts(head, body.into())
    }
}
