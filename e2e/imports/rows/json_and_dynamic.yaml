source: Replicas
steps:
  - old: |
      CREATE TABLE events $on (id UInt64, body JSON, value Dynamic) ENGINE = $RMergeTree ORDER BY id;
      INSERT INTO events VALUES (1, '{"price": 20.0}', 20.0::Float64), (2, '{"price": 19.5}', 20::UInt8)
  - run: import $db --finish --yes
  - same: ["SELECT id, dynamicType(body.price), dynamicType(value) FROM events"]
