# A MATERIALIZED column must keep its value. The application has created both ledgers, and has filled one.
database: Atomic
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE rates ENGINE = Join(ANY, LEFT, id) AS SELECT number AS id, number * 2 AS rate FROM numbers(3);
      CREATE TABLE export ENGINE = File(TSV) AS SELECT 1 AS id;
      CREATE TABLE allowed ENGINE = Set AS SELECT 1 AS id;
      CREATE TABLE filled ENGINE = TinyLog AS SELECT 1 AS version;
      CREATE TABLE ledger (version UInt64, token UInt64 MATERIALIZED rand64(), next ALIAS version + 1) ENGINE = Log;
      INSERT INTO ledger VALUES (1)
  - new_each: |
      CREATE TABLE ledger (token UInt64 MATERIALIZED rand64(), version UInt64) ENGINE = Log;
      CREATE TABLE filled ENGINE = TinyLog AS SELECT 1 AS version
  - run: import $db
    refuses: [[ledger, Log on the new cluster, --skip], [filled, --skip], [rates, Join, --skip], [export, --skip], [allowed, --skip]]
    json: &printed {byHand: [{name: ledger}, {name: rates}, {name: export}, {name: allowed}]}
  - run: import $db --finish --yes --skip ledger --skip filled --skip rates --skip export --skip allowed
    json: *printed
    diff: true
  - follow: {new_each: [ledger, rates, export, allowed]}
  - same: ["SELECT version, token FROM ledger", "SELECT joinGet('$db.rates', 'rate', toUInt64(2))", SELECT * FROM export, EXISTS allowed]
