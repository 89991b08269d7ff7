# The cluster of `make kind-up` and `make e2e-kind`. Keeper runs on the control plane, and each worker has a replica and an operator pod.
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
name: publication
# tools/pods/cluster.py lists the same five ports. Only this machine can reach them.
networking:
  apiServerPort: 30443
nodes:
  - role: control-plane
    # These lead to the Services of kind/clickhouse/ports.yaml.
    extraPortMappings:
      - {containerPort: 30123, hostPort: 30123, listenAddress: 127.0.0.1}
      - {containerPort: 30124, hostPort: 30124, listenAddress: 127.0.0.1}
      - {containerPort: 30181, hostPort: 30181, listenAddress: 127.0.0.1}
      # This leads to kind/registry.yaml.
      - {containerPort: 30500, hostPort: 30500, listenAddress: 127.0.0.1}
  - role: worker
  - role: worker
