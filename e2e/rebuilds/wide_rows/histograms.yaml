# Modelled on the histograms of OpenTelemetry's exporter: exemplars are a Nested with Maps and times, and a Map is in the new key.
# proves: Y-2, Y-15
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, at DateTime64(9), labels Map(LowCardinality(String), String), buckets Array(UInt64), bounds Array(Float64),
        exemplars Nested(labels Map(LowCardinality(String), String), at DateTime64(9, 'Asia/Tokyo'), value Float64, span FixedString(8)),
        quantiles Array(Tuple(level Float32, `the value` Nullable(Float64))), ratios Map(String, Float32))
        ENGINE = MergeTree PARTITION BY toDate(at) ORDER BY id;
      INSERT INTO target WITH range(number % 4) AS r
        SELECT number, toDateTime64('2026-03-01 00:00:00.123456789', 9) + toIntervalMinute(number) AS t,
          map('host', toString(number % 7), 'host', 'again', '', ''), r, [-inf, -0., nan, number / 3, inf],
          arrayMap(i -> mapFromArrays(arrayMap(j -> toString(j), range(i)), arrayMap(j -> toString(number), range(i))), r),
          arrayMap(i -> t + toIntervalNanosecond(i), r), arrayMap(i -> i / 7, r), arrayMap(i -> toString(i), r),
          arrayMap(i -> (i / 4, if(i = 1, NULL, number / 9)), r), map('none', nan, 'some', number / 11)
        FROM numbers(4000);
      CREATE TABLE expected ENGINE = MergeTree ORDER BY tuple() AS SELECT * FROM target;
  - rebuild: {definition: {orderBy: "labels, at"}, maxChunkRows: 1000}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT * FROM target
      equal: |
        SELECT * FROM expected
