# A prefix of a FixedString key, and a name that begins with a dollar sign.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (`$code` FixedString(4), id UInt64) ENGINE = MergeTree ORDER BY (`$code`, id) SETTINGS index_granularity = 128;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO target SELECT ['a', 'ab', 'abc', 'abcd', 'b'][number % 5 + 1], number FROM numbers(10000);
      CREATE TABLE wanted ENGINE = Memory AS SELECT countIf(NOT startsWith(`$code`, 'abc')), sumIf(id, NOT startsWith(`$code`, 'abc')) + 6000 FROM target;
  - rebuild: {candidate: target__pub_new, where: "NOT startsWith($code, 'abc')", columns: {id: "id + (length($code) > 0)"}, accept: [LostHistory]}
  - expect: {status: Succeeded}
  - rows: {of: "SELECT count(), sum(id) FROM target", equal: SELECT * FROM wanted}
