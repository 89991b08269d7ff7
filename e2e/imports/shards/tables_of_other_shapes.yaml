# `countries` is replicated over all shards, only the first shard has `ledger`, and only the second `second`.
source: Shards
database: Atomic
steps:
  - old: |
      CREATE TABLE countries $on (id UInt64) ENGINE = ReplicatedMergeTree('/tables/$db/countries', '{shard}-{replica}') ORDER BY id;
      INSERT INTO countries VALUES (1), (2);
      CREATE TABLE ledger (version UInt64) ENGINE = TinyLog;
      INSERT INTO ledger VALUES (7);
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE history $on (events UInt64) ENGINE = $RMergeTree ORDER BY tuple()
  - old_3: |
      CREATE TABLE second (id UInt64) ENGINE = MergeTree ORDER BY id;
      INSERT INTO second VALUES (1);
      ALTER TABLE events ADD COLUMN note String;
      CREATE MATERIALIZED VIEW nightly REFRESH EVERY 1 YEAR APPEND TO history EMPTY AS SELECT count() AS events FROM $db.events;
      SYSTEM STOP VIEWS
  - new: CREATE TABLE countries $on (id UInt64) ENGINE = $RMergeTree ORDER BY id
  - run: import $db
    refuses:
      - [second has rows on, the server of --from-url lacks it]
      - [events is defined otherwise on]
      - [countries is replicated over all shards on the source, within each shard]
  - old_3: |
      DROP TABLE second;
      ALTER TABLE events DROP COLUMN note
  - new: DROP TABLE countries $on SYNC
  - run: import $db --finish --yes
    json: {byHand: []}
    unequal: [ledger]
  - new_3: INSERT INTO countries VALUES (3)
  - new_each: SELECT sum(id) FROM countries
    eventually: 6
  - new: SELECT _shard_num, version FROM clusterAllReplicas(main, $db.ledger) ORDER BY ALL
    gives: 1 7 2 7
  - new: SELECT tcpPort() FROM clusterAllReplicas(main, system.tables) WHERE database = '$db' AND name = 'nightly'
    gives: $new_3_tcp_port
