# FINAL of the second partition is empty before and after it gets the tombstone.
steps:
  - old: |
      CREATE TABLE users (id UInt64, month UInt8, version UInt8, is_deleted UInt8) ENGINE = ReplacingMergeTree(version, is_deleted) PARTITION BY month ORDER BY id;
      INSERT INTO users VALUES (1, 1, 5, 0), (2, 1, 5, 0), (2, 2, 1, 1), (3, 2, 1, 0)
  - run: import $db
  - old: INSERT INTO users VALUES (1, 2, 6, 1)
  - run: import $db
    tables: {users: {copiedPartitions: 1}}
  # Now only the version of a tombstone changes.
  - old: INSERT INTO users VALUES (2, 2, 6, 1)
  - run: import $db --finish --yes
  - new_each: SELECT id FROM users FINAL
    gives: 3
