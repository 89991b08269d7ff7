# Modelled on the sessions of PostHog: merges combine the Maps and Arrays of simple aggregate functions.
# proves: Y-2, Y-15
grants: [--rebuild-creates]
steps:
  - sql: |
      CREATE TABLE target (team UInt8, id UInt64, views SimpleAggregateFunction(sum, UInt64), events SimpleAggregateFunction(sumMap, Map(String, Int64)),
        counts SimpleAggregateFunction(sumMap, Tuple(Array(UInt8), Array(UInt64))), urls SimpleAggregateFunction(groupUniqArrayArray, Array(String)),
        peaks SimpleAggregateFunction(maxMap, Map(String, UInt64)), visits SimpleAggregateFunction(groupArrayArray, Array(UInt64)),
        people AggregateFunction(uniqExact, UInt64))
        ENGINE = AggregatingMergeTree ORDER BY (id, team);
      SYSTEM STOP MERGES target;
      INSERT INTO target SELECT number % 5, number % 1000, 1, map(toString(number % 3), 1), ([number % 7], [number]), [toString(number % 11)],
          map(toString(number % 3), number), [number], initializeAggregation('uniqExactState', number)
        FROM numbers(4000) SETTINGS max_block_size = 1000, min_insert_block_size_rows = 1000;
      CREATE TABLE expected AS target;
      INSERT INTO expected SELECT * FROM target;
  - rebuild: {definition: {orderBy: "team, id"}, maxChunkRows: 1000}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT team, id, views, mapSort(events), counts, arraySort(urls), mapSort(peaks), arraySort(visits), finalizeAggregation(people) FROM target FINAL
      equal: |
        SELECT team, id, views, mapSort(events), counts, arraySort(urls), mapSort(peaks), arraySort(visits), finalizeAggregation(people) FROM expected FINAL
