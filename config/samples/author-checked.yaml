# A publication that is checked, and then approved by a person:
#   kubectl publication approve payments-20261130 -n shop
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: ClusterPublication
metadata: {name: payments-20261130, namespace: shop}
spec:
  clusterRef: {name: analytics, namespace: platform}
  database: shop
  target: payments
  candidate: payments__pub_20261130
  rows: {min: 1}
  checks:
    - {name: key, unique: [id]}
    - {name: size, maxShrinkPercent: 20}
    - {name: columns, schema: Compatible}
    - {name: same, replicasAgree: true}
  approval: Required
