# Stored MATERIALIZED columns count, though SELECT * leaves them out.
- sql: |
    CREATE TABLE a (id UInt64, url String, host String MATERIALIZED domain(url), loud String ALIAS upper(url)) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b (url String, id UInt64, host String MATERIALIZED domainWithoutWWW(url), loud String ALIAS upper(url)) ENGINE = MergeTree ORDER BY id;
    INSERT INTO a VALUES (1, 'https://www.example.com/'), (2, 'https://example.org/');
    INSERT INTO b SELECT url, id FROM a;
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
  table: {changedColumns: {host: 1}}
- diff: $db.a $db.b --ignore-column host
  exit: 0
- diff: $db.a $db.b --where "host = 'example.org' AND loud != ''"
  exit: 0
  table: {left: {rows: 1}}
