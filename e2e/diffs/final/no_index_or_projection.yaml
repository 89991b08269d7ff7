# The primary index of 24.8 and 25.8 skips rows that match this condition. The skipping index would hide the newer row from FINAL.
- sql: |
    CREATE TABLE a (service String, id UInt64, millis UInt32) ENGINE = MergeTree ORDER BY (service, id) SETTINGS index_granularity = 64;
    INSERT INTO a SELECT ['api', 'test-1', 'test-22', 'test-runner', 'web'][number % 5 + 1], number, 1 FROM numbers(5000);
    CREATE TABLE b AS a;
    INSERT INTO b SELECT service, id, if(id = 2503, 2, 1) FROM a;
    CREATE TABLE tasks (id UInt64, state String, INDEX state state TYPE set(10) GRANULARITY 1) ENGINE = ReplacingMergeTree ORDER BY id;
    SYSTEM STOP MERGES tasks;
    INSERT INTO tasks VALUES (1, 'open'), (2, 'open');
    INSERT INTO tasks VALUES (1, 'done');
    CREATE TABLE open ENGINE = MergeTree ORDER BY id AS SELECT 2 AS id, 'open' AS state;
    ALTER USER $db SETTINGS readonly = 2, use_skip_indexes_if_final = 1, optimize_move_to_prewhere_if_final = 1, force_optimize_projection = 1;
- diff: $db.a $db.b --where "NOT match(service, '^test-[0-9]+$')"
  exit: 1
  counts: [0, 0, 1]
  table: {left: {rows: 3000}}
- diff: $db.tasks $db.open --where "state = 'open'"
  exit: 0
