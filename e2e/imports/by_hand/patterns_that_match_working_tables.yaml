# Readers of such a pattern would see half a table, and the operator would block the publication.
steps:
  - old: |
      CREATE TABLE logs_a ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE all_logs AS logs_a ENGINE = Merge('$db', '^logs_');
      CREATE TABLE anchored AS logs_a ENGINE = Merge('$db', '^logs_[a-z]$');
      CREATE VIEW recent AS SELECT id FROM merge('$db', '^logs')
  - new: CREATE TABLE all_logs $on (id UInt64) ENGINE = Merge('$db', '^logs_')
  - run: import $db --dry-run
    refuses: [[all_logs, working tables, "'^logs_(_?[^_])*$'"]]
  - new: DROP TABLE all_logs $on SYNC
  - run: import $db --finish --yes
    json: {created: [anchored, logs_a], byHand: [{name: all_logs}, {name: recent}]}
  - follow: {new: [all_logs, recent]}
  - same: [SELECT * FROM all_logs, SELECT * FROM anchored, SELECT * FROM recent]
  - run: import $db --finish --yes
