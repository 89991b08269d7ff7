steps:
  - old: |
      CREATE TABLE added (id UInt64, day Date, address String, country String DEFAULT 'none') ENGINE = MergeTree ORDER BY id;
      CREATE TABLE filtered AS added;
      CREATE TABLE blanked AS added;
      CREATE TABLE shortened AS added;
      ALTER TABLE shortened MODIFY TTL day + INTERVAL 1000 DAY;
      INSERT INTO added SELECT number, today() - if(number < 10, 0, 100), 'somewhere', 'fr' FROM numbers(100);
      INSERT INTO filtered SELECT * FROM added;
      INSERT INTO blanked SELECT * FROM added;
      INSERT INTO shortened SELECT * FROM added;
      ALTER TABLE added MODIFY TTL day + INTERVAL 10 DAY SETTINGS materialize_ttl_after_modify = 0;
      ALTER TABLE shortened MODIFY TTL day + INTERVAL 10 DAY SETTINGS materialize_ttl_after_modify = 0;
      ALTER TABLE filtered MODIFY TTL day + INTERVAL 10 DAY WHERE id % 2 = 0 SETTINGS materialize_ttl_after_modify = 0;
      ALTER TABLE blanked MODIFY COLUMN address String TTL day + INTERVAL 10 DAY,
        MODIFY COLUMN country String DEFAULT 'none' TTL day + INTERVAL 10 DAY SETTINGS materialize_ttl_after_modify = 0;
  - run: import $db --finish --yes
    refuses:
      - [added has 90 rows, REMOVE TTL, --accept LostHistory]
      - [shortened has 90 rows]
      - [filtered has 45 rows]
      - [blanked has 90 values of address, --accept LostHistory]
      - [blanked has 90 values of country]
  - old: REVOKE SELECT ON system.parts_columns FROM $reader
  - run: import $db.blanked --dry-run
    refuses: [[cannot tell, system.parts_columns, --accept LostHistory]]
  - old: |
      ALTER TABLE added REMOVE TTL;
      ALTER TABLE blanked MATERIALIZE TTL SETTINGS mutations_sync = 1
  - run: import $db --finish --yes --skip filtered --skip shortened
  - new_each: SELECT count() FROM added
    gives: 100
  - run: import $db --finish --yes --accept LostHistory
    text: true
    says: [except those that are past their TTL]
    unequal: [filtered, shortened]
  - same: [SELECT * FROM shortened WHERE id < 10, SELECT * FROM filtered WHERE id < 10 OR id % 2 = 1]
