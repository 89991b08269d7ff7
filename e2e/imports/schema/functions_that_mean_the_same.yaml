# These functions have changed since 24.8, but not for such arguments.
steps:
  - old: |
      CREATE TABLE visits (id UInt64, note Nullable(String), at DateTime, capped UInt64 DEFAULT least(id, 5),
        day String DEFAULT formatDateTime(at, '%Y-%m-%d')) ENGINE = MergeTree PARTITION BY dateTrunc('month', at) ORDER BY id;
      CREATE TABLE totals (id UInt64, visits UInt64) ENGINE = SummingMergeTree ORDER BY id;
      CREATE MATERIALIZED VIEW to_totals TO totals AS SELECT greatest(id, 3) AS id, count() AS visits FROM visits GROUP BY id
  - old: &traffic INSERT INTO visits (id, at) VALUES (1, '2026-01-02 00:00:00'), (9, '2026-01-02 00:00:00')
  - run: import $db --finish --yes
  - old: *traffic
  - new: *traffic
  - same: [SELECT * FROM visits, SELECT * FROM totals FINAL]
