-- One turn of the application's writes.
INSERT INTO span_search_buffer (project, area, family, trace, id, at, title, micros, outcome, weight, service, machine, tag_names, tag_values)
SELECT
    number % 2 + 1,
    ['http', 'db', 'queue', 'rpc'][number % 4 + 1],
    number % 5,
    reinterpretAsUUID(MD5(concat('trace-$turn-', toString(number % 12)))),
    $turn * 1000 + number,
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    ['list', 'read', 'write', 'check', 'send'][number % 5 + 1],
    (number + $turn) * 250,
    if(number % 7 = 0, 'failed', 'ok'),
    1 + number % 4 / 4,
    ['cart', 'search', 'billing', 'mailer'][number % 4 + 1],
    concat('node-', toString(number % 5)),
    ['release'],
    ['r$turn']
FROM numbers(48);

OPTIMIZE TABLE span_search_buffer;

INSERT INTO span_bodies_buffer (trace, id, parent, at, body)
SELECT
    reinterpretAsUUID(MD5(concat('trace-$turn-', toString(number % 12)))),
    $turn * 1000 + number,
    if(number < 12, 0, $turn * 1000 + number % 12),
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    repeat(concat('span-$turn-', toString(number)), 4)
FROM numbers(48);

OPTIMIZE TABLE span_bodies_buffer;

INSERT INTO log_search_buffer (project, area, family, trace, id, at, title, micros, outcome, weight, service, machine, tag_names, tag_values)
SELECT
    number % 2 + 1,
    ['http', 'db', 'queue', 'rpc'][number % 4 + 1],
    number % 5,
    reinterpretAsUUID(MD5(concat('trace-$turn-', toString(number % 12)))),
    $turn * 1000 + number,
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    ['list', 'read', 'write', 'check', 'send'][number % 5 + 1],
    (number + $turn) * 250,
    if(number % 7 = 0, 'failed', 'ok'),
    1 + number % 4 / 4,
    ['cart', 'search', 'billing', 'mailer'][number % 4 + 1],
    concat('node-', toString(number % 5)),
    ['release'],
    ['r$turn']
FROM numbers(48);

OPTIMIZE TABLE log_search_buffer;

INSERT INTO log_bodies_buffer (trace, id, parent, at, body)
SELECT
    reinterpretAsUUID(MD5(concat('trace-$turn-', toString(number % 12)))),
    $turn * 1000 + number,
    if(number < 12, 0, $turn * 1000 + number % 12),
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    repeat(concat('log-$turn-', toString(number)), 4)
FROM numbers(48);

OPTIMIZE TABLE log_bodies_buffer;

INSERT INTO event_search (project, area, family, trace, id, at, title, micros, outcome, weight, service, machine, tag_names, tag_values)
SELECT
    number % 2 + 1,
    ['http', 'db', 'queue', 'rpc'][number % 4 + 1],
    number % 5,
    reinterpretAsUUID(MD5(concat('trace-$turn-', toString(number % 12)))),
    $turn * 1000 + number,
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    ['list', 'read', 'write', 'check', 'send'][number % 5 + 1],
    (number + $turn) * 250,
    if(number % 7 = 0, 'failed', 'ok'),
    1 + number % 4 / 4,
    ['cart', 'search', 'billing', 'mailer'][number % 4 + 1],
    concat('node-', toString(number % 5)),
    ['release'],
    ['r$turn']
FROM numbers(48);

INSERT INTO event_bodies (trace, id, parent, at, body)
SELECT
    reinterpretAsUUID(MD5(concat('trace-$turn-', toString(number % 12)))),
    $turn * 1000 + number,
    if(number < 12, 0, $turn * 1000 + number % 12),
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    repeat(concat('event-$turn-', toString(number)), 4)
FROM numbers(48);

INSERT INTO reading_minutes_buffer (project, metric, labels_hash, period, low, high, total, samples)
SELECT
    number % 2 + 1,
    ['cpu_load', 'queue_depth'][number % 2 + 1],
    number % 4,
    toStartOfMinute(toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7),
    (number % 17 + $turn) / 4,
    (number % 17 + $turn) / 4 + 1,
    (number % 17 + $turn) / 4 * 2 + 1,
    2
FROM numbers(48);

OPTIMIZE TABLE reading_minutes_buffer;

INSERT INTO call_graph (project, caller, callee, period, calls, micros)
SELECT
    number % 2 + 1,
    ['gateway', 'cron'][number % 2 + 1],
    ['cart', 'search', 'billing', 'mailer'][number % 4 + 1],
    toStartOfDay(toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7),
    number + $turn,
    $turn * 1000 + number
FROM numbers(24)
