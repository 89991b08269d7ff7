//! The bytes of a file or of standard input. Their first bytes tell the compression, the format and the encoding.

use super::lines::Lines;
use super::{refused, unreadable};
use crate::author::Result;
use std::fs::{File, Metadata};
use std::io::{self, Cursor, Read, Seek};
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

pub(super) type Stream = Box<dyn Read + Send>;

pub(super) const PARQUET: &[u8] = b"PAR1";
const UNPACK: &str = "Unpack it, or use gzip or zstd";
const UNSUPPORTED: &[(&[u8], &str, &str)] = &[
    (b"PK\x03\x04", "a ZIP archive or a workbook", "Unpack it, or save the sheet as CSV UTF-8"),
    (b"\xD0\xCF\x11\xE0", "a workbook", "Save the sheet as CSV UTF-8"),
    (b"\xFD7zXZ", "compressed with xz", UNPACK),
    (b"BZh9", "compressed with bzip2", UNPACK),
    (b"\x04\x22\x4D\x18", "compressed with lz4", UNPACK),
];

/// How much of the file has been read.
#[derive(Default)]
pub(super) struct Meter {
    pub read: AtomicU64,
    /// A pipe has none.
    pub size: OnceLock<u64>,
}

pub(super) enum Content<P = Metered> {
    Text(Lines),
    Parquet(P),
}

/// Counts what is read, and fails at the end of a file that was written to meanwhile.
pub(super) struct Metered {
    pub file: File,
    opened: Metadata,
    meter: Arc<Meter>,
}

impl Metered {
    fn new(file: File, meter: &Arc<Meter>) -> io::Result<Self> {
        let opened = file.metadata()?;
        if opened.is_file() {
            meter.size.get_or_init(|| opened.len());
        }
        Ok(Self { file, opened, meter: meter.clone() })
    }
}

impl Read for Metered {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.meter.read.fetch_add(count as u64, Relaxed);
        let state = |file: &Metadata| (file.len(), file.modified().ok());
        if count == 0 && self.opened.is_file() && state(&self.file.metadata()?) != state(&self.opened) {
            return Err(io::Error::other("it changed during the load. Wait until it is complete"));
        }
        Ok(count)
    }
}

pub(super) fn open(path: &Path, meter: &Arc<Meter>) -> Result<Content> {
    let unopened = |error| refused(format!("cannot read {}: {error}", path.display()));
    let file = match path == Path::new("-") {
        true => io::stdin().as_fd().try_clone_to_owned().map(File::from),
        false => File::open(path),
    };
    let mut raw = file.and_then(|file| Metered::new(file, meter)).map_err(unopened)?;
    let (is_file, start) = (raw.opened.is_file(), head(&mut raw).map_err(unopened)?);
    if is_file && start.starts_with(PARQUET) {
        return rewound(raw).map_err(unreadable);
    }
    let raw = Cursor::new(start.clone()).chain(raw);
    // Both decoders fail on data that is cut off.
    let (mut plain, is_whole): (Stream, bool) = match start.as_slice() {
        [0x1F, 0x8B, ..] => (Box::new(flate2::read::MultiGzDecoder::new(raw)), true),
        [0x28, 0xB5, 0x2F, 0xFD, ..] | [0x50..=0x5F, 0x2A, 0x4D, 0x18, ..] => {
            (Box::new(zstd::Decoder::new(raw).map_err(unreadable)?), true)
        }
        _ => (Box::new(raw), is_file),
    };
    let start = head(&mut plain).map_err(unreadable)?;
    if let Some((_, what, remedy)) = UNSUPPORTED.iter().find(|(mark, ..)| start.starts_with(mark)) {
        return Err(refused(format!("it is {what}. {remedy}")));
    }
    let mut plain = Cursor::new(start.clone()).chain(plain);
    if start.starts_with(PARQUET) {
        // Parquet lists its columns at its end.
        let mut copy = || {
            let mut copy = tempfile::tempfile()?;
            io::copy(&mut plain, &mut copy)?;
            rewound(Metered::new(copy, meter)?)
        };
        return copy().map_err(|error| refused(format!("cannot copy it to a temporary file: {error}")));
    }
    let is_utf16 = matches!(start.as_slice(), [0xFF, 0xFE, ..] | [0xFE, 0xFF, ..]);
    let text =
        encoding_rs_io::DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(plain);
    Ok(Content::Text(Lines::new(Box::new(text), is_utf16, is_whole)))
}

fn head(stream: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut start = Vec::new();
    stream.take(8).read_to_end(&mut start)?;
    Ok(start)
}

fn rewound(mut data: Metered) -> io::Result<Content> {
    data.file.rewind()?;
    data.meter.read.store(0, Relaxed);
    Ok(Content::Parquet(data))
}
