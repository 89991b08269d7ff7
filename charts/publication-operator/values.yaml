# Every value is checked by values.schema.json; an unknown key is an error.

image:
  repository: publication-operator
  # The chart's appVersion when empty. Ignored when a digest is given.
  tag: ""
  # sha256:…; pins the image whatever the tag says.
  digest: ""
  pullPolicy: IfNotPresent

imagePullSecrets: []

nameOverride: ""
fullnameOverride: ""
# Namespace of the operator; the release's when empty.
namespaceOverride: ""

# Namespaces that are watched, at most 64; they must exist. Empty: all. Otherwise the operator has Roles in these instead of a ClusterRole, and
# publications, PublicationClusters and verdicts elsewhere are left alone (docs/operations/deployment.md).
watchNamespaces: []

# Pods. One works, the others stand by and take over (docs/operations/deployment.md).
replicas: 2

# By a Lease in the operator's namespace, named like the Deployment. Safety does not depend on it. Needed for more than one replica.
leaderElection:
  enabled: true
  # How long a leader that says nothing is waited for; it gives up by itself after two thirds of it.
  # While a rebuild has paused inserts it is 5, unless you raise this.
  leaseDurationSeconds: 15

serviceAccount:
  create: true
  # The full name of the release when empty.
  name: ""
  annotations: {}

rbac:
  # False: the operator's roles and bindings are made elsewhere.
  create: true

secrets:
  # Namespaces of PublicationClusters, in which the operator may read Secrets and ConfigMaps by name (never
  # list or watch) and keep receipts as ConfigMaps. They must exist. Empty: in all that are watched, so that a PublicationCluster works in any of them.
  namespaces: []

# A ValidatingAdmissionPolicy (Kubernetes has them since 1.30, which the chart demands): the ConfigMaps that the operator's
# ServiceAccount creates, changes and deletes are receipts, by their names, and no others.
receiptsPolicy:
  enabled: true

# ClusterRoles for people and schedulers; they bind nobody.
personas:
  create: true
  # Adds them to the roles view, edit and admin of Kubernetes, which widens what those allow in every namespace: viewer to
  # view, author to edit, platform to admin. Verdicts and approvals are never added to anything.
  aggregate: true
  viewerName: publication-viewer
  authorName: publication-author
  platformName: publication-platform
  verdictName: publication-verdict
  approverName: publication-approver

log:
  # json or text
  format: json
  # A level, or directives such as info,publication_operator=debug
  level: info

# More environment variables of the container.
env: []

metrics:
  # A Service in front of /metrics. The ServiceMonitor brings it along.
  service:
    enabled: false
    annotations: {}
  # Needs the kinds of the Prometheus Operator.
  serviceMonitor:
    enabled: false
    # What your Prometheus selects by, for example release: prometheus
    labels: {}
    # Never shorter than scrapeTimeout: the Prometheus Operator drops the ServiceMonitor otherwise.
    interval: 30s
    scrapeTimeout: 10s
  # Alerts. They select by the job and namespace that the ServiceMonitor gives.
  prometheusRule:
    enabled: false
    labels: {}
    # Where the repository's docs/ are served, for runbook_url; without it alerts name the page only.
    docsUrl: ""
    # Seconds after its creation after which a publication that still waits is too late.
    waitingSecondsMax: 3600
    # For PublicationTableStale: the tables whose DATABASE.TABLE matches a regular expression, and how long each may go without
    # new data. Empty: no such alert.
    staleTables: [{match: ".+", secondsMax: 93600}]
  # A ConfigMap with a dashboard for Grafana, where a sidecar takes such ConfigMaps up.
  dashboard:
    enabled: false
    # What the sidecar selects by.
    labels:
      grafana_dashboard: "1"
    # Such as the folder that the sidecar puts it in.
    annotations: {}

# Off unless asked for: only you know where your API server and ClickHouse servers listen.
networkPolicy:
  enabled: false
  # Lists of NetworkPolicyPeer; an empty one means everybody. The kubelet's probes come from the node.
  metrics:
    from: []
  dns:
    ports: [53]
    to: []
  # The port behind the Service `kubernetes`: most networks look at it after translation.
  apiServer:
    ports: [443, 6443]
    to: []
  # Ports of the endpoints in PublicationClusters.
  clickhouse:
    ports: [8123, 8443]
    to: []
  # More egress rules, as they stand.
  egress: []

# One pod at a time is evicted; it never blocks the drain of a node.
podDisruptionBudget:
  enabled: false
  maxUnavailable: 1

resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 256Mi

podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# Names of ClickHouse servers where the cluster DNS cannot give them.
hostAliases: []

# Time in which a dispatch that has begun is brought to its end.
terminationGracePeriodSeconds: 60
