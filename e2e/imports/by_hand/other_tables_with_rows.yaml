steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE ledger ENGINE = TinyLog AS SELECT number AS version FROM numbers(3);
      CREATE TABLE rates ENGINE = Join(ANY, LEFT, id) AS SELECT number AS id, number * 2 AS rate FROM numbers(3);
      CREATE MATERIALIZED VIEW totals ENGINE = SummingMergeTree ORDER BY odd POPULATE AS SELECT id % 2 AS odd, count() AS events FROM events GROUP BY odd
  - run: import $db
    refuses: [[ledger, --skip], [rates, --skip], [totals, --skip]]
    json: &printed {byHand: [{name: ledger}, {name: rates}, {name: totals}]}
  - run: import $db --finish --yes --skip ledger --skip rates --skip totals
    json: *printed
  - follow: {new: [totals], new_each: [ledger, rates]}
  - old: INSERT INTO events VALUES (10)
  - new: INSERT INTO events VALUES (10)
  - same: [SELECT * FROM ledger, "SELECT joinGet('$db.rates', 'rate', toUInt64(2))", SELECT * FROM totals FINAL]
