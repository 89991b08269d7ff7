CREATE TABLE summary $on (events UInt64) ENGINE = MergeTree ORDER BY tuple();
CREATE MATERIALIZED VIEW summarize $on REFRESH EVERY 1 YEAR TO summary AS SELECT count() AS events FROM $db.events
