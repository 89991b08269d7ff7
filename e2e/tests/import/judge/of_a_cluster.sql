CREATE TABLE all_events $on AS events ENGINE = Distributed('{cluster}', $db, events, id);
CREATE VIEW all_names $on AS SELECT count() AS names FROM cluster(main, $db.current_names)
