# 25.8 allows such a table without the setting, which it does not know. Another setting decides what merges do.
source: Engine
steps:
  - old: |
      CREATE TABLE totals (id UInt64, name String, hits SimpleAggregateFunction(sum, UInt64)) ENGINE = AggregatingMergeTree ORDER BY id
        SETTINGS allow_dimensions_outside_sorting_key = 1;
      INSERT INTO totals VALUES (1, 'a', 2);
      CREATE TABLE pairs (id UInt64, sums Tuple(UInt64, UInt64)) ENGINE = SummingMergeTree ORDER BY id SETTINGS allow_tuple_element_aggregation = 1
  - run: import $db --dry-run
    refuses: [[pairs has the setting allow_tuple_element_aggregation, --skip pairs]]
  - run: import $db --finish --yes --skip pairs
    diff: true
