# The prices have changed since the view stored the revenue. No compared total shows that, because the table does not add up its rows.
# proves: Y-12
steps:
  - sql: |
      CREATE TABLE prices (item UInt64, price UInt64) ENGINE = MergeTree ORDER BY item;
      INSERT INTO prices SELECT number, 10 FROM numbers(2);
      CREATE TABLE raw (id UInt64, item UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (id UInt64, revenue UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT id, price AS revenue FROM raw AS raw JOIN prices AS prices USING item;
      INSERT INTO raw SELECT number, number % 2 FROM numbers(1000);
      ALTER TABLE prices UPDATE price = 5 WHERE item = 1 SETTINGS mutations_sync = 1;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Blocked, error: ["would change (500 keys)", "add RecomputedValues"]}
  - change: {accept: [LostHistory]}
  - expect: {status: Blocked, error: ["add RecomputedValues"]}
  - rows: {of: SELECT sum(revenue) FROM target, equal: SELECT 10000}
  - change: {accept: [RecomputedValues]}
  - expect: {status: Succeeded}
  - rows: {of: SELECT sum(revenue) FROM target, equal: SELECT 7500}
