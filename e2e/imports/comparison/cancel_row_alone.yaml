steps:
  - old: |
      CREATE TABLE sessions (id UInt64, sign Int8) ENGINE = CollapsingMergeTree(sign) ORDER BY id;
      INSERT INTO sessions VALUES (1, 1)
  - run: import $db
  - old: INSERT INTO sessions VALUES (2, -1)
  - run: import $db --finish --yes
  - same: ["SELECT id, sum(sign) FROM sessions GROUP BY id"]
