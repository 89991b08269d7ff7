# Equal states of groupUniqArray and topK can have different bytes.
# proves: Y-1, Y-5
steps:
  - sql: |
      CREATE TABLE target (
        site UInt32, page UInt32, users AggregateFunction(groupUniqArray, String), referrers AggregateFunction(topK(20), String))
        ENGINE = ReplicatedAggregatingMergeTree('/{db}/target', 'r1') ORDER BY (site, page);
      CREATE TABLE target__pub_new (
        site UInt32, page UInt32, users AggregateFunction(groupUniqArray, String), referrers AggregateFunction(topK(20), String))
        ENGINE = ReplicatedAggregatingMergeTree('/{db}/target__pub_new', 'r1') ORDER BY (page, site);
      INSERT INTO target SELECT number % 5 AS site, number % 7 AS page, groupUniqArrayState(toString(number)),
        topKState(20)(toString(number % 13)) FROM numbers(5000) GROUP BY site, page;
      INSERT INTO target SELECT number % 5 AS site, number % 7 AS page, groupUniqArrayState(toString(number)),
        topKState(20)(toString(number % 13)) FROM numbers(4000, 5000) GROUP BY site, page;
  - rebuild: {candidate: target__pub_new, accept: [ChangedColumns]}
  - expect: {status: Succeeded}
  - rows:
      of: |
        SELECT site, page, arraySort(groupUniqArrayMerge(users)), arraySort(topKMerge(20)(referrers)) FROM target
          GROUP BY site, page
      equal: |
        SELECT number % 5 AS site, number % 7 AS page, arraySort(groupArray(toString(number))),
          arraySort(groupUniqArray(toString(number % 13))) FROM numbers(9000) GROUP BY site, page
