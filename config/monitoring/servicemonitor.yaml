# Generated from charts/publication-operator: make chart
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    app.kubernetes.io/instance: publication-operator
    app.kubernetes.io/name: publication-operator
    app.kubernetes.io/version: 0.3.0
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: "publication-operator"
      app.kubernetes.io/instance: "publication-operator"
  endpoints:
    - port: http
      path: /metrics
      interval: 30s
      scrapeTimeout: 10s
