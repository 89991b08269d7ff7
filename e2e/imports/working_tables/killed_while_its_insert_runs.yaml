# The further column makes an INSERT take five seconds.
steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(100)
  - new: CREATE TABLE events $on (id UInt64, slow UInt8 DEFAULT sleepEachRow(0.05)) ENGINE = $RMergeTree ORDER BY id
  - new_each: ALTER USER $author SETTINGS function_sleep_max_microseconds_per_block = 60000000
  - run: import $db
    meanwhile:
      - at: now
        steps:
          - new: &inserts SELECT count() FROM system.processes WHERE user = '$author' AND query_kind = 'Insert'
            eventually: 1
        then: kill
    exit: [null]
  - run: import $db --finish --yes
  - new: *inserts
    eventually: 0
  - same: [SELECT id FROM events]
