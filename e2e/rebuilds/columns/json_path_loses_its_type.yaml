# A JSON path that loses its type fails the rebuild, because the cast would rewrite its text as a date, clamp its date or round its decimal.
# proves: Y-1
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, folder JSON(v String), born JSON(v Date32), amount JSON(v Decimal(20, 2))) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_folder (id UInt64, folder JSON, born JSON(v Date32), amount JSON(v Decimal(20, 2))) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_born (id UInt64, folder JSON(v String), born JSON, amount JSON(v Decimal(20, 2))) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_amount (id UInt64, folder JSON(v String), born JSON(v Date32), amount JSON) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target VALUES (1, '{"v": "2025/01/02"}', '{"v": "1960-07-23"}', '{"v": "12345678901234567.89"}');
  - rebuild: {candidate: target__pub_amount, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column amount has a value"]}
  - rebuild: {candidate: target__pub_born, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column born has a value"]}
  - rebuild: {candidate: target__pub_folder, accept: [ChangedColumns]}
  - expect: {status: Failed, error: ["column folder has a value"]}
