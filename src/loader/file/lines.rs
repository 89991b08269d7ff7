//! The numbered lines of a text. A line ends in LF, CRLF or CR.

use super::stream::Stream;
use super::{refused, unreadable};
use crate::author::{Error, Result};
use std::io::{BufRead, BufReader};

/// Of a line, and of a row of several lines. It bounds the memory.
pub(super) const ROW_BYTES_MAX: usize = 8 << 20;

pub(super) struct Lines {
    text: BufReader<Stream>,
    /// With its end.
    line: Vec<u8>,
    pub number: u64,
    pub is_utf16: bool,
    /// The end of the text is known to be the end of the data.
    is_whole: bool,
}

impl Lines {
    pub(super) fn new(text: Stream, is_utf16: bool, is_whole: bool) -> Self {
        Self {
            text: BufReader::with_capacity(1 << 16, text),
            line: Vec::new(),
            number: 0,
            is_utf16,
            is_whole,
        }
    }

    pub(super) fn may_be_cut(&self) -> bool {
        !self.is_whole
    }

    /// Without its end.
    pub(super) fn current(&self) -> &[u8] {
        let line = self.line.strip_suffix(b"\n").unwrap_or(&self.line);
        line.strip_suffix(b"\r").unwrap_or(line)
    }

    pub(super) fn line_end(&self) -> &[u8] {
        &self.line[self.current().len()..]
    }

    /// Goes to the first line that follows `count` lines and is not empty.
    pub(super) fn skip(&mut self, count: u64) -> Result<()> {
        while self.advance()? {
            if self.number > count && !self.current().trim_ascii().is_empty() {
                return Ok(());
            }
        }
        Err(refused("it is empty, so it has no header that names the columns"))
    }

    /// False at the end of the text.
    pub(super) fn advance(&mut self) -> Result<bool> {
        self.line.clear();
        self.number += 1;
        loop {
            let rest = self.text.fill_buf().map_err(unreadable)?;
            let count = match (self.line.last(), rest.first()) {
                (Some(b'\r'), Some(b'\n')) => 1,
                (Some(b'\r'), _) | (_, None) => break,
                _ => memchr::memchr2(b'\n', b'\r', rest).map_or(rest.len(), |at| at + 1),
            };
            self.line.extend_from_slice(&rest[..count]);
            self.text.consume(count);
            if self.line.len() > ROW_BYTES_MAX {
                return Err(self.refused(&format!("is longer than {} MiB", ROW_BYTES_MAX >> 20)));
            }
            if self.line.ends_with(b"\n") {
                break;
            }
        }
        // The decoder puts U+FFFD in place of broken UTF-16.
        let is_text = |line: &str| !(self.is_utf16 && line.contains('\u{fffd}'));
        if !str::from_utf8(&self.line).is_ok_and(is_text) || memchr::memchr(0, &self.line).is_some() {
            return Err(self.refused("is not UTF-8 text, or has a NUL character. Save the file as UTF-8"));
        }
        if self.may_be_cut() && !self.line.is_empty() && self.line_end().is_empty() {
            return Err(self.refused(
                "has no line end, so the pipe may have been cut off. End the line, or pass the file by its name",
            ));
        }
        Ok(!self.line.is_empty())
    }

    fn refused(&self, why: &str) -> Error {
        refused(format!("line {} {why}", self.number))
    }
}
