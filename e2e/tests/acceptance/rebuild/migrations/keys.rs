//! Changes of keys and engines, which decide what rows merge.

use super::{Ending, Meanwhile, Migration, Table};
use std::time::Duration;

const HITS: Table = Table {
    columns: "item UInt64, day Date, hits UInt64",
    engine: "SummingMergeTree(hits)",
    keys: "PARTITION BY day ORDER BY item",
};
const USAGE: Table = Table {
    columns: "site UInt32, item UInt64, day Date, hits UInt64",
    engine: "SummingMergeTree(hits)",
    keys: "PARTITION BY toYYYYMM(day) ORDER BY (site, item)",
};
const PEOPLE: Table = Table {
    columns: "id UInt64, account UInt32, name String, version UInt32, gone UInt8",
    engine: "ReplacingMergeTree(version, gone)",
    keys: "ORDER BY id",
};
const UNDELETABLE_PEOPLE: Table = Table { engine: "ReplacingMergeTree(version)", ..PEOPLE };
const SESSIONS: Table = Table {
    columns: "session UInt64, events UInt32, sign Int8",
    engine: "CollapsingMergeTree(sign)",
    // Only unmerged rows show which version a cancelling row has.
    keys: "ORDER BY session SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1",
};
const VISITORS: Table = Table {
    columns: "site UInt32, page UInt32, users AggregateFunction(groupUniqArray, String), \
              referrers AggregateFunction(topK(20), String)",
    engine: "AggregatingMergeTree",
    keys: "ORDER BY (site, page)",
};

const LOAD_PEOPLE: &str =
    "INSERT INTO {table} SELECT number, number % 7 + 1, 'first', 1, 0 FROM numbers(1000)";
const TOMBSTONES: &str = "INSERT INTO {table} SELECT number, number % 7 + 1, '', 2, 1 FROM numbers(100)";

const LONGER_KEY: Migration = Migration {
    name: "whole_tombstones",
    old: PEOPLE,
    new: Table { keys: "ORDER BY (account, id)", ..PEOPLE },
    spec: "",
    load: &[LOAD_PEOPLE],
    meanwhile: Meanwhile::AfterFirstChunk(TOMBSTONES),
    ending: Ending::Succeeds,
    read: "SELECT * FROM {table} FINAL",
    wanted: "SELECT number, number % 7 + 1, 'first', 1, 0 FROM numbers(100, 900)",
};

const SHORTER_KEY: Migration = Migration {
    name: "shorter_key_accepted",
    old: Table { keys: "ORDER BY (id, account, name)", ..UNDELETABLE_PEOPLE },
    new: UNDELETABLE_PEOPLE,
    spec: "accept: [Deduplication]",
    load: &["INSERT INTO {table} SELECT number, 9, 'third', 3, 0 FROM numbers(100)", LOAD_PEOPLE],
    meanwhile: Meanwhile::AfterFirstChunk(
        "INSERT INTO {table} SELECT number, 8, 'second', 2, 0 FROM numbers(200)",
    ),
    ending: Ending::Succeeds,
    read: "SELECT id, name FROM {table} FINAL",
    wanted: "SELECT number, multiIf(number < 100, 'third', number < 200, 'second', 'first') FROM numbers(1000)",
};

const VERSIONED: Migration = Migration {
    name: "cancelled_with_version",
    old: SESSIONS,
    new: Table { engine: "VersionedCollapsingMergeTree(sign, events)", keys: "ORDER BY session", ..SESSIONS },
    spec: "",
    load: &[
        "INSERT INTO {table} SELECT number, 1, 1 FROM numbers(1000)",
        "INSERT INTO {table} SELECT number, 1, -1 FROM numbers(300)",
        "INSERT INTO {table} SELECT number, 2, 1 FROM numbers(300)",
    ],
    meanwhile: Meanwhile::AfterFirstChunk("INSERT INTO {table} SELECT number, 2, -1 FROM numbers(100)"),
    ending: Ending::Succeeds,
    read: "SELECT * FROM {table} FINAL",
    wanted: "SELECT number, if(number < 300, 2, 1), 1 FROM numbers(100, 900)",
};

