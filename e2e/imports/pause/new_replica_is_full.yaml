steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - run: import $db --finish --stop-writers $ask --wait 3s
    meanwhile:
      - at: asked
        steps:
          - old: INSERT INTO events VALUES (10)
          - configure:
              new_2: <storage_configuration><disks><default><keep_free_space_bytes>1000000000000000</keep_free_space_bytes></default></disks></storage_configuration>
    exit: [3]
    errors: [[":$new_2_tcp_port has not fetched all rows of events", NOT_ENOUGH_SPACE]]
    says: [Waiting for]
  - configure:
      new_2: <storage_configuration><disks><default><keep_free_space_bytes>0</keep_free_space_bytes></default></disks></storage_configuration>
  - run: import $db --finish --yes
