# A view runs where the INSERT arrives, and a Join table is not replicated.
steps:
  - old: |
      CREATE TABLE prices ENGINE = MergeTree ORDER BY id AS SELECT number AS id, number * 2 AS rate FROM numbers(3);
      CREATE TABLE rates (id UInt64, rate UInt64) ENGINE = Join(ANY, LEFT, id);
      CREATE MATERIALIZED VIEW fills TO rates AS SELECT id, rate FROM prices;
      CREATE MATERIALIZED VIEW own_rates ENGINE = Join(ANY, LEFT, id) AS SELECT id, rate FROM prices
  - run: import $db --dry-run --skip rates --skip own_rates
    text: true
    says:
      - "-- fills: it needs rates. Later inserts fill rates only on the replica that takes them"
      - Later inserts fill own_rates only on the replica that takes them
