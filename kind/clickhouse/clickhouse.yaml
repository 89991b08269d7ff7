apiVersion: v1
kind: Service
metadata:
  name: ch
spec:
  clusterIP: None
  # A server must find itself by its name before it is ready, or it knows no member as itself.
  publishNotReadyAddresses: true
  selector: {app: ch}
  ports:
    - {name: http, port: 8123}
    - {name: native, port: 9000}
    - {name: interserver, port: 9009}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: ch
spec:
  serviceName: ch
  replicas: 2
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: ch}
  template:
    metadata:
      labels: {app: ch}
    spec:
      # Each worker gets one replica.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels: {app: ch}
      securityContext: {runAsUser: 101, runAsGroup: 101, fsGroup: 101}
      containers:
        - name: clickhouse
          image: clickhouse/clickhouse-server
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_HOST
              value: $(POD_NAME).ch.clickhouse.svc.cluster.local
            - name: ADMIN_PASSWORD
              valueFrom:
                secretKeyRef: {name: ch-access, key: adminPassword}
            - name: CLUSTER_SECRET
              valueFrom:
                secretKeyRef: {name: ch-access, key: clusterSecret}
          ports:
            - {name: http, containerPort: 8123}
            - {name: native, containerPort: 9000}
            - {name: interserver, containerPort: 9009}
          readinessProbe:
            httpGet: {path: /ping, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
          resources:
            requests: {cpu: 200m, memory: 512Mi}
            limits: {memory: 2Gi}
          volumeMounts:
            - {name: config, mountPath: /etc/clickhouse-server/config.d/cluster.xml, subPath: cluster.xml}
            - {name: users, mountPath: /etc/clickhouse-server/users.d/harness.xml, subPath: users.xml}
            - {name: databases, mountPath: /docker-entrypoint-initdb.d}
            - {name: data, mountPath: /var/lib/clickhouse}
      volumes:
        - name: config
          configMap: {name: ch-config}
        - name: users
          configMap: {name: ch-users}
        - name: databases
          configMap: {name: ch-databases}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
