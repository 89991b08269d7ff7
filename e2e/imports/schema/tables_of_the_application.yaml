# What changes a read or an insert is refused, or prevented. The rest is named.
steps:
  - old: |
      CREATE TABLE events (id UInt64, twice UInt64 ALIAS id * 2, raw String EPHEMERAL, INDEX by_id id TYPE minmax) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE retried (id UInt64) ENGINE = MergeTree ORDER BY id SETTINGS non_replicated_deduplication_window = 100;
      INSERT INTO events VALUES (1)
  - new: |
      CREATE TABLE events $on (id UInt64, PROJECTION counted (SELECT count())) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE retried $on (id UInt64) ENGINE = $RMergeTree ORDER BY id SETTINGS replicated_deduplication_window = 0
  - run: import $db --dry-run
    refuses: [[events.twice is missing], [events.raw is missing], [retried, deduplication, --accept RepeatedInserts]]
    says: [INDEX by_id of events is only on the source, PROJECTION counted of events is only on the new cluster, "the same repeated inserts: events"]
  - remedy: ALTER TABLE `$db`.`retried`
  - remedy: ALTER TABLE `$db`.`events`
  - run: import $db --dry-run
    refuses: [[events.raw is missing]]
  - remedy: ALTER TABLE `$db`.`events`
  - run: import $db --finish --yes
  - old: &twice |
      INSERT INTO events VALUES (2);
      INSERT INTO events VALUES (2);
      INSERT INTO retried VALUES (2);
      INSERT INTO retried VALUES (2)
  - new: *twice
  - same: ["SELECT id, twice FROM events", SELECT * FROM retried]
