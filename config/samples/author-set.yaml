# Facts and their dimension, published together or not at all:
#   kubectl publication status nightly-20261130 -n shop --watch
# To undo it:
#   kubectl publication rollback set/nightly-20261130 -n shop
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: PublicationSet
metadata: {name: nightly-20261130, namespace: shop}
spec:
  clusterRef: {name: analytics, namespace: platform}
  tables:
    - database: shop
      target: customers
      candidate: customers__pub_20261130
      rows: {min: 1}
      checks:
        - {name: key, unique: [id]}
    - database: shop
      target: orders
      candidate: orders__pub_20261130
      rows: {min: 1}
