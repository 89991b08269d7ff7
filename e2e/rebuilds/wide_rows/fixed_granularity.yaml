# A table of 163 columns and two projections has index_granularity_bytes = 0, so it cannot have compact parts.
# proves: Y-2, Y-15
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, team UInt8, event LowCardinality(String),
        c0 Nullable(String), c1 UInt64, c2 Array(UInt32), c3 LowCardinality(String), c4 Nullable(String), c5 UInt64, c6 Array(UInt32),
        c7 LowCardinality(String), c8 Nullable(String), c9 UInt64, c10 Array(UInt32), c11 LowCardinality(String), c12 Nullable(String),
        c13 UInt64, c14 Array(UInt32), c15 LowCardinality(String), c16 Nullable(String), c17 UInt64, c18 Array(UInt32),
        c19 LowCardinality(String), c20 Nullable(String), c21 UInt64, c22 Array(UInt32), c23 LowCardinality(String),
        c24 Nullable(String), c25 UInt64, c26 Array(UInt32), c27 LowCardinality(String), c28 Nullable(String), c29 UInt64,
        c30 Array(UInt32), c31 LowCardinality(String), c32 Nullable(String), c33 UInt64, c34 Array(UInt32), c35 LowCardinality(String),
        c36 Nullable(String), c37 UInt64, c38 Array(UInt32), c39 LowCardinality(String), c40 Nullable(String), c41 UInt64,
        c42 Array(UInt32), c43 LowCardinality(String), c44 Nullable(String), c45 UInt64, c46 Array(UInt32), c47 LowCardinality(String),
        c48 Nullable(String), c49 UInt64, c50 Array(UInt32), c51 LowCardinality(String), c52 Nullable(String), c53 UInt64,
        c54 Array(UInt32), c55 LowCardinality(String), c56 Nullable(String), c57 UInt64, c58 Array(UInt32), c59 LowCardinality(String),
        c60 Nullable(String), c61 UInt64, c62 Array(UInt32), c63 LowCardinality(String), c64 Nullable(String), c65 UInt64,
        c66 Array(UInt32), c67 LowCardinality(String), c68 Nullable(String), c69 UInt64, c70 Array(UInt32), c71 LowCardinality(String),
        c72 Nullable(String), c73 UInt64, c74 Array(UInt32), c75 LowCardinality(String), c76 Nullable(String), c77 UInt64,
        c78 Array(UInt32), c79 LowCardinality(String), c80 Nullable(String), c81 UInt64, c82 Array(UInt32), c83 LowCardinality(String),
        c84 Nullable(String), c85 UInt64, c86 Array(UInt32), c87 LowCardinality(String), c88 Nullable(String), c89 UInt64,
        c90 Array(UInt32), c91 LowCardinality(String), c92 Nullable(String), c93 UInt64, c94 Array(UInt32), c95 LowCardinality(String),
        c96 Nullable(String), c97 UInt64, c98 Array(UInt32), c99 LowCardinality(String), c100 Nullable(String), c101 UInt64,
        c102 Array(UInt32), c103 LowCardinality(String), c104 Nullable(String), c105 UInt64, c106 Array(UInt32),
        c107 LowCardinality(String), c108 Nullable(String), c109 UInt64, c110 Array(UInt32), c111 LowCardinality(String),
        c112 Nullable(String), c113 UInt64, c114 Array(UInt32), c115 LowCardinality(String), c116 Nullable(String), c117 UInt64,
        c118 Array(UInt32), c119 LowCardinality(String), c120 Nullable(String), c121 UInt64, c122 Array(UInt32),
        c123 LowCardinality(String), c124 Nullable(String), c125 UInt64, c126 Array(UInt32), c127 LowCardinality(String),
        c128 Nullable(String), c129 UInt64, c130 Array(UInt32), c131 LowCardinality(String), c132 Nullable(String), c133 UInt64,
        c134 Array(UInt32), c135 LowCardinality(String), c136 Nullable(String), c137 UInt64, c138 Array(UInt32),
        c139 LowCardinality(String), c140 Nullable(String), c141 UInt64, c142 Array(UInt32), c143 LowCardinality(String),
        c144 Nullable(String), c145 UInt64, c146 Array(UInt32), c147 LowCardinality(String), c148 Nullable(String), c149 UInt64,
        c150 Array(UInt32), c151 LowCardinality(String), c152 Nullable(String), c153 UInt64, c154 Array(UInt32),
        c155 LowCardinality(String), c156 Nullable(String), c157 UInt64, c158 Array(UInt32), c159 LowCardinality(String),
        PROJECTION by_event (SELECT id, event, c0, c2 ORDER BY event), PROJECTION totals (SELECT team, count() GROUP BY team))
        ENGINE = MergeTree ORDER BY id SETTINGS index_granularity_bytes = 0, min_bytes_for_wide_part = 0;
      INSERT INTO target SELECT * FROM generateRandom(1, 6, 3) LIMIT 12000;
      SELECT throwIf(sum(data_uncompressed_bytes) < 11 * 1048576) FROM system.parts WHERE active AND database = '{db}' AND table = 'target';
      CREATE TABLE expected ENGINE = MergeTree ORDER BY tuple() AS SELECT * FROM target;
      CREATE TABLE definition ENGINE = Log AS SELECT replaceOne(create_table_query, 'MergeTree ORDER BY id', 'MergeTree ORDER BY (team, id)') AS text
        FROM system.tables WHERE database = '{db}' AND name = 'target';
  - rebuild: {definition: {orderBy: "team, id"}}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT id, hex(MD5(toString(tuple(*)))) FROM target
      equal: |
        SELECT id, hex(MD5(toString(tuple(*)))) FROM expected
  - rows:
      of: |
        SELECT create_table_query FROM system.tables WHERE database = '{db}' AND name = 'target'
      equal: |
        SELECT text FROM definition
  - rows:
      of: |
        SELECT name, sum(rows) > 0 FROM system.projection_parts WHERE active AND database = '{db}' AND table = 'target' GROUP BY name
      equal: |
        SELECT arrayJoin(['by_event', 'totals']), 1
