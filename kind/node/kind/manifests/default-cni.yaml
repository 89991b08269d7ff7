# kind applies this file, and needs an object in it. The pods' network is made by /usr/local/bin/start-node.
apiVersion: v1
kind: ConfigMap
metadata: {name: pod-network, namespace: kube-system}
