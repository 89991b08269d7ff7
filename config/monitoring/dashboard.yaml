# Generated from charts/publication-operator: make chart
apiVersion: v1
kind: ConfigMap
metadata:
  name: publication-operator-dashboard
  namespace: "publication-system"
  labels:
    app.kubernetes.io/instance: publication-operator
    app.kubernetes.io/name: publication-operator
    app.kubernetes.io/version: 0.3.0
    grafana_dashboard: "1"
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
