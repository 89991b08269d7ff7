-- The migrations of an invented service that checks API keys and rate limits.
CREATE TABLE key_checks $on (
    request String,
    millis Int64 CODEC(Delta, LZ4),
    account String,
    keyring String,
    verdict LowCardinality(String),
    caller String,
    region LowCardinality(String),
    labels Array(String),
    wait Float64,
    INDEX by_request request TYPE bloom_filter GRANULARITY 1
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(toDateTime(intDiv(millis, 1000), 'UTC'))
ORDER BY (account, millis)
TTL toDateTime(intDiv(millis, 1000), 'UTC') + INTERVAL 50 YEAR
SETTINGS non_replicated_deduplication_window = 1000;

CREATE TABLE checks_by_minute $on (
    period DateTime('UTC'),
    account String,
    keyring String,
    verdict LowCardinality(String),
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, keyring, verdict, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE MATERIALIZED VIEW checks_by_minute_mv $on TO $db.checks_by_minute AS
SELECT toStartOfMinute(toDateTime(intDiv(millis, 1000), 'UTC')) AS period, account, keyring, verdict,
    count() AS total, countIf(verdict = 'valid') AS good, avgState(wait) AS mean_wait,
    quantilesTDigestState(0.5, 0.99)(wait) AS waits
FROM $db.key_checks
GROUP BY period, account, keyring, verdict;

CREATE TABLE checks_by_hour $on (
    period DateTime('UTC'),
    account String,
    keyring String,
    verdict LowCardinality(String),
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, keyring, verdict, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE MATERIALIZED VIEW checks_by_hour_mv $on TO $db.checks_by_hour AS
SELECT toStartOfHour(period) AS period, account, keyring, verdict,
    sum(total) AS total, sum(good) AS good, avgMergeState(mean_wait) AS mean_wait,
    quantilesTDigestMergeState(0.5, 0.99)(waits) AS waits
FROM $db.checks_by_minute
GROUP BY period, account, keyring, verdict;

CREATE TABLE checks_by_day $on (
    period DateTime('UTC'),
    account String,
    keyring String,
    verdict LowCardinality(String),
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, keyring, verdict, period);

CREATE MATERIALIZED VIEW checks_by_day_mv $on TO $db.checks_by_day AS
SELECT toStartOfDay(period) AS period, account, keyring, verdict,
    sum(total) AS total, sum(good) AS good, avgMergeState(mean_wait) AS mean_wait,
    quantilesTDigestMergeState(0.5, 0.99)(waits) AS waits
FROM $db.checks_by_hour
GROUP BY period, account, keyring, verdict;

CREATE TABLE checks_by_month $on (
    period DateTime('UTC'),
    account String,
    keyring String,
    verdict LowCardinality(String),
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, keyring, verdict, period);

CREATE MATERIALIZED VIEW checks_by_month_mv $on TO $db.checks_by_month AS
SELECT toDateTime(toStartOfMonth(period), 'UTC') AS period, account, keyring, verdict,
    sum(total) AS total, sum(good) AS good, avgMergeState(mean_wait) AS mean_wait,
    quantilesTDigestMergeState(0.5, 0.99)(waits) AS waits
FROM $db.checks_by_day
GROUP BY period, account, keyring, verdict;

CREATE TABLE limit_checks $on (
    request String,
    millis Int64 CODEC(Delta, LZ4),
    account String,
    bucket String,
    allowed Bool,
    caller String,
    region LowCardinality(String),
    labels Array(String),
    wait Float64,
    INDEX by_request request TYPE bloom_filter GRANULARITY 1
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(toDateTime(intDiv(millis, 1000), 'UTC'))
ORDER BY (account, millis)
TTL toDateTime(intDiv(millis, 1000), 'UTC') + INTERVAL 50 YEAR
SETTINGS non_replicated_deduplication_window = 1000;

CREATE TABLE limits_by_minute $on (
    period DateTime('UTC'),
    account String,
    bucket String,
    allowed Bool,
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, bucket, allowed, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE MATERIALIZED VIEW limits_by_minute_mv $on TO $db.limits_by_minute AS
SELECT toStartOfMinute(toDateTime(intDiv(millis, 1000), 'UTC')) AS period, account, bucket, allowed,
    count() AS total, countIf(allowed) AS good, avgState(wait) AS mean_wait,
    quantilesTDigestState(0.5, 0.99)(wait) AS waits
FROM $db.limit_checks
GROUP BY period, account, bucket, allowed;

CREATE TABLE limits_by_hour $on (
    period DateTime('UTC'),
    account String,
    bucket String,
    allowed Bool,
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, bucket, allowed, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE MATERIALIZED VIEW limits_by_hour_mv $on TO $db.limits_by_hour AS
SELECT toStartOfHour(period) AS period, account, bucket, allowed,
    sum(total) AS total, sum(good) AS good, avgMergeState(mean_wait) AS mean_wait,
    quantilesTDigestMergeState(0.5, 0.99)(waits) AS waits
FROM $db.limits_by_minute
GROUP BY period, account, bucket, allowed;

CREATE TABLE limits_by_day $on (
    period DateTime('UTC'),
    account String,
    bucket String,
    allowed Bool,
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, bucket, allowed, period);

CREATE MATERIALIZED VIEW limits_by_day_mv $on TO $db.limits_by_day AS
SELECT toStartOfDay(period) AS period, account, bucket, allowed,
    sum(total) AS total, sum(good) AS good, avgMergeState(mean_wait) AS mean_wait,
    quantilesTDigestMergeState(0.5, 0.99)(waits) AS waits
FROM $db.limits_by_hour
GROUP BY period, account, bucket, allowed;

CREATE TABLE limits_by_month $on (
    period DateTime('UTC'),
    account String,
    bucket String,
    allowed Bool,
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, bucket, allowed, period);

CREATE MATERIALIZED VIEW limits_by_month_mv $on TO $db.limits_by_month AS
SELECT toDateTime(toStartOfMonth(period), 'UTC') AS period, account, bucket, allowed,
    sum(total) AS total, sum(good) AS good, avgMergeState(mean_wait) AS mean_wait,
    quantilesTDigestMergeState(0.5, 0.99)(waits) AS waits
FROM $db.limits_by_day
GROUP BY period, account, bucket, allowed;

CREATE TABLE api_calls $on (
    request String,
    millis Int64 CODEC(Delta, LZ4),
    account String,
    route String,
    status UInt16,
    caller String,
    region LowCardinality(String),
    labels Array(String),
    wait Float64,
    INDEX by_request request TYPE bloom_filter GRANULARITY 1
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(toDateTime(intDiv(millis, 1000), 'UTC'))
ORDER BY (account, millis)
TTL toDateTime(intDiv(millis, 1000), 'UTC') + INTERVAL 50 YEAR
SETTINGS non_replicated_deduplication_window = 1000;

CREATE TABLE calls_by_minute $on (
    period DateTime('UTC'),
    account String,
    route String,
    status UInt16,
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, route, status, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE MATERIALIZED VIEW calls_by_minute_mv $on TO $db.calls_by_minute AS
SELECT toStartOfMinute(toDateTime(intDiv(millis, 1000), 'UTC')) AS period, account, route, status,
    count() AS total, countIf(status < 400) AS good, avgState(wait) AS mean_wait,
    quantilesTDigestState(0.5, 0.99)(wait) AS waits
FROM $db.api_calls
GROUP BY period, account, route, status;

CREATE TABLE calls_by_hour $on (
    period DateTime('UTC'),
    account String,
    route String,
    status UInt16,
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, route, status, period)
TTL toDateTime(period) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE MATERIALIZED VIEW calls_by_hour_mv $on TO $db.calls_by_hour AS
SELECT toStartOfHour(period) AS period, account, route, status,
    sum(total) AS total, sum(good) AS good, avgMergeState(mean_wait) AS mean_wait,
    quantilesTDigestMergeState(0.5, 0.99)(waits) AS waits
FROM $db.calls_by_minute
GROUP BY period, account, route, status;

CREATE TABLE calls_by_day $on (
    period DateTime('UTC'),
    account String,
    route String,
    status UInt16,
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, route, status, period);

CREATE MATERIALIZED VIEW calls_by_day_mv $on TO $db.calls_by_day AS
SELECT toStartOfDay(period) AS period, account, route, status,
    sum(total) AS total, sum(good) AS good, avgMergeState(mean_wait) AS mean_wait,
    quantilesTDigestMergeState(0.5, 0.99)(waits) AS waits
FROM $db.calls_by_hour
GROUP BY period, account, route, status;

CREATE TABLE calls_by_month $on (
    period DateTime('UTC'),
    account String,
    route String,
    status UInt16,
    total SimpleAggregateFunction(sum, UInt64),
    good SimpleAggregateFunction(sum, UInt64),
    mean_wait AggregateFunction(avg, Float64),
    waits AggregateFunction(quantilesTDigest(0.5, 0.99), Float64)
) ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(period)
ORDER BY (account, route, status, period);

CREATE MATERIALIZED VIEW calls_by_month_mv $on TO $db.calls_by_month AS
SELECT toDateTime(toStartOfMonth(period), 'UTC') AS period, account, route, status,
    sum(total) AS total, sum(good) AS good, avgMergeState(mean_wait) AS mean_wait,
    quantilesTDigestMergeState(0.5, 0.99)(waits) AS waits
FROM $db.calls_by_day
GROUP BY period, account, route, status;

CREATE TABLE client_reports $on (
    request String,
    at DateTime64(3, 'UTC'),
    runtime LowCardinality(String),
    libraries Array(String)
) ENGINE = $RMergeTree
ORDER BY (request, at);

CREATE TABLE billed_checks $on (
    account String,
    month Date,
    units UInt64
) ENGINE = $RSummingMergeTree
ORDER BY (account, month);

CREATE MATERIALIZED VIEW billed_checks_mv $on TO $db.billed_checks AS
SELECT account, toDate(period) AS month, sum(good) AS units
FROM $db.checks_by_month WHERE good > 0
GROUP BY account, month;

CREATE TABLE billed_limits $on (
    account String,
    month Date,
    units UInt64
) ENGINE = $RSummingMergeTree
ORDER BY (account, month);

CREATE MATERIALIZED VIEW billed_limits_mv $on TO $db.billed_limits AS
SELECT account, toDate(period) AS month, sum(good) AS units
FROM $db.limits_by_month WHERE good > 0
GROUP BY account, month;

CREATE TABLE callers_last_seen $on (
    account String,
    caller String,
    last SimpleAggregateFunction(max, Int64)
) ENGINE = $RAggregatingMergeTree
ORDER BY (account, caller);

CREATE MATERIALIZED VIEW callers_last_seen_mv $on TO $db.callers_last_seen AS
SELECT account, caller, max(millis) AS last
FROM $db.key_checks
GROUP BY account, caller;

CREATE TABLE account_usage $on (
    account String,
    month Date,
    units UInt64
) ENGINE = MergeTree
ORDER BY (account, month);

CREATE MATERIALIZED VIEW account_usage_refresh $on
REFRESH EVERY 1 YEAR TO $db.account_usage AS
SELECT account, month, sum(units) AS units
FROM $db.billed_checks
GROUP BY account, month;

CREATE MATERIALIZED VIEW account_tiers $on
REFRESH EVERY 1 YEAR DEPENDS ON $db.account_usage_refresh
ENGINE = MergeTree ORDER BY (account) AS
SELECT account, sum(units) AS used, if(used > 40, 'paid', 'free') AS tier
FROM $db.account_usage
GROUP BY account;

CREATE TABLE usage_statements $on (
    account String,
    until DateTime('UTC'),
    requests UInt64
) ENGINE = $RMergeTree
ORDER BY (account, until, requests);

CREATE MATERIALIZED VIEW usage_statements_refresh $on
REFRESH EVERY 1 YEAR APPEND TO $db.usage_statements EMPTY AS
SELECT account, max(period) AS until, sum(total) AS requests
FROM $db.calls_by_minute
GROUP BY account;

CREATE TABLE refusal_totals $on (
    account String,
    bucket String,
    refused UInt64
) ENGINE = $RReplacingMergeTree(refused)
ORDER BY (account, bucket);

CREATE MATERIALIZED VIEW refusal_totals_refresh $on
REFRESH EVERY 1 YEAR APPEND TO $db.refusal_totals EMPTY AS
SELECT account, bucket, sum(total) AS refused
FROM $db.limits_by_day WHERE NOT allowed
GROUP BY account, bucket;

CREATE VIEW accounts_by_tier $on AS
SELECT tier, count() AS accounts, sum(used) AS units
FROM $db.account_tiers
GROUP BY tier;

CREATE VIEW monthly_waits $on AS
SELECT account, period, verdict, avgMerge(mean_wait) AS mean, quantilesTDigestMerge(0.5, 0.99)(waits) AS quantiles
FROM $db.checks_by_month
GROUP BY account, period, verdict
