# A column became EPHEMERAL, and the column that is computed from it is empty.
- sql: |
    CREATE TABLE t__retired_0123456789abcdef (id UInt8, url String, host String MATERIALIZED domain(url)) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE t (id UInt8, url String EPHEMERAL, host String MATERIALIZED domain(url)) ENGINE = MergeTree ORDER BY id;
    INSERT INTO t__retired_0123456789abcdef VALUES (1, 'https://example.com/');
    INSERT INTO t (id) VALUES (1);
- diff: $db.t --retained
  exit: 1
  table: {changedColumns: {host: 1}, left: {ownColumns: [url]}}
