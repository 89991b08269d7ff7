# Only the new table has the column that the clock fills, and the column that merges do not sum follows from the key.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE raw (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (id UInt64, hits UInt64, label String DEFAULT toString(id)) ENGINE = SummingMergeTree ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, hits UInt64, label String DEFAULT toString(id), added DateTime MATERIALIZED now())
        ENGINE = SummingMergeTree ORDER BY id;
      INSERT INTO raw SELECT number % 10 FROM numbers(100);
      CREATE MATERIALIZED VIEW to_target TO target AS SELECT id, count() AS hits FROM raw GROUP BY id;
      INSERT INTO raw SELECT number % 10 FROM numbers(50);
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Succeeded}
  - rows: {of: "SELECT label, hits FROM target FINAL", equal: "SELECT toString(id), count() FROM raw GROUP BY id"}
