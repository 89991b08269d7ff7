apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ch
  namespace: clickhouse
spec:
  template:
    spec:
      containers:
        - name: clickhouse
          imagePullPolicy: Never
