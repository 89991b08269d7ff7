# The fault was in a projection, and the table's own rows were right. diff reads no projection, so it cannot see it.
- since: "25.8"
- sql: |
    CREATE TABLE t__retired_0123456789abcdef ENGINE = MergeTree ORDER BY id AS SELECT number AS id, number % 3 AS site FROM numbers(100) WHERE id != 7;
    CREATE TABLE t (id UInt64, site UInt8, PROJECTION by_site (SELECT * ORDER BY site)) ENGINE = MergeTree ORDER BY id
      SETTINGS lightweight_mutation_projection_mode = 'rebuild', min_bytes_for_wide_part = 0;
    INSERT INTO t SELECT number, number % 3 FROM numbers(100);
    DELETE FROM t WHERE id = 7;
- diff: $db.t --retained --where "site = 1"
  exit: 0
