# Rows pass through a Null table, so the rollups are the only copy of them.
steps:
  - old: |
      CREATE TABLE raw (org UInt64, at DateTime, outcome Enum8('accepted' = 1, 'dropped' = 2), user UUID, ms Float64) ENGINE = Null;
      CREATE TABLE hourly (org UInt64, hour DateTime, outcome Enum8('accepted' = 1, 'dropped' = 2), seen UInt64, ms Float64, retention_days UInt16)
        ENGINE = SummingMergeTree((seen, ms)) PARTITION BY (retention_days, toMonday(hour)) ORDER BY (org, outcome, hour, cityHash64(org))
        SAMPLE BY cityHash64(org) TTL hour + toIntervalDay(retention_days) SETTINGS ttl_only_drop_parts = 1;
      CREATE TABLE sessions (org UInt64, users AggregateFunction(uniqCombined64, UUID), ms AggregateFunction(quantiles(0.5, 0.9), Float64),
        mean AggregateFunction(avg, Float64), last SimpleAggregateFunction(max, DateTime)) ENGINE = AggregatingMergeTree ORDER BY org;
      CREATE MATERIALIZED VIEW to_hourly TO hourly
        AS SELECT org, toStartOfHour(at) AS hour, outcome, count() AS seen, sum(raw.ms) AS ms, 90 AS retention_days FROM raw GROUP BY org, hour, outcome;
      CREATE MATERIALIZED VIEW to_sessions TO sessions AS SELECT org, uniqCombined64State(user) AS users,
        quantilesState(0.5, 0.9)(raw.ms) AS ms, avgState(raw.ms) AS mean, max(at) AS last FROM raw GROUP BY org
  - old: &traffic INSERT INTO raw SELECT number % 3, today() - number % 10, 1 + number % 2, reinterpretAsUUID(MD5(toString(number))), number / 4 FROM numbers(100)
  - run: import $db
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{old: *traffic}]}]
  - old: *traffic
  - new_2: *traffic
  - same: [SELECT * FROM hourly FINAL, "SELECT org, uniqCombined64Merge(users), avgMerge(mean) FROM sessions GROUP BY org"]
