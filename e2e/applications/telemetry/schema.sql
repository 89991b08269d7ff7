-- The migrations of an invented store of traces, logs and metrics.
CREATE TABLE spans $on (
    at DateTime64(9, 'UTC') CODEC(DoubleDelta, LZ4),
    trace String CODEC(ZSTD(1)),
    span UInt64,
    parent UInt64,
    service LowCardinality(String),
    caller LowCardinality(String),
    operation LowCardinality(String),
    nanos UInt64 CODEC(T64, ZSTD(1)),
    failed Bool,
    tags Map(LowCardinality(String), String),
    measures Map(LowCardinality(String), Float64),
    notes Array(String),
    links Array(String),
    route LowCardinality(String) MATERIALIZED tags['route'],
    millis Float64 ALIAS nanos / 1000000,
    INDEX by_trace trace TYPE tokenbf_v1(1024, 3, 0) GRANULARITY 1,
    INDEX by_tag mapKeys(tags) TYPE bloom_filter(0.01) GRANULARITY 4
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (service, operation, at)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE spans_all $on AS $db.spans
ENGINE = Distributed(main, '$db', 'spans', cityHash64(service));

CREATE TABLE span_origins $on (
    origin UInt64,
    hour DateTime('UTC'),
    labels String CODEC(ZSTD(3)),
    INDEX by_label lower(labels) TYPE ngrambf_v1(4, 1024, 3, 0) GRANULARITY 1
) ENGINE = $RReplacingMergeTree
PARTITION BY toYYYYMM(hour)
ORDER BY (origin, hour);

CREATE TABLE span_origins_all $on AS $db.span_origins
ENGINE = Distributed('{cluster}', '$db', 'span_origins', cityHash64(origin));

CREATE TABLE log_origins $on (
    origin UInt64,
    hour DateTime('UTC'),
    labels String CODEC(ZSTD(3)),
    INDEX by_label lower(labels) TYPE ngrambf_v1(4, 1024, 3, 0) GRANULARITY 1
) ENGINE = $RReplacingMergeTree
PARTITION BY toYYYYMM(hour)
ORDER BY (origin, hour);

CREATE TABLE log_origins_all $on AS $db.log_origins
ENGINE = Distributed(main, '$db', 'log_origins', cityHash64(origin));

CREATE TABLE span_failures $on (
    at DateTime64(9, 'UTC'),
    service LowCardinality(String),
    trace String,
    span UInt64,
    cause FixedString(32)
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (service, at)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE span_failures_all $on AS $db.span_failures
ENGINE = Distributed('{cluster}', '$db', 'span_failures', cityHash64(service));

CREATE MATERIALIZED VIEW span_failures_mv $on TO $db.span_failures AS
SELECT at, service, trace, span, toFixedString(hex(MD5(operation)), 32) AS cause
FROM $db.spans WHERE failed;

CREATE TABLE trace_outlines $on (
    trace String,
    day Date,
    first SimpleAggregateFunction(min, DateTime64(9, 'UTC')),
    last SimpleAggregateFunction(max, DateTime64(9, 'UTC')),
    spans SimpleAggregateFunction(sum, UInt64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(day)
ORDER BY (trace, day);

CREATE TABLE trace_outlines_all $on AS $db.trace_outlines
ENGINE = Distributed(main, '$db', 'trace_outlines', cityHash64(trace));

CREATE MATERIALIZED VIEW trace_outlines_mv $on TO $db.trace_outlines AS
SELECT trace, toDate(at) AS day, min(at) AS first, max(at) AS last, count() AS spans
FROM $db.spans
GROUP BY trace, day;

CREATE TABLE spans_by_length $on (
    nanos UInt64,
    at DateTime64(9, 'UTC'),
    trace String,
    service LowCardinality(String)
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (nanos, at);

CREATE TABLE spans_by_length_all $on AS $db.spans_by_length
ENGINE = Distributed('{cluster}', '$db', 'spans_by_length', cityHash64(nanos));

CREATE MATERIALIZED VIEW spans_by_length_mv $on TO $db.spans_by_length AS
SELECT nanos, at, trace, service
FROM $db.spans;

CREATE TABLE root_operations $on (
    service LowCardinality(String),
    operation LowCardinality(String),
    seen DateTime64(9, 'UTC')
) ENGINE = $RReplacingMergeTree(seen)
ORDER BY (service, operation);

CREATE TABLE root_operations_all $on AS $db.root_operations
ENGINE = Distributed(main, '$db', 'root_operations', cityHash64(service));

CREATE MATERIALIZED VIEW root_operations_mv $on TO $db.root_operations AS
SELECT service, operation, max(at) AS seen
FROM $db.spans WHERE parent = 0
GROUP BY service, operation;

CREATE TABLE service_edges $on (
    service LowCardinality(String),
    caller LowCardinality(String),
    minute DateTime('UTC'),
    calls SimpleAggregateFunction(sum, UInt64),
    failures SimpleAggregateFunction(sum, UInt64),
    lengths AggregateFunction(quantilesExact(0.5, 0.95), UInt64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(minute)
ORDER BY (service, caller, minute);

CREATE TABLE service_edges_all $on AS $db.service_edges
ENGINE = Distributed('{cluster}', '$db', 'service_edges', cityHash64(service));

CREATE MATERIALIZED VIEW service_edges_mv $on TO $db.service_edges AS
SELECT service, caller, toStartOfMinute(at) AS minute, count() AS calls, countIf(failed) AS failures, quantilesExactState(0.5, 0.95)(nanos) AS lengths
FROM $db.spans
GROUP BY service, caller, minute;

CREATE TABLE store_calls $on (
    service LowCardinality(String),
    store LowCardinality(String),
    minute DateTime('UTC'),
    calls SimpleAggregateFunction(sum, UInt64),
    failures SimpleAggregateFunction(sum, UInt64),
    lengths AggregateFunction(quantilesExact(0.5, 0.95), UInt64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(minute)
ORDER BY (service, store, minute);

CREATE TABLE store_calls_all $on AS $db.store_calls
ENGINE = Distributed(main, '$db', 'store_calls', cityHash64(service));

CREATE MATERIALIZED VIEW store_calls_mv $on TO $db.store_calls AS
SELECT service, tags['store'] AS store, toStartOfMinute(at) AS minute, count() AS calls, countIf(failed) AS failures, quantilesExactState(0.5, 0.95)(nanos) AS lengths
FROM $db.spans
GROUP BY service, store, minute;

CREATE TABLE queue_calls $on (
    service LowCardinality(String),
    queue LowCardinality(String),
    minute DateTime('UTC'),
    calls SimpleAggregateFunction(sum, UInt64),
    failures SimpleAggregateFunction(sum, UInt64),
    lengths AggregateFunction(quantilesExact(0.5, 0.95), UInt64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(minute)
ORDER BY (service, queue, minute);

CREATE TABLE queue_calls_all $on AS $db.queue_calls
ENGINE = Distributed('{cluster}', '$db', 'queue_calls', cityHash64(service));

CREATE MATERIALIZED VIEW queue_calls_mv $on TO $db.queue_calls AS
SELECT service, tags['queue'] AS queue, toStartOfMinute(at) AS minute, count() AS calls, countIf(failed) AS failures, quantilesExactState(0.5, 0.95)(nanos) AS lengths
FROM $db.spans
GROUP BY service, queue, minute;

CREATE TABLE span_notes $on (
    trace String,
    span UInt64,
    at DateTime64(9, 'UTC'),
    note String
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (trace, span);

CREATE TABLE span_notes_all $on AS $db.span_notes
ENGINE = Distributed(main, '$db', 'span_notes', cityHash64(trace));

CREATE MATERIALIZED VIEW span_notes_mv $on TO $db.span_notes AS
SELECT trace, span, at, arrayJoin(notes) AS note
FROM $db.spans;

CREATE TABLE span_links $on (
    trace String,
    span UInt64,
    at DateTime64(9, 'UTC'),
    link String
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (trace, span);

CREATE TABLE span_links_all $on AS $db.span_links
ENGINE = Distributed('{cluster}', '$db', 'span_links', cityHash64(trace));

CREATE MATERIALIZED VIEW span_links_mv $on TO $db.span_links AS
SELECT trace, span, at, arrayJoin(links) AS link
FROM $db.spans;

CREATE TABLE span_volume $on (
    service LowCardinality(String),
    hour DateTime('UTC'),
    spans UInt64
) ENGINE = $RSummingMergeTree
PARTITION BY toYYYYMM(hour)
ORDER BY (service, hour);

CREATE TABLE span_volume_all $on AS $db.span_volume
ENGINE = Distributed(main, '$db', 'span_volume', cityHash64(service));

CREATE MATERIALIZED VIEW span_volume_mv $on TO $db.span_volume AS
SELECT service, toStartOfHour(at) AS hour, count() AS spans
FROM $db.spans_all
GROUP BY service, hour;

CREATE TABLE spans_v1 $on (
    trace String,
    at DateTime64(9, 'UTC'),
    payload String CODEC(ZSTD(3))
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (trace);

CREATE TABLE spans_v1_all $on AS $db.spans_v1
ENGINE = Distributed('{cluster}', '$db', 'spans_v1', cityHash64(trace));

CREATE TABLE log_intake $on (
    at DateTime64(9, 'UTC'),
    id String,
    service String,
    line String,
    tags Map(String, String)
) ENGINE = Null;

CREATE TABLE log_lines $on (
    at DateTime64(9, 'UTC') CODEC(DoubleDelta, LZ4),
    id String,
    service LowCardinality(String),
    level LowCardinality(String),
    message String CODEC(ZSTD(2)),
    tags Map(LowCardinality(String), String),
    bytes UInt32 DEFAULT length(message),
    INDEX by_word lower(message) TYPE tokenbf_v1(4096, 2, 0) GRANULARITY 1
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (service, at, id)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE log_lines_all $on AS $db.log_lines
ENGINE = Distributed(main, '$db', 'log_lines', cityHash64(service));

ALTER TABLE log_lines $on ADD INDEX by_level level TYPE set(10) GRANULARITY 4;

CREATE MATERIALIZED VIEW log_lines_mv $on TO $db.log_lines_all AS
SELECT at, id, service, JSONExtractString(line, 'level') AS level, JSONExtractString(line, 'text') AS message, tags, toUInt32(length(line)) AS bytes
FROM $db.log_intake;

CREATE TABLE log_levels $on (
    service LowCardinality(String),
    level LowCardinality(String),
    minute DateTime('UTC'),
    lines UInt64,
    volume UInt64
) ENGINE = $RSummingMergeTree
PARTITION BY toYYYYMM(minute)
ORDER BY (service, level, minute);

CREATE TABLE log_levels_all $on AS $db.log_levels
ENGINE = Distributed('{cluster}', '$db', 'log_levels', cityHash64(service));

CREATE MATERIALIZED VIEW log_levels_mv $on TO $db.log_levels AS
SELECT service, level, toStartOfMinute(at) AS minute, count() AS lines, sum(bytes) AS volume
FROM $db.log_lines
GROUP BY service, level, minute;

CREATE TABLE log_patterns $on (
    pattern String,
    day Date,
    lines UInt64
) ENGINE = $RSummingMergeTree
PARTITION BY toYYYYMM(day)
ORDER BY (pattern, day);

CREATE TABLE log_patterns_all $on AS $db.log_patterns
ENGINE = Distributed(main, '$db', 'log_patterns', cityHash64(pattern));

CREATE MATERIALIZED VIEW log_patterns_mv $on TO $db.log_patterns_all AS
SELECT replaceRegexpAll(message, '[0-9]+', 'N') AS pattern, toDate(at) AS day, count() AS lines
FROM $db.log_lines
GROUP BY pattern, day;

CREATE TABLE log_lines_v1 $on (
    id String,
    at DateTime64(9, 'UTC'),
    message String,
    tag_names Array(String),
    tag_values Array(String)
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (id);

CREATE TABLE log_lines_v1_all $on AS $db.log_lines_v1
ENGINE = Distributed('{cluster}', '$db', 'log_lines_v1', cityHash64(id));

CREATE TABLE span_tag_names $on (
    name String,
    seen DateTime64(9, 'UTC')
) ENGINE = $RReplacingMergeTree(seen)
ORDER BY (name);

CREATE TABLE span_tag_names_all $on AS $db.span_tag_names
ENGINE = Distributed(main, '$db', 'span_tag_names', cityHash64(name));

CREATE MATERIALIZED VIEW span_tag_names_mv $on TO $db.span_tag_names AS
SELECT arrayJoin(mapKeys(tags)) AS name, max(at) AS seen
FROM $db.spans
GROUP BY name;

CREATE TABLE span_tag_values $on (
    name String,
    value String,
    seen DateTime64(9, 'UTC')
) ENGINE = $RReplacingMergeTree(seen)
ORDER BY (name, value);

CREATE TABLE span_tag_values_all $on AS $db.span_tag_values
ENGINE = Distributed('{cluster}', '$db', 'span_tag_values', cityHash64(name));

CREATE MATERIALIZED VIEW span_tag_values_mv $on TO $db.span_tag_values AS
SELECT name, value, max(at) AS seen
FROM $db.spans ARRAY JOIN mapKeys(tags) AS name, mapValues(tags) AS value
GROUP BY name, value;

CREATE TABLE log_tag_names $on (
    name String,
    seen DateTime64(9, 'UTC')
) ENGINE = $RReplacingMergeTree(seen)
ORDER BY (name);

CREATE TABLE log_tag_names_all $on AS $db.log_tag_names
ENGINE = Distributed(main, '$db', 'log_tag_names', cityHash64(name));

CREATE MATERIALIZED VIEW log_tag_names_mv $on TO $db.log_tag_names AS
SELECT arrayJoin(mapKeys(tags)) AS name, max(at) AS seen
FROM $db.log_lines
GROUP BY name;

CREATE TABLE log_tag_values $on (
    name String,
    value String,
    seen DateTime64(9, 'UTC')
) ENGINE = $RReplacingMergeTree(seen)
ORDER BY (name, value);

CREATE TABLE log_tag_values_all $on AS $db.log_tag_values
ENGINE = Distributed('{cluster}', '$db', 'log_tag_values', cityHash64(name));

CREATE MATERIALIZED VIEW log_tag_values_mv $on TO $db.log_tag_values AS
SELECT name, value, max(at) AS seen
FROM $db.log_lines ARRAY JOIN mapKeys(tags) AS name, mapValues(tags) AS value
GROUP BY name, value;

CREATE TABLE points $on (
    series UInt64 CODEC(Delta, ZSTD(1)),
    metric LowCardinality(String),
    at DateTime('UTC') CODEC(DoubleDelta, ZSTD(1)),
    value Float64 CODEC(Gorilla, ZSTD(1))
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (series, metric, at)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE TABLE points_all $on AS $db.points
ENGINE = Distributed(main, '$db', 'points', cityHash64(series));

CREATE TABLE points_5m $on (
    series UInt64,
    metric LowCardinality(String),
    at DateTime('UTC'),
    low SimpleAggregateFunction(min, Float64),
    high SimpleAggregateFunction(max, Float64),
    total SimpleAggregateFunction(sum, Float64),
    samples SimpleAggregateFunction(sum, UInt64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (series, metric, at);

CREATE TABLE points_5m_all $on AS $db.points_5m
ENGINE = Distributed('{cluster}', '$db', 'points_5m', cityHash64(series));

CREATE MATERIALIZED VIEW points_5m_mv $on TO $db.points_5m AS
SELECT series, metric, toStartOfInterval(at, INTERVAL 5 MINUTE) AS at, min(value) AS low, max(value) AS high, sum(value) AS total, count() AS samples
FROM $db.points
GROUP BY series, metric, at;

CREATE TABLE points_30m $on (
    series UInt64,
    metric LowCardinality(String),
    at DateTime('UTC'),
    low SimpleAggregateFunction(min, Float64),
    high SimpleAggregateFunction(max, Float64),
    total SimpleAggregateFunction(sum, Float64),
    samples SimpleAggregateFunction(sum, UInt64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (series, metric, at);

CREATE TABLE points_30m_all $on AS $db.points_30m
ENGINE = Distributed(main, '$db', 'points_30m', cityHash64(series));

CREATE MATERIALIZED VIEW points_30m_mv $on TO $db.points_30m AS
SELECT series, metric, toStartOfInterval(at, INTERVAL 30 MINUTE) AS at, min(low) AS low, max(high) AS high, sum(total) AS total, sum(samples) AS samples
FROM $db.points_5m
GROUP BY series, metric, at;

CREATE TABLE points_6h $on (
    series UInt64,
    metric LowCardinality(String),
    at DateTime('UTC'),
    low SimpleAggregateFunction(min, Float64),
    high SimpleAggregateFunction(max, Float64),
    total SimpleAggregateFunction(sum, Float64),
    samples SimpleAggregateFunction(sum, UInt64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (series, metric, at);

CREATE TABLE points_6h_all $on AS $db.points_6h
ENGINE = Distributed('{cluster}', '$db', 'points_6h', cityHash64(series));

CREATE MATERIALIZED VIEW points_6h_mv $on TO $db.points_6h AS
SELECT series, metric, toStartOfInterval(at, INTERVAL 6 HOUR) AS at, min(low) AS low, max(high) AS high, sum(total) AS total, sum(samples) AS samples
FROM $db.points_30m
GROUP BY series, metric, at;

CREATE TABLE series $on (
    series UInt64,
    metric LowCardinality(String),
    since DateTime('UTC'),
    labels Map(LowCardinality(String), String),
    revision UInt64
) ENGINE = $RReplacingMergeTree(revision)
PARTITION BY toYYYYMM(since)
ORDER BY (series, metric, since);

CREATE TABLE series_all $on AS $db.series
ENGINE = Distributed(main, '$db', 'series', cityHash64(series));

CREATE TABLE series_6h $on (
    series UInt64,
    metric LowCardinality(String),
    since DateTime('UTC'),
    labels Map(LowCardinality(String), String),
    revision UInt64
) ENGINE = $RReplacingMergeTree(revision)
PARTITION BY toYYYYMM(since)
ORDER BY (series, metric, since);

CREATE TABLE series_6h_all $on AS $db.series_6h
ENGINE = Distributed('{cluster}', '$db', 'series_6h', cityHash64(series));

CREATE MATERIALIZED VIEW series_6h_mv $on TO $db.series_6h AS
SELECT series, metric, toStartOfInterval(since, INTERVAL 21600 SECOND) AS since, labels, revision
FROM $db.series;

CREATE TABLE series_1d $on (
    series UInt64,
    metric LowCardinality(String),
    since DateTime('UTC'),
    labels Map(LowCardinality(String), String),
    revision UInt64
) ENGINE = $RReplacingMergeTree(revision)
PARTITION BY toYYYYMM(since)
ORDER BY (series, metric, since);

CREATE TABLE series_1d_all $on AS $db.series_1d
ENGINE = Distributed(main, '$db', 'series_1d', cityHash64(series));

CREATE MATERIALIZED VIEW series_1d_mv $on TO $db.series_1d AS
SELECT series, metric, toStartOfInterval(since, INTERVAL 86400 SECOND) AS since, labels, revision
FROM $db.series_6h;

CREATE TABLE series_1w $on (
    series UInt64,
    metric LowCardinality(String),
    since DateTime('UTC'),
    labels Map(LowCardinality(String), String),
    revision UInt64
) ENGINE = $RReplacingMergeTree(revision)
PARTITION BY toYYYYMM(since)
ORDER BY (series, metric, since);

CREATE TABLE series_1w_all $on AS $db.series_1w
ENGINE = Distributed('{cluster}', '$db', 'series_1w', cityHash64(series));

CREATE MATERIALIZED VIEW series_1w_mv $on TO $db.series_1w AS
SELECT series, metric, toStartOfInterval(since, INTERVAL 604800 SECOND) AS since, labels, revision
FROM $db.series_1d;

CREATE TABLE histograms $on (
    series UInt64,
    at DateTime('UTC'),
    bounds Array(Float64),
    counts Array(UInt64)
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (series, at);

CREATE TABLE histograms_all $on AS $db.histograms
ENGINE = Distributed(main, '$db', 'histograms', cityHash64(series));

CREATE TABLE histograms_1h $on (
    series UInt64,
    hour DateTime('UTC'),
    buckets AggregateFunction(sumForEach, Array(UInt64))
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(hour)
ORDER BY (series, hour);

CREATE TABLE histograms_1h_all $on AS $db.histograms_1h
ENGINE = Distributed('{cluster}', '$db', 'histograms_1h', cityHash64(series));

CREATE MATERIALIZED VIEW histograms_1h_mv $on TO $db.histograms_1h AS
SELECT series, toStartOfHour(at) AS hour, sumForEachState(counts) AS buckets
FROM $db.histograms
GROUP BY series, hour;

CREATE TABLE exemplars $on (
    series UInt64,
    at DateTime('UTC'),
    trace String,
    value Float64
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (series, at);

CREATE TABLE exemplars_all $on AS $db.exemplars
ENGINE = Distributed(main, '$db', 'exemplars', cityHash64(series));

CREATE TABLE metric_catalog $on (
    metric LowCardinality(String),
    first SimpleAggregateFunction(min, DateTime('UTC')),
    last SimpleAggregateFunction(max, DateTime('UTC'))
) ENGINE = $RAggregatingMergeTree
ORDER BY (metric);

CREATE TABLE metric_catalog_all $on AS $db.metric_catalog
ENGINE = Distributed('{cluster}', '$db', 'metric_catalog', cityHash64(metric));

CREATE MATERIALIZED VIEW metric_catalog_mv $on TO $db.metric_catalog AS
SELECT metric, min(at) AS first, max(at) AS last
FROM $db.points_all
GROUP BY metric;

CREATE TABLE metric_labels $on (
    metric LowCardinality(String),
    name String,
    seen DateTime('UTC')
) ENGINE = $RReplacingMergeTree(seen)
ORDER BY (metric, name);

CREATE TABLE metric_labels_all $on AS $db.metric_labels
ENGINE = Distributed(main, '$db', 'metric_labels', cityHash64(metric));

CREATE MATERIALIZED VIEW metric_labels_mv $on TO $db.metric_labels AS
SELECT metric, arrayJoin(mapKeys(labels)) AS name, max(since) AS seen
FROM $db.series
GROUP BY metric, name;

CREATE TABLE metric_notes $on (
    metric LowCardinality(String),
    unit LowCardinality(String),
    note String,
    revision UInt64
) ENGINE = $RReplacingMergeTree(revision)
ORDER BY (metric);

CREATE TABLE metric_notes_all $on AS $db.metric_notes
ENGINE = Distributed('{cluster}', '$db', 'metric_notes', cityHash64(metric));

CREATE TABLE points_v1 $on (
    series UInt64,
    at DateTime('UTC'),
    value Float64
) ENGINE = $RMergeTree
PARTITION BY toDate(at)
ORDER BY (series, at);

CREATE TABLE points_v1_all $on AS $db.points_v1
ENGINE = Distributed(main, '$db', 'points_v1', cityHash64(series));

CREATE TABLE series_v1 $on (
    series UInt64,
    day Date,
    labels String
) ENGINE = $RReplacingMergeTree
PARTITION BY day
ORDER BY (series);

CREATE TABLE series_v1_all $on AS $db.series_v1
ENGINE = Distributed('{cluster}', '$db', 'series_v1', cityHash64(series));

CREATE TABLE span_metering $on (
    tenant LowCardinality(String),
    collector String,
    at DateTime('UTC'),
    items UInt64
) ENGINE = $RMergeTree
ORDER BY (tenant, collector, at);

CREATE TABLE span_metering_all $on AS $db.span_metering
ENGINE = Distributed(main, '$db', 'span_metering', cityHash64(tenant));

CREATE TABLE log_metering $on (
    tenant LowCardinality(String),
    collector String,
    at DateTime('UTC'),
    items UInt64
) ENGINE = $RMergeTree
ORDER BY (tenant, collector, at);

CREATE TABLE log_metering_all $on AS $db.log_metering
ENGINE = Distributed('{cluster}', '$db', 'log_metering', cityHash64(tenant));

CREATE TABLE metric_metering $on (
    tenant LowCardinality(String),
    collector String,
    at DateTime('UTC'),
    items UInt64
) ENGINE = $RMergeTree
ORDER BY (tenant, collector, at);

CREATE TABLE metric_metering_all $on AS $db.metric_metering
ENGINE = Distributed(main, '$db', 'metric_metering', cityHash64(tenant));

CREATE TABLE alert_changes $on (
    rule UInt32,
    at DateTime('UTC'),
    state Enum8('quiet' = 0, 'pending' = 1, 'firing' = 2),
    value Float64
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (rule, at);

CREATE TABLE alert_changes_all $on AS $db.alert_changes
ENGINE = Distributed('{cluster}', '$db', 'alert_changes', cityHash64(rule));

CREATE TABLE alert_days $on (
    rule UInt32,
    day Date,
    changes UInt64
) ENGINE = $RSummingMergeTree
PARTITION BY toYYYYMM(day)
ORDER BY (rule, day);

CREATE TABLE alert_days_all $on AS $db.alert_days
ENGINE = Distributed(main, '$db', 'alert_days', cityHash64(rule));

CREATE MATERIALIZED VIEW alert_days_mv $on TO $db.alert_days AS
SELECT rule, toDate(at) AS day, count() AS changes
FROM $db.alert_changes
GROUP BY rule, day;

CREATE TABLE upgrade_steps $on (
    step UInt64,
    state LowCardinality(String),
    at DateTime('UTC')
) ENGINE = $RReplacingMergeTree(at)
ORDER BY (step);

CREATE TABLE upgrade_steps_all $on AS $db.upgrade_steps
ENGINE = Distributed('{cluster}', '$db', 'upgrade_steps', cityHash64(step));

CREATE TABLE service_history $on (
    service LowCardinality(String),
    spans UInt64
) ENGINE = $RMergeTree
ORDER BY (service, spans);

CREATE TABLE service_history_all $on AS $db.service_history
ENGINE = Distributed(main, '$db', 'service_history', cityHash64(service));

CREATE TABLE series_history $on (
    metric LowCardinality(String),
    until DateTime('UTC'),
    samples UInt64
) ENGINE = $RReplacingMergeTree(samples)
ORDER BY (metric, until);

CREATE TABLE series_history_all $on AS $db.series_history
ENGINE = Distributed('{cluster}', '$db', 'series_history', cityHash64(metric));

CREATE TABLE service_health $on (
    service LowCardinality(String),
    spans UInt64,
    failures UInt64
) ENGINE = MergeTree
ORDER BY (service);

CREATE MATERIALIZED VIEW service_health_refresh $on
REFRESH EVERY 1 YEAR TO $db.service_health AS
SELECT service, count() AS spans, countIf(failed) AS failures
FROM $db.spans
GROUP BY service;

CREATE TABLE service_grades $on (
    service LowCardinality(String),
    grade String
) ENGINE = MergeTree
ORDER BY (service);

CREATE MATERIALIZED VIEW service_grades_refresh $on
REFRESH EVERY 1 YEAR DEPENDS ON $db.service_health_refresh TO $db.service_grades AS
SELECT service, if(failures * 5 > spans, 'poor', 'good') AS grade
FROM $db.service_health;

CREATE MATERIALIZED VIEW slowest_operations $on
REFRESH EVERY 1 YEAR
ENGINE = MergeTree ORDER BY (service, operation) AS
SELECT service, operation, max(nanos) AS longest
FROM $db.spans_by_length INNER JOIN $db.root_operations USING (service)
GROUP BY service, operation;

CREATE MATERIALIZED VIEW tag_directory $on
REFRESH EVERY 1 YEAR
ENGINE = MergeTree ORDER BY (signal, name) AS
SELECT 'span' AS signal, name, uniqExact(value) AS variants
FROM $db.span_tag_values
GROUP BY name
UNION ALL
SELECT 'log' AS signal, name, uniqExact(value) AS variants
FROM $db.log_tag_values
GROUP BY name;

CREATE TABLE noisy_services $on (
    service LowCardinality(String),
    lines UInt64
) ENGINE = MergeTree
ORDER BY (service);

CREATE MATERIALIZED VIEW noisy_services_refresh $on
REFRESH EVERY 1 YEAR TO $db.noisy_services AS
SELECT service, sum(lines) AS lines
FROM $db.log_levels_all
GROUP BY service;

CREATE MATERIALIZED VIEW service_history_refresh $on
REFRESH EVERY 1 YEAR APPEND TO $db.service_history EMPTY AS
SELECT service, sum(spans) AS spans
FROM $db.span_volume
GROUP BY service;

CREATE MATERIALIZED VIEW series_history_refresh $on
REFRESH EVERY 1 YEAR APPEND TO $db.series_history EMPTY AS
SELECT metric, max(at) AS until, sum(samples) AS samples
FROM $db.points_30m
GROUP BY metric;

CREATE VIEW varied_tags $on AS
SELECT signal, name, variants
FROM $db.tag_directory WHERE variants > 1;

CREATE VIEW failures_by_service $on AS
SELECT service, count() AS failures FROM cluster(main, $db.span_failures)
GROUP BY service
