-- The migrations of an invented service that traces and rates calls of language models.
CREATE TABLE schema_migrations (
    version Int64,
    dirty UInt8,
    sequence UInt64
) ENGINE = TinyLog;

INSERT INTO schema_migrations (version, dirty, sequence)
SELECT intDiv(number, 2) + 1, 1 - number % 2, toUnixTimestamp64Nano(now64(9)) + number
FROM numbers(24);

CREATE TABLE runs $on (
    team String,
    id String,
    began DateTime64(3, 'UTC'),
    title String,
    customer Nullable(String),
    thread Nullable(String),
    labels Array(String),
    details Map(LowCardinality(String), String),
    prompt Nullable(String) CODEC(ZSTD(3)),
    answer Nullable(String) CODEC(ZSTD(3)),
    starred Bool,
    written DateTime64(3, 'UTC'),
    is_deleted UInt8,
    INDEX by_id id TYPE bloom_filter(0.001) GRANULARITY 1,
    INDEX by_detail mapValues(details) TYPE bloom_filter(0.01) GRANULARITY 1
) ENGINE = $RReplacingMergeTree(written, is_deleted)
PARTITION BY toYYYYMM(began)
ORDER BY (team, toDate(began), id);

CREATE TABLE steps $on (
    team String,
    id String,
    run String,
    kind LowCardinality(String),
    began DateTime64(3, 'UTC'),
    ended Nullable(DateTime64(3, 'UTC')),
    model Nullable(String),
    tokens Map(LowCardinality(String), UInt64),
    prices Map(LowCardinality(String), Decimal(18, 12)),
    cost Nullable(Decimal(18, 12)),
    answer Nullable(String) CODEC(ZSTD(3)),
    written DateTime64(3, 'UTC'),
    is_deleted UInt8,
    INDEX by_run run TYPE bloom_filter GRANULARITY 1
) ENGINE = $RReplacingMergeTree(written, is_deleted)
PARTITION BY toYYYYMM(began)
ORDER BY (team, kind, toDate(began), id)
PRIMARY KEY (team, kind, toDate(began));

CREATE TABLE ratings $on (
    team String,
    id String,
    run String,
    at DateTime64(3, 'UTC'),
    criterion String,
    mark Float64,
    remark Nullable(String),
    written DateTime64(3, 'UTC'),
    is_deleted UInt8
) ENGINE = $RReplacingMergeTree(written, is_deleted)
PARTITION BY toYYYYMM(at)
ORDER BY (team, toDate(at), criterion, id);

CREATE TABLE stored_files $on (
    team String,
    run String,
    path String,
    written DateTime64(3, 'UTC'),
    is_deleted UInt8
) ENGINE = $RReplacingMergeTree(written, is_deleted)
ORDER BY (team, run, path);

CREATE TABLE benchmark_items $on (
    team String,
    benchmark String,
    item UInt32,
    run String,
    expected Nullable(String),
    written DateTime64(3, 'UTC'),
    is_deleted UInt8
) ENGINE = $RReplacingMergeTree(written, is_deleted)
ORDER BY (team, benchmark, item);

CREATE TABLE intake_journal $on (
    team String,
    id String,
    entity LowCardinality(String),
    at DateTime64(3, 'UTC')
) ENGINE = $RMergeTree
ORDER BY (team, entity, id);

CREATE TABLE run_drafts $on (
    team String,
    id String
) ENGINE = $RMergeTree
ORDER BY (team, id);

DROP TABLE run_drafts $on SYNC;

ALTER TABLE runs $on ADD COLUMN stage LowCardinality(String) DEFAULT 'live' AFTER team;

ALTER TABLE steps $on ADD COLUMN stage LowCardinality(String) DEFAULT 'live' AFTER team;

ALTER TABLE ratings $on ADD COLUMN stage LowCardinality(String) DEFAULT 'live' AFTER team;

ALTER TABLE runs $on ADD INDEX by_thread thread TYPE bloom_filter GRANULARITY 1;

CREATE TABLE team_stages $on (
    team String,
    stage String,
    last SimpleAggregateFunction(max, DateTime64(3, 'UTC'))
) ENGINE = $RAggregatingMergeTree
ORDER BY (team, stage);

CREATE MATERIALIZED VIEW runs_stages_mv $on TO $db.team_stages AS
SELECT team, stage, max(written) AS last
FROM $db.runs
GROUP BY team, stage;

CREATE MATERIALIZED VIEW steps_stages_mv $on TO $db.team_stages AS
SELECT team, stage, max(written) AS last
FROM $db.steps
GROUP BY team, stage;

CREATE MATERIALIZED VIEW ratings_stages_mv $on TO $db.team_stages AS
SELECT team, stage, max(written) AS last
FROM $db.ratings
GROUP BY team, stage;

CREATE VIEW runs_by_hour $on AS
SELECT team, toStartOfHour(began) AS hour, count() AS runs, uniqExact(customer) AS customers
FROM $db.runs FINAL
GROUP BY team, hour;

CREATE VIEW steps_by_hour $on AS
SELECT team, kind, toStartOfHour(began) AS hour, sumMap(tokens) AS used, sum(cost) AS spent
FROM $db.steps FINAL
GROUP BY team, kind, hour;

CREATE VIEW ratings_by_run $on AS
SELECT r.team AS team, r.title AS title, count() AS marks, sum(g.mark) AS total
FROM $db.ratings AS g FINAL
INNER JOIN $db.runs AS r FINAL ON r.id = g.run
GROUP BY team, title
