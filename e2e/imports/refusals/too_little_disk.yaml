steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(1000)
  - configure:
      new_2: <storage_configuration><disks><default><keep_free_space_bytes>1000000000000000</keep_free_space_bytes></default></disks></storage_configuration>
  - run: import $db
    refuses: [[disk]]
  - configure:
      new_2: <storage_configuration><disks><default><keep_free_space_bytes>0</keep_free_space_bytes></default></disks></storage_configuration>
  - run: import $db --finish --yes
