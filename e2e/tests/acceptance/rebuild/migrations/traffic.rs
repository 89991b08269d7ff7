//! Harmless changes under writes that are hard to follow.

use super::{Ending, Meanwhile, Migration, Table};
use std::time::Duration;

/// A row has 24 bytes.
const OLD: Table = Table {
    columns: "id UInt64, account UInt64, amount UInt64",
    engine: "MergeTree",
    keys: "ORDER BY (id, account)",
};
const NEW: Table = Table { keys: "ORDER BY (account, id)", ..OLD };

const DELETES: Migration = Migration {
    name: "lightweight_deletes",
    old: OLD,
    new: NEW,
    spec: "maxBytesPerSecond: 200Ki",
    load: &["INSERT INTO {table} SELECT number, number % 97, 0 FROM numbers(50000)"],
    // A DELETE during the switch would rightly fail the audit.
    meanwhile: Meanwhile::UntilCaughtUp {
        statement: "DELETE FROM {table} WHERE id = {n} * 7919 % 50000",
        pace: Duration::from_secs(4),
    },
    ending: Ending::Succeeds,
    read: "SELECT * FROM {table}",
    wanted: "SELECT number, number % 97, 0 FROM numbers(50000) WHERE number NOT IN (SELECT number * 7919 % 50000 FROM numbers({n}))",
};

pub const THROTTLED: &[Migration] = &[
    DELETES,
    Migration {
        name: "alter_deletes",
        meanwhile: Meanwhile::UntilCaughtUp {
            statement: "ALTER TABLE {table} DELETE WHERE id = {n} * 7919 % 50000",
            pace: Duration::from_secs(4),
        },
        ..DELETES
    },
    Migration {
        name: "scattered_updates",
        old: Table { engine: "ReplacingMergeTree", ..OLD },
        new: Table { engine: "ReplacingMergeTree", ..NEW },
        // About 2.5 KiB a second.
        meanwhile: Meanwhile::Throughout {
            statement: "INSERT INTO {table} SELECT number * 7919 % 50000 AS id, id % 97, 1 FROM numbers({n} * 21, 21)",
            pace: Duration::from_millis(200),
        },
        read: "SELECT * FROM {table} FINAL",
        wanted: "SELECT number, number % 97, number IN (SELECT number * 7919 % 50000 FROM numbers({n} * 21)) FROM numbers(50000)",
        ..DELETES
    },
];

const BLOCK: &str = "INSERT INTO {table} SELECT number, 1, 1 FROM numbers(100)";
const EQUAL_ROWS: Migration = Migration {
    name: "equal_rows",
    old: OLD,
    new: NEW,
    spec: "",
    load: &[BLOCK],
    meanwhile: Meanwhile::AfterFirstChunk(BLOCK),
    ending: Ending::Succeeds,
    read: "SELECT id, sum(amount) FROM {table} GROUP BY id",
    wanted: "SELECT number, 2 FROM numbers(100)",
};

pub const EQUAL_BLOCKS: &[Migration] = &[
    EQUAL_ROWS,
    Migration {
        name: "equal_sums",
        old: Table { engine: "SummingMergeTree", ..OLD },
        new: Table { engine: "SummingMergeTree", ..NEW },
        ..EQUAL_ROWS
    },
];
