# Copies shop.events into a table with another sorting key while it takes inserts, and then switches to it.
# The access entry needs a rebuildUser that may create tables (docs/guides/rebuild.md). To follow it:
#   kubectl publication rebuild shop.events -n shop
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: TableRebuild
metadata: {name: events-by-user, namespace: shop}
spec:
  clusterRef: {name: analytics, namespace: platform}
  database: shop
  target: events
  definition:
    orderBy: (user_id, at)
  maxBytesPerSecond: 100Mi
  maxPauseSeconds: 10
  retain: {seconds: 604800}
