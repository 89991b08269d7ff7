---
# Source: publication-operator/templates/networkpolicy.yaml
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: "publication-operator"
      app.kubernetes.io/instance: "publication-operator"
  policyTypes: [Ingress, Egress]
  ingress:
    # Metrics.
    - ports:
        - port: http
          protocol: TCP
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
  egress:
    # DNS.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
      to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kube-system
          podSelector:
            matchLabels:
              k8s-app: kube-dns
    # The Kubernetes API, then ClickHouse.
    - ports:
        - port: 6443
          protocol: TCP
      to:
        - ipBlock:
            cidr: 10.0.0.1/32
    - ports:
        - port: 8443
          protocol: TCP
      to:
        - namespaceSelector:
            matchExpressions:
            - key: clickhouse
              operator: Exists
    - ports:
      - port: 3128
        protocol: TCP

---
# Source: publication-operator/templates/poddisruptionbudget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  maxUnavailable: 1
  # A pod that is not ready protects nothing.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: "publication-operator"
      app.kubernetes.io/instance: "publication-operator"

---
# Source: publication-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
automountServiceAccountToken: false

---
# Source: publication-operator/templates/dashboard.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: publication-operator-dashboard
  namespace: "publication-system"
  labels:
    app.kubernetes.io/instance: publication-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: publication-operator
    app.kubernetes.io/version: 0.3.0
    grafana_dashboard: "1"
    helm.sh/chart: publication-operator-0.3.0
    team: data
  annotations:
    grafana_folder: ClickHouse
