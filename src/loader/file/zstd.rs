//! Reads every frame of a zstd stream, and verifies each checksum. The library's own reader stops after one frame.

use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use std::io::{self, BufRead, BufReader, Read};

pub(super) struct Frames<R> {
    source: BufReader<R>,
    frame: FrameDecoder,
}

impl<R: Read> Frames<R> {
    pub(super) fn new(source: R) -> Self {
        Self { source: BufReader::new(source), frame: FrameDecoder::new() }
    }
}

impl<R: Read> Read for Frames<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Self { source, frame } = self;
        while frame.can_collect() == 0 {
            if !frame.is_finished() {
                frame
                    .decode_blocks(&mut *source, BlockDecodingStrategy::UptoBlocks(1))
                    .map_err(io::Error::other)?;
                continue;
            }
            if frame.get_checksum_from_data().is_some_and(|sum| Some(sum) != frame.get_calculated_checksum())
            {
                return Err(io::Error::other("its zstd checksum is wrong"));
            }
            if source.fill_buf()?.is_empty() {
                return Ok(0);
            }
            match frame.reset(&mut *source) {
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length,
                    ..
                })) => {
                    if io::copy(&mut source.take(length.into()), &mut io::sink())? < u64::from(length) {
                        return Err(io::ErrorKind::UnexpectedEof.into());
                    }
                }
                begun => begun.map_err(io::Error::other)?,
            }
        }
        frame.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ruzstd::encoding::{CompressionLevel, compress_to_vec};

    fn unpacked(data: &[u8]) -> Option<Vec<u8>> {
        let mut plain = Vec::new();
        Frames::new(data).read_to_end(&mut plain).ok().map(|_| plain)
    }

    #[test]
    fn every_frame_is_read_and_damage_is_an_error() {
        let text = b"1,a\n".repeat(100_000);
        let frame = compress_to_vec(&text[..], CompressionLevel::Fastest);
        let skipped = b"\x50\x2A\x4D\x18\x02\0\0\0ab";
        assert_eq!(unpacked(&[&skipped[..], &frame, skipped, &frame].concat()), Some(text.repeat(2)));
        for end in [3, 7, frame.len() / 2, frame.len() - 4, frame.len() - 1] {
            assert_eq!(unpacked(&frame[..end]), None, "cut at {end}");
        }
        let mut damaged = compress_to_vec(&b"1,a\n"[..], CompressionLevel::Uncompressed);
        let at = damaged.iter().rposition(|byte| *byte == b'a').expect("the text");
        damaged[at] = b'b';
        assert_eq!(unpacked(&damaged), None);
    }
}
