# losses.rs runs it twice, with the variable `run` as 1 and then as 2.
name: losses
version: "1.0"
profile: shop
models:
  +materialized: table
  +engine: ReplicatedMergeTree
  +order_by: id
snapshots:
  +engine: ReplicatedMergeTree
  +order_by: id
