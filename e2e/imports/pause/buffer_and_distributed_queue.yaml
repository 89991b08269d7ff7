source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE buffered $on AS events ENGINE = Buffer($db, events, 1, 3600, 3600, 1000, 1000, 1000000, 1000000);
      CREATE TABLE spooled $on AS events ENGINE = Distributed(main, $db, events)
  - old_2: INSERT INTO buffered VALUES (1)
  - run: import $db --finish --yes --wait 1s
    exit: [1, 3]
    errors: [[buffered]]
  - old_2: |
      OPTIMIZE TABLE buffered;
      SYSTEM STOP DISTRIBUTED SENDS spooled;
      INSERT INTO spooled SETTINGS prefer_localhost_replica = 0, distributed_foreground_insert = 0 VALUES (2)
  - run: import $db --finish --yes --wait 1s
    exit: [1, 3]
    errors: [[spooled]]
  - old_2: SYSTEM START DISTRIBUTED SENDS spooled
  - run: import $db --finish --yes
    tables: {events: {rows: 2}}
