steps:
  - old: |
      CREATE TABLE events (id UInt64, day Date, note Nullable(String), tags Map(String, UInt8), CONSTRAINT positive CHECK id > 0)
        ENGINE = MergeTree PARTITION BY toYYYYMM(day) ORDER BY id TTL day + INTERVAL 9 YEAR;
      CREATE MATERIALIZED VIEW daily ENGINE = SummingMergeTree ORDER BY day AS SELECT day, sum(id / 4) AS total, any(note) AS note FROM events GROUP BY day;
      CREATE TABLE users (id UInt64, version UInt8, is_deleted UInt8) ENGINE = ReplacingMergeTree(version, is_deleted) ORDER BY id;
      CREATE TABLE ledger ENGINE = TinyLog AS SELECT 1 AS version;
      INSERT INTO events VALUES (1, '2026-01-01', NULL, {'a': 1});
      INSERT INTO users VALUES (1, 1, 0), (2, 1, 1)
  - run: import $db --from-url $older --finish --yes
    says: [older than ClickHouse 24.8]
