-- The migrations of an invented service for web analytics.
CREATE TABLE schema_migrations (
    version Int64,
    applied DateTime,
    sequence UInt64
) ENGINE = TinyLog;

INSERT INTO schema_migrations (version, applied, sequence)
SELECT 20240101000000 + number * 1000000, now(), toUnixTimestamp64Nano(now64(9)) + number
FROM numbers(20);

CREATE TABLE places $on (
    level LowCardinality(String),
    code String,
    title String
) ENGINE = $RMergeTree
ORDER BY (level, code)
SETTINGS index_granularity = 128;

CREATE DICTIONARY place_titles $on (
    level String,
    code String,
    title String
) PRIMARY KEY level, code
SOURCE(CLICKHOUSE(DB '$db' TABLE 'places'))
LAYOUT(COMPLEX_KEY_DIRECT());

CREATE TABLE hits $on (
    site UInt64,
    at DateTime('UTC') CODEC(Delta(4), LZ4),
    kind LowCardinality(String),
    reader UInt64,
    stay UInt64,
    page String CODEC(ZSTD(3)),
    extra Nested(name String, value String),
    income Nullable(Decimal(18, 3)),
    nation LowCardinality(FixedString(2)),
    province LowCardinality(String),
    town UInt32,
    came_from String CODEC(ZSTD(3)),
    campaign String,
    form_factor LowCardinality(String),
    agent LowCardinality(String),
    platform LowCardinality(String),
    land LowCardinality(FixedString(2)) ALIAS nation,
    area LowCardinality(String) ALIAS province,
    device LowCardinality(String) ALIAS form_factor,
    client LowCardinality(String) ALIAS agent,
    os LowCardinality(String) ALIAS platform,
    origin String ALIAS came_from,
    channel String ALIAS multiIf(campaign != '', 'paid', came_from = '', 'direct', 'referral')
) ENGINE = $RMergeTree
PARTITION BY toYYYYMM(at)
ORDER BY (site, toDate(at), kind, reader, at)
PRIMARY KEY (site, toDate(at), kind, reader)
SAMPLE BY reader;

CREATE TABLE stays $on (
    site UInt64,
    began DateTime('UTC'),
    reader UInt64,
    stay UInt64,
    first_page String,
    last_page String,
    pages Int32,
    seconds UInt32,
    sign Int8,
    revision UInt32,
    nation LowCardinality(FixedString(2)),
    province LowCardinality(String),
    town UInt32,
    came_from String CODEC(ZSTD(3)),
    campaign String,
    form_factor LowCardinality(String),
    agent LowCardinality(String),
    platform LowCardinality(String),
    land LowCardinality(FixedString(2)) ALIAS nation,
    area LowCardinality(String) ALIAS province,
    device LowCardinality(String) ALIAS form_factor,
    client LowCardinality(String) ALIAS agent,
    os LowCardinality(String) ALIAS platform,
    origin String ALIAS came_from,
    channel String ALIAS multiIf(campaign != '', 'paid', came_from = '', 'direct', 'referral'),
    bounced UInt8 ALIAS pages = 1,
    INDEX by_start began TYPE minmax GRANULARITY 1
) ENGINE = $RVersionedCollapsingMergeTree(sign, revision)
PARTITION BY toYYYYMM(began)
ORDER BY (site, toDate(began), reader, stay)
SAMPLE BY reader;

ALTER TABLE hits $on
    ADD COLUMN nation_title String ALIAS dictGet('$db.place_titles', 'title', ('nation', toString(nation))),
    ADD COLUMN province_title String ALIAS dictGet('$db.place_titles', 'title', ('province', toString(province))),
    ADD COLUMN town_title String ALIAS dictGet('$db.place_titles', 'title', ('town', toString(town)));

ALTER TABLE stays $on
    ADD COLUMN nation_title String ALIAS dictGet('$db.place_titles', 'title', ('nation', toString(nation))),
    ADD COLUMN province_title String ALIAS dictGet('$db.place_titles', 'title', ('province', toString(province))),
    ADD COLUMN town_title String ALIAS dictGet('$db.place_titles', 'title', ('town', toString(town)));

CREATE TABLE intake_counts $on (
    site UInt64,
    minute DateTime('UTC'),
    outcome LowCardinality(String),
    total UInt64
) ENGINE = $RSummingMergeTree(total)
ORDER BY (site, minute, outcome);

CREATE TABLE imported_totals $on (
    site UInt64,
    day Date,
    upload UInt64,
    readers UInt64,
    stays UInt64,
    seconds UInt64
) ENGINE = $RMergeTree
ORDER BY (site, day);

CREATE TABLE imported_origins $on (
    site UInt64,
    day Date,
    upload UInt64,
    came_from String,
    readers UInt64,
    stays UInt64,
    seconds UInt64
) ENGINE = $RMergeTree
ORDER BY (site, day, came_from);

CREATE TABLE imported_pages $on (
    site UInt64,
    day Date,
    upload UInt64,
    page String,
    readers UInt64,
    stays UInt64,
    seconds UInt64
) ENGINE = $RMergeTree
ORDER BY (site, day, page);

CREATE TABLE imported_first_pages $on (
    site UInt64,
    day Date,
    upload UInt64,
    first_page String,
    readers UInt64,
    stays UInt64,
    seconds UInt64
) ENGINE = $RMergeTree
ORDER BY (site, day, first_page);

CREATE TABLE imported_last_pages $on (
    site UInt64,
    day Date,
    upload UInt64,
    last_page String,
    readers UInt64,
    stays UInt64,
    seconds UInt64
) ENGINE = $RMergeTree
ORDER BY (site, day, last_page);

CREATE TABLE imported_goals $on (
    site UInt64,
    day Date,
    upload UInt64,
    goal String,
    readers UInt64,
    stays UInt64,
    seconds UInt64
) ENGINE = $RMergeTree
ORDER BY (site, day, goal);

CREATE TABLE imported_places $on (
    site UInt64,
    day Date,
    upload UInt64,
    nation String,
    readers UInt64,
    stays UInt64,
    seconds UInt64,
    nation_title String ALIAS dictGet('$db.place_titles', 'title', ('nation', nation))
) ENGINE = $RMergeTree
ORDER BY (site, day, nation);

CREATE TABLE imported_devices $on (
    site UInt64,
    day Date,
    upload UInt64,
    form_factor String,
    readers UInt64,
    stays UInt64,
    seconds UInt64
) ENGINE = $RMergeTree
ORDER BY (site, day, form_factor);

CREATE TABLE imported_agents $on (
    site UInt64,
    day Date,
    upload UInt64,
    agent String,
    readers UInt64,
    stays UInt64,
    seconds UInt64
) ENGINE = $RMergeTree
ORDER BY (site, day, agent);

CREATE TABLE imported_platforms $on (
    site UInt64,
    day Date,
    upload UInt64,
    platform String,
    readers UInt64,
    stays UInt64,
    seconds UInt64
) ENGINE = $RMergeTree
ORDER BY (site, day, platform)
