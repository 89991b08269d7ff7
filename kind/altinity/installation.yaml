# One server, as a user has it before docs/getting-started/installers.md. The Secret is made by tools/pods/altinity.py.
apiVersion: clickhouse.altinity.com/v1
kind: ClickHouseInstallation
metadata:
  name: db
  namespace: clickhouse
spec:
  defaults:
    templates: {podTemplate: member, dataVolumeClaimTemplate: data}
  configuration:
    zookeeper:
      nodes:
        - {host: keeper-0.keeper.clickhouse.svc.cluster.local, port: 9181}
    users:
      harness/password:
        valueFrom:
          secretKeyRef: {name: ch-access, key: adminPassword}
      harness/networks/ip: ["::/0"]
    clusters:
      - name: main
        secret: {auto: "true"}
        layout:
          shards:
            - replicasCount: 1
  templates:
    podTemplates:
      - name: member
        spec:
          containers:
            - name: clickhouse
              image: clickhouse-member:e2e
              imagePullPolicy: Never
              resources:
                requests: {cpu: 200m, memory: 512Mi}
                limits: {memory: 2Gi}
              # The official image has this directory.
              volumeMounts:
                - {name: log, mountPath: /var/log/clickhouse-server}
          volumes:
            - {name: log, emptyDir: {}}
    volumeClaimTemplates:
      - name: data
        spec:
          accessModes: [ReadWriteOnce]
          resources:
            requests: {storage: 2Gi}
