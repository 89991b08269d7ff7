# Models for dbt.rs. The materialization and the profile are those of examples/dbt.
name: cases
version: "1.0"
profile: shop
macro-paths: [../../../../examples/dbt/macros]
vars:
  publication: "1"
  publication_cluster: {name: analytics, namespace: platform}
  publication_namespace: models
  publication_source_wait_seconds: 1
models:
  cases:
    +materialized: publication
    +engine: ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')
    +order_by: id
