# The definition names the storage policy that the target has by default.
# proves: Y-16
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target SELECT number, number FROM numbers(100);
  - rebuild:
      definition:
        sql: |
          CREATE TABLE target (id UInt64, at DateTime) ENGINE = MergeTree ORDER BY at SETTINGS storage_policy = 'default'
  - expect: {status: Succeeded}
  - rows:
      of: SELECT sorting_key, total_rows FROM system.tables WHERE database = '{db}' AND name = 'target'
      equal: SELECT 'at', 100
