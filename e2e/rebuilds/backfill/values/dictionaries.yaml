# One view reads a dictionary itself, one through the ALIAS columns of its source, and a default of the table reads it too.
# The younger view adds to the stored keys, and no log shows what a dictionary gave, so the table does not count as new.
# proves: Y-12, Y-13
grants: [--backfill]
steps:
  - sql: |
      CREATE DICTIONARY prices (item UInt64, price UInt64 DEFAULT 10) PRIMARY KEY item SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0);
      CREATE TABLE raw (id UInt64, net UInt64 ALIAS dictGet('{db}.prices', 'price', id), gross UInt64 ALIAS 2 * net)
        ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (id UInt64, revenue UInt64, listed UInt64 MATERIALIZED dictGet('{db}.prices', 'price', id))
        ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      CREATE MATERIALIZED VIEW direct TO target AS SELECT id, dictGet('{db}.prices', 'price', id) AS revenue FROM raw;
      INSERT INTO raw SELECT number FROM numbers(100);
      CREATE MATERIALIZED VIEW aliased TO target AS SELECT id, gross AS revenue FROM raw;
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect:
      status: Blocked
      error: ["would change (100 keys)", add RecomputedValues]
      warnings: ["a JOIN, a subquery or a dictionary", to the default of listed]
