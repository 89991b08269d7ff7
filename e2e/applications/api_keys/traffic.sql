-- One turn of the application's writes.
INSERT INTO key_checks (request, millis, account, keyring, verdict, caller, region, labels, wait)
SELECT
    concat('request-$turn-', toString(number)),
    toInt64(toUnixTimestamp(toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7)) * 1000 + number,
    concat('account-', toString(number % 4)),
    ['live', 'test'][number % 2 + 1],
    ['valid', 'valid', 'valid', 'expired', 'revoked'][number % 5 + 1],
    concat('caller-', toString(number % 9 + $turn)),
    ['north', 'south'][number % 2 + 1],
    ['turn-$turn'],
    (number % 17 + $turn) / 4
FROM numbers(120);

INSERT INTO limit_checks (request, millis, account, bucket, allowed, caller, region, labels, wait)
SELECT
    concat('request-$turn-', toString(number)),
    toInt64(toUnixTimestamp(toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7)) * 1000 + number,
    concat('account-', toString(number % 4)),
    ['login', 'export'][number % 2 + 1],
    number % 5 != 0,
    concat('caller-', toString(number % 9 + $turn)),
    ['north', 'south'][number % 2 + 1],
    ['turn-$turn'],
    (number % 17 + $turn) / 4
FROM numbers(120);

INSERT INTO api_calls (request, millis, account, route, status, caller, region, labels, wait)
SELECT
    concat('request-$turn-', toString(number)),
    toInt64(toUnixTimestamp(toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7)) * 1000 + number,
    concat('account-', toString(number % 4)),
    ['/keys', '/limits'][number % 2 + 1],
    [200, 200, 201, 404, 500][number % 5 + 1],
    concat('caller-', toString(number % 9 + $turn)),
    ['north', 'south'][number % 2 + 1],
    ['turn-$turn'],
    (number % 17 + $turn) / 4
FROM numbers(120);

INSERT INTO client_reports (request, at, runtime, libraries)
SELECT
    concat('request-$turn-', toString(number)),
    toDateTime('2025-03-03 00:00:00', 'UTC') + number % 3 * 2678400 + $turn * 1800 + number * 7,
    ['node', 'python'][number % 2 + 1],
    ['client/1.$turn']
FROM numbers(12)
