# The second new replica lacks the merged part of the last slice, so it has to fetch it.
steps:
  - old: |
      CREATE TABLE events (id UInt64, n UInt64) ENGINE = MergeTree ORDER BY id;
      SYSTEM STOP MERGES events;
      INSERT INTO events SELECT number, 1 FROM numbers(1000);
      INSERT INTO events SELECT number, 1 FROM numbers(900, 200);
      INSERT INTO events SELECT number, 1 FROM numbers(1090, 50)
  - run: import $db --slice-bytes 100 --finish --stop-writers true
    meanwhile:
      - at: {before_new: [RENAME TABLE]}
        steps:
          - new_2: SYSTEM STOP MERGES events__pub__import_1_2
          - new: OPTIMIZE TABLE events__pub__import_1_2 FINAL SETTINGS alter_sync = 1
    tables: {events: {copiedRows: 1250}}
    never: [whole partition]
