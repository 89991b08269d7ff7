# FINAL would drop the tombstone, and the cancel row whose state is yet to come.
steps:
  - old: |
      CREATE TABLE users (id UInt64, version UInt8, is_deleted UInt8) ENGINE = ReplacingMergeTree(version, is_deleted) ORDER BY id;
      INSERT INTO users VALUES (1, 5, 1), (2, 5, 0);
      CREATE TABLE carts (id UInt64, sign Int8, version UInt8) ENGINE = VersionedCollapsingMergeTree(sign, version) ORDER BY id;
      INSERT INTO carts VALUES (1, -1, 1), (2, 1, 1)
  - run: import $db --finish --yes
  - old: &later |
      INSERT INTO users VALUES (1, 4, 0);
      INSERT INTO carts VALUES (1, 1, 1)
  - new: *later
  - same: [SELECT * FROM users FINAL, "SELECT id, sum(sign) FROM carts GROUP BY id"]
