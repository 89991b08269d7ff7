-- The migrations of an invented service for distributed tracing.
CREATE TABLE operations $on (
    project UInt32 CODEC(DoubleDelta, ZSTD(1)),
    area LowCardinality(String),
    family UInt64 CODEC(Delta, ZSTD(1)),
    trace UUID,
    id UInt64,
    at DateTime('UTC') CODEC(Delta, ZSTD(1)),
    title LowCardinality(String),
    micros Int64 CODEC(T64, ZSTD(1)),
    outcome Enum8('ok' = 0, 'failed' = 1),
    weight Float32,
    service LowCardinality(String),
    machine LowCardinality(String),
    tag_names Array(LowCardinality(String)),
    tag_values Array(String),
    INDEX by_tag tag_names TYPE bloom_filter(0.01) GRANULARITY 8
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (project, area, family, at)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE service_minutes $on (
    project UInt32,
    area LowCardinality(String),
    service LowCardinality(String),
    period DateTime('UTC'),
    calls SimpleAggregateFunction(sum, Float64),
    failures SimpleAggregateFunction(sum, Float64),
    lengths AggregateFunction(quantilesTDigest(0.5, 0.9), Float32)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toDate(period)
ORDER BY (project, area, service, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE MATERIALIZED VIEW service_minutes_mv $on TO $db.service_minutes AS
SELECT project, area, service, toStartOfMinute(at) AS period, sum(weight) AS calls, sumIf(weight, outcome = 'failed') AS failures,
    quantilesTDigestState(0.5, 0.9)(toFloat32(micros)) AS lengths
FROM $db.operations
GROUP BY project, area, service, period;

CREATE TABLE machine_minutes $on (
    project UInt32,
    area LowCardinality(String),
    machine LowCardinality(String),
    period DateTime('UTC'),
    calls SimpleAggregateFunction(sum, Float64),
    failures SimpleAggregateFunction(sum, Float64),
    lengths AggregateFunction(quantilesTDigest(0.5, 0.9), Float32)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toDate(period)
ORDER BY (project, area, machine, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE MATERIALIZED VIEW machine_minutes_mv $on TO $db.machine_minutes AS
SELECT project, area, machine, toStartOfMinute(at) AS period, sum(weight) AS calls, sumIf(weight, outcome = 'failed') AS failures,
    quantilesTDigestState(0.5, 0.9)(toFloat32(micros)) AS lengths
FROM $db.operations
GROUP BY project, area, machine, period;

CREATE TABLE service_hours $on (
    project UInt32,
    area LowCardinality(String),
    service LowCardinality(String),
    period DateTime('UTC'),
    calls SimpleAggregateFunction(sum, Float64),
    failures SimpleAggregateFunction(sum, Float64),
    lengths AggregateFunction(quantilesTDigest(0.5, 0.9), Float32)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (project, area, service, period);

CREATE MATERIALIZED VIEW service_hours_mv $on TO $db.service_hours AS
SELECT project, area, service, toStartOfHour(period) AS period, sum(calls) AS calls, sum(failures) AS failures,
    quantilesTDigestMergeState(0.5, 0.9)(lengths) AS lengths
FROM $db.service_minutes
GROUP BY project, area, service, period;

DROP TABLE operations $on SYNC;

CREATE TABLE span_search $on (
    project UInt32 CODEC(DoubleDelta, ZSTD(1)),
    area LowCardinality(String),
    family UInt64 CODEC(Delta, ZSTD(1)),
    trace UUID,
    id UInt64,
    at DateTime('UTC') CODEC(Delta, ZSTD(1)),
    title LowCardinality(String),
    micros Int64 CODEC(T64, ZSTD(1)),
    outcome Enum8('ok' = 0, 'failed' = 1),
    weight Float32,
    service LowCardinality(String),
    machine LowCardinality(String),
    tag_names Array(LowCardinality(String)),
    tag_values Array(String),
    INDEX by_tag tag_names TYPE bloom_filter(0.01) GRANULARITY 8
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (project, area, family, at)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE span_bodies $on (
    trace UUID,
    id UInt64,
    parent UInt64,
    at DateTime64(6, 'UTC'),
    body String CODEC(ZSTD(1))
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (trace, id)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1, index_granularity = 2048;

CREATE TABLE span_search_buffer $on AS $db.span_search
ENGINE = Buffer('$db', 'span_search', 2, 5, 10, 10000, 1000000, 10000000, 100000000);

CREATE TABLE span_bodies_buffer $on AS $db.span_bodies
ENGINE = Buffer('$db', 'span_bodies', 2, 5, 10, 10000, 1000000, 10000000, 100000000);

CREATE TABLE log_search $on (
    project UInt32 CODEC(DoubleDelta, ZSTD(1)),
    area LowCardinality(String),
    family UInt64 CODEC(Delta, ZSTD(1)),
    trace UUID,
    id UInt64,
    at DateTime('UTC') CODEC(Delta, ZSTD(1)),
    title LowCardinality(String),
    micros Int64 CODEC(T64, ZSTD(1)),
    outcome Enum8('ok' = 0, 'failed' = 1),
    weight Float32,
    service LowCardinality(String),
    machine LowCardinality(String),
    tag_names Array(LowCardinality(String)),
    tag_values Array(String),
    INDEX by_tag tag_names TYPE bloom_filter(0.01) GRANULARITY 8
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (project, area, family, at)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE log_bodies $on (
    trace UUID,
    id UInt64,
    parent UInt64,
    at DateTime64(6, 'UTC'),
    body String CODEC(ZSTD(1))
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (trace, id)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1, index_granularity = 2048;

CREATE TABLE log_search_buffer $on AS $db.log_search
ENGINE = Buffer('$db', 'log_search', 2, 5, 10, 10000, 1000000, 10000000, 100000000);

CREATE TABLE log_bodies_buffer $on AS $db.log_bodies
ENGINE = Buffer('$db', 'log_bodies', 2, 5, 10, 10000, 1000000, 10000000, 100000000);

CREATE TABLE event_search $on (
    project UInt32 CODEC(DoubleDelta, ZSTD(1)),
    area LowCardinality(String),
    family UInt64 CODEC(Delta, ZSTD(1)),
    trace UUID,
    id UInt64,
    at DateTime('UTC') CODEC(Delta, ZSTD(1)),
    title LowCardinality(String),
    micros Int64 CODEC(T64, ZSTD(1)),
    outcome Enum8('ok' = 0, 'failed' = 1),
    weight Float32,
    service LowCardinality(String),
    machine LowCardinality(String),
    tag_names Array(LowCardinality(String)),
    tag_values Array(String),
    INDEX by_tag tag_names TYPE bloom_filter(0.01) GRANULARITY 8
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (project, area, family, at)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE event_bodies $on (
    trace UUID,
    id UInt64,
    parent UInt64,
    at DateTime64(6, 'UTC'),
    body String CODEC(ZSTD(1))
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (trace, id)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1, index_granularity = 2048;

CREATE MATERIALIZED VIEW span_service_minutes_mv $on TO $db.service_minutes AS
SELECT project, area, service, toStartOfMinute(at) AS period, sum(weight) AS calls, sumIf(weight, outcome = 'failed') AS failures,
    quantilesTDigestState(0.5, 0.9)(toFloat32(micros)) AS lengths
FROM $db.span_search
GROUP BY project, area, service, period;

CREATE MATERIALIZED VIEW span_machine_minutes_mv $on TO $db.machine_minutes AS
SELECT project, area, machine, toStartOfMinute(at) AS period, sum(weight) AS calls, sumIf(weight, outcome = 'failed') AS failures,
    quantilesTDigestState(0.5, 0.9)(toFloat32(micros)) AS lengths
FROM $db.span_search
GROUP BY project, area, machine, period;

CREATE TABLE reading_minutes $on (
    project UInt32,
    metric LowCardinality(String),
    labels_hash UInt64,
    period DateTime('UTC'),
    low SimpleAggregateFunction(min, Float64),
    high SimpleAggregateFunction(max, Float64),
    total SimpleAggregateFunction(sum, Float64),
    samples SimpleAggregateFunction(sum, UInt64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toDate(period)
ORDER BY (project, metric, labels_hash, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE reading_hours $on (
    project UInt32,
    metric LowCardinality(String),
    labels_hash UInt64,
    period DateTime('UTC'),
    low SimpleAggregateFunction(min, Float64),
    high SimpleAggregateFunction(max, Float64),
    total SimpleAggregateFunction(sum, Float64),
    samples SimpleAggregateFunction(sum, UInt64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toDate(period)
ORDER BY (project, metric, labels_hash, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE reading_minutes_buffer $on AS $db.reading_minutes
ENGINE = Buffer('$db', 'reading_minutes', 2, 5, 10, 10000, 1000000, 10000000, 100000000);

CREATE MATERIALIZED VIEW reading_hours_mv $on TO $db.reading_hours AS
SELECT project, metric, labels_hash, toStartOfHour(period) AS period, min(low) AS low, max(high) AS high, sum(total) AS total, sum(samples) AS samples
FROM $db.reading_minutes
GROUP BY project, metric, labels_hash, period;

CREATE MATERIALIZED VIEW span_readings_mv $on TO $db.reading_minutes AS
SELECT project, 'span_length' AS metric, cityHash64(service) AS labels_hash, toStartOfMinute(at) AS period,
    toFloat64(min(micros)) AS low, toFloat64(max(micros)) AS high, toFloat64(sum(micros)) AS total, count() AS samples
FROM $db.span_search
GROUP BY project, labels_hash, period;

CREATE TABLE call_graph $on (
    project UInt32,
    caller LowCardinality(String),
    callee LowCardinality(String),
    period DateTime('UTC'),
    calls UInt64,
    micros UInt64
) ENGINE = $RSummingMergeTree
PARTITION BY toDate(period)
ORDER BY (project, caller, callee, period)
