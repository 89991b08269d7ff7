# Copies shop.events into an empty table with another definition while it takes inserts, and then switches to it.
# The access entry needs a rebuildUser (docs/guides/rebuild.md). To follow it:
#   kubectl publication rebuild shop.events -n shop
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: TableRebuild
metadata: {name: events-by-user, namespace: shop}
spec:
  clusterRef: {name: analytics, namespace: platform}
  database: shop
  target: events
  candidate: events__pub_by_user   # create it first, on every replica
  maxBytesPerSecond: 100Mi
  maxPauseSeconds: 10
  retain: {seconds: 604800}
