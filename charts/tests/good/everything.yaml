# Everything that is off by default.
image:
  repository: registry.example/publication-operator
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
replicas: 3
leaderElection:
  leaseDurationSeconds: 30
imagePullSecrets:
  - name: registry
env:
  - name: RUST_BACKTRACE
    value: "1"
metrics:
  service:
    annotations:
      prometheus.io/scrape: "true"
  serviceMonitor:
    enabled: true
    labels:
      release: prometheus
  prometheusRule:
    enabled: true
    labels:
      release: prometheus
    docsUrl: https://docs.example/publication-operator/docs/
    waitingSecondsMax: 7200
    staleTables:
      - {match: 'shop\.(orders|items)', secondsMax: 7200}
      - {match: 'mart\..+', secondsMax: 2678400}
  dashboard:
    enabled: true
    labels:
      team: data
    annotations:
      grafana_folder: ClickHouse
networkPolicy:
  enabled: true
  metrics:
    from:
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: monitoring
  dns:
    to:
      - namespaceSelector:
          matchLabels:
            kubernetes.io/metadata.name: kube-system
        podSelector:
          matchLabels:
            k8s-app: kube-dns
  apiServer:
    ports: [6443]
    to:
      - ipBlock:
          cidr: 10.0.0.1/32
  clickhouse:
    ports: [8443]
    to:
      - namespaceSelector:
          matchExpressions:
            - key: clickhouse
              operator: Exists
  egress:
    - ports:
        - port: 3128
          protocol: TCP
podDisruptionBudget:
  enabled: true
resources:
  requests:
    cpu: 0.1
    memory: 64Mi
  limits:
    memory: 128Mi
# Neither turns mesh injection on.
podAnnotations:
  linkerd.io/inject: enabled
  example.dev/team: data
podLabels:
  istio.io/dataplane-mode: ambient
  sidecar.istio.io/inject: "true"
  kuma.io/sidecar-injection: enabled
nodeSelector:
  kubernetes.io/os: linux
tolerations:
  - key: dedicated
    operator: Equal
    value: operators
    effect: NoSchedule
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions:
            - key: kubernetes.io/arch
              operator: In
              values: [amd64]
priorityClassName: system-cluster-critical
hostAliases:
  - ip: 10.1.2.3
    hostnames: [ch-0.example]
