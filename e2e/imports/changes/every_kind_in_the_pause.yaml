# Each table changes after it was compared, and none gets an INSERT.
steps:
  - old: |
      CREATE TABLE deleted ENGINE = MergeTree PARTITION BY id % 2 ORDER BY id AS SELECT number AS id, 1 AS amount FROM numbers(10);
      CREATE TABLE updated ENGINE = MergeTree PARTITION BY id % 2 ORDER BY id AS SELECT * FROM deleted;
      CREATE TABLE truncated ENGINE = MergeTree PARTITION BY id % 2 ORDER BY id AS SELECT * FROM deleted;
      CREATE TABLE deduplicated ENGINE = MergeTree ORDER BY id AS SELECT number % 5 AS id FROM numbers(10)
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - at: asked
        steps:
          - old: |
              DELETE FROM deleted WHERE id = 3;
              ALTER TABLE updated UPDATE amount = 5 WHERE id = 3;
              TRUNCATE TABLE truncated;
              OPTIMIZE TABLE deduplicated FINAL DEDUPLICATE
