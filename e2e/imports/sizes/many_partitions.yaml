# They need two publications. The parts are listed twice for each of at most 32 batches, and not for each partition.
database: Atomic
steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = Null;
      CREATE MATERIALIZED VIEW each ENGINE = MergeTree PARTITION BY id ORDER BY id AS SELECT id FROM events;
      INSERT INTO events SETTINGS max_partitions_per_insert_block = 0 SELECT number FROM numbers(260)
  - run: import $db --finish --yes
    tables: {each: {state: Published, partitions: 260}}
  - old: |
      SYSTEM FLUSH LOGS;
      SELECT count() BETWEEN 1 AND 80 FROM system.query_log WHERE type = 'QueryFinish' AND user = '$reader' AND query LIKE '%hash_of_all_files%'
    gives: 1
