# The table is modelled on the sessions of Plausible. Some rows cancel a row that it does not have. Both tables must be equal at
# the first try, although only the candidate has merged its rows.
# proves: Y-15
steps:
  - sql: |
      CREATE TABLE target (session_id UInt64, sign Int8, start DateTime, events Int32)
        ENGINE = VersionedCollapsingMergeTree(sign, events) ORDER BY (toDate(start), session_id);
      CREATE TABLE target__pub_new (session_id UInt64, sign Int8, start DateTime, events Int32)
        ENGINE = VersionedCollapsingMergeTree(sign, events) ORDER BY (session_id, toDate(start));
      CREATE TABLE wanted AS target__pub_new;
      INSERT INTO target SELECT number, if(number % 9 = 0, -1, 1), now(), 1 FROM numbers(1430);
      INSERT INTO wanted SELECT * FROM target;
  - rebuild: {candidate: target__pub_new, accept: [Deduplication, ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: OPTIMIZE TABLE target__pub_new FINAL
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target FINAL
      equal: SELECT * FROM wanted FINAL
  # A second copy would have begun with a DELETE.
  - rows:
      of: SELECT count() FROM system.mutations WHERE database = '{db}' AND table = 'target'
      equal: SELECT 0
