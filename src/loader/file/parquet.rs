//! Parquet. ClickHouse reads the columns from the footer, and later gets the file as it is.

use super::stream::{Metered, PARQUET};
use super::upload::{Rows, Step};
use super::values::{Field, Kind};
use super::{Header, Layout, refused, unreadable};
use crate::author::{Result, Session};
use crate::loader::Field as Described;
use publication_protocol::sql::data_type::Type;
use serde::Deserialize;
use std::io::Read;
use std::os::unix::fs::FileExt;

const FOOTER_BYTES_MAX: u64 = 4 << 20;
/// ClickHouse reads Parquet's UUID as its bytes. Our own name for that type tells it from other bytes.
pub(super) const UUID_BYTES: &str = "ParquetUUID";
pub(super) const UUID_STORED: &str = "FixedString(16)";

/// A file whose footer has been read.
pub(super) struct Parquet {
    data: Metered,
    columns: Vec<Described>,
}

/// A column of the file, or a value inside one.
#[derive(Deserialize)]
struct Leaf {
    path: String,
    physical_type: String,
    logical_type: String,
    max_definition_level: u64,
}

impl Parquet {
    /// As a new table gets them.
    pub(super) fn columns(&self) -> impl Iterator<Item = Described> {
        let column = |it: &Described| Described {
            name: it.name.clone(),
            r#type: it.r#type.replace(UUID_BYTES, "UUID"),
        };
        self.columns.iter().map(column)
    }

    pub(super) fn layout(self, header: &mut Header) -> Result<Layout> {
        let mut fields = Vec::new();
        for Described { name, r#type } in self.columns {
            // ClickHouse skips a column of Parquet that it is not asked for.
            if let Some(column) = header.take(&name, "the file")? {
                fields.push(Field { name, column: Some(column), kind: Kind::Typed(r#type) });
            }
        }
        let rows = Box::new(self.data);
        Ok(Layout { format: "Parquet", fields, may_group_digits: false, rows })
    }
}

pub(super) async fn open(session: &Session, data: Metered) -> Result<Parquet> {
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
    let leaves = format!(
        "SELECT c.path AS path, c.physical_type AS physical_type, c.logical_type AS logical_type, \
         c.max_definition_level AS max_definition_level FROM format(ParquetMetadata, unhex('{footer}')) ARRAY JOIN columns AS c"
    );
    let read =
        tokio::try_join!(session.rows::<Described>(&describe, &settings), session.rows(&leaves, &settings));
    let (mut columns, leaves) = read.map_err(|error| error.within("--file"))?;
    for column in &mut columns {
        column.r#type = stated_type(column, &leaves);
    }
    Ok(Parquet { data, columns })
}

/// The type with what ClickHouse leaves out. Whether it gives a time a zone depends on its version, so the footer decides.
fn stated_type(Described { name, r#type }: &Described, leaves: &[Leaf]) -> String {
    let plain = leaves.iter().find(|leaf| leaf.path == *name);
    let own: Vec<&Leaf> = match plain {
        Some(leaf) => vec![leaf],
        None => leaves.iter().filter(|leaf| leaf.path.starts_with(&format!("{name}."))).collect(),
    };
    let has = |logical: &str| own.iter().any(|leaf| leaf.logical_type.contains(logical));
    let is_required = plain.is_some_and(|leaf| leaf.max_definition_level == 0);
    let mut stated = if is_required { Type::parse(r#type).text } else { r#type.clone() };
    if has("UUID") {
        stated = stated.replace(UUID_STORED, UUID_BYTES);
    }
    // Spark writes instants as INT96.
    let has_instants = has("isAdjustedToUTC=true") || own.iter().any(|leaf| leaf.physical_type == "INT96");
    for places in [3, 6, 9] {
        let (clock, instant) = (format!("DateTime64({places})"), format!("DateTime64({places}, 'UTC')"));
        match (has_instants, has("isAdjustedToUTC=false")) {
            (true, false) => stated = stated.replace(&clock, &instant),
            (false, true) => stated = stated.replace(&instant, &clock),
            _ => {}
        }
    }
    stated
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
