# The application has already run its migrations on the new cluster.
source: Replicas
steps:
  - old: &schema |
      CREATE TABLE schema_migrations $on (version Int64, dirty UInt8, sequence UInt64) ENGINE = $RMergeTree ORDER BY sequence;
      CREATE TABLE traces $on (
        id String, timestamp DateTime64(3), project_id String, metadata Map(LowCardinality(String), String), tags Array(String),
        input Nullable(String) CODEC(ZSTD(3)), cost Nullable(Decimal64(12)), created_at DateTime64(3) DEFAULT now(), event_ts DateTime64(3), is_deleted UInt8,
        INDEX by_id id TYPE bloom_filter(0.001) GRANULARITY 1, INDEX by_key mapKeys(metadata) TYPE bloom_filter(0.01) GRANULARITY 1
      ) ENGINE = $RReplacingMergeTree(event_ts, is_deleted) PARTITION BY toYYYYMM(timestamp)
        PRIMARY KEY (project_id, toDate(timestamp)) ORDER BY (project_id, toDate(timestamp), id);
      CREATE VIEW hourly $on AS SELECT toStartOfHour(timestamp) AS hour, uniq(id) AS traces FROM traces FINAL GROUP BY hour;
      INSERT INTO schema_migrations SELECT 1, 0, toUnixTimestamp64Nano(now64(9))
  - new: *schema
  - old: |
      INSERT INTO traces (id, timestamp, project_id, metadata, cost, event_ts, is_deleted)
        SELECT toString(number % 60), toDateTime('2026-01-01') + number % 60 * 86400, 'p', map('k', 'v'), number / 8, 1767225600 + number, number % 7 = 0 FROM numbers(200);
      DELETE FROM traces WHERE id = '5'
  - run: import $db --dry-run
    refuses: [[schema_migrations, --skip]]
  - run: import $db --skip schema_migrations
    json: {created: []}
  - run: import $db --skip schema_migrations --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{old_2: DELETE FROM traces WHERE id = '6'}]}]
  - same: [SELECT * FROM hourly]
