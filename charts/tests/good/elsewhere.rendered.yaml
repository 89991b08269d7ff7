---
# Source: publication-operator/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "publication-operator"
      app.kubernetes.io/instance: "publication-operator"
  policyTypes: [Ingress, Egress]
  ingress:
    # Metrics.
    - ports:
        - port: http
          protocol: TCP
  egress:
    # DNS.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
    # The Kubernetes API, then ClickHouse.
    - ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
    - ports:
        - port: 8123
          protocol: TCP
        - port: 8443
          protocol: TCP

---
# Source: publication-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
automountServiceAccountToken: false

---
# Source: publication-operator/templates/personas.yaml
# Reading only.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-viewer
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationclusters, publicationverdicts, publicationapprovals, publicationsets]
    verbs: [get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tableplacements, tablerebuilds]
    verbs: [get, list, watch]
---
# Source: publication-operator/templates/personas.yaml
# Bind it in the namespaces that publish. Only a TableRebuild has spec fields that can change.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-author
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationsets, publicationplans, publicationprunes]
    verbs: [create, delete, get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tablerebuilds]
    verbs: [create, delete, get, list, patch, watch]
---
# Source: publication-operator/templates/personas.yaml
# Bind it in the namespaces of PublicationClusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-platform
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters, tableplacements]
    verbs: [create, delete, get, list, patch, update, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationverdicts, publicationapprovals, publicationsets, tablerebuilds]
    verbs: [get, list, watch]
  # With these, doctor asks whether the operator runs.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationplans]
    verbs: [create, delete, get]
---
# Source: publication-operator/templates/personas.yaml
# A verdict ends a fail-closed publication: give it to few, in the namespaces of PublicationClusters. So it is part of no
# other role, admin included.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-verdict
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationverdicts]
    verbs: [create, get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters, tableplacements]
    verbs: [get, list, watch]
---
# Source: publication-operator/templates/personas.yaml
# Bind it in the namespaces that publish. It is part of no other role, so that authors cannot approve their own tables.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-approver
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationapprovals]
    verbs: [create, delete, get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationsets, tablerebuilds]
    verbs: [get, list, watch]

---
# Source: publication-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 1
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 0
      maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: "publication-operator"
      app.kubernetes.io/instance: "publication-operator"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: publication-operator
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: publication-operator
        app.kubernetes.io/version: 0.3.0
        helm.sh/chart: publication-operator-0.3.0
        istio.io/dataplane-mode: none
        kuma.io/sidecar-injection: disabled
        sidecar.istio.io/inject: "false"
      annotations:
        consul.hashicorp.com/connect-inject: "false"
        linkerd.io/inject: disabled
        sidecar.istio.io/inject: "false"
    spec:
      serviceAccountName: publication-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        # Whose number the image says, or the platform: OpenShift gives each namespace its own.
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: "publication-operator:0.3.0"
          imagePullPolicy: IfNotPresent
          args: [run, --listen, "[::]:8080"]
          env:
            - name: LOG_FORMAT
              value: "json"
            - name: RUST_LOG
              value: "info"
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            # Probes and metrics.
            - name: http
              containerPort: 8080
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 3
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi

---
# Source: publication-operator/templates/prometheusrule.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    app.kubernetes.io/instance: publication-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: publication-operator
    app.kubernetes.io/version: 0.3.0
    helm.sh/chart: publication-operator-0.3.0
