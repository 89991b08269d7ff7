# From 25.7 this key is a Date32, whose partition ids are other ones.
steps:
  - old: CREATE TABLE events (day DateTime64(3)) ENGINE = MergeTree PARTITION BY dateTrunc('month', day) ORDER BY day
  - run: import $db --dry-run
    refuses: [[partition key, events, Date on the source, Date32 on the new cluster]]
