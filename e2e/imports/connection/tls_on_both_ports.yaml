steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --from-url https://127.0.0.1:$https_port
    exit: [1, 3]
    refuses: [[certificate, --from-ca-file]]
  - run: import $db --finish --yes --from-url https://127.0.0.1:$https_port --from-ca-file $ca_file
  - old: |
      SYSTEM FLUSH LOGS;
      SELECT DISTINCT is_initial_query, is_secure FROM system.query_log WHERE user = '$reader' ORDER BY is_initial_query
    gives: 0 1 1 1
