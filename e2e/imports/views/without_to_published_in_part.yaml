# A stopped run has published one partition, which equals the source's. Any other row on the new cluster is refused.
steps:
  - old: |
      CREATE TABLE events (id UInt64) ENGINE = Null;
      CREATE MATERIALIZED VIEW each ENGINE = MergeTree PARTITION BY id ORDER BY id AS SELECT id FROM events;
      INSERT INTO events VALUES (1), (2), (3)
  - run: import $db
  - new: INSERT INTO events VALUES (2)
  - run: import $db --finish --stop-writers $ask
    meanwhile: [{at: asked, steps: [{new_2: INSERT INTO events VALUES (3)}]}]
    errors: [[each has got rows on the new cluster]]
  - run: import $db --finish --yes
    tables: {each: {state: Published, rows: 3}}
  - old: INSERT INTO events VALUES (3)
  - run: import $db
    errors: [[each has rows, --replace each]]