data:
  publication-operator.json: |
    {
      "title": "ClickHouse publications",
      "uid": "clickhouse-publications",
      "tags": ["clickhouse", "publication-operator"],
      "schemaVersion": 39,
      "editable": true,
      "time": {"from": "now-6h", "to": "now"},
      "refresh": "30s",
      "templating": {
        "list": [
          {"name": "datasource", "type": "datasource", "query": "prometheus"},
          {
            "name": "namespace",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(publication_halted, namespace)",
            "refresh": 2,
            "multi": false,
            "includeAll": true,
            "allValue": ".*",
            "current": {"text": "All", "value": "$__all"}
          },
          {
            "name": "job",
            "type": "query",
            "datasource": {"type": "prometheus", "uid": "${datasource}"},
            "query": "label_values(publication_halted{namespace=~\"$namespace\"}, job)",
            "refresh": 2,
            "multi": false,
            "includeAll": true,
            "allValue": ".*",
            "current": {"text": "All", "value": "$__all"}
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "stat",
          "title": "Leaders",
          "description": "Processes that lead; 1 is right.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 4, "w": 4, "x": 0, "y": 0},
          "fieldConfig": {
            "defaults": {"unit": "short", "thresholds": {"mode": "absolute", "steps": [{"color": "red", "value": null}, {"color": "green", "value": 1}, {"color": "red", "value": 2}]}},
            "overrides": []
          },
          "targets": [{"refId": "A", "expr": "sum(publication_operator_leader{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": ""}]
        },
        {
          "id": 2,
          "type": "stat",
          "title": "Halted",
          "description": "Processes that halted after a failed correctness check.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 4, "w": 4, "x": 4, "y": 0},
          "fieldConfig": {
            "defaults": {"unit": "short", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}},
            "overrides": []
          },
          "targets": [{"refId": "A", "expr": "sum(publication_halted{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": ""}]
        },
        {
          "id": 3,
          "type": "stat",
          "title": "One-shot violations",
          "description": "Statements that were not sent exactly once (C-4).",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 4, "w": 4, "x": 8, "y": 0},
          "fieldConfig": {
            "defaults": {"unit": "short", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}},
            "overrides": []
          },
          "targets": [{"refId": "A", "expr": "sum(publication_one_shot_violations_total{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": ""}]
        },
        {
          "id": 4,
          "type": "stat",
          "title": "Blocked",
          "description": "Publications that do not go on by themselves.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 4, "w": 4, "x": 12, "y": 0},
          "fieldConfig": {
            "defaults": {"unit": "short", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1}]}},
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(max by (phase, outcome, classification) (publication_objects{namespace=~\"$namespace\", job=~\"$job\", outcome=\"Blocked\"})) or vector(0)",
              "legendFormat": ""
            }
          ]
        },
        {
          "id": 5,
          "type": "stat",
          "title": "Oldest stalled",
          "description": "Since when the oldest of them is stalled.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 4, "w": 4, "x": 16, "y": 0},
          "fieldConfig": {
            "defaults": {"unit": "s", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 1200}]}},
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "time() - min(publication_stalled_oldest_timestamp_seconds{namespace=~\"$namespace\", job=~\"$job\"})",
              "legendFormat": ""
            }
          ]
        },
        {
          "id": 6,
          "type": "stat",
          "title": "Oldest waiting",
          "description": "Since when the oldest publication that waits exists.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 4, "w": 4, "x": 20, "y": 0},
          "fieldConfig": {
            "defaults": {"unit": "s", "thresholds": {"mode": "absolute", "steps": [{"color": "green", "value": null}, {"color": "red", "value": 3600}]}},
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "time() - min(publication_waiting_oldest_timestamp_seconds{namespace=~\"$namespace\", job=~\"$job\"})",
              "legendFormat": ""
            }
          ]
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Unfinished publications by phase",
          "description": "Those that wait, are under way or are blocked.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 0, "y": 4},
          "fieldConfig": {"defaults": {"unit": "short", "custom": {"stacking": {"mode": "normal"}, "fillOpacity": 20}}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (phase) (max by (phase, outcome, classification) (publication_objects{namespace=~\"$namespace\", job=~\"$job\", outcome=~\"None|Blocked\"}))",
              "legendFormat": "{{phase}}"
            }
          ]
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Publications by outcome",
          "description": "None: neither finished nor blocked.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 8, "y": 4},
          "fieldConfig": {"defaults": {"unit": "short", "custom": {"stacking": {"mode": "normal"}, "fillOpacity": 20}}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (outcome) (max by (phase, outcome, classification) (publication_objects{namespace=~\"$namespace\", job=~\"$job\"}))",
              "legendFormat": "{{outcome}}"
            }
          ]
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "Unfinished publications by classification",
          "description": "What the evidence of the last look means.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 16, "y": 4},
          "fieldConfig": {"defaults": {"unit": "short", "custom": {"stacking": {"mode": "normal"}, "fillOpacity": 20}}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (classification) (max by (phase, outcome, classification) (publication_objects{namespace=~\"$namespace\", job=~\"$job\", outcome=~\"None|Blocked\"}))",
              "legendFormat": "{{classification}}"
            }
          ]
        },
        {
          "id": 10,
          "type": "timeseries",
          "title": "Waiting by cause",
          "description": "The reason of the condition Ready.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 0, "y": 12},
          "fieldConfig": {"defaults": {"unit": "short", "custom": {"stacking": {"mode": "normal"}, "fillOpacity": 20}}, "overrides": []},
          "targets": [{"refId": "A", "expr": "max by (cause) (publication_waiting{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": "{{cause}}"}]
        },
        {
          "id": 11,
          "type": "timeseries",
          "title": "Age of the oldest waiting, by cause",
          "description": "Since its creation.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 8, "y": 12},
          "fieldConfig": {"defaults": {"unit": "s"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "time() - min by (cause) (publication_waiting_oldest_timestamp_seconds{namespace=~\"$namespace\", job=~\"$job\"})",
              "legendFormat": "{{cause}}"
            }
          ]
        },
        {
          "id": 12,
          "type": "timeseries",
          "title": "Time in phase",
          "description": "Median and 99th percentile, by the phase that was left.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 16, "y": 12},
          "fieldConfig": {"defaults": {"unit": "s"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.5, sum by (le, phase) (rate(publication_phase_duration_seconds_bucket{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval])))",
              "legendFormat": "{{phase}} p50"
            },
            {
              "refId": "B",
              "expr": "histogram_quantile(0.99, sum by (le, phase) (rate(publication_phase_duration_seconds_bucket{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval])))",
              "legendFormat": "{{phase}} p99"
            }
          ]
        },
        {
          "id": 13,
          "type": "timeseries",
          "title": "Statements sent",
          "description": "By kind, and by what came back; the queue tells what became of them.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 0, "y": 20},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (kind, answer) (increase(publication_dispatches_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval])) > 0",
              "legendFormat": "{{kind}} {{answer}}"
            }
          ]
        },
        {
          "id": 14,
          "type": "timeseries",
          "title": "Compare-and-swap",
          "description": "Writes of the authority, by outcome.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 8, "y": 20},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (outcome) (increase(publication_cas_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval]))",
              "legendFormat": "{{outcome}}"
            }
          ]
        },
        {
          "id": 15,
          "type": "timeseries",
          "title": "Phases written",
          "description": "Into the authority record.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 16, "y": 20},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (phase) (increase(publication_phases_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval]))",
              "legendFormat": "{{phase}}"
            }
          ]
        },
        {
          "id": 16,
          "type": "timeseries",
          "title": "Passes by end",
          "description": "Looks at publications.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 0, "y": 28},
          "fieldConfig": {"defaults": {"unit": "ops"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (end) (rate(publication_passes_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval]))",
              "legendFormat": "{{end}}"
            }
          ]
        },
        {
          "id": 17,
          "type": "timeseries",
          "title": "Reasons given",
          "description": "By error code.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 8, "y": 28},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (code) (increase(publication_findings_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval])) > 0",
              "legendFormat": "{{code}}"
            }
          ]
        },
        {
          "id": 18,
          "type": "timeseries",
          "title": "Scans of the DDL queue",
          "description": "Through system.zookeeper or system.distributed_ddl_queue.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 16, "y": 28},
          "fieldConfig": {"defaults": {"unit": "ops"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(rate(publication_queue_scans_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval]))",
              "legendFormat": "scans"
            }
          ]
        },
        {
          "id": 28,
          "type": "timeseries",
          "title": "Check results",
          "description": "By kind of check and result.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 0, "y": 36},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (kind, result) (increase(publication_checks_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval])) > 0",
              "legendFormat": "{{kind}} {{result}}"
            }
          ]
        },
        {
          "id": 29,
          "type": "timeseries",
          "title": "Time of a check",
          "description": "95th percentile, by kind of check.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 8, "y": 36},
          "fieldConfig": {"defaults": {"unit": "s"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.95, sum by (kind, le) (rate(publication_check_duration_seconds_bucket{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval])))",
              "legendFormat": "{{kind}}"
            }
          ]
        },
        {
          "id": 30,
          "type": "timeseries",
          "title": "Drift and blocked expiries",
          "description": "Targets. The conditions of the PublicationClusters name them.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 16, "y": 36},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "max(publication_drifted_targets{namespace=~\"$namespace\", job=~\"$job\"})",
              "legendFormat": "drifted"
            },
            {
              "refId": "B",
              "expr": "max(publication_expiries_blocked{namespace=~\"$namespace\", job=~\"$job\"})",
              "legendFormat": "expiry blocked"
            }
          ]
        },
        {
          "id": 35,
          "type": "timeseries",
          "title": "Repairs",
          "description": "Interrupted swaps that were finished or reverted, by who ordered it.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 0, "y": 44},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (direction, ordered_by, stage) (increase(publication_repairs_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval])) > 0",
              "legendFormat": "{{direction}} by {{ordered_by}}: {{stage}}"
            }
          ]
        },
        {
          "id": 50,
          "type": "timeseries",
          "title": "Time since the last failure, by cause",
          "description": "Of the failed publications that still exist.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 16, "x": 8, "y": 44},
          "fieldConfig": {"defaults": {"unit": "s"}, "overrides": []},
          "targets": [
            {"refId": "A", "expr": "time() - max by (cause) (publication_failed_newest_timestamp_seconds{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": "{{cause}}"}
          ]
        },
        {
          "id": 41,
          "type": "timeseries",
          "title": "Waits for referenced tables",
          "description": "Reconciles that waited for an operation on the other side of a reference.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 12, "x": 0, "y": 52},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(increase(publication_reference_waits_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval]))",
              "legendFormat": "waits"
            }
          ]
        },
        {
          "id": 42,
          "type": "timeseries",
          "title": "Stale claims on referenced tables",
          "description": "Claims of dead operations that were cleared. None are expected without a crash or an outage.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 12, "x": 12, "y": 52},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {
              "refId": "A",
              "expr": "sum(increase(publication_reference_stale_resets_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval]))",
              "legendFormat": "cleared"
            }
          ]
        },
        {
          "id": 43,
          "type": "timeseries",
          "title": "Requests from SQL",
          "description": "Final outcomes per second, rows without one, and request tables that the operator cannot use.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 0, "y": 60},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {"refId": "A", "expr": "sum by (outcome) (rate(publication_requests_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval]))", "legendFormat": "{{outcome}}"},
            {"refId": "B", "expr": "max(publication_requests_open{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": "open"},
            {"refId": "C", "expr": "max(publication_request_tables_unusable{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": "unusable tables"}
          ]
        },
        {
          "id": 44,
          "type": "timeseries",
          "title": "Time since new data",
          "description": "The 20 tables whose last successful publication is the oldest. A rollback does not count.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 16, "x": 8, "y": 60},
          "fieldConfig": {
            "defaults": {"unit": "s"},
            "overrides": [{"matcher": {"id": "byFrameRefID", "options": "B"}, "properties": [{"id": "unit", "value": "short"}]}]
          },
          "targets": [
            {"refId": "A", "expr": "topk(20, time() - max by (publication_cluster, table) (publication_table_last_success_timestamp_seconds{namespace=~\"$namespace\", job=~\"$job\"}))", "legendFormat": "{{table}} on {{publication_cluster}}"},
            {"refId": "B", "expr": "max(publication_tables_omitted{namespace=~\"$namespace\", job=~\"$job\"}) > 0", "legendFormat": "tables beyond the limit"}
          ]
        },
        {
          "id": 45,
          "type": "timeseries",
          "title": "Open rebuilds",
          "description": "TableRebuilds that have not ended. A paused one refuses inserts.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 0, "y": 68},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {"refId": "A", "expr": "max by (state) (publication_rebuilds_open{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": "{{state}}"}
          ]
        },
        {
          "id": 46,
          "type": "timeseries",
          "title": "Ended rebuilds",
          "description": "By outcome.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 8, "y": 68},
          "fieldConfig": {"defaults": {"unit": "short"}, "overrides": []},
          "targets": [
            {"refId": "A", "expr": "sum by (outcome) (increase(publication_rebuilds_total{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval]))", "legendFormat": "{{outcome}}"}
          ]
        },
        {
          "id": 47,
          "type": "timeseries",
          "title": "Pauses of rebuilds",
          "description": "How long inserts were refused, 95th percentile.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 8, "x": 16, "y": 68},
          "fieldConfig": {"defaults": {"unit": "s"}, "overrides": []},
          "targets": [
            {"refId": "A", "expr": "histogram_quantile(0.95, sum by (le) (rate(publication_rebuild_pause_seconds_bucket{namespace=~\"$namespace\", job=~\"$job\"}[$__rate_interval])))", "legendFormat": "pause"}
          ]
        },
        {
          "id": 48,
          "type": "timeseries",
          "title": "Progress of rebuilds",
          "description": "The share of its rows that each step has read.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 12, "x": 0, "y": 76},
          "fieldConfig": {"defaults": {"unit": "percentunit"}, "overrides": []},
          "targets": [
            {"refId": "A", "expr": "max by (rebuild, step) (publication_rebuild_rows_done{namespace=~\"$namespace\", job=~\"$job\"} / publication_rebuild_rows_planned{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": "{{rebuild}} {{step}}"}
          ]
        },
        {
          "id": 49,
          "type": "timeseries",
          "title": "Time left of rebuilds",
          "description": "Estimated time until the end of the comparison.",
          "datasource": {"type": "prometheus", "uid": "${datasource}"},
          "gridPos": {"h": 8, "w": 12, "x": 12, "y": 76},
          "fieldConfig": {"defaults": {"unit": "s"}, "overrides": []},
          "targets": [
            {"refId": "A", "expr": "max by (rebuild) (publication_rebuild_time_left_seconds{namespace=~\"$namespace\", job=~\"$job\"})", "legendFormat": "{{rebuild}}"}
          ]
        }
      ]
    }

