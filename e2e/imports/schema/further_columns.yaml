steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 'a' AS kind FROM numbers(10)
  - new: CREATE TABLE events $on (kind String, added UInt64 DEFAULT id * 2, id UInt64, at DateTime MATERIALIZED now()) ENGINE = $RMergeTree ORDER BY id
  - run: import $db --finish --yes
  - new_each: SELECT sum(added), min(at) > 0 FROM events
    gives: 90 1
