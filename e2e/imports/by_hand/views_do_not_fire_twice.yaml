# The totals are imported, so the printed INSERT must not feed them again: neither through the application's view nor through a new one.
steps:
  - old: |
      CREATE TABLE payments (cents UInt64) ENGINE = Memory;
      CREATE TABLE totals (cents UInt64) ENGINE = MergeTree ORDER BY tuple();
      CREATE MATERIALIZED VIEW adds TO totals AS SELECT sum(cents) AS cents FROM payments;
      CREATE MATERIALIZED VIEW adds_fees TO totals AS SELECT count() AS cents FROM payments;
      INSERT INTO payments VALUES (100), (200)
  - new: |
      CREATE TABLE payments $on (cents UInt64) ENGINE = $RMergeTree ORDER BY tuple();
      CREATE TABLE totals $on (cents UInt64) ENGINE = $RMergeTree ORDER BY tuple();
      CREATE MATERIALIZED VIEW adds $on TO $db.totals AS SELECT sum(cents) AS cents FROM $db.payments
  - run: import $db --finish --yes --skip payments
    json: {byHand: [{name: payments}, {name: adds_fees}]}
  - follow: {new: [payments, adds_fees]}
  - old: INSERT INTO payments VALUES (5)
  - new: INSERT INTO payments VALUES (5)
  - same: [SELECT * FROM payments, SELECT * FROM totals]
