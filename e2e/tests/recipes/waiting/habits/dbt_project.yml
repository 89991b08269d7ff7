# The variable `run` counts the builds: 2 meets each obstacle, and 3 and 4 follow the advice.
name: habits
version: "1.0"
profile: shop
models:
  +materialized: table
  +engine: ReplicatedMergeTree
  +order_by: id
