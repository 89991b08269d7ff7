CREATE TABLE events $on (
    id UInt64, day Date, user UInt8, cents UInt32, note Nullable(String), tags Map(String, UInt8), drawn UInt32 MATERIALIZED rand()
) ENGINE = $RMergeTree PARTITION BY day ORDER BY (user, id);
CREATE TABLE users $on (id UInt64, day Date, name String, version UInt64, is_deleted UInt8)
    ENGINE = $RReplacingMergeTree(version, is_deleted) PARTITION BY day ORDER BY id;
CREATE TABLE names $on (id UInt64, name String) ENGINE = $RReplacingMergeTree ORDER BY id;
CREATE TABLE sessions $on (id UInt64, hits UInt64, sign Int8) ENGINE = $RCollapsingMergeTree(sign) ORDER BY id;
CREATE TABLE carts $on (id UInt64, items UInt64, sign Int8, version UInt64)
    ENGINE = $RVersionedCollapsingMergeTree(sign, version) ORDER BY id;
CREATE TABLE metrics $on (Path String, Time DateTime, Value Float64, Version UInt64)
    ENGINE = $RGraphiteMergeTree('rollup') ORDER BY (Path, Time);
CREATE TABLE daily $on (day Date, user UInt8, events UInt64, cents UInt64) ENGINE = $RSummingMergeTree ORDER BY (day, user);
CREATE TABLE visitors $on (day Date, users AggregateFunction(uniqExact, UInt8), events AggregateFunction(sum, UInt64))
    ENGINE = $RAggregatingMergeTree PARTITION BY day ORDER BY day;
CREATE MATERIALIZED VIEW to_daily $on TO daily AS SELECT day, user, count() AS events, sum(cents) AS cents FROM events GROUP BY day, user;
CREATE MATERIALIZED VIEW a_second_rollup $on TO visitors
    AS SELECT day, uniqExactState(user) AS users, sumState(events) AS events FROM daily GROUP BY day;
CREATE MATERIALIZED VIEW by_user $on ENGINE = $RSummingMergeTree PARTITION BY day ORDER BY user
    AS SELECT day, user, count() AS events FROM events GROUP BY day, user;
CREATE VIEW current_names $on AS SELECT id, name FROM names FINAL;
CREATE DICTIONARY name_of $on (id UInt64, name String) PRIMARY KEY id
    SOURCE(CLICKHOUSE(DB '$db' TABLE 'current_names')) LAYOUT(HASHED()) LIFETIME(0)
