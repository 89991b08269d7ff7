-- One turn of the application's writes.
INSERT INTO actions (app, action, at, id, person, visit, screen, country, traits, spent)
SELECT
    ['shop', 'notes'][number % 2 + 1],
    ['open', 'tap', 'buy', 'share', 'close'][number % 5 + 1],
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    reinterpretAsUUID(MD5(concat('action-$turn-', toString(number)))),
    concat('p', toString(number % 11 + $turn)),
    concat('visit-$turn-', toString(number % 12)),
    ['/', '/plans', '/cart', '/help', '/account'][number % 5 + 1],
    ['DE', 'BR', 'JP', 'KE'][number % 4 + 1],
    map('plan', ['free', 'team'][number % 2 + 1], 'wave', 'w$turn'),
    (number % 17 + $turn) / 4
FROM numbers(90);

INSERT INTO crawler_hits (app, crawler, screen, at)
SELECT
    ['shop', 'notes'][number % 2 + 1],
    ['indexer', 'previewer', 'archiver', 'monitor'][number % 4 + 1],
    ['/', '/plans', '/cart', '/help', '/account'][number % 5 + 1],
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7
FROM numbers(18);

INSERT INTO people (app, person, name, known, traits, changed)
SELECT
    ['shop', 'notes'][number % 2 + 1],
    concat('p', toString(number + $turn * 2)),
    concat('name-$turn-', toString(number)),
    number % 3 = 0,
    map('wave', 'w$turn'),
    toDateTime('2025-03-03 00:00:00', 'UTC') + $turn
FROM numbers(12);

INSERT INTO person_merges (app, person, former, at)
SELECT
    ['shop', 'notes'][number % 2 + 1],
    concat('p', toString(number % 6)),
    concat('guest-$turn-', toString(number)),
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7
FROM numbers(6);

INSERT INTO visits (app, visit, began, screens, sign, revision)
SELECT
    ['shop', 'notes'][number % 2 + 1],
    opened * 1000 + number,
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + opened * 1800 + number * 7,
    step + number % 4,
    direction,
    step
FROM (
    SELECT number, change.1 AS opened, change.2 AS step, change.3 AS direction
    FROM numbers(24)
    ARRAY JOIN [($turn, 1, 1), ($turn - 1, 1, -1), ($turn - 1, 2, 1)] AS change
    WHERE opened > 0
);

INSERT INTO uploaded_actions (upload, app, action, at)
SELECT
    $turn,
    ['shop', 'notes'][number % 2 + 1],
    ['open', 'buy'][number % 2 + 1],
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7
FROM numbers(12)
