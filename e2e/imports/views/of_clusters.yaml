# `twin` has the source's replicas under another name. `split` has them as two shards, and so shows each row twice.
source: Replicas
steps:
  - configure:
      old_each: |
        <remote_servers><twin><secret>test</secret><shard><internal_replication>true</internal_replication>
          <replica><host>127.0.0.1</host><port>$old_tcp_port</port></replica><replica><host>127.0.0.1</host><port>$old_2_tcp_port</port></replica>
        </shard></twin><split><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$old_tcp_port</port></replica></shard>
          <shard><replica><host>127.0.0.1</host><port>$old_2_tcp_port</port></replica></shard>
        </split></remote_servers>
      new_each: |
        <remote_servers><careless><secret>test</secret><shard>
          <replica><host>127.0.0.1</host><port>$new_tcp_port</port></replica><replica><host>127.0.0.1</host><port>$new_2_tcp_port</port></replica>
        </shard></careless><split><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$new_tcp_port</port></replica></shard>
          <shard><replica><host>127.0.0.1</host><port>$new_2_tcp_port</port></replica></shard>
        </split></remote_servers>
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE of_twin $on AS events ENGINE = Distributed(twin, $db, events);
      CREATE TABLE of_macro $on AS events ENGINE = Distributed('{cluster}', $db, events);
      CREATE TABLE of_split $on AS events ENGINE = Distributed(split, $db, events);
      CREATE VIEW counted $on AS SELECT count() AS events FROM cluster(twin, $db.events);
      INSERT INTO events VALUES (1)
  - run: import $db --from-clickhouse-cluster main --clickhouse-cluster careless --dry-run
    refuses: [[careless lacks internal_replication]]
  - run: import $db --from-clickhouse-cluster main --finish --yes
    json: {created: [events, of_twin, of_macro, counted], byHand: [{name: of_split}]}
    diff: true
  - follow: {new: [of_split]}
  - run: import $db --from-clickhouse-cluster main --dry-run
  - old: &insert INSERT INTO of_twin SETTINGS distributed_foreground_insert = 1 VALUES (2)
  - new_2: *insert
  - old_2: SYSTEM SYNC REPLICA events
  - same: [SELECT * FROM of_twin, SELECT * FROM of_macro, SELECT * FROM of_split, SELECT * FROM counted]