---
# Source: publication-operator/templates/personas.yaml
# Reading only.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-viewer
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationclusters, publicationverdicts, publicationapprovals, publicationsets]
    verbs: [get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tableplacements, tablerebuilds]
    verbs: [get, list, watch]
---
# Source: publication-operator/templates/personas.yaml
# Bind it in the namespaces that publish. Only a TableRebuild has spec fields that can change.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-author
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationsets, publicationplans, publicationprunes]
    verbs: [create, delete, get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tablerebuilds]
    verbs: [create, delete, get, list, patch, watch]
---
# Source: publication-operator/templates/personas.yaml
# Bind it in the namespaces of PublicationClusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-platform
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters, tableplacements]
    verbs: [create, delete, get, list, patch, update, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationverdicts, publicationapprovals, publicationsets, tablerebuilds]
    verbs: [get, list, watch]
  # With these, doctor asks whether the operator runs.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationplans]
    verbs: [create, delete, get]
---
# Source: publication-operator/templates/personas.yaml
# A verdict ends a fail-closed publication: give it to few, in the namespaces of PublicationClusters. So it is part of no
# other role, admin included.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-verdict
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationverdicts]
    verbs: [create, get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters, tableplacements]
    verbs: [get, list, watch]
---
# Source: publication-operator/templates/personas.yaml
# Bind it in the namespaces that publish. It is part of no other role, so that authors cannot approve their own tables.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-approver
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationapprovals]
    verbs: [create, delete, get, list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationsets, tablerebuilds]
    verbs: [get, list, watch]

