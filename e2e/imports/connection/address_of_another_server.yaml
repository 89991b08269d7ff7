source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (1)
  - run: import $db --from-address 127.0.0.1:$old_2_tcp_port
    refuses: [[--from-address]]
  - run: import $db --from-address 127.0.0.1:$old_http_port
    exit: [1, 3]
    refuses: [[--from-address]]
  - run: import $db --finish --yes --from-url http://127.0.0.1:$old_2_http_port --from-address 127.0.0.1:$old_2_tcp_port
