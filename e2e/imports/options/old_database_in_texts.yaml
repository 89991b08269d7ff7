steps:
  - old: |
      CREATE DATABASE $db_old;
      GRANT SELECT, SHOW DICTIONARIES ON $db_old.* TO $reader;
      CREATE TABLE $db_old.events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE $db_old.chosen ENGINE = MergeTree ORDER BY id AS SELECT toUInt64(3) AS id;
      CREATE VIEW $db_old.merged AS SELECT count() AS events FROM merge($db_old, '^events$');
      CREATE DICTIONARY $db_old.few (id UInt64) PRIMARY KEY id
        SOURCE(CLICKHOUSE(DB $db_old TABLE events WHERE 'id IN (SELECT id FROM $db_old.chosen)')) LAYOUT(HASHED()) LIFETIME(0);
      CREATE MATERIALIZED VIEW $db_old.feed TO $db_old.chosen AS SELECT id FROM $db_old.events;
      CREATE VIEW $db_old.labelled AS SELECT '$db_old.events' AS origin
  - run: import $db --from-database $db_old
    says: [labelled has `$db_old.` in a text]
    never: [few has, merged has]
  - run: import $db --from-database $db_old --finish --yes
    diff: true
  - new_each: SELECT (SELECT events FROM merged), (SELECT groupArray(id) FROM few)
    gives: 10 [3]
