# The application has created the columns in another order, and a MATERIALIZED column must keep its value.
database: Atomic
steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = MergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW totals ENGINE = SummingMergeTree ORDER BY odd AS SELECT id % 2 AS odd, count() AS events, sum(id) AS total FROM events GROUP BY odd;
      CREATE MATERIALIZED VIEW seen (id UInt64, port UInt16 MATERIALIZED tcpPort()) ENGINE = MergeTree ORDER BY id AS SELECT id FROM events;
      INSERT INTO events VALUES (10), (20);
      CREATE TABLE ledger (version UInt64, token UInt64 MATERIALIZED rand64(), next ALIAS version + 1) ENGINE = Log;
      INSERT INTO ledger VALUES (1);
      CREATE TABLE export ENGINE = File(TSV) AS SELECT 1 AS id
  - new: |
      CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW totals $on ENGINE = ReplicatedSummingMergeTree('/import/$db/totals', '{replica}') ORDER BY odd
        AS SELECT id % 2 AS odd, sum(id) AS total, count() AS events FROM $db.events GROUP BY odd
  - run: import $db --finish --yes --skip totals --skip seen --skip ledger --skip export
  - follow: {new: [totals, seen], new_each: [ledger, export]}
  - same: ["SELECT events, total FROM totals", SELECT * FROM seen, "SELECT version, token FROM ledger", SELECT * FROM export]
  - new_each: SELECT DISTINCT port = $old_tcp_port FROM seen_rows
    gives: 1
