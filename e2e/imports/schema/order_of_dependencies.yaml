# By name, each object comes before the one that it needs.
steps:
  - old: |
      CREATE TABLE z_names ENGINE = MergeTree ORDER BY id AS SELECT number AS id, toString(number) AS name FROM numbers(10);
      CREATE DICTIONARY y_name_of (id UInt64, name String) PRIMARY KEY id SOURCE(CLICKHOUSE(DB '$db' TABLE 'z_names')) LAYOUT(FLAT()) LIFETIME(0);
      CREATE TABLE x_events (id UInt64, name String DEFAULT dictGet('$db.y_name_of', 'name', id), INDEX i name TYPE bloom_filter)
        ENGINE = MergeTree ORDER BY id SETTINGS index_granularity = 128;
      CREATE TABLE w_inlet (id UInt64) ENGINE = Null;
      CREATE MATERIALIZED VIEW c_feed TO x_events AS SELECT id FROM w_inlet;
      CREATE VIEW b_names AS SELECT name FROM x_events;
      CREATE VIEW a_names AS SELECT name FROM b_names;
      INSERT INTO w_inlet VALUES (1), (2)
  - run: import $db --finish --yes
    json: {byHand: []}
  # The dictionary may have been loaded while its table was empty.
  - old: INSERT INTO w_inlet VALUES (3)
  - new_2: INSERT INTO w_inlet VALUES (3)
  - same:
      - SELECT * FROM a_names
      - SELECT * FROM y_name_of
      - SELECT table, name, type FROM system.data_skipping_indices WHERE database = '$db'
      - SELECT name, create_table_query LIKE '%index_granularity = 128%' FROM system.tables WHERE database = '$db'
