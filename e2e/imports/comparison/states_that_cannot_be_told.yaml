# The result of these states depends on the order of merges. A change of only them must still arrive.
steps:
  - old: |
      CREATE TABLE timings (id UInt8, median AggregateFunction(quantileTDigest, UInt64), some AggregateFunction(anyLast, UInt64))
        ENGINE = AggregatingMergeTree ORDER BY id;
      INSERT INTO timings SELECT 1, quantileTDigestState(number), anyLastState(number) FROM numbers(10)
  - run: import $db
  - old: INSERT INTO timings SELECT 1, quantileTDigestState(toUInt64(500)), anyLastState(toUInt64(500)) FROM numbers(100)
  - run: import $db --finish --yes
