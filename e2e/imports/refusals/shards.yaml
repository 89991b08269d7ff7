source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (1)
  - configure:
      old_each: |
        <remote_servers><main replace="1"><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$old_tcp_port</port></replica></shard>
          <shard><replica><host>127.0.0.1</host><port>$old_2_tcp_port</port></replica></shard>
        </main></remote_servers>
  - run: import $db
    refuses: [[shard]]
  - configure:
      old_each: ""
      new_each: |
        <remote_servers><wide><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$new_tcp_port</port></replica></shard>
          <shard><replica><host>127.0.0.1</host><port>$new_2_tcp_port</port></replica></shard>
        </wide></remote_servers>
  - run: import $db --clickhouse-cluster wide
    refuses: [[shard]]