spec:
  groups:
    - name: publication-operator
      rules:
        # Every process exports it from its first moment.
        - alert: PublicationOperatorAbsent
          expr: absent(publication_halted{job="publication-operator-metrics", namespace="publication-system"})
          for: 10m
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: The publication operator is down, or Prometheus does not scrape it.
            description: No tables are published while the operator is down. ClickHouse still runs the statements that were already sent, and the operator checks their results when it is back. Check the operator's pods and its ServiceMonitor.
            runbook: docs/alerts.md#publicationoperatorabsent
        - alert: PublicationNoLeader
          expr: absent(publication_operator_leader{job="publication-operator-metrics", namespace="publication-system"} == 1)
          for: 5m
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: No publication operator pod is the leader.
            description: No tables are published without a leader. ClickHouse still runs the statements that were already sent, and the next leader checks their results. Check the operator's log and its Lease.
            runbook: docs/alerts.md#publicationnoleader
        - alert: PublicationOperatorHalted
          expr: max by (pod) (publication_halted{job="publication-operator-metrics", namespace="publication-system"}) == 1
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: The publication operator halted after a failed correctness check.
            description: This operator pod sends no more statements for any publication. Save its log before you restart it.
            runbook: docs/errors/INTERNAL_INVARIANT.md
        - alert: PublicationOneShotViolation
          expr: max by (pod) (publication_one_shot_violations_total{job="publication-operator-metrics", namespace="publication-system"}) > 0
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: A statement was not sent exactly once.
            description: This operator pod has halted. Save its log, and check system.distributed_ddl_queue to see what ran.
            runbook: docs/errors/INTERNAL_INVARIANT.md
        - alert: PublicationPartialTerminal
          expr: max(publication_objects{job="publication-operator-metrics", namespace="publication-system", outcome!~"Succeeded|Failed", classification="PartialTerminal"}) > 0
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: A table was replaced on some replicas, but the statement failed on others.
            description: Readers see the old or the new table, depending on the replica. Run kubectl publication repair with --finish or --revert.
            runbook: docs/errors/PARTIAL_TERMINAL.md
        - alert: PublicationOutcomeUnknown
          expr: max(publication_objects{job="publication-operator-metrics", namespace="publication-system", outcome="Blocked", classification="OutcomeUnknown"}) > 0
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: The operator cannot determine the result of a publication's statement.
            description: The operator keeps the old and the new table and will not retry. Follow the OUTCOME_UNKNOWN runbook.
            runbook: docs/errors/OUTCOME_UNKNOWN.md
        - alert: PublicationRebuildPaused
          expr: (max(publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", state="paused"}) or max(last_over_time(publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", state="paused"}[1h]))) > 0
          for: 2m
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: A table rebuild has been refusing inserts for 2 minutes.
            description: Writers get error 252. Run kubectl get trebuild -A to find it. If no operator runs, run kubectl publication rebuild with --lift.
            runbook: docs/alerts.md#publicationrebuildpaused
        - alert: PublicationLateWrites
          expr: time() - max by (cause) (max_over_time(publication_failed_newest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", cause="LateWrites"}[1h])) < 3600
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: Rows that were written during a swap are not in the live table.
            description: The new table is live. Run kubectl get cpub,publicationsets -A to find the publication, and follow the LATE_WRITES runbook.
            runbook: docs/errors/LATE_WRITES.md
        - alert: PublicationFailed
          expr: time() - max by (cause) (max_over_time(publication_failed_newest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", cause!="LateWrites"}[1h])) < 3600
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "A publication has failed within the last hour: {{ $labels.cause }}."
            description: Run kubectl get cpub,publicationsets -A to find it. The Reason column shows why it has failed.
            runbook: docs/alerts.md#publicationfailed
        - alert: PublicationRebuildBlocked
          expr: max(publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", state="blocked"}) > 0
          for: 20m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A table rebuild has been blocked for 20 minutes.
            description: Run kubectl get trebuild -A to find it. Its status.error says what to change.
            runbook: docs/alerts.md#publicationrebuildblocked
        - alert: PublicationRebuildFailed
          expr: sum(increase(publication_rebuilds_total{job="publication-operator-metrics", namespace="publication-system", outcome="Failed"}[1h])) > 0
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A table rebuild has failed within the last hour.
            description: Run kubectl get trebuild -A to find it. Its status.error says why, and whether the new table is live.
            runbook: docs/alerts.md#publicationrebuildfailed
        - alert: PublicationStalled
          expr: time() - min by (cause) (publication_stalled_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system"}) > 1200
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "A publication has been stalled for 20 minutes: {{ $labels.cause }}."
            description: "Run kubectl get cpub -A to find it. The Reason column shows why it is stalled."
            runbook: docs/alerts.md#publicationstalled
        - alert: PublicationWaitingTooLong
          expr: time() - min by (cause) (publication_waiting_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system"}) > 3600
          for: 5m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "A publication has been waiting too long: {{ $labels.cause }}."
            description: "Run kubectl get cpub -A to find it. The Reason column shows what it is waiting for."
            runbook: docs/alerts.md#publicationwaitingtoolong
        - alert: PublicationTableStale
          expr: |-
            time() - max by (publication_cluster, table) (max_over_time(publication_table_last_success_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", table=~".+"}[10m])) > 93600
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "{{ $labels.table }} has had no new data for {{ $value | humanizeDuration }}."
            description: Run kubectl publication tables -A to see its last publication, then check the job that publishes it.
            runbook: docs/alerts.md#publicationtablestale
        - alert: PublicationDrift
          expr: max(publication_drifted_targets{job="publication-operator-metrics", namespace="publication-system"}) > 0
          for: 5m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A published table differs from what was published.
            description: Run kubectl describe publicationclusters -A. The Drifted condition names the table and the replica.
            runbook: docs/alerts.md#publicationdrift
        - alert: PublicationExpiryBlocked
          expr: max(publication_expiries_blocked{job="publication-operator-metrics", namespace="publication-system"}) > 0
          for: 20m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A retained table is overdue and cannot be dropped.
            description: Run kubectl describe publicationclusters -A. The ExpiryBlocked condition names the table and the cause.
            runbook: docs/alerts.md#publicationexpiryblocked

---
# Source: publication-operator/templates/receiptspolicy.yaml
# RBAC cannot limit `create` to names, nor any verb to a prefix: this takes from the operator's ServiceAccount, and from
# nobody else, every ConfigMap that is no receipt.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: publication-operator-receipts
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [configmaps]
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == "system:serviceaccount:publication-system:publication-operator"
  validations:
    - expression: request.name.matches("^publication-receipts?-[0-9a-f]+$")
      message: the operator writes no ConfigMaps but receipts, called publication-receipt-… or publication-receipts-…
      reason: Forbidden
---
# Source: publication-operator/templates/receiptspolicy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: publication-operator-receipts
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  policyName: publication-operator-receipts
  validationActions: [Deny]

---
# publication-operator 0.3.0 is installed in namespace publication-system. Next steps:
#
# 1. Wait for the operator to start.
#
#   kubectl -n publication-system rollout status deployment/publication-operator
#
# 2. Grant access to people and schedulers in their namespaces.
#
#   kubectl -n PLATFORM create rolebinding platform --clusterrole=publication-platform --group=GROUP
#   kubectl -n TEAM create rolebinding author --clusterrole=publication-author --serviceaccount=TEAM:SCHEDULER
#
# 3. Connect ClickHouse. `publication-operator init --apply` does that in one command (docs/getting-started/quickstart.md).
#    Or create a Secret and a PublicationCluster yourself (config/samples/platform.yaml), and wait until it is Ready.
#
#   kubectl -n PLATFORM wait pubc/NAME --for=condition=Ready --timeout=2m
#   publication-operator doctor --cluster NAME -n PLATFORM
#
#
# 4. Publish a table (config/samples/author.yaml) and check the result.
#
#   publication-operator plan -f FILE
#   kubectl get cpub -A
#
# The NetworkPolicy lets the operator reach ClickHouse on these ports: 8123, 8443 (networkPolicy.clickhouse).
#
# Helm does not upgrade CRDs. Before the next upgrade:
#
#   helm show crds CHART | kubectl apply --server-side --force-conflicts -f -
