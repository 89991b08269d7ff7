-- One turn of the application's writes.
INSERT INTO spans_all (at, trace, span, parent, service, caller, operation, nanos, failed, tags, measures, notes, links)
SETTINGS distributed_foreground_insert = 1
SELECT
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    concat('trace-$turn-', toString(number % 12)),
    $turn * 1000 + number,
    if(number < 12, 0, $turn * 1000 + number % 12),
    ['cart', 'search', 'billing', 'mailer'][number % 4 + 1],
    ['gateway', 'cron'][number % 2 + 1],
    ['list', 'read', 'write', 'check', 'send'][number % 5 + 1],
    (number + $turn) * 250000,
    number % 7 = 0,
    map('route', concat('/v1/r', toString(number % 5)), 'store', ['orders', 'cache'][number % 2 + 1], 'queue', 'jobs', 'release', 'r$turn'),
    map('load', (number % 17 + $turn) / 4),
    if(number % 4 = 0, ['retried', 'resumed'], []),
    if(number % 5 = 0, [concat('batch-$turn-', toString(number))], [])
FROM numbers(60);

INSERT INTO span_origins_all (origin, hour, labels)
SETTINGS distributed_foreground_insert = 1
SELECT
    $turn * 1000 + number,
    toStartOfHour(toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7),
    concat('service=', ['cart', 'search', 'billing', 'mailer'][number % 4 + 1])
FROM numbers(12);

INSERT INTO log_origins_all (origin, hour, labels)
SETTINGS distributed_foreground_insert = 1
SELECT
    $turn * 1000 + number,
    toStartOfHour(toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7),
    concat('service=', ['cart', 'search', 'billing', 'mailer'][number % 4 + 1])
FROM numbers(12);

INSERT INTO log_intake (at, id, service, line, tags)
SELECT
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    concat('line-$turn-', toString(number)),
    ['cart', 'search', 'billing', 'mailer'][number % 4 + 1],
    concat('{"level":"', ['info', 'info', 'warn', 'error', 'debug'][number % 5 + 1], '","text":"job ', toString($turn * 1000 + number), ' ended"}'),
    map('pod', concat('pod-', toString(number % 5)), 'release', 'r$turn')
FROM numbers(60);

INSERT INTO points_all (series, metric, at, value)
SETTINGS distributed_foreground_insert = 1
SELECT
    number % 4,
    ['cpu_load', 'queue_depth'][number % 2 + 1],
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    (number % 17 + $turn) / 4
FROM numbers(96);

INSERT INTO series_all (series, metric, since, labels, revision)
SETTINGS distributed_foreground_insert = 1
SELECT
    number % 4,
    ['cpu_load', 'queue_depth'][number % 2 + 1],
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    map('service', ['cart', 'search', 'billing', 'mailer'][number % 4 + 1], 'release', 'r$turn'),
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO histograms_all (series, at, bounds, counts)
SETTINGS distributed_foreground_insert = 1
SELECT
    number % 4,
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    [0.25, 1, 4],
    [number, $turn, number % 5]
FROM numbers(24);

INSERT INTO exemplars_all (series, at, trace, value)
SETTINGS distributed_foreground_insert = 1
SELECT
    number % 4,
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    concat('trace-$turn-', toString(number)),
    (number % 17 + $turn) / 4
FROM numbers(12);

INSERT INTO metric_notes_all (metric, unit, note, revision)
SETTINGS distributed_foreground_insert = 1
SELECT
    ['cpu_load', 'queue_depth'][number % 2 + 1],
    ['ratio', 'jobs'][number % 2 + 1],
    'edit $turn',
    $turn
FROM numbers(2);

INSERT INTO span_metering_all (tenant, collector, at, items)
SETTINGS distributed_foreground_insert = 1
SELECT
    concat('tenant-', toString(number % 2)),
    concat('collector-', toString(number % 3)),
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    $turn * 1000 + number
FROM numbers(6);

INSERT INTO log_metering_all (tenant, collector, at, items)
SETTINGS distributed_foreground_insert = 1
SELECT
    concat('tenant-', toString(number % 2)),
    concat('collector-', toString(number % 3)),
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    $turn * 1000 + number
FROM numbers(6);

INSERT INTO metric_metering_all (tenant, collector, at, items)
SETTINGS distributed_foreground_insert = 1
SELECT
    concat('tenant-', toString(number % 2)),
    concat('collector-', toString(number % 3)),
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    $turn * 1000 + number
FROM numbers(6);

INSERT INTO alert_changes_all (rule, at, state, value)
SETTINGS distributed_foreground_insert = 1
SELECT
    number % 4,
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    ['quiet', 'pending', 'firing'][(number + $turn) % 3 + 1],
    (number % 17 + $turn) / 4
FROM numbers(18);

INSERT INTO upgrade_steps_all (step, state, at)
SETTINGS distributed_foreground_insert = 1
SELECT
    number + $turn,
    ['done', 'done', 'running'][number % 3 + 1],
    toDateTime('2025-03-03 00:00:00', 'UTC') + $turn
FROM numbers(3)
