# The platform team's side: one existing ClickHouse cluster, and who may publish there.
apiVersion: v1
kind: Secret
metadata:
  name: ch-publisher
  namespace: platform
type: Opaque
stringData:
  # A user of its own. Replace both before applying. Once this file is applied, the rights that the user needs are printed by
  #   publication-operator grants --cluster analytics -n platform
  username: publisher
  password: REPLACE-ME
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: ch-ca
  namespace: platform
data:
  # Certificate authority that signed the servers' certificates.
  ca.crt: |
    -----BEGIN CERTIFICATE-----
    REPLACE-ME
    -----END CERTIFICATE-----
---
apiVersion: clickhouse.dpone.dev/v1alpha1
kind: PublicationCluster
metadata:
  name: analytics
  namespace: platform
spec:
  # Name in system.clusters, and an existing Atomic or Replicated database for the operator's records.
  clusterName: main
  controlDatabase: publication
  # One URL for each server, never a load balancer.
  members:
    - endpoint: https://ch-0.ch:8443
    - endpoint: https://ch-1.ch:8443
  auth:
    secretRef:
      name: ch-publisher
  tls:
    caRef:
      kind: ConfigMap
      name: ch-ca
      key: ca.crt
  # Namespaces with the label team=shop may publish in shop and in the databases that begin with mart_.
  access:
    - namespaces:
        from: Selector
        selector:
          matchLabels:
            team: shop
      databases:
        - name: shop
        - prefix: mart_
  # These may depend on a published table. A publication that would break one is still refused.
  accept:
    dependents: [View, MaterializedView, Dictionary]
  # Automatic finishes an interrupted swap without a person (docs/operations/recovery.md).
  recovery: Manual
  # Follow accepts added, replaced and removed replicas without a person (docs/operations/replicas.md).
  membership: Follow
  declare:
    # Say true only if it is: no proxy or mesh between the operator and ClickHouse repeats a request.
    noRetryingProxy: true
