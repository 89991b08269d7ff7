# 26.2 drops a repeated asynchronous insert, which 25.8 stores again. A table without a window drops none.
source: Engine
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      CREATE TABLE retried ENGINE = MergeTree ORDER BY id SETTINGS non_replicated_deduplication_window = 100 AS SELECT 1 AS id
  - run: import $db --dry-run --skip retried
  - run: import $db --finish --yes
    refuses: [[asynchronous insert, retried, "async_insert_deduplicate = '1'", --accept RepeatedInserts]]
  - run: import $db --finish --yes --accept RepeatedInserts
