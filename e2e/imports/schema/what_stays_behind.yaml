steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree PARTITION BY id ORDER BY id AS SELECT number AS id FROM numbers(2);
      ALTER TABLE events DETACH PARTITION 0;
      CREATE DATABASE $db_hidden;
      REVOKE ALL ON $db_hidden.* FROM $reader;
      CREATE MATERIALIZED VIEW $db_hidden.feed ENGINE = Null AS SELECT id FROM $db.events;
      CREATE DATABASE $db_seen;
      GRANT SELECT ON $db_seen.* TO $reader;
      CREATE VIEW $db_seen.report AS SELECT id FROM $db.events;
      CREATE VIEW $db_seen.unrelated AS SELECT '$db' AS events;
      CREATE VIEW outward AS SELECT id FROM $db_seen.report
  - run: import $db --dry-run
    refuses: [[outward needs $db_seen.report, --skip outward]]
    says: ["detached parts, which stay behind unless you attach them on the source: events", "stay behind: $db_hidden.feed, $db_seen.report"]
    never: [unrelated]
