# A merge keeps one of two states, and the later cancellation then removes the row. The same inserts without a merge keep it.
- sql: |
    CREATE TABLE unmerged (user UInt64, views UInt32, sign Int8) ENGINE = CollapsingMergeTree(sign) ORDER BY user;
    CREATE TABLE merged AS unmerged;
    SYSTEM STOP MERGES unmerged;
    INSERT INTO unmerged VALUES (1, 5, 1), (1, 5, 1);
    INSERT INTO merged SELECT * FROM unmerged;
    OPTIMIZE TABLE merged FINAL;
- diff: $db.unmerged $db.merged
  exit: 3
- sql: |
    INSERT INTO unmerged VALUES (1, 5, -1);
    INSERT INTO merged VALUES (1, 5, -1);
- diff: $db.unmerged $db.merged
  exit: 1
