# An ordinary project, which comparison.rs runs with and without the package. SCHEMA_VERSION=new is its change of schema.
name: compared
version: "1.0"
profile: shop
models:
  compared:
    +materialized: table
    +engine: ReplicatedMergeTree
    +order_by: id
    incremental:
      +materialized: incremental
      +on_schema_change: append_new_columns
    shards:
      +enabled: "{{ (env_var('DISTRIBUTED') == 'true') | as_bool }}"
      +materialized: distributed_incremental
      +sharding_key: id
seeds:
  +engine: ReplicatedMergeTree
snapshots:
  +engine: ReplicatedMergeTree
  +order_by: id
