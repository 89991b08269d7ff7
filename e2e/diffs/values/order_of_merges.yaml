# The same inserts in another order give another `any`. That proves nothing, but another sum does.
- sql: |
    CREATE TABLE a (site UInt8, page AggregateFunction(any, String), last SimpleAggregateFunction(anyLast, String),
      median AggregateFunction(quantile(0.5), UInt64), hits SimpleAggregateFunction(sum, UInt64)) ENGINE = AggregatingMergeTree ORDER BY site;
    CREATE TABLE b AS a;
    CREATE TABLE copy AS a;
    INSERT INTO a SELECT 1, anyState('p'), 'p', quantileState(0.5)(number), 1 FROM numbers(20000);
    INSERT INTO a SELECT 1, anyState('q'), 'q', quantileState(0.5)(number), 1 FROM numbers(20000, 20000);
    INSERT INTO b SELECT 1, anyState('q'), 'q', quantileState(0.5)(number), 1 FROM numbers(20000, 20000);
    INSERT INTO b SELECT 1, anyState('p'), 'p', quantileState(0.5)(number), 1 FROM numbers(20000);
    OPTIMIZE TABLE a FINAL;
    INSERT INTO copy SELECT * FROM a;
- diff: $db.a $db.copy
  exit: 0
- diff: $db.a $db.b
  exit: 3
  says: [page, last]
- diff: $db.a $db.b --ignore-column page --ignore-column last --ignore-column median
  exit: 0
- sql: INSERT INTO b (site, hits) VALUES (1, 1)
- diff: $db.a $db.b
  exit: 1
  table: {changedColumns: {hits: 1}}
# A column that the engine does not add up is such an `any` too.
- sql: |
    CREATE TABLE totals_a ENGINE = SummingMergeTree ORDER BY site AS SELECT 1 AS site, 'p' AS title, 1 AS hits;
    CREATE TABLE totals_b ENGINE = SummingMergeTree ORDER BY site AS SELECT 1 AS site, 'q' AS title, 1 AS hits;
- diff: $db.totals_a $db.totals_b
  exit: 3
  says: [title]
