source: Shards
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (1)
  - old_3: INSERT INTO events VALUES (2)
  - run: import $db --from-address 127.0.0.1:$old_tcp_port
    refuses: [[2 shard(s), once for each shard]]
  - run: import $db --from-address 127.0.0.1:$old_3_tcp_port --from-address 127.0.0.1:$old_tcp_port
    refuses: [[is given for shard 1, but leads to shard 2]]
  - run: import $db --from-address 127.0.0.1:$old_tcp_port --from-address localhost:$old_tcp_port
    refuses: [[is given for shard 2, but leads to shard 1]]
  - run: import $db --shard-url http://127.0.0.1:$new_http_port --from-shard-url http://$silent/x?y
    exit: [1, 3]
    errors: [[--from-shard-url]]
  - run: import $db --finish --yes --shard-url http://127.0.0.1:$new_4_http_port
      --from-address 127.0.0.1:$old_tcp_port --from-address 127.0.0.1:$old_4_tcp_port
