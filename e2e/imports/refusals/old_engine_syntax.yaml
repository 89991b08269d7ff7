steps:
  - old: CREATE TABLE events ENGINE = MergeTree(day, id, 8192) AS SELECT today() AS day, 1 AS id SETTINGS allow_deprecated_syntax_for_merge_tree = 1
  - run: import $db --dry-run
    refuses: [[events, deprecated, ORDER BY]]
