# A project that installs the package, for package.rs.
name: user
version: "1.0"
profile: shop
vars:
  publication_cluster: {name: analytics, namespace: platform}
  publication_namespace: packaged
models:
  user:
    +materialized: publication
    +engine: ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')
    +order_by: id
