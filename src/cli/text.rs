//! Text files as editors save them: UTF-8 with or without a byte order mark, or UTF-16 with one.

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
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        // Half a unit at the end reads as NUL.
        let units = rest.chunks(2).map(|pair| pair.try_into().map_or(0, unit));
        char::decode_utf16(units).map(|read| read.unwrap_or('\0')).collect()
    };
    let text: String = match bytes {
        [0xFF, 0xFE, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xEF, 0xBB, 0xBF, rest @ ..] | rest => rest
            .utf8_chunks()
            .flat_map(|chunk| [chunk.valid(), if chunk.invalid().is_empty() { "" } else { "\0" }])
            .collect(),
    };
    // NUL stands for what could not be read, and also betrays UTF-16 without a mark.
    match text.find('\0') {
        Some(at) => Err(text[..at].matches('\n').count() + 1),
        None => Ok(text),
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
