# The source loses a partition, and then its nodes in Keeper, which were the only trace of that partition.
# proves: Y-13, C-15
steps:
  - sql: |
      CREATE TABLE raw (user UInt64, month UInt8, bytes UInt64)
        ENGINE = ReplicatedMergeTree('/{db}/raw', 'r1') PARTITION BY month ORDER BY user;
      CREATE TABLE target (user UInt64, mean_bytes AggregateFunction(avg, UInt64))
        ENGINE = ReplicatedAggregatingMergeTree('/{db}/target', 'r1') ORDER BY user;
      CREATE TABLE target__pub_new AS target ENGINE = ReplicatedAggregatingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY user;
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT user, avgState(bytes) AS mean_bytes FROM raw GROUP BY user;
      INSERT INTO raw SELECT number % 10, intDiv(number, 100), number FROM numbers(200);
      ALTER TABLE raw DETACH PARTITION 0;
      ALTER TABLE raw DROP DETACHED PARTITION 0 SETTINGS allow_drop_detached = 1;
      DETACH TABLE raw SYNC;
      SYSTEM DROP REPLICA 'r1' FROM ZKPATH '/{db}/raw';
      ATTACH TABLE raw;
      SYSTEM RESTORE REPLICA {db}.raw;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["would change (10 keys)", RecomputedValues]}
  - rows:
      of: SELECT user, avgMerge(mean_bytes) FROM target GROUP BY user
      equal: SELECT number % 10 AS user, avg(number) FROM numbers(200) GROUP BY user
  - change: {accept: [RecomputedValues]}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT user, avgMerge(mean_bytes) FROM target GROUP BY user
      equal: SELECT user, avg(bytes) FROM raw GROUP BY user
