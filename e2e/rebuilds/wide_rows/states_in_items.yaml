# The items of Arrays and Maps are aggregate states, and Maps have keys that are floats, Tuples or Arrays.
# proves: Y-2, Y-15
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (id UInt64, kind UInt8, sums Array(AggregateFunction(sum, UInt64)), users Map(String, AggregateFunction(uniq, UInt64)),
        by_bound Map(Float64, UInt8), by_pair Map(Tuple(UInt8, String), UInt8), by_path Map(Array(String), Bool), by_time Map(DateTime64(3), Array(Point)))
        ENGINE = MergeTree ORDER BY id;
      INSERT INTO target SELECT number, number % 7, [sumState(number)], map('a', uniqState(number)), map(inf, 1, -0., 2), map((1, toString(number)), 1),
          map(['a', toString(number)], true), map(toDateTime64(number, 3), [(1., 2.)])
        FROM numbers(2000) GROUP BY number;
      CREATE TABLE expected ENGINE = MergeTree ORDER BY tuple() AS SELECT * FROM target;
  - rebuild: {definition: {orderBy: "kind, id"}}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT * EXCEPT (sums, users), finalizeAggregation(sums[1]), finalizeAggregation(users['a']) FROM target
      equal: |
        SELECT * EXCEPT (sums, users), finalizeAggregation(sums[1]), finalizeAggregation(users['a']) FROM expected
