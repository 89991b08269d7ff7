# A queue is stopped with DETACH, of itself or of its view, and system.tables then leaves that object out.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE archive ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      CREATE MATERIALIZED VIEW totals ENGINE = SummingMergeTree ORDER BY tuple() AS SELECT count() AS events FROM events;
      CREATE TABLE clicks (id UInt64) ENGINE = Kafka('$silent', 'clicks', 'group', 'JSONEachRow');
      CREATE TABLE views (id UInt64) ENGINE = Kafka('$silent', 'views', 'group', 'JSONEachRow');
      CREATE MATERIALIZED VIEW of_clicks TO events AS SELECT id FROM clicks;
      CREATE MATERIALIZED VIEW of_views TO events AS SELECT id FROM views;
      CREATE DICTIONARY names (id UInt64) PRIMARY KEY id SOURCE(CLICKHOUSE(DB '$db' TABLE 'events' PASSWORD 'secret')) LAYOUT(FLAT()) LIFETIME(0);
      DETACH DICTIONARY names;
      CREATE TABLE gone (id UInt64) ENGINE = MergeTree ORDER BY id;
      RENAME TABLE gone TO dropped;
      DROP TABLE dropped SYNC;
      DETACH TABLE clicks;
      DETACH TABLE of_views PERMANENTLY;
      DETACH TABLE totals;
      DETACH TABLE archive
  - run: import $db --finish --yes
    refuses: [[archive, detached, ATTACH], [totals, detached, ATTACH]]
  - run: import $db --finish --yes --skip archive --skip totals
    json:
      created: [events]
      byHand: [{name: names, reason: "its definition has a secret, which the source hides. Write the secret in place of [HIDDEN]"}, {name: clicks}, {name: of_clicks, reason: it needs clicks}, {name: views}, {name: of_views}]
  - follow: {new: [clicks, of_clicks, views, of_views]}
  - new_each: SHOW TABLES
    gives: clicks events of_clicks of_views views
