# The table is modelled on one of PostHog. Each new key has rows that expire soon, and others that do not. Both tables must be
# equal at the first try, although only the candidate has merged its rows.
# proves: Y-15
steps:
  - sql: |
      CREATE TABLE target (part UInt32, topic String, latest SimpleAggregateFunction(max, DateTime))
        ENGINE = AggregatingMergeTree ORDER BY (topic, part) TTL latest + INTERVAL 1 DAY;
      CREATE TABLE target__pub_new (part UInt32, topic String, latest SimpleAggregateFunction(max, DateTime))
        ENGINE = AggregatingMergeTree ORDER BY topic TTL latest + INTERVAL 1 DAY;
      CREATE TABLE wanted AS target__pub_new;
      INSERT INTO target SELECT number, toString(number % 10), now() - number * 60 FROM numbers(1430);
      INSERT INTO wanted SELECT * FROM target;
  - rebuild: {candidate: target__pub_new, accept: [Deduplication, ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: OPTIMIZE TABLE target__pub_new FINAL
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT topic, latest FROM target FINAL
      equal: SELECT topic, latest FROM wanted FINAL
  # A second copy would have begun with a DELETE.
  - rows:
      of: SELECT count() FROM system.mutations WHERE database = '{db}' AND table = 'target'
      equal: SELECT 0
