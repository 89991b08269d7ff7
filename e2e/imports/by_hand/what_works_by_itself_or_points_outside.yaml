source: Replicas
database: Atomic
steps:
  - old: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (1), (2);
      CREATE TABLE queue $on (id UInt64) ENGINE = Kafka('$silent', 'events', 'group', 'JSONEachRow');
      CREATE TABLE outside $on (dummy UInt8) ENGINE = URL('http://127.0.0.1:$old_http_port/?query=SELECT+1', TSV);
      CREATE VIEW of_outside $on AS SELECT * FROM outside;
      CREATE VIEW of_remote $on AS SELECT * FROM remote('127.0.0.1:$old_tcp_port', system.one, 'harness', 'harness');
      CREATE DICTIONARY far $on (id UInt64) PRIMARY KEY id
        SOURCE(CLICKHOUSE(HOST '127.0.0.1' PORT $old_tcp_port USER 'harness' PASSWORD 'harness' DB '$db' TABLE 'events')) LAYOUT(FLAT()) LIFETIME(0);
      CREATE DICTIONARY by_query $on (dummy UInt64) PRIMARY KEY dummy
        SOURCE(CLICKHOUSE(QUERY 'SELECT dummy FROM remote(''127.0.0.1:$old_tcp_port'', system.one)')) LAYOUT(FLAT()) LIFETIME(0);
      CREATE VIEW of_far $on AS SELECT id FROM far;
      CREATE TABLE totals $on (events UInt64) ENGINE = $RMergeTree ORDER BY events;
      CREATE MATERIALIZED VIEW nightly $on REFRESH EVERY 1 YEAR APPEND TO totals EMPTY AS SELECT count() AS events FROM $db.outside
  - old_each: SYSTEM STOP VIEW $db.nightly
  - run: import $db --finish --yes
    json:
      created: [events, totals]
      byHand: [{name: queue}, {name: outside}, {name: of_outside}, {name: of_remote}, {name: far}, {name: of_far}, {name: nightly}, {name: by_query}]
  - new_each: SHOW TABLES
    gives: events totals
  - follow: {new: [queue, outside, of_outside, of_remote, far, of_far, nightly, by_query]}
  - new_each: SELECT count() FROM system.view_refreshes WHERE database = '$db' AND last_refresh_time IS NOT NULL
    gives: 0
  - new_2: EXISTS nightly
    gives: 0
  - same: [SHOW TABLES NOT LIKE 'nightly', SELECT * FROM of_outside, SELECT * FROM of_remote, SELECT * FROM of_far]
