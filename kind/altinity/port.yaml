# For `publish` outside of the pods. It reaches any server that the installation's own Service would reach.
apiVersion: v1
kind: Service
metadata:
  name: db-outside
spec:
  type: NodePort
  selector: {clickhouse.altinity.com/chi: db, clickhouse.altinity.com/ready: "yes"}
  ports:
    - {name: http, port: 8123, nodePort: 30123}
