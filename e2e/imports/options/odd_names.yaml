steps:
  - old: |
      CREATE TABLE `a b'c.d;ü` (`x'y` UInt64, `a\`b` String, `_partition` String, n Nested(k UInt8, v String))
        ENGINE = MergeTree PARTITION BY `a\`b` ORDER BY `x'y` COMMENT 'it''s {a:String}';
      INSERT INTO `a b'c.d;ü` VALUES (1, 'it''s', '', [1], ['a']), (2, '\\', 'p', [], []);
      CREATE TABLE empty (id UInt64) ENGINE = MergeTree ORDER BY tuple();
      CREATE VIEW `select` AS SELECT `x'y` FROM `a b'c.d;ü`
  - run: import $db --finish --yes
  - same: [SELECT * FROM `select`, "SELECT name, comment FROM system.tables WHERE database = '$db'"]
