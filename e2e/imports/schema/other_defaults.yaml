steps:
  - old: |
      CREATE TABLE events (id UInt64, unit String DEFAULT 'cent', note String, twice UInt64 ALIAS id * 2, size UInt64 DEFAULT id)
        ENGINE = MergeTree ORDER BY id;
      INSERT INTO events (id) VALUES (1);
      CREATE TABLE meant ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id, 'a' AS kind
  - new: |
      CREATE TABLE events $on (id UInt64, unit String DEFAULT 'euro', note String DEFAULT 'none', twice UInt64 ALIAS id * 3,
        size UInt64 MATERIALIZED id) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE meant $on (id UInt8, kind String DEFAULT 'b') ENGINE = $RMergeTree ORDER BY id
  - run: import $db --finish --yes
    refuses: [[events.unit, --accept ChangedColumns], [events.note], [events.twice], [events.size], [meant.kind]]
  - remedy: ALTER TABLE `$db`.`events`
  - run: import $db --dry-run
    exit: [1]
    never: [events.unit]
  - remedy: ALTER TABLE `$db`.`events`
  - run: import $db --dry-run
    exit: [1]
  - remedy: ALTER TABLE `$db`.`events`
  - run: import $db --dry-run
    exit: [1]
  - remedy: ALTER TABLE `$db`.`events`
  - run: import $db --finish --yes --skip meant
  - old: &later INSERT INTO events (id) VALUES (2)
  - new: *later
  - same: ["SELECT *, twice FROM events"]
  - run: import $db.meant --finish --yes --accept ChangedColumns
  - same: [SELECT * FROM meant]
