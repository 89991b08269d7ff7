# Generated from charts/publication-operator: make chart
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-operator
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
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
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: publication-operator
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: publication-operator
subjects:
  - kind: ServiceAccount
    name: publication-operator
    namespace: "publication-system"
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: publication-operator-leader-election
  namespace: "publication-system"
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: ["publication-operator"]
    verbs: [get, patch]
  # What does not exist yet has no name to be limited by.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: publication-operator-leader-election
  namespace: "publication-system"
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: publication-operator-leader-election
subjects:
  - kind: ServiceAccount
    name: publication-operator
    namespace: "publication-system"
