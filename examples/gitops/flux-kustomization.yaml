# A Kustomization of Flux that is Ready when everything in it is: publications have Succeeded.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: publications
  namespace: flux-system
spec:
  interval: 10m
  path: ./publications
  prune: true
  sourceRef:
    kind: GitRepository
    name: flux-system
  timeout: 10m     # longer than a publication may wait and run
  wait: true
  healthCheckExprs:
    - apiVersion: clickhouse.dpone.dev/v1alpha1
      kind: ClusterPublication
      failed: has(status.outcome) && status.outcome in ['Failed', 'Blocked']
      current: has(status.outcome) && status.outcome == 'Succeeded'
    - apiVersion: clickhouse.dpone.dev/v1alpha1
      kind: PublicationSet
      failed: has(status.outcome) && status.outcome in ['Failed', 'Blocked']
      current: has(status.outcome) && status.outcome == 'Succeeded'
    - apiVersion: clickhouse.dpone.dev/v1alpha1
      kind: TableRebuild
      failed: has(status.outcome) && status.outcome in ['Failed', 'Blocked']
      current: has(status.outcome) && status.outcome == 'Succeeded'
    - apiVersion: clickhouse.dpone.dev/v1alpha1
      kind: PublicationCluster
      failed: status.conditions.exists(c, c.type == 'Stalled' && c.status == 'True')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: clickhouse.dpone.dev/v1alpha1
      kind: TablePlacement
      failed: status.conditions.exists(c, c.type == 'Stalled' && c.status == 'True')
      current: status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')
    - apiVersion: clickhouse.dpone.dev/v1alpha1
      kind: PublicationVerdict
      failed: status.conditions.exists(c, c.type == 'Refused' && c.status == 'True')
      current: status.conditions.exists(c, c.type == 'Applied' && c.status == 'True')
