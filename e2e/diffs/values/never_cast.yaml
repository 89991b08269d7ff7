# In row 1, a cast to the other side's type or a direct hash makes each pair equal. Row 2 is equal.
- sql: |
    CREATE TABLE a (id UInt8, ratio Float64, code String, byte Int8, wide Int64, price Decimal(9, 1), level Enum8('info' = 1, 'warn' = 2, 'same' = 3),
      large UInt64, single Float64, day DateTime('UTC'), instant DateTime64(3, 'UTC'), missing Nullable(UInt8), bytes Array(Int8), cents Decimal(18, 2),
      sized Map(String, Float64)) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE b (id UInt8, ratio UInt8, code UInt8, byte UInt8, wide UInt64, price Decimal(9, 2), level Enum8('warn' = 1, 'info' = 2, 'same' = 4),
      large Float64, single Float32, day Date, instant DateTime('UTC'), missing UInt8, bytes Array(UInt8), cents Int64,
      sized Map(String, UInt8)) ENGINE = MergeTree ORDER BY id;
    INSERT INTO a VALUES (1, 0.75, '007', -1, -1, 1.5, 'info', 9007199254740993, 0.1, '2026-01-01 10:00:00', '2026-01-01 10:00:00.500', NULL, [-1], 0.05, {'a': 0.75}),
      (2, 3, '7', 1, 1, 1.5, 'same', 5, 0.5, '2026-01-01 00:00:00', '2026-01-01 10:00:00', 0, [1], 5, {'a': 1});
    INSERT INTO b VALUES (1, 0, 7, 255, 18446744073709551615, 0.15, 'warn', 9007199254740992, 0.1, '2026-01-01', '2026-01-01 10:00:00', 0, [255], 5, {'a': 0}),
      (2, 3, 7, 1, 1, 1.5, 'same', 5, 0.5, '2026-01-01', '2026-01-01 10:00:00', 0, [1], 5, {'a': 1});
- diff: $db.a $db.b
  exit: 1
  counts: [0, 0, 1]
  table:
    changedColumns: {ratio: 1, code: 1, byte: 1, wide: 1, price: 1, level: 1, large: 1, single: 1, day: 1, instant: 1, missing: 1, bytes: 1, cents: 1, sized: 1}
- diff: $db.a $db.b --where "id = 2"
  exit: 0
