# Each insert is less than rounding could explain, or leaves the results of the states as they are.
steps:
  - old: |
      CREATE TABLE totals (id UInt8, revenue Float32) ENGINE = SummingMergeTree ORDER BY id;
      INSERT INTO totals VALUES (1, 5000);
      CREATE TABLE large (id UInt8, revenue Float32) ENGINE = SummingMergeTree ORDER BY id;
      INSERT INTO large VALUES (1, 1000000);
      CREATE TABLE means (id UInt8, mean AggregateFunction(avg, UInt8)) ENGINE = AggregatingMergeTree ORDER BY id;
      INSERT INTO means SELECT 1, avgState(5)
  - run: import $db
  - run: import $db
    tables: {totals: {copiedPartitions: 0}, means: {copiedPartitions: 0}}
  - old: |
      INSERT INTO totals VALUES (1, 2);
      INSERT INTO large VALUES (1, 1);
      INSERT INTO means SELECT 1, avgState(5) FROM numbers(100)
  - run: import $db --finish --yes
  - new_each: SELECT (SELECT sum(revenue) FROM totals), (SELECT sum(revenue) FROM large)
    gives: 5002 1000001
  - same: [SELECT hex(toString(avgMergeState(mean))) FROM means]
