# Modelled on the errors of Sentry's Snuba, with further types of items and of keys in Arrays and Maps, and with geo types.
# proves: Y-2, Y-15
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, project UInt8,
        frames Nested(module LowCardinality(Nullable(String)), line Nullable(UInt32), in_app Nullable(Bool)),
        levels Array(Enum8('it''s fatal' = -1, 'a, (b)' = 2)), causes Array(UUID), parents Array(Nullable(UUID)), amounts Array(Decimal(50, 4)),
        by_level Map(Enum8('warn, (' = 1, 'error' = 2), Array(Nullable(String))), by_trace Map(UUID, Tuple(n UInt8, tags Array(String))),
        by_country Map(FixedString(2), Nullable(Decimal(9, 2))), by_day Map(Date, Map(String, Int128)), by_address Map(IPv6, IPv4),
        grid Array(Array(Nullable(Date32))), request Tuple(headers Map(String, String), hops Array(IPv6)),
        place Point, route Ring, area Polygon, areas MultiPolygon, stops Array(Point))
        ENGINE = MergeTree ORDER BY id;
      INSERT INTO target WITH range(number % 4) AS r, reinterpretAsUUID(MD5(toString(number))) AS u, arrayMap(i -> (i / 3, number / 7), r) AS points
        SELECT number, number % 5, arrayMap(i -> if(i = 1, NULL, repeat('m', i)), r), arrayMap(i -> nullIf(i, 0), r), arrayMap(i -> nullIf(i, 2), r),
          arrayMap(i -> if(i % 2, 'it''s fatal', 'a, (b)'), r), arrayMap(i -> u, r), [u, NULL], arrayMap(i -> toDecimal256(number + i, 4) / 8, r),
          map('error', [NULL, '', toString(number)], 'warn, (', []), map(u, (number % 200, ['a', ''])),
          map('de', toDecimal32(number, 2), 'f', NULL), map(toDate('2026-01-01') + number % 9, map('n', -toInt128(number))),
          map(toIPv6('2001:db8::1'), toIPv4(toUInt32(number))), [[], [NULL, toDate32('1950-01-01') + number % 99]],
          (map('accept', toString(number)), [toIPv6('2001:db8::2')]), (number / 3, 1.5), points, [points, []], [[points], []], points
        FROM numbers(3000);
      CREATE TABLE expected ENGINE = MergeTree ORDER BY tuple() AS SELECT * FROM target;
  - rebuild: {definition: {orderBy: "project, id"}, maxChunkRows: 1000}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT * FROM target
      equal: |
        SELECT * FROM expected
