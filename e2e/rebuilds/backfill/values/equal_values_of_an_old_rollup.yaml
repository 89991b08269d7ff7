# No log has the creation of this rollup, whose view has a JOIN and aggregates of many kinds. Every stored value stays, and the keys
# of the source's first rows are only added, so the backfill needs no risk.
# proves: Y-13
steps:
  - settings: {log_queries: "0"}
  - sql: |
      CREATE TABLE sites (site UInt32, name String) ENGINE = MergeTree ORDER BY site AS SELECT number, toString(number) FROM numbers(20);
      CREATE TABLE raw (id UInt64, site UInt32, seconds Float64, path String) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target (
        site UInt32, name String, total SimpleAggregateFunction(sum, Float64), mean AggregateFunction(avg, Float64),
        spread AggregateFunction(stddevPop, UInt64), slow AggregateFunction(quantiles(0.5, 0.9), Float64),
        paths AggregateFunction(groupUniqArray, String), entry AggregateFunction(argMin, String, UInt64),
        label AggregateFunction(anyIf, String, UInt8), last SimpleAggregateFunction(max, String),
        by_path AggregateFunction(sumMap, Array(String), Array(Float64)))
        ENGINE = AggregatingMergeTree ORDER BY site;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO raw SELECT number, 10 + number % 10, number / 7, '/' FROM numbers(100);
      CREATE MATERIALIZED VIEW to_target TO target AS
        SELECT site, any(sites.name) AS name, sum(seconds) AS total, avgState(seconds) AS mean, stddevPopState(id) AS spread,
        quantilesState(0.5, 0.9)(seconds) AS slow, groupUniqArrayState(path) AS paths, argMinState(path, id) AS entry,
        anyIfState(toString(site), id > 2000) AS label, max(path) AS last, sumMapState([path], [seconds]) AS by_path
        FROM raw AS raw JOIN sites AS sites USING site GROUP BY site;
      SYSTEM STOP MERGES target;
      INSERT INTO raw SELECT number, number % 10, number / 7, toString(intHash32(number) % 30) FROM numbers(100, 1000);
      INSERT INTO raw SELECT number, number % 10, number / 7, toString(intHash32(number) % 40) FROM numbers(1100, 2000);
  - settings: {}
  - rebuild: {candidate: target__pub_new, backfill: {}}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT site, any(name), round(avgMerge(mean), 6) FROM target GROUP BY site
      equal: SELECT site, toString(site), round(avg(seconds), 6) FROM raw GROUP BY site
