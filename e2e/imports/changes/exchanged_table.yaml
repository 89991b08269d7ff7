# Its parts have the same names and numbers of rows as those of the table that was compared.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 1 AS amount FROM numbers(10);
      CREATE TABLE other ENGINE = MergeTree ORDER BY id AS SELECT number AS id, 2 AS amount FROM numbers(10)
  - run: import $db --finish --stop-writers $ask --skip other
    meanwhile: [{at: asked, steps: [{old: EXCHANGE TABLES events AND other}]}]
    errors: [[events, again]]
  - run: import $db --finish --yes --skip other
