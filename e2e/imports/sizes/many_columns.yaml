# Each of 150 sums is rounded, and each of 150 other columns keeps the value of any row.
source: Replicas
steps:
  - old: |
      CREATE TABLE sums ENGINE = SummingMergeTree ORDER BY id AS SELECT number % 7 AS id, COLUMNS('^c') APPLY toFloat64, COLUMNS('^c') APPLY toString
        FROM (SELECT number, * FROM numbers(100) AS hundred, (SELECT * FROM generateRandom(arrayStringConcat(arrayMap(n -> concat('c', toString(n), ' UInt8'), range(150)), ', '), 1) LIMIT 1) AS one)
  - run: import $db --finish --yes
    diff: true
