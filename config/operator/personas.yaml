# Generated from charts/publication-operator: make chart
# Reading only.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-viewer
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationclusters, publicationverdicts, publicationapprovals, publicationsets]
    verbs: [get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tableplacements, tablerebuilds]
    verbs: [get, list, watch]
---
# Bind it in the namespaces that publish. Only a TableRebuild has spec fields that can change.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-author
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationsets, publicationplans, publicationprunes]
    verbs: [create, delete, get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tablerebuilds]
    verbs: [create, delete, get, list, patch, watch]
---
# Bind it in the namespaces of PublicationClusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-platform
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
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
# A verdict ends a fail-closed publication: give it to few, in the namespaces of PublicationClusters. So it is part of no
# other role, admin included.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-verdict
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationverdicts]
    verbs: [create, get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters, tableplacements]
    verbs: [get, list, watch]
---
# Bind it in the namespaces that publish. It is part of no other role, so that authors cannot approve their own tables.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-approver
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationapprovals]
    verbs: [create, delete, get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationsets, tablerebuilds]
    verbs: [get, list, watch]
