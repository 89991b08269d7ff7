-- One turn of the application's writes.
INSERT INTO runs (team, id, began, title, customer, thread, labels, details, prompt, answer, starred, written, is_deleted)
SELECT
    ['red', 'blue'][key % 2 + 1],
    concat('run-', toString(key)),
    toDateTime('2025-03-03 00:00:00', 'UTC') + key % 3 * 2678400 + key * 60,
    ['summarize', 'translate', 'classify'][key % 3 + 1],
    if(key % 4 = 0, NULL, concat('c', toString(key % 7))),
    concat('t', toString(intDiv(key, 4))),
    ['turn-$turn'],
    map('release', 'r$turn'),
    concat('question-', toString(key)),
    if(place < 24, 'answer $turn', NULL),
    key % 9 = 0,
    toDateTime('2025-06-01 00:00:00', 'UTC') + $turn,
    $turn > 1 AND place < 24 AND key % 5 = 0
FROM (SELECT toUInt64(number + ($turn - 1) * 24) AS key, number AS place FROM numbers(48));

INSERT INTO steps (team, stage, id, run, kind, began, ended, model, tokens, prices, cost, answer, written, is_deleted)
SELECT
    ['red', 'blue'][key % 2 + 1],
    ['live', 'trial'][intDiv(key, 2) % 2 + 1],
    concat('step-', toString(key)),
    concat('run-', toString(key)),
    ['completion', 'tool', 'lookup', 'guard'][key % 4 + 1],
    toDateTime('2025-03-03 00:00:00', 'UTC') + key % 3 * 2678400 + key * 60,
    if(place < 24, toDateTime('2025-03-03 00:00:00', 'UTC') + key % 3 * 2678400 + key * 60 + 2, NULL),
    ['small', 'large'][key % 2 + 1],
    map('in', key + 10, 'out', place + $turn),
    map('in', toDecimal64('0.25', 12)),
    (key + $turn) / 4,
    'draft $turn',
    toDateTime('2025-06-01 00:00:00', 'UTC') + $turn,
    $turn > 1 AND place < 24 AND key % 5 = 0
FROM (SELECT toUInt64(number + ($turn - 1) * 24) AS key, number AS place FROM numbers(48));

INSERT INTO ratings (team, id, run, at, criterion, mark, remark, written, is_deleted)
SELECT
    ['red', 'blue'][key % 2 + 1],
    concat('rating-', toString(key)),
    concat('run-', toString(key)),
    toDateTime('2025-03-03 00:00:00', 'UTC') + key % 3 * 2678400 + key * 60,
    ['helpful', 'correct'][key % 2 + 1],
    (key + $turn) % 5 / 4,
    if(key % 6 = 0, 'checked $turn', NULL),
    toDateTime('2025-06-01 00:00:00', 'UTC') + $turn,
    $turn > 1 AND place < 24 AND key % 5 = 0
FROM (SELECT toUInt64(number + ($turn - 1) * 24) AS key, number AS place FROM numbers(48));

INSERT INTO stored_files (team, run, path, written, is_deleted)
SELECT
    ['red', 'blue'][key % 2 + 1],
    concat('run-', toString(key)),
    concat('files/run-', toString(key)),
    toDateTime('2025-06-01 00:00:00', 'UTC') + $turn,
    $turn > 1 AND place < 24 AND key % 5 = 0
FROM (SELECT toUInt64(number + ($turn - 1) * 24) AS key, number AS place FROM numbers(48));

INSERT INTO benchmark_items (team, benchmark, item, run, expected, written, is_deleted)
SELECT
    ['red', 'blue'][key % 2 + 1],
    'nightly',
    key,
    concat('run-', toString(key)),
    'answer $turn',
    toDateTime('2025-06-01 00:00:00', 'UTC') + $turn,
    $turn > 1 AND place < 24 AND key % 5 = 0
FROM (SELECT toUInt64(number + ($turn - 1) * 24) AS key, number AS place FROM numbers(48));

INSERT INTO intake_journal (team, id, entity, at)
SELECT
    ['red', 'blue'][number % 2 + 1],
    concat('batch-$turn-', toString(number)),
    ['run', 'step', 'rating'][number % 3 + 1],
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7
FROM numbers(24)
