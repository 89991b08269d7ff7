# Each table is cut into slices of 1,000, 200 and 50 rows.
steps:
  - old: |
      CREATE TABLE among (id UInt64, n UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE across AS among;
      CREATE TABLE during AS among;
      SYSTEM STOP MERGES among;
      SYSTEM STOP MERGES across;
      SYSTEM STOP MERGES during;
      INSERT INTO among SELECT number, 1 FROM numbers(1000);
      INSERT INTO among SELECT number, 1 FROM numbers(900, 200);
      INSERT INTO among SELECT number, 1 FROM numbers(1090, 50);
      INSERT INTO across SELECT number, 1 FROM numbers(1000);
      INSERT INTO across SELECT number, 1 FROM numbers(900, 200);
      INSERT INTO across SELECT number, 1 FROM numbers(1090, 50);
      INSERT INTO during SELECT number, 1 FROM numbers(1000);
      INSERT INTO during SELECT number, 1 FROM numbers(900, 200);
      INSERT INTO during SELECT number, 1 FROM numbers(1090, 50)
  - run: import $db --slice-bytes 100 --finish --stop-writers true
    meanwhile:
      - at: {before_new: [RENAME TABLE]}
      - at: {before_old: [system.asynchronous_inserts]}
        steps:
          - old: |
              SYSTEM START MERGES among;
              OPTIMIZE TABLE among FINAL;
              INSERT INTO across VALUES (2000, 1);
              SYSTEM START MERGES across;
              OPTIMIZE TABLE across FINAL;
              INSERT INTO during VALUES (2000, 1)
      # Neither the copy nor the comparison of the last slice then finds a row.
      - at: {before_new: [INSERT INTO, during__pub__import_]}
        steps:
          - old: |
              SYSTEM START MERGES during;
              OPTIMIZE TABLE during FINAL
    tables:
      among: {copiedRows: 1250, copiedRowsInPause: 0}
      across: {copiedRowsInPause: 1251}
      during: {copiedRowsInPause: 1252}
