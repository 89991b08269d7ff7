# Generated from charts/publication-operator: make chart
apiVersion: v1
kind: ServiceAccount
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
automountServiceAccountToken: false
