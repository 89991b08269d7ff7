source: Shards
steps:
  - old: CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id
  - configure:
      old_each: |
        <remote_servers><heavy><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$old_tcp_port</port></replica></shard>
          <shard><weight>3</weight><replica><host>127.0.0.1</host><port>$old_3_tcp_port</port></replica></shard>
        </heavy></remote_servers>
      new_each: |
        <remote_servers><narrow><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$new_tcp_port</port></replica></shard>
        </narrow></remote_servers>
  - run: import $db --from-clickhouse-cluster heavy
    refuses: [["weights [1, 3]", "[1, 1]"]]
  - run: import $db --from-clickhouse-cluster main --clickhouse-cluster narrow
    refuses: [[the source has 2 shard(s), weight 0, rebalance]]
  # With other weights, the same key selects another shard.
  - old: CREATE TABLE heavy_events $on AS events ENGINE = Distributed(heavy, $db, events, id)
  - run: import $db --from-clickhouse-cluster main --dry-run
    json: {byHand: [{name: heavy_events}]}
