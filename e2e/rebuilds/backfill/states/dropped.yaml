# The rollup has no total that would show a loss, but its values do. Its source has dropped a partition.
# proves: Y-13
steps:
  - sql: |
      CREATE TABLE raw (user UInt64, at DateTime('UTC'), path String, bytes UInt64)
        ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY (user, at);
      CREATE TABLE target (
        user UInt64, bytes_by_path SimpleAggregateFunction(sumMap, Tuple(Array(String), Array(UInt64))),
        mean_bytes AggregateFunction(avg, UInt64), entry_path AggregateFunction(argMin, String, DateTime('UTC')))
        ENGINE = AggregatingMergeTree ORDER BY user;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT user, sumMap([path], [bytes]) AS bytes_by_path, avgState(bytes) AS mean_bytes, argMinState(path, at) AS entry_path
        FROM raw GROUP BY user;
      -- Each user has rows in January 2020 and in the last hour, so no key vanishes with that January.
      INSERT INTO raw SELECT number % 10, toDateTime('2020-01-15', 'UTC') + number, concat('/', toString(number % 7)), number
        FROM numbers(0, 100);
      INSERT INTO raw SELECT number % 10, now() - 3600 + number, concat('/', toString(number % 7)), number FROM numbers(100, 100);
      ALTER TABLE raw DROP PARTITION 202001;
      CREATE TABLE history ENGINE = Memory AS
        SELECT user, sumMap(bytes_by_path), avgMerge(mean_bytes), argMinMerge(entry_path) FROM target GROUP BY user;
  - rows:
      of: SELECT count(), min(bytes) FROM raw
      equal: SELECT 100, 100
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: [RecomputedValues]}
  - rows:
      of: SELECT user, sumMap(bytes_by_path), avgMerge(mean_bytes), argMinMerge(entry_path) FROM target GROUP BY user
      equal: SELECT * FROM history
  - change: {accept: [RecomputedValues]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT user, sumMap(bytes_by_path), avgMerge(mean_bytes), argMinMerge(entry_path) FROM target GROUP BY user
      equal: SELECT user, sumMap([path], [bytes]), avg(bytes), argMin(path, at) FROM raw GROUP BY user
