# A reload finds the same entries in another order, so no row is copied again.
# proves: Y-1
steps:
  - sql: |
      CREATE TABLE sites (site UInt64, plan UInt32) ENGINE = MergeTree ORDER BY tuple();
      INSERT INTO sites SELECT number, number + 100 FROM numbers(97);
      CREATE DICTIONARY plans (site UInt64, plan UInt32) PRIMARY KEY site
        SOURCE(CLICKHOUSE(DB '{db}' TABLE 'sites')) LAYOUT(HASHED()) LIFETIME(0);
      GRANT dictGet ON {db}.plans TO {db}_rebuilder;
      CREATE TABLE target (id UInt64, site UInt64)
        ENGINE = MergeTree ORDER BY id SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1;
      CREATE TABLE target__pub_new (id UInt64, site UInt64, plan UInt32) ENGINE = MergeTree ORDER BY (plan, id);
      INSERT INTO target SELECT number, number % 97 FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, columns: {plan: "dictGet('{db}.plans', 'plan', site)"}, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp, warnings: ["also a new key, starts the copy again"]}
  - sql: |
      TRUNCATE TABLE sites;
      INSERT INTO sites SELECT 96 - number, 196 - number FROM numbers(97);
      SYSTEM RELOAD DICTIONARY {db}.plans;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded, lacks: [a change of a dictionary]}
  - rows:
      of: SELECT * FROM target
      equal: SELECT number, number % 97, 100 + number % 97 FROM numbers(1000)
  - sql: SYSTEM FLUSH LOGS
  - rows:
      of: |
        SELECT sum(written_rows) FROM system.query_log
        WHERE user = '{db}_rebuilder' AND type = 'QueryFinish'
          AND query_kind = 'Insert' AND written_rows > 0
      equal: SELECT 1000
