# The merged part has the name that a merge of all three would have.
steps:
  - old: |
      CREATE TABLE totals (id UInt8, hits UInt64) ENGINE = SummingMergeTree ORDER BY id;
      SYSTEM STOP MERGES totals;
      INSERT INTO totals VALUES (1, 1);
      INSERT INTO totals VALUES (1, 10);
      INSERT INTO totals VALUES (1, 100)
  - run: import $db --finish --stop-writers $ask
    meanwhile:
      - at: asked
        steps:
          - old: |
              ALTER TABLE totals DROP PART 'all_2_2_0';
              SYSTEM START MERGES totals;
              OPTIMIZE TABLE totals FINAL
  - new_each: SELECT sum(hits) FROM totals
    gives: 101
