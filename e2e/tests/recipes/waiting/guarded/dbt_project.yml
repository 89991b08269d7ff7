# guards.rs writes a file for each model of schema.yml. All have the same query.
name: guarded
version: "1.0"
profile: shop
models:
  +materialized: table
  +engine: ReplicatedMergeTree
  +order_by: id
