# The ClickHouse cluster of kind/clickhouse, for every namespace; the Secret is made by tools/e2e-pods.
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: PublicationCluster
metadata:
  name: analytics
  namespace: platform
spec:
  clusterName: main
  controlDatabase: publication
  members:
    - endpoint: http://ch-0.ch.clickhouse.svc.cluster.local:8123
    - endpoint: http://ch-1.ch.clickhouse.svc.cluster.local:8123
  auth:
    secretRef:
      name: ch-publisher
  access:
    - namespaces:
        from: Selector
        selector:
          matchLabels: {}
      databases:
        - name: shop
  accept:
    dependents: [View, MaterializedView, Dictionary]
  declare:
    noRetryingProxy: true
