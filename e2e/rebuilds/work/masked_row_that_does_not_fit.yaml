# A row that was deleted before the copy does not fit the new type, so its part is read whole after the next DELETE.
# proves: Y-15
steps:
  - sql: |
      CREATE TABLE target (id UInt64, amount String) ENGINE = ReplicatedMergeTree('/{db}/target', 'r1') ORDER BY id;
      CREATE TABLE target__pub_new (id UInt64, amount UInt32) ENGINE = ReplicatedMergeTree('/{db}/target__pub_new', 'r1') ORDER BY id;
      INSERT INTO target SELECT number, if(number = 5, 'n/a', toString(number)) FROM numbers(1000);
      DELETE FROM target WHERE id = 5;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns], cutover: Manual}
  - expect: {status: CaughtUp}
  - sql: |
      DELETE FROM target WHERE id = 6;
  - change: {cutover: Automatic}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT * FROM target
      equal: |
        SELECT number, number FROM numbers(1000) WHERE number NOT IN (5, 6)
