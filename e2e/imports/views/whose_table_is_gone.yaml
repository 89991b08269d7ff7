steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      CREATE TABLE gone (id UInt8) ENGINE = Null;
      CREATE MATERIALIZED VIEW feed TO events AS SELECT id FROM gone;
      CREATE MATERIALIZED VIEW kept ENGINE = MergeTree ORDER BY id AS SELECT id FROM gone;
      CREATE VIEW direct AS SELECT id FROM gone;
      CREATE VIEW indirect AS SELECT id FROM direct;
      INSERT INTO gone VALUES (2);
      DROP TABLE gone SYNC
  - run: import $db --dry-run
    refuses: [[kept has rows, gone, --skip kept]]
  - run: import $db --finish --yes --skip kept
    json: {created: [events], byHand: []}
    says: [feed is left out, direct is left out, indirect is left out]
    diff: true
