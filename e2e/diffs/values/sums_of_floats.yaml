# Each of 3,000 sums was added in another order. That is more than the command examines one by one.
- sql: |
    CREATE TABLE a (id UInt64, revenue Float64) ENGINE = SummingMergeTree ORDER BY id;
    CREATE TABLE b AS a;
    INSERT INTO a SELECT number, (number + 0.1) + 0.2 + 0.3 FROM numbers(3000);
    INSERT INTO b SELECT number, 0.3 FROM numbers(3000);
    INSERT INTO b SELECT number, 0.2 FROM numbers(3000);
    INSERT INTO b SELECT number, number + 0.1 FROM numbers(3000);
    CREATE TABLE plain_a ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id, 0.3 AS revenue;
    CREATE TABLE plain_b ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id, 0.1 + 0.2 AS revenue;
    CREATE TABLE states_a (id UInt8, revenue AggregateFunction(sum, Float64), simple SimpleAggregateFunction(sum, Float64)) ENGINE = AggregatingMergeTree ORDER BY id;
    CREATE TABLE states_b AS states_a;
    INSERT INTO states_a SELECT 1, sumState(0.3), 0.3;
    INSERT INTO states_b SELECT 1, sumState(0.1 + 0.2), 0.1 + 0.2;
- {diff: $db.a $db.b, exit: 3, says: [revenue, --allow-rounding]}
- {diff: $db.a $db.b --allow-rounding, exit: 0}
- {diff: $db.states_a $db.states_b, exit: 3, says: ["revenue, simple"]}
- {diff: $db.states_a $db.states_b --allow-rounding, exit: 0}
# A float that no engine adds up gets no allowance.
- diff: $db.plain_a $db.plain_b --allow-rounding
  exit: 1
# A cent moves from one key to another, so the table's total stays.
- sql: INSERT INTO b VALUES (5, 0.01), (6, -0.01)
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 2]
- sql: INSERT INTO a VALUES (5, 0.01), (6, -0.01), (7, nan), (8, inf)
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 2]
- sql: INSERT INTO b VALUES (7, nan), (8, inf)
- diff: $db.a $db.b --allow-rounding
  exit: 0
