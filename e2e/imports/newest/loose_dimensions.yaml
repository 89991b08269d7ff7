# From 26.7 an Aggregating table needs a setting for a column that is neither a key nor an aggregate.
layout: Engine
steps:
  - old: |
      CREATE TABLE events (id UInt64, name String) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE totals (id UInt64, name String, hits SimpleAggregateFunction(sum, UInt64)) ENGINE = AggregatingMergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW to_totals TO totals AS SELECT id, name, toUInt64(1) AS hits FROM events;
      CREATE MATERIALIZED VIEW inner_totals ENGINE = AggregatingMergeTree ORDER BY id AS SELECT id, name, countState() AS hits FROM events GROUP BY id, name;
      INSERT INTO events VALUES (1, 'a'), (2, 'b')
  - run: import $db --dry-run
  - run: import $db --finish --yes
    diff: true
  - old: &later INSERT INTO events VALUES (1, 'a')
  - new: *later
  - same: [SELECT * FROM totals FINAL, "SELECT id, countMerge(hits) FROM inner_totals GROUP BY id"]
