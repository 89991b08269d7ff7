# The copy computes a further column, so the tables that its default reads must have their rows by then.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(3);
      CREATE TABLE sites ENGINE = MergeTree ORDER BY id AS SELECT number AS id, concat('site', toString(number)) AS name FROM numbers(3);
      CREATE TABLE orders ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(3);
      CREATE TABLE rates ENGINE = Join(ANY, LEFT, id) AS SELECT number AS id, number + 7 AS rate FROM numbers(3)
  - new: |
      CREATE TABLE sites $on (id UInt64, name String) ENGINE = $RMergeTree ORDER BY id;
      CREATE DICTIONARY names $on (id UInt64, name String) PRIMARY KEY id
        SOURCE(CLICKHOUSE(DB '$db' TABLE 'sites' USER 'harness' PASSWORD 'harness')) LAYOUT(FLAT()) LIFETIME(0);
      CREATE TABLE events $on (id UInt64, site String DEFAULT dictGet('$db.names', 'name', id)) ENGINE = $RMergeTree ORDER BY id;
      CREATE TABLE rates $on (id UInt64, rate UInt64) ENGINE = Join(ANY, LEFT, id);
      CREATE TABLE orders $on (id UInt64, rate UInt64 MATERIALIZED joinGet('$db.rates', 'rate', id)) ENGINE = $RMergeTree ORDER BY id
  - run: import $db --finish --yes --skip rates
    refuses: [[events, site, sites], [orders, rate, rates]]
  - follow: {new_each: [rates]}
  - run: import $db.sites --finish --yes
  - run: import $db --finish --yes --skip rates
  - new_each: SELECT site FROM events ORDER BY id
    gives: site0 site1 site2
  - new_each: SELECT sum(rate) FROM orders
    gives: 24
