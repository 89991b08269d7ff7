# Copies the database shop from another cluster while its application runs. Run it as often as you like (docs/guides/import.md#as-a-job).
# To finish, stop the writers, and add `--finish, --yes` to `args`.
apiVersion: v1
kind: ServiceAccount
metadata: {name: import-shop, namespace: shop}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: import-shop, namespace: shop}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: publication-author}
subjects:
  - {kind: ServiceAccount, name: import-shop, namespace: shop}
---
apiVersion: batch/v1
kind: Job
metadata: {name: import-shop, namespace: shop}
spec:
  podFailurePolicy:
    rules:
      # The next pod keeps what this one has copied.
      - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
      # It was refused, is blocked, or has a wrong option, so a retry would end in the same way.
      - {action: FailJob, onExitCodes: {operator: In, values: [1, 4, 64]}}
  template:
    spec:
      serviceAccountName: import-shop
      restartPolicy: Never
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: import
          image: publication-operator:0.3.0   # the operator's image
          args: [import, shop, --cluster, platform/analytics]
          env:
            # Each URL must lead to one server, and not to a Service that has several.
            - {name: CLICKHOUSE_URL, value: "http://ch-0.ch:8123"}
            - {name: CLICKHOUSE_CLUSTER, value: main}
            - {name: CLICKHOUSE_USER, value: author}
            - {name: CLICKHOUSE_PASSWORD, valueFrom: {secretKeyRef: {name: import-shop, key: password}}}
            - {name: CLICKHOUSE_FROM_URL, value: "http://old:8123"}
            - {name: CLICKHOUSE_FROM_USER, value: reader}
            - {name: CLICKHOUSE_FROM_PASSWORD, valueFrom: {secretKeyRef: {name: import-shop, key: from-password}}}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 256Mi}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          # Where checksums differ, the rows are compared through temporary files.
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
