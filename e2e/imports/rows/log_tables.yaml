# The ledger is emptied and gets as many rows again, so only its values show the change.
steps:
  - old: |
      CREATE TABLE ledger (version UInt64, note Nullable(String), token UInt64 MATERIALIZED rand64()) ENGINE = TinyLog COMMENT 'migrations';
      INSERT INTO ledger VALUES (1, NULL), (1, NULL);
      CREATE TABLE payments (cents UInt64) ENGINE = StripeLog;
      CREATE TABLE totals (cents UInt64) ENGINE = SummingMergeTree ORDER BY tuple();
      CREATE MATERIALIZED VIEW adds TO totals AS SELECT cents FROM payments;
      INSERT INTO payments VALUES (100);
      CREATE TABLE unused (id UInt8) ENGINE = Log
  - run: import $db --dry-run
    says: [ledger has the engine TinyLog, without a key]
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - at: asked
        steps:
          - old: |
              TRUNCATE TABLE ledger;
              INSERT INTO ledger VALUES (2, 'a'), (3, 'b');
              INSERT INTO payments VALUES (100)
    json: {byHand: []}
    diff: true
  - run: import $db --finish --yes
    tables: {ledger: {state: AlreadyThere}}
  - old: INSERT INTO payments VALUES (100)
  - new: INSERT INTO payments VALUES (100)
  - same: [SELECT * FROM payments, SELECT sum(cents) FROM totals, "SELECT comment FROM system.tables WHERE database = '$db' AND name = 'ledger'"]
