# A patch and a mutation change rows of slices that were equal, and a block commits late inside one.
source: Replicas
steps:
  - old: |
      CREATE TABLE patched $on (id UInt64, n UInt64) ENGINE = $RMergeTree ORDER BY id
        SETTINGS enable_block_number_column = 1, enable_block_offset_column = 1;
      CREATE TABLE mutated $on (id UInt64, n UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE late $on (id UInt64, n UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO patched SELECT number, 1 FROM numbers(1000);
      INSERT INTO patched SELECT number, 1 FROM numbers(900, 200);
      INSERT INTO patched SELECT number, 1 FROM numbers(1090, 50);
      INSERT INTO mutated SELECT number, 1 FROM numbers(1000);
      INSERT INTO mutated SELECT number, 1 FROM numbers(900, 200);
      INSERT INTO mutated SELECT number, 1 FROM numbers(1090, 50);
      INSERT INTO late SELECT number, 1 FROM numbers(1000)
  - run: import $db --slice-bytes 100 --finish --stop-writers true
    meanwhile:
      - at: {before_new: [CREATE TABLE]}
        steps:
          - old: SYSTEM STOP FETCHES late
          - old_2: INSERT INTO late VALUES (2000, 1)
          - old: INSERT INTO late SELECT number, 1 FROM numbers(3000, 100)
      - at: {before_new: [RENAME TABLE]}
        steps: [{old: SYSTEM START FETCHES late}]
      - at: {before_old: [system.asynchronous_inserts]}
        steps:
          - old: |
              UPDATE patched SET n = 2 WHERE id = 3 SETTINGS allow_experimental_lightweight_update = 1;
              ALTER TABLE mutated DELETE WHERE id = 1139 SETTINGS mutations_sync = 2
    tables:
      mutated: {copiedRowsInPause: 49}
  - new_each: SELECT (SELECT sum(n) FROM patched), (SELECT count() FROM mutated), (SELECT count() FROM late)
    gives: 1251 1249 1101