pub const ALL: &[Migration] = &[
    Migration {
        name: "wider_partition_column",
        old: HITS,
        new: Table { columns: "item UInt64, day Date32, hits UInt64", ..HITS },
        spec: "",
        load: &[
            "INSERT INTO {table} SELECT number % 100, toDate('2026-01-01') + intDiv(number, 100), 1 FROM numbers(9000)",
        ],
        meanwhile: Meanwhile::Nothing,
        ending: Ending::Succeeds,
        read: "SELECT * FROM {table}",
        wanted: "SELECT number % 100, toDate('2026-01-01') + intDiv(number, 100), 1 FROM numbers(9000)",
    },
    LONGER_KEY,
    Migration {
        name: "bare_tombstones",
        meanwhile: Meanwhile::AfterFirstChunk(
            "INSERT INTO {table} (id, version, gone) SELECT number, 2, 1 FROM numbers(100)",
        ),
        ending: Ending::Fails { naming: &["account"] },
        ..LONGER_KEY
    },
    Migration {
        name: "new_version_column",
        old: Table { columns: "id UInt64, at DateTime", engine: "MergeTree", keys: "ORDER BY id" },
        new: Table {
            columns: "id UInt64, at DateTime, updated DateTime DEFAULT at",
            engine: "ReplacingMergeTree(updated)",
            keys: "ORDER BY id",
        },
        spec: "",
        load: &["INSERT INTO {table} SELECT number, 1770000000 + number FROM numbers(1000)"],
        meanwhile: Meanwhile::AfterFirstChunk(
            "INSERT INTO {table} SELECT number, 1770000000 + number FROM numbers(1000, 100)",
        ),
        ending: Ending::Succeeds,
        read: "SELECT * FROM {table} FINAL",
        wanted: "SELECT number, toDateTime(1770000000 + number) AS at, at FROM numbers(1100)",
    },
    SHORTER_KEY,
    Migration {
        name: "shorter_key_not_accepted",
        spec: "",
        ending: Ending::Fails { naming: &["Deduplication"] },
        read: "SELECT name, count() FROM {table} FINAL GROUP BY name",
        wanted: "SELECT * FROM values(('first', 1000), ('second', 200), ('third', 100))",
        ..SHORTER_KEY
    },
    Migration {
        name: "new_tombstone_column",
        old: UNDELETABLE_PEOPLE,
        new: PEOPLE,
        spec: "accept: [Deduplication]",
        load: &[LOAD_PEOPLE, TOMBSTONES],
        meanwhile: Meanwhile::Nothing,
        ..LONGER_KEY
    },
    VERSIONED,
    Migration {
        name: "cancelled_without_version",
        meanwhile: Meanwhile::AfterFirstChunk("INSERT INTO {table} SELECT number, 0, -1 FROM numbers(100)"),
        ending: Ending::Fails { naming: &["events"] },
        ..VERSIONED
    },
    Migration {
        name: "cancelled_with_the_next_version",
        meanwhile: Meanwhile::AfterFirstChunk("INSERT INTO {table} VALUES (7, 3, -1), (7, 3, 1)"),
        wanted: "SELECT number, multiIf(number = 7, 3, number < 300, 2, 1), 1 FROM numbers(1000)",
        ending: Ending::Fails { naming: &["events"] },
        ..VERSIONED
    },
    Migration {
        name: "unordered_states",
        old: VISITORS,
        new: Table { keys: "ORDER BY (page, site)", ..VISITORS },
        spec: "",
        load: &[
            "INSERT INTO {table} SELECT number % 5 AS site, number % 7 AS page, groupUniqArrayState(toString(number)), \
             topKState(20)(toString(number % 13)) FROM numbers(5000) GROUP BY site, page",
            "INSERT INTO {table} SELECT number % 5 AS site, number % 7 AS page, groupUniqArrayState(toString(number)), \
             topKState(20)(toString(number % 13)) FROM numbers(4000, 5000) GROUP BY site, page",
        ],
        meanwhile: Meanwhile::Nothing,
        ending: Ending::Succeeds,
        read: "SELECT site, page, arraySort(groupUniqArrayMerge(users)), arraySort(topKMerge(20)(referrers)) \
               FROM {table} GROUP BY site, page",
        wanted: "SELECT number % 5 AS site, number % 7 AS page, arraySort(groupArray(toString(number))), \
                 arraySort(groupUniqArray(toString(number % 13))) FROM numbers(9000) GROUP BY site, page",
    },
    Migration {
        name: "reordered_sums_under_inserts",
        old: USAGE,
        new: Table { keys: "PARTITION BY toYYYYMM(day) ORDER BY (item, site)", ..USAGE },
        spec: "",
        load: &["INSERT INTO {table} SELECT number % 10, number % 2000, \
                 addMonths(toDate('2026-01-01'), intDiv(number, 2000)), 1 FROM numbers(6000)"],
        meanwhile: Meanwhile::Throughout {
            statement: "INSERT INTO {table} SELECT {n} % 10, {n} % 2000, '2026-03-01', 1",
            pace: Duration::from_millis(100),
        },
        ending: Ending::Succeeds,
        read: "SELECT site, item, toMonth(day) AS month, sum(hits) FROM {table} GROUP BY site, item, month",
        wanted: "SELECT number % 10 AS site, number % 2000 AS item, least(intDiv(number, 2000) + 1, 3) AS month, count() \
                 FROM numbers(6000 + {n}) GROUP BY site, item, month",
    },
];
