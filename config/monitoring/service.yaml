# Generated from charts/publication-operator: make chart
apiVersion: v1
kind: Service
metadata:
  name: publication-operator-metrics
  namespace: "publication-system"
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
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
