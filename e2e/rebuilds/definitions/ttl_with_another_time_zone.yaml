# A column of the TTL gets another time zone, so the same TTL may delete rows sooner.
# proves: Y-16
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime('UTC'), born DateTime('UTC'), due Date DEFAULT toDate(born) + 9)
        ENGINE = MergeTree ORDER BY id TTL greatest(toDate(at), due) + INTERVAL 1 DAY
  - rebuild:
      definition:
        sql: |
          (id UInt64, at DateTime('America/Lima'), born DateTime('UTC'), due Date DEFAULT toDate(born) + 9) ENGINE = MergeTree
            ORDER BY id TTL greatest(toDate(at), due) + INTERVAL 1 DAY
  - expect: {status: Blocked, error: [LostHistory], untouched: true}
