//! Fits the copy's INSERT into its memory limit (Y-2).
//!
//! Each thread that writes holds a few blocks of rows, and buffers for every file of two parts. A wide part has a file for each
//! column, and more for NULLs, arrays and JSON paths. Smaller blocks do not shrink those buffers, but a compact part has only one file.

use super::chunk::Size;
use crate::rebuild::table::side::Side;
use crate::sql::data_type::{Kind, Type};

/// An INSERT collects rows up to one of these sizes. Each such block becomes a part in each of its partitions.
pub const BLOCK: Size = Size { rows: 1 << 20, bytes: 128 << 20 };
const BLOCKS_PER_THREAD: u64 = 4;
const BYTES_PER_FILE: u64 = 9 << 19;
/// A JSON column has this many paths with files of their own, by default.
const JSON_FILES: u64 = 1_024;
/// By default, a server writes a smaller table in compact parts anyway.
const WIDE_PART_BYTES: u64 = 10 << 20;

/// How the copy writes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Writing {
    /// The limit of each INSERT. With 0, the user's profile decides.
    pub memory_bytes: u64,
    /// How many threads sort and write. With 0, the user's profile decides.
    pub threads: u64,
    /// The new table needs a setting for the time of the copy, with which an INSERT writes compact parts.
    pub(crate) is_compact: bool,
}

impl Writing {
    /// `source` is the size of the rows to copy.
    pub(crate) fn within(limit: Option<u64>, threads: u64, new: &Side, source: Size) -> Self {
        let Some(memory_bytes) = limit else { return Self { threads, ..Self::default() } };
        // The rest is for reading.
        let room = memory_bytes / 4 * 3;
        let row_bytes = source.bytes.div_ceil(source.rows.max(1)).max(1);
        let blocks = BLOCKS_PER_THREAD * BLOCK.bytes.min(row_bytes.saturating_mul(BLOCK.rows));
        let buffers =
            BYTES_PER_FILE * new.stored_columns().iter().map(|it| files(&it.data_type)).sum::<u64>();
        let (wide, compact) = (room / (blocks + buffers), room / blocks);
        let may_change = source.bytes >= WIDE_PART_BYTES && !new.forbids_compact_parts;
        let is_compact = may_change && wide < compact && 2 * wide < threads.max(1);
        let fitting = if is_compact || source.bytes < WIDE_PART_BYTES { compact } else { wide };
        Self { memory_bytes, threads: threads.min(fitting.max(1)), is_compact }
    }
}

/// About how many files a column of this type has in a wide part.
fn files(data_type: &str) -> u64 {
    let own = Type::parse(data_type);
    let of_values = match own.kind() {
        Kind::List => 1 + files(&own.item()),
        Kind::Tuple => own.elements().into_iter().map(|(_, element)| files(element)).sum(),
        _ if own.name == "JSON" => JSON_FILES,
        _ => 1,
    };
    of_values + u64::from(own.nullable) + u64::from(own.low_cardinality)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::table::column::Column;

    // proves: Y-2
    #[test]
    fn wider_rows_get_fewer_threads_and_then_compact_parts() {
        for (count, data_type, row_bytes, wanted) in [
            (3, "UInt64", 24, (4, false)),
            (10, "Map(LowCardinality(String), String)", 1_000, (2, false)),
            (300, "Nullable(UInt32)", 1_500, (3, true)),
            (1, "JSON(a UInt8)", 500, (3, true)),
            (300, "Nullable(UInt32)", 1, (4, false)),
        ] {
            let column = Column { data_type: data_type.into(), ..Column::default() };
            let source = Size { rows: 1 << 20, bytes: row_bytes << 20 };
            let new = Side { columns: vec![column; count], ..Side::default() };
            let plan = Writing::within(Some(2 << 30), 4, &new, source);
            assert_eq!((plan.threads, plan.is_compact), wanted, "{count} of {data_type}");
        }
    }
}
