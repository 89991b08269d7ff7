//! Text files as editors save them: UTF-8 with or without a byte order mark, or UTF-16 with one.

use encoding_rs_io::DecodeReaderBytesBuilder;
use std::io::{Error, ErrorKind, Read, Result};
use std::path::Path;

/// The text of a file, or of standard input for `-`.
pub(super) fn read(path: &Path) -> Result<String> {
    let mut bytes = Vec::new();
    match path == Path::new("-") {
        true => std::io::stdin().read_to_end(&mut bytes)?,
        false => std::fs::File::open(path)?.read_to_end(&mut bytes)?,
    };
    decode(&bytes).map_err(|line| {
        Error::new(ErrorKind::InvalidData, format!("line {line} is not UTF-8 text. Save the file as UTF-8"))
    })
}

/// Fails with the number of the first line that cannot be read. An encoding is never guessed.
fn decode(bytes: &[u8]) -> std::result::Result<String, usize> {
    let mut utf8 = Vec::new();
    let mut decoder = DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(bytes);
    decoder.read_to_end(&mut utf8).map_err(|_| 1_usize)?;
    let text = utf8.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    // The decoder replaces what is no UTF-16, and NUL betrays UTF-16 without a mark.
    let is_utf16 = matches!(bytes, [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..]);
    let is_unread =
        |character: char| character == '\0' || (is_utf16 && character == char::REPLACEMENT_CHARACTER);
    match text.find(is_unread).unwrap_or(text.len()) {
        end if end == utf8.len() => Ok(text.to_owned()),
        end => Err(text[..end].matches('\n').count() + 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mark_selects_the_encoding_and_anything_else_must_be_utf8() {
        let text = "a\r\nZürich 🙂";
        let marked = format!("\u{feff}{text}");
        let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        for bytes in [text.into(), marked.clone().into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(decode(&bytes).as_deref(), Ok(text));
        }
        assert_eq!(decode(b"a\nZ\xFCrich"), Err(2));
        assert_eq!(decode(b"a\0b\0"), Err(1));
        assert_eq!(decode(b"\xFF\xFEa\0\n\0b"), Err(2));
    }
}
