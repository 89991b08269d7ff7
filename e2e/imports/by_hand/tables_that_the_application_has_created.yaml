# A ledger that has rows gets no INSERT, and a replicated view gets its rows once.
database: Atomic
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE unused (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE ledger ENGINE = TinyLog AS SELECT number AS version FROM numbers(3);
      CREATE MATERIALIZED VIEW totals ENGINE = SummingMergeTree ORDER BY odd POPULATE AS SELECT id % 2 AS odd, count() AS events FROM events GROUP BY odd
  - new: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE unused $on (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE ledger $on (version UInt64) ENGINE = $RMergeTree ORDER BY version;
      INSERT INTO ledger SELECT number FROM numbers(3);
      CREATE MATERIALIZED VIEW totals $on ENGINE = ReplicatedSummingMergeTree('/import/$db/totals', '{replica}') ORDER BY odd
        AS SELECT id % 2 AS odd, count() AS events FROM events GROUP BY odd
  - run: import $db --skip ledger --skip totals
    refuses: [[unused, empty, drop it]]
  - new: DROP TABLE unused $on SYNC
  - run: import $db --finish --yes --skip ledger --skip totals
    json: {byHand: [{name: totals}]}
    says: [on one server]
  - follow: {new: [totals]}
  - same: [SELECT * FROM ledger, SELECT * FROM totals FINAL]
  - run: import $db --finish --yes --skip ledger --skip totals
    json: {byHand: []}
