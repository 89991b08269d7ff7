# A registry for the case that runs `make install` (tools/pods/installation.py). kind/cluster.yaml maps its port.
apiVersion: apps/v1
kind: Deployment
metadata: {name: registry, namespace: default}
spec:
  selector:
    matchLabels: {app: registry}
  template:
    metadata:
      labels: {app: registry}
    spec:
      containers:
        - name: registry
          image: registry:2.8.3
          readinessProbe:
            httpGet: {path: /v2/, port: 5000}
            periodSeconds: 2
---
apiVersion: v1
kind: Service
metadata: {name: registry, namespace: default}
spec:
  type: NodePort
  selector: {app: registry}
  ports:
    - {port: 5000, nodePort: 30500}
