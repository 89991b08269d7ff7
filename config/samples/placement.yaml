# For the platform team, in the namespace of the PublicationCluster. Keeps one copy of shop.events in each shard.
# The operator's user needs the grants of `kubectl publication grants --placement`.
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: TablePlacement
metadata:
  name: shop-events
  namespace: platform
spec:
  clusterRef:
    name: analytics
  database: shop
  table: events
  replication: 1     # or pin it, with members: [clickhouse-2.example.com:9000]
  reclaim: Manual    # other copies stay until `kubectl publication reclaim`
