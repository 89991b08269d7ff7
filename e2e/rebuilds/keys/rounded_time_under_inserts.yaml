# The sorting key of a table of flows begins with the time rounded to five minutes, instead of the exact time. The change is
# modelled on that of Akvorado 1.10. Flows arrive during the copy.
# proves: Y-1
steps:
  - settings: {allow_suspicious_low_cardinality_types: "1"}
  - sql: |
      CREATE VIEW flows AS
        SELECT number AS id, toDateTime('2026-03-01 23:00:00', 'UTC') + number * 37 % 7200 AS received,
        toIPv6(concat('2001:db8::', toString(number % 4))) AS exporter, concat('eth', toString(number % 3)) AS inbound,
        concat('eth', toString(number % 5)) AS outbound, 64 + number % 1400 AS bytes FROM numbers(20000);
      CREATE TABLE target (
        id UInt64, received DateTime('UTC') CODEC(DoubleDelta, LZ4), exporter LowCardinality(IPv6),
        inbound LowCardinality(String), outbound LowCardinality(String), bytes UInt64, bits ALIAS bytes * 8)
        ENGINE = MergeTree PARTITION BY toDate(received) ORDER BY (received, exporter, inbound, outbound);
      CREATE TABLE target__pub_new AS target
        ENGINE = MergeTree PARTITION BY toDate(received) ORDER BY (toStartOfFiveMinutes(received), exporter, inbound, outbound);
      INSERT INTO target SELECT * FROM flows WHERE id < 2000;
  - rebuild: {candidate: target__pub_new, maxChunkRows: 1000}
  - expect:
      status: Succeeded
      meanwhile:
        everyMilliseconds: 500
        sql: INSERT INTO target SELECT * FROM flows WHERE id >= 2000 + 10 * {n} AND id < 2010 + 10 * {n}
  - rows:
      of: SELECT * FROM target
      equal: SELECT * FROM flows WHERE id < 2000 + 10 * {n}
  - rows:
      of: SELECT sorting_key FROM system.tables WHERE database = '{db}' AND name = 'target'
      equal: SELECT 'toStartOfFiveMinutes(received), exporter, inbound, outbound'
