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
          volumeMounts:
            - $patch: replace
            - {name: config, mountPath: /etc/zookeeper}
            - {name: data, mountPath: /var/lib/zookeeper}
