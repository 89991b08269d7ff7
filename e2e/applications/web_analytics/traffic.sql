-- One turn of the application's writes.
INSERT INTO imported_totals (site, day, upload, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO imported_origins (site, day, upload, came_from, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    ['search', 'news', 'mail', ''][number % 4 + 1],
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO imported_pages (site, day, upload, page, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    ['/', '/plans', '/cart', '/help', '/account'][number % 5 + 1],
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO imported_first_pages (site, day, upload, first_page, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    ['/', '/plans', '/cart', '/help', '/account'][number % 5 + 1],
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO imported_last_pages (site, day, upload, last_page, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    ['/', '/plans', '/cart', '/help', '/account'][number % 5 + 1],
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO imported_goals (site, day, upload, goal, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    ['signup', 'download'][number % 2 + 1],
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO imported_places (site, day, upload, nation, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    ['DE', 'BR', 'JP', 'KE'][number % 4 + 1],
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO imported_devices (site, day, upload, form_factor, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    ['phone', 'desktop'][number % 2 + 1],
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO imported_agents (site, day, upload, agent, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    ['fox', 'comet'][number % 2 + 1],
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO imported_platforms (site, day, upload, platform, readers, stays, seconds)
SELECT
    number % 2 + 1,
    toDate('2025-03-03') + number % 3 * 31 + $turn,
    $turn,
    ['linux', 'android'][number % 2 + 1],
    number + $turn,
    number * 2 + $turn,
    $turn * 1000 + number
FROM numbers(12);

INSERT INTO places (level, code, title)
SELECT
    kind,
    key,
    concat('The ', kind, ' ', key)
FROM (
    SELECT 'town' AS kind, toString($turn * 10 + number) AS key FROM numbers(4)
    UNION ALL
    SELECT 'province', concat('P$turn-', toString(number)) FROM numbers(4)
    UNION ALL
    SELECT 'nation', arrayJoin(['DE', 'BR', 'JP', 'KE']) WHERE $turn = 1
);

INSERT INTO hits (site, at, kind, reader, stay, page, extra.name, extra.value, income, nation, province, town, came_from, campaign, form_factor, agent, platform)
SELECT
    number % 2 + 1,
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    ['view', 'view', 'view', 'signup'][number % 4 + 1],
    intHash64(number % 24),
    $turn * 1000 + number % 24,
    ['/', '/plans', '/cart', '/help', '/account'][number % 5 + 1],
    ['theme'],
    [['dark', 'light'][number % 2 + 1]],
    if(number % 4 = 3, (number % 17 + $turn) / 4, NULL),
    ['DE', 'BR', 'JP', 'KE'][number % 4 + 1],
    concat('P', toString($turn), '-', toString(number % 4)),
    $turn * 10 + number % 4,
    ['search', 'news', '', 'mail', ''][number % 5 + 1],
    if(number % 7 = 0, 'spring', ''),
    ['phone', 'desktop'][number % 2 + 1],
    ['fox', 'comet', 'kite'][number % 3 + 1],
    ['android', 'linux'][number % 2 + 1]
FROM numbers(96);

INSERT INTO stays (site, began, reader, stay, first_page, last_page, pages, seconds, sign, revision, nation, province, town, came_from, campaign, form_factor, agent, platform)
SELECT
    number % 2 + 1,
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + opened * 1800 + number * 7,
    intHash64(number),
    opened * 1000 + number,
    ['/', '/plans', '/cart', '/help', '/account'][number % 5 + 1],
    ['/', '/plans', '/cart'][(number + step) % 3 + 1],
    step,
    (step - 1) * (number + 5),
    direction,
    step,
    ['DE', 'BR', 'JP', 'KE'][number % 4 + 1],
    concat('P', toString(opened), '-', toString(number % 4)),
    opened * 10 + number % 4,
    ['search', 'news', '', 'mail', ''][number % 5 + 1],
    if(number % 7 = 0, 'spring', ''),
    ['phone', 'desktop'][number % 2 + 1],
    ['fox', 'comet', 'kite'][number % 3 + 1],
    ['android', 'linux'][number % 2 + 1]
FROM (
    SELECT number, change.1 AS opened, change.2 AS step, change.3 AS direction
    FROM numbers(24)
    ARRAY JOIN [($turn, 1, 1), ($turn - 1, 1, -1), ($turn - 1, 2, 1)] AS change
    WHERE opened > 0
);

INSERT INTO intake_counts (site, minute, outcome, total)
SELECT
    number % 2 + 1,
    toStartOfDay(toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7),
    ['kept', 'kept', 'dropped', 'throttled'][number % 4 + 1],
    number + $turn
FROM numbers(12)
