# Spans, with the kinds of columns that OpenTelemetry's exporter has. The copy is sorted for lookups by trace.
- sql: |
    CREATE TABLE spans (Timestamp DateTime64(9) CODEC(Delta, ZSTD), TraceId String, ServiceName LowCardinality(String),
      SpanAttributes Map(LowCardinality(String), String), Duration UInt64,
      Events Nested(Timestamp DateTime64(9), Name LowCardinality(String), Attributes Map(LowCardinality(String), String)),
      INDEX trace TraceId TYPE bloom_filter GRANULARITY 1)
      ENGINE = MergeTree PARTITION BY toDate(Timestamp) ORDER BY (ServiceName, toDateTime(Timestamp)) TTL toDate(Timestamp) + INTERVAL 30 DAY;
    CREATE TABLE by_trace AS spans ENGINE = MergeTree PARTITION BY toStartOfWeek(Timestamp) ORDER BY TraceId TTL toDate(Timestamp) + INTERVAL 30 DAY;
    INSERT INTO spans SELECT now64(9) - number * 60 AS at, hex(cityHash64(number)), ['cart', 'search'][number % 2 + 1], map('route', '/', 'status', '200'), number,
      [at], ['exception'], [map('type', 'timeout', 'retry', '1')] FROM numbers(5000);
    INSERT INTO by_trace SELECT * REPLACE (arrayMap(it -> mapSort(it), `Events.Attributes`) AS `Events.Attributes`) FROM spans;
- {diff: $db.spans $db.by_trace, exit: 0, table: {left: {rows: 5000}}}
- sql: ALTER TABLE by_trace UPDATE `Events.Attributes` = [map('type', 'timeout')] WHERE Duration = 77 SETTINGS mutations_sync = 1
- {diff: $db.spans $db.by_trace --key TraceId, exit: 1, counts: [0, 0, 1], table: {changedColumns: {Events.Attributes: 1}}}
- diff: $db.spans $db.by_trace --where "Timestamp > now() - INTERVAL 1 YEAR AND SpanAttributes['status'] = '200'"
  exit: 1
  counts: [1, 1, 0]
