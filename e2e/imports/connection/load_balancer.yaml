# After the first checks, the source's URL leads to a replica that lacks a partition.
source: Replicas
steps:
  - old: CREATE TABLE events $on (id UInt64) ENGINE = $RMergeTree PARTITION BY id ORDER BY id
  - old_2: SYSTEM STOP FETCHES events
  - old: INSERT INTO events VALUES (1), (2)
  - run: import $db
    meanwhile:
      - at: {before_new: [CREATE TABLE]}
        steps:
          - divert: old
    exit: [1, 3]
    errors: [[server]]
