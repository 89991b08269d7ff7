# Generated from charts/publication-operator: make chart
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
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
