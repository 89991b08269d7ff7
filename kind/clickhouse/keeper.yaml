apiVersion: v1
kind: Service
metadata:
  name: keeper
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: keeper}
  ports:
    - {name: client, port: 9181}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: keeper
spec:
  serviceName: keeper
  replicas: 1
  selector:
    matchLabels: {app: keeper}
  template:
    metadata:
      labels: {app: keeper}
    spec:
      # The cases stop and drain workers, and there is only one Keeper.
      nodeSelector: {node-role.kubernetes.io/control-plane: ""}
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, effect: NoSchedule}
      securityContext: {runAsUser: 101, runAsGroup: 101, fsGroup: 101}
      containers:
        - name: keeper
          image: clickhouse/clickhouse-keeper
          ports:
            - {name: client, containerPort: 9181}
          readinessProbe:
            tcpSocket: {port: client}
            periodSeconds: 2
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 512Mi}
          volumeMounts:
            - {name: config, mountPath: /etc/clickhouse-keeper/keeper_config.xml, subPath: keeper.xml}
            - {name: data, mountPath: /var/lib/clickhouse}
      volumes:
        - name: config
          configMap: {name: keeper-config}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
