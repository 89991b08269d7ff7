# The definitions of both replicas are one answer of more than 16 MB, as those of 550 tables and their working tables can be.
database: Atomic
steps:
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id
  - new_each: |
      CREATE TABLE wide ENGINE = Null AS SELECT COLUMNS('^c') APPLY (it -> plus(it, length(concat(toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it), toString(it))))) FROM generateRandom(
        arrayStringConcat(arrayMap(n -> concat('c', toString(n), repeat('_', 2400), ' UInt8'), range(100)), ', ')) LIMIT 0
  - run: import $db
  - run: import $db --cancel
    tables: {events: {state: Dropped}}
