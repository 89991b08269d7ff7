CREATE TABLE all_events $on AS events ENGINE = Distributed('{cluster}', $db, events, id);
CREATE VIEW all_names $on AS SELECT count() AS names FROM cluster(main, $db.current_names);
CREATE TABLE summary $on (events UInt64) ENGINE = MergeTree ORDER BY tuple();
CREATE MATERIALIZED VIEW summarize $on REFRESH EVERY 1 YEAR TO summary AS SELECT count() AS events FROM $db.events
