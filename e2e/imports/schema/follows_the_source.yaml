# The import has created these tables. `kept` gets the source's ALTER by hand, and keeps its copy.
steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE kept (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW feed TO kept AS SELECT id FROM events;
      CREATE DICTIONARY known (id UInt64) PRIMARY KEY id SOURCE(CLICKHOUSE(DB '$db' TABLE 'events')) LAYOUT(HASHED()) LIFETIME(0);
      INSERT INTO events VALUES (1)
  - run: import $db
  - old: |
      ALTER TABLE events ADD COLUMN twice UInt64 ALIAS id * 2, ADD INDEX by_id id TYPE minmax;
      ALTER TABLE kept ADD COLUMN note String;
      ALTER TABLE kept MODIFY SETTING non_replicated_deduplication_window = 10
  - new: |
      ALTER TABLE kept $on ADD COLUMN note String;
      ALTER TABLE kept__pub__import $on ADD COLUMN note String
  - run: import $db --finish --yes
    json: {created: [events]}
    tables: {events: {copiedPartitions: 1}, kept: {copiedPartitions: 0}}
  - old: &later |
      INSERT INTO events VALUES (2);
      INSERT INTO kept VALUES (3, 'once');
      INSERT INTO kept VALUES (3, 'once')
  - new: *later
  - same: ["SELECT id, twice FROM events", SELECT * FROM kept, "SELECT name FROM system.data_skipping_indices WHERE database = '$db'"]
