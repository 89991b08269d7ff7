-- The migrations of an invented service for product analytics.
CREATE TABLE actions $on (
    app LowCardinality(String),
    action LowCardinality(String),
    at DateTime64(3, 'UTC') CODEC(DoubleDelta, ZSTD(3)),
    id UUID,
    person String CODEC(ZSTD(3)),
    visit String,
    screen String,
    country LowCardinality(FixedString(2)),
    traits Map(String, String),
    spent Float64,
    INDEX by_action action TYPE bloom_filter GRANULARITY 1
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (app, toDate(at), person, action);

CREATE TABLE crawler_hits $on (
    app LowCardinality(String),
    crawler LowCardinality(String),
    screen String,
    at DateTime64(3, 'UTC')
) ENGINE = $RMergeTree
ORDER BY (app, at);

CREATE TABLE people $on (
    app LowCardinality(String),
    person String,
    name String,
    known Bool,
    traits Map(String, String),
    changed DateTime64(3, 'UTC')
) ENGINE = $RReplacingMergeTree(changed)
ORDER BY (app, person);

CREATE TABLE person_merges $on (
    app LowCardinality(String),
    person String,
    former String,
    at DateTime('UTC')
) ENGINE = $RMergeTree
ORDER BY (app, person, former);

CREATE TABLE visits $on (
    app LowCardinality(String),
    visit UInt64,
    began DateTime('UTC'),
    screens UInt32,
    sign Int8,
    revision UInt32
) ENGINE = $RVersionedCollapsingMergeTree(sign, revision)
PARTITION BY toYYYYMM(began)
ORDER BY (app, toDate(began), visit);

CREATE TABLE uploaded_actions $on (
    upload UInt32,
    app LowCardinality(String),
    action LowCardinality(String),
    at DateTime64(3, 'UTC'),
    state LowCardinality(String) DEFAULT 'waiting'
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (upload, at)
TTL toDateTime(at) + INTERVAL 50 YEAR
SETTINGS ttl_only_drop_parts = 1;

CREATE MATERIALIZED VIEW active_people $on
ENGINE = $RAggregatingMergeTree
PARTITION BY toYYYYMM(day)
ORDER BY (app, day) AS
SELECT app, toDate(at) AS day, uniqState(person) AS people
FROM $db.actions
GROUP BY app, day;

CREATE MATERIALIZED VIEW cohort_days $on
ENGINE = $RAggregatingMergeTree
ORDER BY (app, action, day, person) AS
SELECT app, action, toDate(at) AS day, person, countState() AS times
FROM $db.actions WHERE person != ''
GROUP BY app, action, day, person;

CREATE MATERIALIZED VIEW action_names $on
ENGINE = $RAggregatingMergeTree
ORDER BY (app, action) AS
SELECT app, action, minSimpleState(at) AS first, maxSimpleState(at) AS last
FROM $db.actions
GROUP BY app, action;

CREATE MATERIALIZED VIEW trait_values $on
ENGINE = $RAggregatingMergeTree
ORDER BY (app, trait, value) AS
SELECT app, trait, value, maxState(at) AS last
FROM $db.actions ARRAY JOIN mapKeys(traits) AS trait, mapValues(traits) AS value
GROUP BY app, trait, value;

CREATE MATERIALIZED VIEW screen_hours $on
ENGINE = $RSummingMergeTree
PARTITION BY toYYYYMM(hour)
ORDER BY (app, screen, hour) AS
SELECT app, screen, toStartOfHour(at) AS hour, count() AS shown, sum(spent) AS revenue
FROM $db.actions
GROUP BY app, screen, hour;

CREATE MATERIALIZED VIEW crawler_days $on
ENGINE = $RSummingMergeTree(hits)
PARTITION BY toYYYYMM(day)
ORDER BY (app, crawler, day) AS
SELECT app, crawler, toDate(at) AS day, count() AS hits
FROM $db.crawler_hits
GROUP BY app, crawler, day;

ALTER TABLE actions $on ADD COLUMN build LowCardinality(String) DEFAULT 'unknown' AFTER screen;

ALTER TABLE actions $on ADD INDEX by_screen screen TYPE bloom_filter(0.05) GRANULARITY 1
