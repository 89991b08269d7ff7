# The benchmark writes the models.
name: many
version: "1.0"
profile: shop
models:
  +materialized: table
  +engine: ReplicatedMergeTree
  +order_by: id
