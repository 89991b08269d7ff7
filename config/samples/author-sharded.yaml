# A publication on a cluster of several shards. docs/guides/shards.md shows how to create and load the candidate.
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: ClusterPublication
metadata: {name: orders-sharded-20261130, namespace: shop}
spec:
  clusterRef: {name: analytics, namespace: platform}
  database: shop
  target: orders                        # the local table, not the Distributed table over it
  candidate: orders__pub_20261130
  rows: {exact: 1000}                   # the sum over all shards; add allowEmptyShards: true if a shard may become empty
  distributeBy: {table: orders_all}     # optional: proves that each row is on the shard that this table's key selects
