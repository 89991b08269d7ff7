# Makes shop.events match a SQL file. Run it at every deployment, after goose or golang-migrate has created the table.
# It copies the table only if the definition differs, and needs no ClickHouse login (docs/guides/gitops.md#from-a-migration-job).
apiVersion: v1
kind: ConfigMap
metadata: {name: rebuild-events, namespace: shop}
data:
  events.sql: |
    CREATE TABLE shop.events
    (
        id      UInt64,
        user_id UInt32,
        at      DateTime
    )
    ENGINE = MergeTree -- A replicated table stays replicated.
    PARTITION BY toYYYYMM(at)
    ORDER BY (user_id, at);
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: rebuild-events, namespace: shop}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: rebuild-events, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: publication-author}
subjects:
  - {kind: ServiceAccount, name: rebuild-events, namespace: shop}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: rebuild-events
  namespace: shop
  annotations:
    # Helm and Argo CD then run it again at each deployment. Give your migration Job a lower weight.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "10"
spec:
  podFailurePolicy:
    rules:
      # The next pod follows the same rebuild.
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
      # It has failed, is blocked, or has a wrong option, so a retry would end in the same way.
      - {action: FailJob, onExitCodes: {operator: In, values: [1, 4, 64]}}
  template:
    spec:
      serviceAccountName: rebuild-events
      restartPolicy: Never
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: rebuild
          image: publication-operator:0.3.0   # the operator's image
          args: [rebuild, shop.events, --cluster, platform/analytics, --definition, /sql/events.sql, --if-changed, --yes]
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: sql, mountPath: /sql}]
      volumes: [{name: sql, configMap: {name: rebuild-events}}]
