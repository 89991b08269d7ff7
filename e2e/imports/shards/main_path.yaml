source: Shards
steps:
  - old: |
      CREATE TABLE events $on (id UInt64, day Date) ENGINE = $RMergeTree PARTITION BY day ORDER BY id;
      CREATE TABLE all_events $on AS events ENGINE = Distributed('{cluster}', $db, events, id);
      CREATE MATERIALIZED VIEW daily $on ENGINE = $RSummingMergeTree PARTITION BY day ORDER BY day AS SELECT day, count() AS n FROM events GROUP BY day;
      INSERT INTO all_events SELECT number, toDate('2026-01-01') + number % 3 FROM numbers(1000) SETTINGS distributed_foreground_insert = 1;
      INSERT INTO events VALUES (2000, '2026-02-01')
  - run: import $db --slice-bytes 100 --finish --stop-writers $ask
    meanwhile:
      - at: asked
        steps: [{old: "INSERT INTO all_events VALUES (1000, '2026-01-01'), (1001, '2026-01-01')"}]
    json: {byHand: []}
    tables: {events: {rows: 1003, partitions: 4, state: Published}, daily: {state: Published}}
    diff: true
  - same: ["SELECT _shard_num, count() FROM all_events GROUP BY _shard_num"]
  # Each new shard has pulled its own rows.
  - new_3: |
      SYSTEM FLUSH LOGS;
      SELECT DISTINCT extract(query, '127.0.0.1:([0-9]+)') FROM system.query_log WHERE user = '$author' AND query_kind = 'Insert'
    gives: $old_3_tcp_port
  - run: import $db --finish --yes
    tables: {events: {state: AlreadyThere}}
