source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = MergeTree ORDER BY id;
      INSERT INTO events VALUES (1);
      CREATE TABLE apart $on (id UInt64) ENGINE = ReplicatedMergeTree('/tables/$db/{replica}', 'only') ORDER BY id;
      INSERT INTO apart VALUES (1)
  - old_2: |
      INSERT INTO events VALUES (2);
      INSERT INTO apart VALUES (2);
      CREATE TABLE only_here ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id
  - run: import $db
    refuses: [[events], [apart], [only_here]]
  - old: INSERT INTO events SELECT * FROM remote('127.0.0.1:$old_2_tcp_port', $db.events)
  - old_2: TRUNCATE TABLE events
  - run: import $db.events --finish --yes
  - new_each: SELECT count() FROM events
    gives: 2
