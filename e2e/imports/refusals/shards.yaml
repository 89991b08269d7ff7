source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = MergeTree ORDER BY id;
      INSERT INTO events VALUES (1)
  - old_2: INSERT INTO events VALUES (2)
  - configure:
      old_each: |
        <remote_servers><main replace="1"><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$old_tcp_port</port></replica></shard>
          <shard><replica><host>127.0.0.1</host><port>$old_2_tcp_port</port></replica></shard>
        </main><first><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$old_tcp_port</port></replica></shard>
        </first></remote_servers>
      new_each: |
        <remote_servers><wide><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$new_tcp_port</port></replica></shard>
          <shard><replica><host>127.0.0.1</host><port>$new_2_tcp_port</port></replica></shard>
        </wide></remote_servers>
  - run: import $db --from-clickhouse-cluster main
    refuses: [[the source has several shards, --from-database, --from-clickhouse-cluster]]
  - old: |
      CREATE DATABASE $db_gathered;
      GRANT SELECT ON $db_gathered.* TO $reader;
      CREATE TABLE $db_gathered.events AS events;
      INSERT INTO $db_gathered.events SELECT * FROM cluster(main, $db.events)
  - run: import $db --from-database $db_gathered --from-clickhouse-cluster first --clickhouse-cluster wide
    refuses: [[wide has several shards, Distributed, rebalance]]
  - run: import $db --from-database $db_gathered --from-clickhouse-cluster first --finish --yes
    unequal: [events]
  - new_each: SELECT id FROM events ORDER BY id
    gives: 1 2
  # A new shard gets rows of its own under this definition. The acceptance cases go on from such a table:
  # `servers_join_after_the_load` adds a shard after a publication, and `rebalance_to_two_shards` moves the rows of one shard to two.
  - new_each: SELECT engine, splitByChar('''', engine_full)[2] FROM system.tables WHERE database = '$db'
    gives: ReplicatedMergeTree /clickhouse/tables/{uuid}/{shard}
