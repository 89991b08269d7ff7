apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: keeper
  namespace: clickhouse
spec:
  template:
    spec:
      containers:
        - name: keeper
          imagePullPolicy: Never
          # The process also holds a whole ClickHouse engine.
          resources:
            limits: {memory: 1Gi}
