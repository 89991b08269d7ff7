//! Views with the shapes that public projects use. Clients insert into `{table}_raw`.

use crate::rebuild::trial::Table;

pub struct Schema {
    pub name: &'static str,
    pub raw: Table<'static>,
    /// Its values, over `number` and a time `t` in January or February.
    pub row: &'static str,
    /// The rollup `{table}_daily` and its query, if the views read that.
    pub daily: Option<(Table<'static>, &'static str)>,
    pub table: Table<'static>,
    /// `{union}` stands for 17 SELECTs of attributes.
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
    daily: None,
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

/// As in Lago.
const STAMPED_STATES: Schema = Schema {
    name: "stamped_states",
    raw: Table {
        columns: "customer String, at DateTime('UTC'), amount Decimal(38, 6)",
        engine: "MergeTree",
        keys: "PARTITION BY toYYYYMM(at) ORDER BY (customer, at)",
    },
    row: "toString(number % 11), t, number % 1000 / 8",
    table: Table {
        columns: "customer String, day Date, total AggregateFunction(sum, Decimal(38, 6)), events AggregateFunction(count), \
                  aggregated_at DateTime64(3) DEFAULT now(), seen DateTime64(3)",
        engine: "MergeTree",
        keys: "ORDER BY (customer, day, seen)",
    },
    views: &[
        "SELECT customer, toDate(at) AS day, sumState(amount) AS total, countState() AS events, now64(3) AS seen FROM {table}_raw GROUP BY customer, day",
    ],
    warning: "time of the backfill: aggregated_at, seen",
    read: "SELECT customer, day, sumMerge(total), countMerge(events) FROM {table} GROUP BY ALL",
    ..TRACE_TIMES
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
    risks: &["OtherBatches"],
    warning: "kindMap.bytes",
    read: "SELECT slot, network, kindMap.kind, sum(bytes), sum(flows) FROM {table} GROUP BY ALL",
    ..TRACE_TIMES
};

/// As in HyperDX.
const ATTRIBUTES: Schema = Schema {
    name: "attributes",
    table: Table {
        columns: "day Date, key LowCardinality(String), value String, count UInt64",
        engine: "SummingMergeTree",
        keys: "PARTITION BY day ORDER BY (key, value)",
    },
    views: &[
        "WITH pairs AS ({union}) SELECT day, key, value, count() AS count FROM pairs GROUP BY day, key, value",
    ],
    warning: "",
    read: "SELECT * FROM {table} FINAL",
    ..TRACE_TIMES
};

const USAGE: Table = Table {
    columns: "time Date, service String, count SimpleAggregateFunction(sum, UInt64), mean AggregateFunction(avg, UInt64), \
              slow AggregateFunction(quantilesExact(0.75), UInt64)",
    engine: "AggregatingMergeTree",
    keys: "PARTITION BY toYYYYMM(time) ORDER BY (service, time) TTL time + INTERVAL 30 YEAR",
};

/// As in Unkey.
pub const MONTHLY: Schema = Schema {
    name: "monthly",
    daily: Some((
        USAGE,
        "SELECT toDate(Timestamp) AS time, Service AS service, count() AS count, avgState(Duration) AS mean, \
         quantilesExactState(0.75)(Duration) AS slow FROM {table}_raw GROUP BY time, service",
    )),
    table: USAGE,
    views: &[
        "SELECT toStartOfMonth(time) AS time, service, sum(count) AS count, avgMergeState(mean) AS mean, \
              quantilesExactMergeState(0.75)(slow) AS slow FROM {table}_daily GROUP BY time, service",
    ],
    warning: "not compared: mean, slow",
    read: "SELECT time, service, sum(count), avgMerge(mean), quantilesExactMerge(0.75)(slow) FROM {table} GROUP BY ALL",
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
    ..TRACE_TIMES
};

pub const PLAIN_SESSIONS: Schema = Schema {
    name: "plain_sessions",
    raw: Table { engine: "MergeTree", ..SESSIONS.raw },
    risks: &[],
    ..SESSIONS
};

/// As in SigNoz. A span and its parent are in one insert and one partition, but far apart in their part.
const CALLS: Schema = Schema {
    name: "calls",
    raw: Table { keys: "ORDER BY (Service, Timestamp)", ..TRACE_TIMES.raw },
    table: Table {
        columns: "caller String, callee String, calls SimpleAggregateFunction(sum, UInt64)",
        engine: "AggregatingMergeTree",
        keys: "ORDER BY (caller, callee)",
    },
    views: &[
        "SELECT A.Service AS caller, B.Service AS callee, count(*) AS calls FROM {table}_raw AS A, {table}_raw AS B \
         WHERE A.Service != B.Service AND A.SpanId = B.ParentId GROUP BY caller, callee",
        "SELECT Service AS caller, 'database' AS callee, count() AS calls FROM {table}_raw WHERE Attributes['3'] != '' GROUP BY caller",
    ],
    risks: &["OtherBatches"],
    warning: "",
    read: "SELECT * FROM {table} FINAL",
    ..TRACE_TIMES
};

pub const LOCAL: [&Schema; 6] = [&TRACE_TIMES, &MONTHLY, &SHORTENED, &STAMPED_STATES, &ATTRIBUTES, &CALLS];
