steps:
  - configure: {old: <timezone>Asia/Tokyo</timezone>}
  - restart: old
  - old: CREATE TABLE events ENGINE = MergeTree PARTITION BY toDate(at) ORDER BY at AS SELECT toDateTime(1767225600 + number * 3600) AS at FROM numbers(30)
  - run: import $db
    refuses: [[Asia/Tokyo]]
  # This is another name of the new servers' zone.
  - configure: {old: <timezone>Etc/UTC</timezone>}
  - restart: old
  - run: import $db --dry-run
