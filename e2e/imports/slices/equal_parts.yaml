# Two slices have the same part, and the server skips the second when they are added.
steps:
  - old: |
      CREATE TABLE totals (id UInt64, n UInt64) ENGINE = SummingMergeTree ORDER BY id SETTINGS replicated_deduplication_window = 100;
      SYSTEM STOP MERGES totals;
      INSERT INTO totals SELECT number, 1 FROM numbers(1000);
      INSERT INTO totals SELECT number, 1 FROM numbers(100)
  - new: CREATE TABLE totals $on (id UInt64, n UInt64) ENGINE = $RSummingMergeTree ORDER BY id SETTINGS replicated_deduplication_window = 100
  - run: import $db --slice-bytes 100 --finish --stop-writers true --accept Deduplication
    meanwhile:
      - at: {before_new: [RENAME TABLE]}
      - at: {before_old: [system.asynchronous_inserts]}
        steps: [{old: "INSERT INTO totals SELECT number, 1 FROM numbers(100)"}]
    says: [Comparing a whole partition]
  - new_each: SELECT sum(n) FROM totals
    gives: 1200
