steps:
  - old: |
      CREATE TABLE events (
        id UInt64, raw String EPHEMERAL '', size UInt64 DEFAULT length(raw), drawn UInt32 MATERIALIZED rand(), twice UInt64 ALIAS id * 2,
        at DateTime64(3, 'Asia/Tokyo') DEFAULT now64(), ratio Float64, kind LowCardinality(Nullable(String)), list Array(Nullable(UInt8))
      ) ENGINE = MergeTree ORDER BY id;
      INSERT INTO events (id, raw, ratio, kind, list) VALUES (1, 'abc', nan, NULL, [NULL]), (2, '', -0.0, '', []);
      ALTER TABLE events ADD COLUMN later UInt64 DEFAULT id + 7;
      CREATE TABLE totals (id UInt8, pages AggregateFunction(sumMap, Array(UInt8), Array(UInt8)), users AggregateFunction(uniq, UInt64))
        ENGINE = AggregatingMergeTree ORDER BY id;
      INSERT INTO totals SELECT 1, sumMapState([toUInt8(1)], [toUInt8(200)]), uniqState(number) FROM numbers(3);
      CREATE TABLE repeated (id UInt8) ENGINE = MergeTree ORDER BY id;
      INSERT INTO repeated SELECT 1 FROM numbers(3000)
  # Equal blocks must not count as a repeated insert.
  - new: CREATE TABLE repeated $on (id UInt8) ENGINE = $RMergeTree ORDER BY id
  - new_each: ALTER USER $author SETTINGS max_block_size = 1000, min_insert_block_size_rows = 1000, max_insert_block_size = 1000
  - run: import $db --finish --yes
