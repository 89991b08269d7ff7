# The table is modelled on the traces of Langfuse. Both tables must be equal at the first try, although only the candidate has
# merged its rows.
# proves: Y-15
steps:
  - sql: |
      CREATE TABLE target (
        id String, at DateTime64(3), metadata Map(LowCardinality(String), String), input Nullable(String),
        event_ts DateTime64(3), is_deleted UInt8)
        ENGINE = ReplacingMergeTree(event_ts, is_deleted) PARTITION BY toYYYYMM(at) ORDER BY (toDate(at), id);
      CREATE TABLE target__pub_new (
        id String, at DateTime64(3), metadata Map(LowCardinality(String), String), input Nullable(String),
        event_ts DateTime64(3), is_deleted UInt8)
        ENGINE = ReplacingMergeTree(event_ts, is_deleted) PARTITION BY toYYYYMM(at) ORDER BY id;
      CREATE TABLE wanted AS target__pub_new;
      INSERT INTO target SELECT toString(number % 100), now() - number * 3000, map('a', 'b'), NULL, now() + number,
        number % 7 = 0 FROM numbers(1430);
      INSERT INTO wanted SELECT * FROM target;
  - rebuild: {candidate: target__pub_new, accept: [Deduplication, ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: OPTIMIZE TABLE target__pub_new FINAL
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL WHERE NOT is_deleted
      equal: SELECT * FROM wanted FINAL WHERE NOT is_deleted
  # A second copy would have begun with a DELETE.
  - rows:
      of: SELECT count() FROM system.mutations WHERE database = '{db}' AND table = 'target'
      equal: SELECT 0
