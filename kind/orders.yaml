apiVersion: clickhouse.dpone.dev/v1alpha1
kind: ClusterPublication
metadata: {name: orders-1, namespace: shop}
spec:
  clusterRef: {name: analytics, namespace: platform}
  database: shop
  target: orders              # the live table
  candidate: orders__pub_1    # its replacement, which you have loaded
  rows: {exact: 1200}         # every replica must have them before the swap