---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: publication-operator
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters, clusterpublications, publicationverdicts, publicationapprovals, publicationsets]
    verbs: [list, watch]
  # What a watch does not show yet, and finalizers. Specs are never written.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters, clusterpublications, publicationsets]
    verbs: [get, patch]
  # The annotation that keeps a restored one from running again.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationverdicts, publicationprunes]
    verbs: [patch]
  # It creates those that access[].sqlRequests asks for, and deletes finished ones.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [clusterpublications, publicationsets]
    verbs: [create, delete]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationclusters/status, clusterpublications/status, publicationverdicts/status, publicationapprovals/status, publicationsets/status]
    verbs: [patch]
  # Its finalizer, and the removal of a reclaim request that is done.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tableplacements]
    verbs: [list, watch, patch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tableplacements/status]
    verbs: [patch]
  # It answers them, and deletes those that their authors left behind.
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationplans]
    verbs: [list, watch, delete]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationplans/status]
    verbs: [patch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationprunes]
    verbs: [list, watch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [publicationprunes/status]
    verbs: [patch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tablerebuilds]
    verbs: [get, list, watch, patch]
  - apiGroups: [clickhouse.dpone.dev]
    resources: [tablerebuilds/status]
    verbs: [patch]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
  # The UID of kube-system identifies this Kubernetes cluster; labels decide spec.access of a PublicationCluster.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [get]
  - apiGroups: [""]
    resources: [secrets, configmaps]
    verbs: [get]
  - apiGroups: [""]
    resources: [configmaps]
    verbs: [create, patch, delete]
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: publication-operator
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: publication-operator
subjects:
  - kind: ServiceAccount
    name: publication-operator
    namespace: "publication-system"
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: publication-operator-leader-election
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: ["publication-operator"]
    verbs: [get, patch]
  # What does not exist yet has no name to be limited by.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
# Source: publication-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: publication-operator-leader-election
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: publication-operator-leader-election
subjects:
  - kind: ServiceAccount
    name: publication-operator
    namespace: "publication-system"

---
# Source: publication-operator/templates/service.yaml
apiVersion: v1
kind: Service
metadata:
  name: publication-operator-metrics
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
  annotations:
    prometheus.io/scrape: "true"
spec:
  # Each pod is scraped, none is balanced.
  clusterIP: None
  ports:
    - name: http
      port: 8080
      targetPort: http
      protocol: TCP
  selector:
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"

---
# Source: publication-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 3
  strategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: "publication-operator"
      app.kubernetes.io/instance: "publication-operator"
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: publication-operator
        app.kubernetes.io/managed-by: Helm
        app.kubernetes.io/name: publication-operator
        app.kubernetes.io/version: 0.3.0
        helm.sh/chart: publication-operator-0.3.0
        istio.io/dataplane-mode: none
        kuma.io/sidecar-injection: disabled
        sidecar.istio.io/inject: "false"
      annotations:
        consul.hashicorp.com/connect-inject: "false"
        example.dev/team: data
        linkerd.io/inject: disabled
        sidecar.istio.io/inject: "false"
    spec:
      serviceAccountName: publication-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        # Whose number the image says, or the platform: OpenShift gives each namespace its own.
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      # On different nodes where there are some.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: "publication-operator"
              app.kubernetes.io/instance: "publication-operator"
      imagePullSecrets:
        - name: registry
      priorityClassName: system-cluster-critical
      hostAliases:
        - hostnames:
          - ch-0.example
          ip: 10.1.2.3
      containers:
        - name: operator
          image: "registry.example/publication-operator@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
          imagePullPolicy: IfNotPresent
          args: [run, --listen, "[::]:8080"]
          env:
            - name: LOG_FORMAT
              value: "json"
            - name: RUST_LOG
              value: "info"
            - name: LEADER_ELECT
              value: "true"
            - name: LEASE_NAME
              value: "publication-operator"
            - name: LEASE_DURATION_SECONDS
              value: "30"
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: RUST_BACKTRACE
              value: "1"
          ports:
            # Probes and metrics.
            - name: http
              containerPort: 8080
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: http
            periodSeconds: 5
            timeoutSeconds: 3
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          resources:
            limits:
              memory: 128Mi
            requests:
              cpu: 0.1
              memory: 64Mi
      nodeSelector:
        kubernetes.io/os: linux
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: kubernetes.io/arch
                operator: In
                values:
                - amd64
      tolerations:
        - effect: NoSchedule
          key: dedicated
          operator: Equal
          value: operators

---
# Source: publication-operator/templates/prometheusrule.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    app.kubernetes.io/instance: publication-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: publication-operator
    app.kubernetes.io/version: 0.3.0
    helm.sh/chart: publication-operator-0.3.0
    release: prometheus
spec:
  groups:
    - name: publication-operator
      rules:
        # Every process exports it from its first moment.
        - alert: PublicationOperatorAbsent
          expr: absent(publication_halted{job="publication-operator-metrics", namespace="publication-system"})
          for: 10m
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: The publication operator is down, or Prometheus does not scrape it.
            description: No tables are published while the operator is down. ClickHouse still runs the statements that were already sent, and the operator checks their results when it is back. Check the operator's pods and its ServiceMonitor.
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationoperatorabsent
        - alert: PublicationNoLeader
          expr: absent(publication_operator_leader{job="publication-operator-metrics", namespace="publication-system"} == 1)
          for: 5m
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: No publication operator pod is the leader.
            description: No tables are published without a leader. ClickHouse still runs the statements that were already sent, and the next leader checks their results. Check the operator's log and its Lease.
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationnoleader
        - alert: PublicationOperatorHalted
          expr: max by (pod) (publication_halted{job="publication-operator-metrics", namespace="publication-system"}) == 1
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: The publication operator halted after a failed correctness check.
            description: This operator pod sends no more statements for any publication. Save its log before you restart it.
            runbook_url: https://docs.example/publication-operator/docs/errors/INTERNAL_INVARIANT.md
        - alert: PublicationOneShotViolation
          expr: max by (pod) (publication_one_shot_violations_total{job="publication-operator-metrics", namespace="publication-system"}) > 0
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: A statement was not sent exactly once.
            description: This operator pod has halted. Save its log, and check system.distributed_ddl_queue to see what ran.
            runbook_url: https://docs.example/publication-operator/docs/errors/INTERNAL_INVARIANT.md
        - alert: PublicationPartialTerminal
          expr: max(publication_objects{job="publication-operator-metrics", namespace="publication-system", outcome!~"Succeeded|Failed", classification="PartialTerminal"}) > 0
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: A table was replaced on some replicas, but the statement failed on others.
            description: Readers see the old or the new table, depending on the replica. Run kubectl publication repair with --finish or --revert.
            runbook_url: https://docs.example/publication-operator/docs/errors/PARTIAL_TERMINAL.md
        - alert: PublicationOutcomeUnknown
          expr: max(publication_objects{job="publication-operator-metrics", namespace="publication-system", outcome="Blocked", classification="OutcomeUnknown"}) > 0
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: The operator cannot determine the result of a publication's statement.
            description: The operator keeps the old and the new table and will not retry. Follow the OUTCOME_UNKNOWN runbook.
            runbook_url: https://docs.example/publication-operator/docs/errors/OUTCOME_UNKNOWN.md
        - alert: PublicationRebuildPaused
          expr: (max(publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", state="paused"}) or max(last_over_time(publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", state="paused"}[1h]))) > 0
          for: 2m
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: A table rebuild has been refusing inserts for 2 minutes.
            description: Writers get error 252. Run kubectl get trebuild -A to find it. If no operator runs, run kubectl publication rebuild with --lift.
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationrebuildpaused
        - alert: PublicationLateWrites
          expr: time() - max by (cause) (max_over_time(publication_failed_newest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", cause="LateWrites"}[1h])) < 3600
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: Rows that were written during a swap are not in the live table.
            description: The new table is live. Run kubectl get cpub,publicationsets -A to find the publication, and follow the LATE_WRITES runbook.
            runbook_url: https://docs.example/publication-operator/docs/errors/LATE_WRITES.md
        - alert: PublicationFailed
          expr: time() - max by (cause) (max_over_time(publication_failed_newest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", cause!="LateWrites"}[1h])) < 3600
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "A publication has failed within the last hour: {{ $labels.cause }}."
            description: Run kubectl get cpub,publicationsets -A to find it. The Reason column shows why it has failed.
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationfailed
        - alert: PublicationRebuildBlocked
          expr: max(publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", state="blocked"}) > 0
          for: 20m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A table rebuild has been blocked for 20 minutes.
            description: Run kubectl get trebuild -A to find it. Its status.error says what to change.
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationrebuildblocked
        - alert: PublicationRebuildFailed
          expr: sum(increase(publication_rebuilds_total{job="publication-operator-metrics", namespace="publication-system", outcome="Failed"}[1h])) > 0
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A table rebuild has failed within the last hour.
            description: Run kubectl get trebuild -A to find it. Its status.error says why, and whether the new table is live.
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationrebuildfailed
        - alert: PublicationStalled
          expr: time() - min by (cause) (publication_stalled_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system"}) > 1200
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "A publication has been stalled for 20 minutes: {{ $labels.cause }}."
            description: "Run kubectl get cpub -A to find it. The Reason column shows why it is stalled."
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationstalled
        - alert: PublicationWaitingTooLong
          expr: time() - min by (cause) (publication_waiting_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system"}) > 7200
          for: 5m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "A publication has been waiting too long: {{ $labels.cause }}."
            description: "Run kubectl get cpub -A to find it. The Reason column shows what it is waiting for."
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationwaitingtoolong
        - alert: PublicationTableStale
          expr: |-
            time() - max by (publication_cluster, table) (max_over_time(publication_table_last_success_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", table=~"shop\\.(orders|items)"}[10m])) > 7200
            or time() - max by (publication_cluster, table) (max_over_time(publication_table_last_success_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", table=~"mart\\..+"}[10m])) > 2678400
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "{{ $labels.table }} has had no new data for {{ $value | humanizeDuration }}."
            description: Run kubectl publication tables -A to see its last publication, then check the job that publishes it.
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationtablestale
        - alert: PublicationDrift
          expr: max(publication_drifted_targets{job="publication-operator-metrics", namespace="publication-system"}) > 0
          for: 5m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A published table differs from what was published.
            description: Run kubectl describe publicationclusters -A. The Drifted condition names the table and the replica.
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationdrift
        - alert: PublicationExpiryBlocked
          expr: max(publication_expiries_blocked{job="publication-operator-metrics", namespace="publication-system"}) > 0
          for: 20m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A retained table is overdue and cannot be dropped.
            description: Run kubectl describe publicationclusters -A. The ExpiryBlocked condition names the table and the cause.
            runbook_url: https://docs.example/publication-operator/docs/alerts.md#publicationexpiryblocked

---
# Source: publication-operator/templates/servicemonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    app.kubernetes.io/instance: publication-operator
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: publication-operator
    app.kubernetes.io/version: 0.3.0
    helm.sh/chart: publication-operator-0.3.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: "publication-operator"
      app.kubernetes.io/instance: "publication-operator"
  endpoints:
    - port: http
      path: /metrics
      interval: 30s
      scrapeTimeout: 10s

---
# Source: publication-operator/templates/receiptspolicy.yaml
# RBAC cannot limit `create` to names, nor any verb to a prefix: this takes from the operator's ServiceAccount, and from
# nobody else, every ConfigMap that is no receipt.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: publication-operator-receipts
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE, DELETE]
        resources: [configmaps]
  matchConditions:
    - name: by-the-operator
      expression: request.userInfo.username == "system:serviceaccount:publication-system:publication-operator"
  validations:
    - expression: request.name.matches("^publication-receipts?-[0-9a-f]+$")
      message: the operator writes no ConfigMaps but receipts, called publication-receipt-… or publication-receipts-…
      reason: Forbidden
---
# Source: publication-operator/templates/receiptspolicy.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: publication-operator-receipts
  labels:
    helm.sh/chart: publication-operator-0.3.0
    app.kubernetes.io/name: "publication-operator"
    app.kubernetes.io/instance: "publication-operator"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  policyName: publication-operator-receipts
  validationActions: [Deny]

---
# publication-operator 0.3.0 is installed in namespace publication-system. Next steps:
#
# 1. Wait for the operator to start.
#
#   kubectl -n publication-system rollout status deployment/publication-operator
#
# 2. Grant access to people and schedulers in their namespaces.
#
#   kubectl -n PLATFORM create rolebinding platform --clusterrole=publication-platform --group=GROUP
#   kubectl -n TEAM create rolebinding author --clusterrole=publication-author --serviceaccount=TEAM:SCHEDULER
#
#   The built-in roles view, edit and admin already include the viewer, author and platform permissions. To allow
#   someone to create PublicationVerdicts, bind publication-verdict.
#
# 3. Connect ClickHouse. `publication-operator init --apply` does that in one command (docs/getting-started/quickstart.md).
#    Or create a Secret and a PublicationCluster yourself (config/samples/platform.yaml), and wait until it is Ready.
#
#   kubectl -n PLATFORM wait pubc/NAME --for=condition=Ready --timeout=2m
#   publication-operator doctor --cluster NAME -n PLATFORM
#
#   The operator may read Secrets and ConfigMaps by name in every namespace. Set secrets.namespaces to narrow this.
#
# 4. Publish a table (config/samples/author.yaml) and check the result.
#
#   publication-operator plan -f FILE
#   kubectl get cpub -A
#
# The NetworkPolicy lets the operator reach ClickHouse on these ports: 8443 (networkPolicy.clickhouse).
#
# Helm does not upgrade CRDs. Before the next upgrade:
#
#   helm show crds CHART | kubectl apply --server-side --force-conflicts -f -
