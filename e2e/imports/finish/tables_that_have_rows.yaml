steps:
  - old: |
      CREATE TABLE ledger ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(3);
      CREATE TABLE seeded ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(3);
      CREATE TABLE equal ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(3);
      CREATE TABLE only_there (id UInt64) ENGINE = MergeTree ORDER BY id
  - new: |
      CREATE TABLE ledger $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE seeded $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE equal $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE only_there $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO ledger VALUES (0), (1), (2), (3);
      INSERT INTO seeded VALUES (7), (8), (9);
      INSERT INTO equal VALUES (2), (1), (0);
      INSERT INTO only_there VALUES (1)
  - same: [SELECT * FROM equal]
  - run: import $db
    refuses: [[ledger, --skip, --replace], [seeded, --replace], [only_there, --replace]]
  - run: import $db --finish --yes --skip ledger --replace seeded --replace only_there
    tables: {equal: {state: AlreadyThere}, seeded: {state: Published}}
  - new_each: SELECT (SELECT count() FROM ledger), (SELECT sum(id) FROM merge('^seeded__retired'))
    gives: 4 24
