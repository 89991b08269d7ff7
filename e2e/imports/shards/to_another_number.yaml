# It follows the refusal, and the guide's steps.
layout: Growing
database: Atomic
steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(1000)
  - configure:
      new_each: |
        <remote_servers><wide><secret>test</secret>
          <shard><replica><host>127.0.0.1</host><port>$new_tcp_port</port></replica></shard>
          <shard><replica><host>127.0.0.1</host><port>$new_2_tcp_port</port></replica></shard>
        </wide></remote_servers>
  - run: import $db --clickhouse-cluster wide
    refuses: [[Import into a cluster of 1 shard(s), add the other shards, Distributed, rebalance]]
  - run: import $db.events --finish --yes
  - grow:
  - new: |
      CREATE TABLE IF NOT EXISTS events $on (id UInt64) ENGINE = ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}') ORDER BY id;
      CREATE TABLE all_events $on AS events ENGINE = Distributed(main, $db, events, id)
  - run: rebalance $db.events --accept MixedReads --yes
    text: true
  - new: SELECT _shard_num, count(), sum(id % 2) FROM all_events GROUP BY ALL ORDER BY ALL
    gives: 1 500 0 2 500 500
