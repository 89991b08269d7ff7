steps:
  - old: |
      CREATE TABLE events (id UInt64, n UInt64) ENGINE = MergeTree ORDER BY id;
      SYSTEM STOP MERGES events;
      INSERT INTO events SELECT number, 1 FROM numbers(1000);
      INSERT INTO events SELECT number, 1 FROM numbers(900, 200);
      INSERT INTO events SELECT number, 1 FROM numbers(1090, 50)
  # A partition that nobody writes to is whole in the working table afterwards.
  - run: import $db --slice-bytes 100
    tables: {events: {copiedRows: 1250}}
  - new_each: SELECT name, total_rows FROM system.tables WHERE database = '$db' AND name != 'events'
    eventually: events__pub__import 1250
  # The next run finds the parts that it has.
  - old: INSERT INTO events SELECT number, 1 FROM numbers(2000, 20)
  - run: import $db --slice-bytes 100 --finish --stop-writers true
    meanwhile: [{at: {after_new: [ATTACH PARTITION]}, then: kill}]
    exit: [null]
  - old: INSERT INTO events VALUES (3000, 1)
  - run: import $db --slice-bytes 100 --finish --stop-writers true
    tables: {events: {copiedRows: 1}}
