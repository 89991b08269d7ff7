//! The tables of a web analytics schema that views fill. In a query, `{table}_raw` and `{table}_imported` are the sources.

use crate::rebuild::trial::Table;

pub const SOURCE: Table = Table {
    columns: "id UInt64, site UInt32, visitor UInt64, at DateTime('UTC'), path LowCardinality(String), bytes UInt32, \
              seconds Float64, country Nullable(String), tags Array(String), date Date MATERIALIZED toDate(at), \
              is_home ALIAS path = '/0'",
    engine: "MergeTree",
    keys: "PARTITION BY toYYYYMM(at) ORDER BY (site, at)",
};

/// In January and February. No two have the same time.
pub fn page_views(first: u64, rows: u64) -> String {
    format!(
        "SELECT number, number % 5, intHash32(number) % 200, toDateTime('2026-01-29', 'UTC') + number * 7919 % 500009, \
         concat('/', toString(number % 7)), number % 1000, number % 97 / 10, ['de', 'fr', NULL][number % 3 + 1], \
         arrayMap(n -> toString(n), range(number % 3)) FROM numbers({first}, {rows})"
    )
}

pub struct Rollup {
    pub name: &'static str,
    pub table: Table<'static>,
    /// The candidate, if that differs.
    pub redesigned: Option<Table<'static>>,
    pub queries: &'static [&'static str],
    /// What the first view did before it was corrected.
    pub earlier_query: Option<&'static str>,
    pub repeats_one_insert: bool,
    pub read: &'static str,
}

pub const DAILY: Rollup = Rollup {
    name: "summing",
    table: Table {
        columns: "day Date, site UInt32, views UInt64, traffic UInt64",
        engine: "SummingMergeTree",
        keys: "PARTITION BY toYYYYMM(day) ORDER BY (site, day)",
    },
    redesigned: None,
    queries: &[
        "SELECT toDate(at) AS day, site, count() AS views, sum(bytes) AS traffic FROM {table}_raw GROUP BY day, site",
    ],
    earlier_query: None,
    repeats_one_insert: false,
    read: "SELECT * FROM {table} FINAL",
};

pub const LATEST: Rollup = Rollup {
    name: "replacing",
    table: Table {
        columns: "visitor UInt64, page String, seen DateTime('UTC')",
        engine: "ReplacingMergeTree(seen)",
        keys: "ORDER BY visitor",
    },
    queries: &["SELECT visitor, path AS page, at AS seen FROM {table}_raw"],
    ..DAILY
};

pub const STATES: Rollup = Rollup {
    name: "aggregating",
    table: Table {
        columns: "day Date, country Nullable(String), visitors AggregateFunction(uniq, UInt64), \
                  mean AggregateFunction(avg, Float64), sizes AggregateFunction(quantilesExact(0.5, 0.9), UInt32), \
                  entry AggregateFunction(argMin, String, DateTime('UTC')), first SimpleAggregateFunction(min, DateTime('UTC')), \
                  total SimpleAggregateFunction(sum, Float64), pages SimpleAggregateFunction(groupUniqArrayArray, Array(String))",
        engine: "AggregatingMergeTree",
        keys: "PARTITION BY toYYYYMM(day) ORDER BY (day, country) SETTINGS allow_nullable_key = 1",
    },
    queries: &["SELECT date AS day, country, uniqState(visitor) AS visitors, avgState(seconds) AS mean, \
                quantilesExactState(0.5, 0.9)(bytes) AS sizes, argMinState(CAST(path, 'String'), at) AS entry, min(at) AS first, \
                sum(seconds) AS total, groupUniqArray(path) AS pages FROM {table}_raw GROUP BY ALL"],
    read: "SELECT day, country, uniqMerge(visitors), round(avgMerge(mean) * 997), quantilesExactMerge(0.5, 0.9)(sizes), \
           argMinMerge(entry), min(first), round(sum(total), 3), arraySort(groupUniqArrayArray(pages)) FROM {table} GROUP BY ALL",
    ..DAILY
};

pub const TAGGED: Rollup = Rollup {
    name: "plain",
    table: Table {
        columns: "tag String, id UInt64, day Date, note String DEFAULT concat('#', tag)",
        engine: "MergeTree",
        keys: "PARTITION BY toYYYYMM(day) ORDER BY (tag, day)",
    },
    queries: &[
        "SELECT tag, id, toDate(at) AS day FROM {table}_raw ARRAY JOIN tags AS tag WHERE seconds > 1e-7",
    ],
    read: "SELECT * FROM {table}",
    ..DAILY
};

pub const ROLLUPS: [Rollup; 12] = [
    DAILY,
    STATES,
    LATEST,
    TAGGED,
    Rollup {
        name: "replacing_groups",
        queries: &[
            "SELECT visitor, argMax(path, at) AS page, max(at) AS seen FROM {table}_raw GROUP BY visitor",
        ],
        ..LATEST
    },
    Rollup {
        name: "three_views",
        queries: &[
            "SELECT date AS day, site, toUInt64(count()) - countIf(bytes = 7) AS views FROM {table}_raw GROUP BY day, site",
            "SELECT date AS day, site, bytes AS traffic FROM {table}_raw",
            "SELECT date AS day, site, 1 AS views, bytes AS traffic FROM {table}_imported",
        ],
        ..DAILY
    },
    Rollup {
        name: "changed_query",
        earlier_query: Some(
            "SELECT date AS day, site, count() AS views FROM {table}_raw WHERE path != '/0' GROUP BY day, site",
        ),
        ..DAILY
    },
    Rollup { name: "equal_chunks", repeats_one_insert: true, ..DAILY },
    Rollup {
        name: "lookups",
        table: Table {
            columns: "owner String, plan String, views UInt64",
            engine: "SummingMergeTree",
            keys: "ORDER BY (owner, plan)",
        },
        queries: &[
            "SELECT s.owner AS owner, dictGet('{db}.plans', 'plan', toUInt64(e.site)) AS plan, count() AS views \
                    FROM {table}_raw AS e LEFT JOIN {db}.sites AS s ON e.site = s.site GROUP BY owner, plan",
        ],
        ..DAILY
    },
    Rollup {
        name: "subqueries",
        queries: &[
            "WITH large AS (SELECT * FROM (SELECT at, site, bytes FROM {table}_raw) WHERE bytes > 100) \
                    SELECT toDate(at) AS day, site, count() AS views, ifNull(sum(nullIf(bytes, 500)), 0) * 8 AS traffic FROM large GROUP BY day, site",
        ],
        ..DAILY
    },
    Rollup {
        name: "extremes_out_of_the_key",
        table: Table {
            columns: "visitor UInt64, first DateTime('UTC'), last DateTime('UTC')",
            engine: "MergeTree",
            keys: "ORDER BY (visitor, first)",
        },
        redesigned: Some(Table {
            columns: "visitor UInt64, first SimpleAggregateFunction(min, DateTime('UTC')), last SimpleAggregateFunction(max, DateTime('UTC'))",
            engine: "AggregatingMergeTree",
            keys: "ORDER BY visitor",
        }),
        queries: &["SELECT visitor, min(at) AS first, max(at) AS last FROM {table}_raw GROUP BY visitor"],
        ..DAILY
    },
    Rollup {
        name: "new_engine",
        table: Table { engine: "MergeTree", keys: "ORDER BY day", ..DAILY.table },
        redesigned: Some(DAILY.table),
        ..DAILY
    },
];
