---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publisher
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters, clusterpublications, publicationverdicts, publicationapprovals, publicationsets]
    verbs: [list, watch]
  # What a watch does not show yet, and finalizers. Specs are never written.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters, clusterpublications, publicationsets]
    verbs: [get, patch]
  # The annotation that keeps a restored one from running again.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationverdicts, publicationprunes]
    verbs: [patch]
  # It creates those that access[].sqlRequests asks for, and deletes finished ones.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationsets]
    verbs: [create, delete]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters/status, clusterpublications/status, publicationverdicts/status, publicationapprovals/status, publicationsets/status]
    verbs: [patch]
  # Its finalizer, and the removal of a reclaim request that is done.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tableplacements]
    verbs: [list, watch, patch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tableplacements/status]
    verbs: [patch]
  # It answers them, and deletes those that their authors left behind.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationplans]
    verbs: [list, watch, delete]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationplans/status]
    verbs: [patch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationprunes]
    verbs: [list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationprunes/status]
    verbs: [patch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tablerebuilds]
    verbs: [get, list, watch, patch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tablerebuilds/status]
    verbs: [patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # The UID of kube-system identifies this Kubernetes cluster; labels decide spec.access of a PublicationCluster.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: publisher
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: publisher
subjects:
  - kind: ServiceAccount
    name: publisher-account
    namespace: "data-system"
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: publisher-secrets
  namespace: "platform"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, patch, delete]
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: publisher-secrets
  namespace: "platform-test"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, patch, delete]
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: publisher-leader-election
  namespace: "data-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: ["publisher"]
    verbs: [get, patch]
  # What does not exist yet has no name to be limited by.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: publisher-secrets
  namespace: "platform"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: publisher-secrets
subjects:
  - kind: ServiceAccount
    name: publisher-account
    namespace: "data-system"
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: publisher-secrets
  namespace: "platform-test"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: publisher-secrets
subjects:
  - kind: ServiceAccount
    name: publisher-account
    namespace: "data-system"
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: publisher-leader-election
  namespace: "data-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: publisher-leader-election
subjects:
  - kind: ServiceAccount
    name: publisher-account
    namespace: "data-system"

---
# Source: publication-operator/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: publisher-metrics
  namespace: "data-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  # Each pod is scraped, none is balanced.
  clusterIP: None
  ports:
    - name: http
      port: 8080
      targetPort: http
      protocol: TCP
  selector:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"

---
# Source: publication-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: publisher
  namespace: "data-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 2
  strategy:
    type: RollingUpdate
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
      serviceAccountName: publisher-account
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        # Whose number the image says, or the platform: OpenShift gives each namespace its own.
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      # On different nodes where there are some.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "publication-operator"
              app.kubernetes.io/instance: "publication-operator"
      containers:
        - name: operator
          image: "publication-operator:1.2.3"
          imagePullPolicy: IfNotPresent
          args: [run, --listen, "[::]:8080"]
          env:
            - name: LOG_FORMAT
              value: "json"
            - name: RUST_LOG
              value: "info"
            - name: LEADER_ELECT
              value: "true"
            - name: LEASE_NAME
              value: "publisher"
            - name: LEASE_DURATION_SECONDS
              value: "15"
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
# publication-operator 0.3.0 is installed in namespace data-system. Next steps:
#
# 1. Wait for the operator to start.
#
#   kubectl -n data-system rollout status deployment/publisher
#
# 2. Grant access to people and schedulers in their namespaces.
#
#   personas.create is false, so you must create these roles yourself.
#
# 3. Connect ClickHouse. `publication-operator init --apply` does that in one command (docs/getting-started/quickstart.md).
#    Or create a Secret and a PublicationCluster yourself (config/samples/platform.yaml), and wait until it is Ready.
#
#   kubectl -n PLATFORM wait pubc/NAME --for=condition=Ready --timeout=2m
#   publication-operator doctor --cluster NAME -n PLATFORM
#
#   The operator reads Secrets and ConfigMaps in: platform, platform-test. A PublicationCluster in any
#   other namespace will not work.
#
# 4. Publish a table (config/samples/author.yaml) and check the result.
#
#   publication-operator plan -f FILE
#   kubectl get cpub -A
#
# Helm does not upgrade CRDs. Before the next upgrade:
#
#   helm show crds CHART | kubectl apply --server-side --force-conflicts -f -
