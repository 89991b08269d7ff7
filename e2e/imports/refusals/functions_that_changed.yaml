# The source is a 24.8, which lacks these settings. Its `least` gives NULL for a NULL, and its `geoToH3` takes the longitude first.
steps:
  - old: |
      CREATE TABLE visits (id UInt64, score Nullable(UInt8), lon Float64, lat Float64, capped Nullable(UInt8) DEFAULT least(score, 5))
        ENGINE = MergeTree ORDER BY id;
      CREATE TABLE cells (cell UInt64, visits UInt64) ENGINE = SummingMergeTree ORDER BY cell;
      CREATE MATERIALIZED VIEW to_cells TO cells AS SELECT geoToH3(lon, lat, 5) AS cell, count() AS visits FROM visits GROUP BY cell;
      CREATE TABLE places (lon Float64, lat Float64, cell UInt64 MATERIALIZED geoToH3(lon, lat, 5)) ENGINE = MergeTree ORDER BY lon;
      CREATE TABLE raw (at DateTime, label String DEFAULT formatDateTime(at, '%e')) ENGINE = Null;
      CREATE VIEW best AS SELECT greatest(score, 1) AS score FROM visits
  - old: &traffic |
      INSERT INTO visits (id, score, lon, lat) VALUES (1, NULL, 37.6, 55.7);
      INSERT INTO places VALUES (37.6, 55.7)
  - run: import $db --finish --yes
    refuses:
      - [column capped of visits, of best, "least_greatest_legacy_null_behavior = '1'"]
      - [to_cells, column cell of places, "geotoh3_argument_order = 'lon_lat'"]
      - [of raw, "formatdatetime_e_with_space_padding = '1'"]
  - old: DROP TABLE raw
  # One replica is not enough.
  - new: &profile ALTER USER $author SETTINGS least_greatest_legacy_null_behavior = 1, geotoh3_argument_order = 'lon_lat'
  - run: import $db --dry-run
    refuses: [[geotoh3_argument_order, ":$new_2_tcp_port"]]
  - new_2: *profile
  - run: import $db --finish --yes
  - old: *traffic
  - new: |
      INSERT INTO visits (id, score, lon, lat) SETTINGS least_greatest_legacy_null_behavior = 1, geotoh3_argument_order = 'lon_lat'
        VALUES (1, NULL, 37.6, 55.7);
      INSERT INTO places SETTINGS geotoh3_argument_order = 'lon_lat' VALUES (37.6, 55.7)
  - same: [SELECT * FROM visits, SELECT * FROM cells FINAL, SELECT cell FROM places]
