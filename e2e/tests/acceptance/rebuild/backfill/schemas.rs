//! Views with the shapes that public projects use. Clients insert into `{table}_raw`.

use crate::rebuild::trial::Table;

pub struct Schema {
    pub name: &'static str,
    pub raw: Table<'static>,
    /// Its values, over `number` and a time `t` in January or February.
    pub row: &'static str,
    pub table: Table<'static>,
    pub views: &'static [&'static str],
    /// The views write through a Distributed table with this key.
    pub sharding_key: Option<&'static str>,
    /// The first message must name exactly these.
    pub risks: &'static [&'static str],
    pub warning: &'static str,
    /// It gives only what the split into inserts cannot change.
    pub read: &'static str,
}

/// As in the OpenTelemetry exporter.
pub const TRACE_TIMES: Schema = Schema {
    name: "trace_times",
    raw: Table {
        columns: "Timestamp DateTime64(9), TraceId String, SpanId UInt64, ParentId UInt64, Service LowCardinality(String), \
                  Attributes Map(LowCardinality(String), String), Duration UInt64",
        engine: "MergeTree",
        keys: "PARTITION BY toDate(Timestamp) ORDER BY (Service, toDateTime(Timestamp))",
    },
    row: "t, hex(number % 211), number + 1, if(number % 5, number, 0), toString(number % 3), map(toString(number % 17), toString(number % 4)), number % 90",
    table: Table {
        columns: "TraceId String, Start DateTime, End DateTime",
        engine: "MergeTree",
        keys: "PARTITION BY toDate(Start) ORDER BY (TraceId, Start)",
    },
    views: &[
        "SELECT TraceId, min(Timestamp) AS Start, max(Timestamp) AS End FROM {table}_raw WHERE TraceId != '' GROUP BY TraceId",
    ],
    sharding_key: None,
    risks: &[],
    warning: "larger batches",
    read: "SELECT TraceId, min(Start), max(End) FROM {table} GROUP BY TraceId",
};

/// As in goflow2. Merges do not add up a map that has a column in the sorting key.
pub const FLOWS: Schema = Schema {
    name: "flows",
    raw: Table {
        columns: "at DateTime, network UInt32, kind UInt32, bytes UInt64",
        engine: "MergeTree",
        keys: "ORDER BY at",
    },
    row: "t, number % 7, number % 2, number % 1500",
    table: Table {
        columns: "slot DateTime, network UInt32, kindMap Nested(kind UInt32, bytes UInt64), bytes UInt64, flows UInt64",
        engine: "SummingMergeTree",
        keys: "PARTITION BY toDate(slot) ORDER BY (slot, network, `kindMap.kind`)",
    },
    views: &[
        "SELECT toStartOfHour(at) AS slot, network, [kind] AS `kindMap.kind`, [bytes] AS `kindMap.bytes`, sum(bytes) AS bytes, \
              count() AS flows FROM {table}_raw GROUP BY slot, network, `kindMap.kind`",
    ],
    risks: &["OtherBatches", "RecomputedValues"],
    warning: "kindMap.bytes",
    read: "SELECT slot, network, kindMap.kind, sum(bytes), sum(flows) FROM {table} GROUP BY ALL",
    ..TRACE_TIMES
};

const OBSERVATIONS: Table = Table {
    columns: "project UInt8, id UInt64, day Date, input String, version UInt64, gone UInt8",
    engine: "ReplacingMergeTree(version, gone)",
    keys: "PARTITION BY toYYYYMM(day) ORDER BY (project, day, id)",
};

/// As in Langfuse. Later inserts update and delete rows, also with the same version.
pub const SHORTENED: Schema = Schema {
    name: "shortened",
    raw: OBSERVATIONS,
    row: "number % 2, number % 450, toDate('2026-01-30') + number % 5, repeat(toString(number), 9), intDiv(number, 1300), number % 7 = 0",
    table: OBSERVATIONS,
    views: &["SELECT project, id, day, leftUTF8(input, 8) AS input, version, gone FROM {table}_raw"],
    warning: "",
    read: "SELECT * FROM {table} FINAL WHERE NOT gone",
    ..TRACE_TIMES
};

/// As in PostHog. No event is sent twice, but the operator cannot know that.
pub const SESSIONS: Schema = Schema {
    name: "sessions",
    raw: Table {
        columns: "id UInt64, session String, at DateTime('UTC'), sent UInt32",
        engine: "ReplacingMergeTree(sent)",
        keys: "PARTITION BY toYYYYMM(at) ORDER BY (toDate(at), id)",
    },
    row: "number, toString(number % 97), t, 1",
    table: Table {
        columns: "session String, first SimpleAggregateFunction(min, DateTime('UTC')), events SimpleAggregateFunction(sum, Int64), \
                  ids AggregateFunction(uniqExact, UInt64)",
        engine: "AggregatingMergeTree",
        keys: "ORDER BY session",
    },
    views: &[
        "SELECT session, min(at) AS first, count() AS events, uniqExactState(id) AS ids FROM {table}_raw GROUP BY session",
    ],
    sharding_key: Some("sipHash64(session)"),
    risks: &["LostHistory"],
    warning: "",
    read: "SELECT session, min(first), sum(events), uniqExactMerge(ids) FROM {table} GROUP BY ALL",
};

pub const PLAIN_SESSIONS: Schema = Schema {
    name: "plain_sessions",
    raw: Table { engine: "MergeTree", ..SESSIONS.raw },
    risks: &[],
    ..SESSIONS
};
