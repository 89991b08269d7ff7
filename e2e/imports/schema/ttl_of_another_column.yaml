# The same expression deletes whole rows on the new cluster, and only one column's values on the source.
steps:
  - old: |
      CREATE TABLE events (day Date, address String TTL day + INTERVAL 10 DAY) ENGINE = MergeTree ORDER BY day;
      INSERT INTO events VALUES (today(), 'somewhere')
  - new: CREATE TABLE events $on (day Date, address String) ENGINE = $RMergeTree ORDER BY day TTL day + INTERVAL 10 DAY
  - run: import $db
    refuses: [[events, "- `address` TTL day", + TTL day]]
