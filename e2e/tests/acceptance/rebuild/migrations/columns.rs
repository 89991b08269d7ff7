//! Columns that are renamed, converted or dropped.

use super::{Ending, Meanwhile, Migration, Table};

const fn by_id(columns: &'static str) -> Table<'static> {
    Table { columns, engine: "MergeTree", keys: "ORDER BY id" }
}

const RENAMED: Migration = Migration {
    name: "renamed_by_expression",
    old: by_id("id UInt64, uid String"),
    new: by_id("id UInt64, user_id String"),
    spec: "dropColumns: [uid], columns: {user_id: uid}",
    load: &["INSERT INTO {table} SELECT number, hex(number) FROM numbers(1000)"],
    meanwhile: Meanwhile::AfterFirstChunk(
        "INSERT INTO {table} SELECT number, hex(number) FROM numbers(1000, 100)",
    ),
    ending: Ending::Succeeds,
    read: "SELECT * FROM {table}",
    wanted: "SELECT number, hex(number) FROM numbers(1100)",
};
const EPHEMERAL: Table = by_id("id UInt64, uid String EPHEMERAL, user_id String DEFAULT uid");

const NOT_NULL: Migration = Migration {
    name: "nulls_without_expression",
    old: by_id("id UInt64, ended_at Nullable(UInt32)"),
    new: by_id("id UInt64, ended_at UInt32"),
    spec: "",
    load: &["INSERT INTO {table} SELECT number, nullIf(number % 10, 3) FROM numbers(1000)"],
    meanwhile: Meanwhile::Nothing,
    ending: Ending::Fails { naming: &["ended_at", "--set"] },
    read: "SELECT * FROM {table}",
    wanted: "SELECT number, nullIf(number % 10, 3) FROM numbers(1000)",
};

pub const ALL: &[Migration] = &[
    RENAMED,
    Migration { name: "ephemeral_dropped", new: EPHEMERAL, spec: "dropColumns: [uid]", ..RENAMED },
    Migration { name: "ephemeral_not_dropped", new: EPHEMERAL, spec: "", ..RENAMED },
    Migration {
        name: "swapped_by_expressions",
        old: by_id("id UInt64, latitude Int32, longitude Int32"),
        new: by_id("id UInt64, latitude Int32, longitude Int32"),
        spec: "columns: {latitude: longitude, longitude: latitude}",
        load: &["INSERT INTO {table} SELECT number, number % 180, number % 89 FROM numbers(1000)"],
        meanwhile: Meanwhile::Nothing,
        wanted: "SELECT number, number % 89, number % 180 FROM numbers(1000)",
        ..RENAMED
    },
    Migration {
        name: "ttl_on_another_column",
        old: Table {
            columns: "Time DateTime64(9), Second DateTime DEFAULT toDateTime(Time), Body String",
            engine: "MergeTree",
            keys: "PARTITION BY toDate(Second) ORDER BY (Second, Time) TTL Second + INTERVAL 50 YEAR",
        },
        new: Table {
            columns: "Time DateTime64(9), Body String",
            engine: "MergeTree",
            keys: "PARTITION BY toDate(Time) ORDER BY Time TTL toDateTime(Time) + INTERVAL 50 YEAR",
        },
        spec: "dropColumns: [Second]",
        load: &[
            "INSERT INTO {table} (Time, Body) SELECT toDateTime64(1770000000 + number * 200, 9), hex(number) FROM numbers(1000)",
        ],
        meanwhile: Meanwhile::Nothing,
        ending: Ending::Succeeds,
        read: "SELECT * FROM {table}",
        wanted: "SELECT toDateTime64(1770000000 + number * 200, 9), hex(number) FROM numbers(1000)",
    },
    NOT_NULL,
    Migration {
        name: "nulls_with_expression",
        spec: "columns: {ended_at: 'ifNull(ended_at, 77)'}",
        ending: Ending::Succeeds,
        wanted: "SELECT number, if(number % 10 = 3, 77, number % 10) FROM numbers(1000)",
        ..NOT_NULL
    },
];

const TO_JSON: Migration = Migration {
    name: "json_with_expression",
    old: by_id("id UInt64, properties String"),
    new: by_id("id UInt64, properties JSON"),
    spec: "columns: {properties: 'CAST(properties AS JSON)'}",
    load: &[
        r#"INSERT INTO {table} SELECT number, concat('{"plan": "free", "cart": {"items": ', toString(number), '}}') FROM numbers(1000)"#,
    ],
    meanwhile: Meanwhile::Nothing,
    ending: Ending::Succeeds,
    read: "SELECT id, properties.plan, properties.cart.items FROM {table}",
    wanted: "SELECT number, 'free', number FROM numbers(1000)",
};

/// The type is experimental in 24.8.
pub const JSON: &[Migration] = &[
    TO_JSON,
    Migration {
        name: "json_without_expression",
        spec: "",
        ending: Ending::Stops { naming: &["properties", "--set"] },
        read: "SELECT id, JSONExtractString(properties, 'plan'), JSONExtractInt(properties, 'cart', 'items') FROM {table}",
        ..TO_JSON
    },
];

const fn refused(name: &'static str, spec: &'static str) -> Migration {
    let new = by_id("id UInt64, uid String, user_id String, shown String ALIAS upper(uid)");
    Migration { name, new, spec, ending: Ending::Refused { naming: &["user_id"] }, ..RENAMED }
}

pub const BAD_EXPRESSIONS: &[Migration] = &[
    refused("incomplete", "columns: {user_id: 'uid ||'}"),
    refused("unbalanced", "columns: {user_id: 'lower(uid))'}"),
    refused("unknown_function", "columns: {user_id: 'lowercased(uid)'}"),
    refused("unknown_old_column", "columns: {user_id: 'lower(login)'}"),
    refused("wrong_argument", "columns: {user_id: 'uid + 1'}"),
    refused("aggregate", "columns: {user_id: 'max(uid)'}"),
    refused("several_rows", "columns: {user_id: 'arrayJoin([uid, uid])'}"),
    refused("random", "columns: {user_id: 'toString(generateUUIDv4())'}"),
    refused("clock", "columns: {user_id: 'concat(uid, toString(now()))'}"),
    refused("forbidden_subquery", "columns: {user_id: '(SELECT max(email) FROM {db}_private.people)'}"),
    refused("forbidden_lookup", r#"columns: {user_id: "joinGet('{db}_private.people', 'email', id)"}"#),
    Migration {
        ending: Ending::Refused { naming: &["userid"] },
        ..refused("unknown_new_column", "columns: {userid: uid}")
    },
    Migration { ending: Ending::Refused { naming: &["shown"] }, ..refused("alias", "columns: {shown: uid}") },
    Migration {
        name: "old_column_not_dropped",
        spec: "columns: {user_id: uid}",
        ending: Ending::Refused { naming: &["uid", "dropColumns"] },
        ..RENAMED
    },
];
