steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = MergeTree PARTITION BY id % 3 ORDER BY id;
      INSERT INTO events SELECT number FROM numbers(30);
      INSERT INTO events SELECT number FROM numbers(30)
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{old: OPTIMIZE TABLE events FINAL}]}]
    tables: {events: {copiedPartitions: 3, comparedPartitions: 3}}
