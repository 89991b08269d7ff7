# The source is read in slices, and both sides of the join have deleted rows.
# proves: Y-2, Y-11
steps:
  - sql: |
      CREATE TABLE target (id UInt64, version UInt64, amount String) ENGINE = MergeTree ORDER BY (id, amount);
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE raw AS target;
      INSERT INTO raw SELECT number AS id, 1 AS version, toString(id % 200) AS amount FROM numbers(500);
      DELETE FROM raw WHERE id % 2 = 0;
      CREATE TABLE known AS target;
      INSERT INTO known SELECT number AS id, 1 AS version, toString(id % 200) AS amount FROM numbers(500);
      DELETE FROM known WHERE id % 3 = 0;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT id, version, amount FROM raw AS raw JOIN known AS known USING id;
  - rebuild: {candidate: target__pub_new, backfill: {}, maxChunkRows: 200}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target
      equal: |
        SELECT number AS id, 1 AS version, toString(id % 200) AS amount FROM numbers(500) WHERE id % 2 != 0 AND id % 3 != 0
