//! Parquet. ClickHouse reads the columns from the footer, and later gets the file as it is.

use super::stream::{Metered, PARQUET};
use super::upload::{Rows, Step};
use super::values::{Field, Kind};
use super::{Header, Layout, Result, Session, refused, unreadable};
use crate::clickhouse::author::Field as Described;
use std::io::Read;
use std::os::unix::fs::FileExt;

const FOOTER_BYTES_MAX: u64 = 4 << 20;

pub(super) async fn layout(session: &Session, data: Metered, header: &mut Header) -> Result<Layout> {
    let digits = without_rows(&data.file)?.into_iter().flat_map(|byte| [byte >> 4, byte & 15]);
    let footer: String = digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect();
    let describe = format!("DESCRIBE format(Parquet, unhex('{footer}'))");
    let size = (describe.len() + 1024).to_string();
    let settings = [
        ("max_query_size", size.as_str()),
        ("describe_include_subcolumns", "0"),
        ("print_pretty_type_names", "0"),
        // Otherwise a NULL could be read as a zero.
        ("schema_inference_make_columns_nullable", "1"),
        ("input_format_parquet_skip_columns_with_unsupported_types_in_schema_inference", "0"),
    ];
    let described = session.rows::<Described>(&describe, &settings).await;
    let mut fields = Vec::new();
    for Described { name, r#type } in described.map_err(|error| error.within("--file"))? {
        // ClickHouse skips a column of Parquet that it is not asked for.
        if let Some(column) = header.take(&name, "the file")? {
            fields.push(Field { name, column: Some(column), kind: Kind::Typed(r#type) });
        }
    }
    Ok(Layout {
        format: "Parquet",
        settings: Vec::new(),
        fields,
        may_group_digits: false,
        rows: Box::new(data),
    })
}

/// The file's first mark and its footer, which ends in its length and the mark.
fn without_rows(file: &std::fs::File) -> Result<Vec<u8>> {
    let size = file.metadata().map_err(unreadable)?.len();
    let last = |count: u64| {
        let mut bytes = vec![0; usize::try_from(count).ok()?];
        file.read_exact_at(&mut bytes, size.checked_sub(count)?).ok().map(|()| bytes)
    };
    let cut = || refused("it begins like Parquet, but does not end like it, so it may have been cut off");
    let end = last(8).filter(|end| end.ends_with(PARQUET)).ok_or_else(cut)?;
    let length = u64::from(u32::from_le_bytes([end[0], end[1], end[2], end[3]]));
    if length > FOOTER_BYTES_MAX {
        let most = FOOTER_BYTES_MAX >> 20;
        return Err(refused(format!(
            "its Parquet footer exceeds {most} MiB. Write it with larger row groups"
        )));
    }
    Ok([PARQUET, &last(length + 8).ok_or_else(cut)?].concat())
}

impl Rows for Metered {
    fn next(&mut self, out: &mut Vec<u8>) -> Result<Step> {
        let count = self.take(1 << 16).read_to_end(out).map_err(unreadable)?;
        Ok(if count == 0 { Step::End } else { Step::Bytes })
    }
}
