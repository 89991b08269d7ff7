# Each remedy is the same: give the table the source's definition.
steps:
  - old: |
      CREATE TABLE model (id UInt64, day Date, version UInt64, other UInt64)
        ENGINE = ReplacingMergeTree(version) PARTITION BY toYear(day) ORDER BY id TTL day + INTERVAL 90 DAY;
      INSERT INTO model SELECT number, today() - number, 1, 1 FROM numbers(60);
      CREATE TABLE retyped AS model;
      CREATE TABLE narrower AS model;
      CREATE TABLE resorted AS model;
      CREATE TABLE repartitioned AS model;
      CREATE TABLE reversioned AS model;
      CREATE TABLE summing AS model;
      CREATE TABLE plain AS model;
      CREATE TABLE viewed AS model
  - new: |
      CREATE TABLE model $on (id UInt64, day Date, version UInt64, other UInt64)
        ENGINE = $RReplacingMergeTree(version) PARTITION BY toYear(day) ORDER BY id TTL day + INTERVAL 15 DAY;
      CREATE TABLE retyped $on (id UInt64, day Date, version UInt64, other UInt8)
        ENGINE = $RReplacingMergeTree(version) PARTITION BY toYear(day) ORDER BY id TTL day + INTERVAL 90 DAY;
      CREATE TABLE narrower $on (id UInt64, day Date, version UInt64)
        ENGINE = $RReplacingMergeTree(version) PARTITION BY toYear(day) ORDER BY id TTL day + INTERVAL 90 DAY;
      CREATE TABLE resorted $on (id UInt64, day Date, version UInt64, other UInt64)
        ENGINE = $RReplacingMergeTree(version) PARTITION BY toYear(day) ORDER BY day TTL day + INTERVAL 90 DAY;
      CREATE TABLE repartitioned $on (id UInt64, day Date, version UInt64, other UInt64)
        ENGINE = $RReplacingMergeTree(version) PARTITION BY toYYYYMM(day) ORDER BY id TTL day + INTERVAL 90 DAY;
      CREATE TABLE reversioned $on (id UInt64, day Date, version UInt64, other UInt64)
        ENGINE = $RReplacingMergeTree(other) PARTITION BY toYear(day) ORDER BY id TTL day + INTERVAL 90 DAY;
      CREATE TABLE summing $on (id UInt64, day Date, version UInt64, other UInt64)
        ENGINE = $RSummingMergeTree(version) PARTITION BY toYear(day) ORDER BY id TTL day + INTERVAL 90 DAY;
      CREATE TABLE plain $on (id UInt64, day Date, version UInt64, other UInt64)
        ENGINE = ReplacingMergeTree(version) PARTITION BY toYear(day) ORDER BY id TTL day + INTERVAL 90 DAY;
      CREATE VIEW viewed $on AS SELECT 1
  - run: import $db
    refuses:
      - [model, TTL, (15), (90), rebuild]
      - [retyped, other, UInt8]
      - [narrower, other]
      - [resorted, ORDER BY]
      - [repartitioned, toYYYYMM]
      - [reversioned, other]
      - [summing, Summing]
      - [plain, eplicated]
      - [viewed]
  - new: |
      DROP TABLE retyped $on SYNC;
      ALTER TABLE model $on MODIFY TTL day + INTERVAL 90 DAY SETTINGS materialize_ttl_after_modify = 0
  - run: import $db --finish --yes --skip narrower --skip resorted --skip repartitioned --skip reversioned --skip summing --skip plain --skip viewed
    tables: {model: {state: Published, rows: 60}}
    json: {created: [retyped]}
