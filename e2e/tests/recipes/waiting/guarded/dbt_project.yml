# guards.rs writes a file for each model of schema.yml.
name: guarded
version: "1.0"
profile: shop
models:
  +materialized: table
  +engine: ReplicatedMergeTree
  +order_by: id
