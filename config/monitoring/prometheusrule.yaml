# Generated from charts/publication-operator: make chart
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: publication-operator
  namespace: "publication-system"
  labels:
    app.kubernetes.io/instance: publication-operator
    app.kubernetes.io/name: publication-operator
    app.kubernetes.io/version: 0.3.0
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
            runbook: docs/alerts.md#publicationoperatorabsent
        - alert: PublicationNoLeader
          expr: absent(publication_operator_leader{job="publication-operator-metrics", namespace="publication-system"} == 1)
          for: 5m
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: No publication operator pod is the leader.
            description: No tables are published without a leader. ClickHouse still runs the statements that were already sent, and the next leader checks their results. Check the operator's log and its Lease.
            runbook: docs/alerts.md#publicationnoleader
        - alert: PublicationOperatorHalted
          expr: max by (pod) (publication_halted{job="publication-operator-metrics", namespace="publication-system"}) == 1
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: The publication operator halted after a failed correctness check.
            description: This operator pod sends no more statements for any publication. Save its log before you restart it.
            runbook: docs/errors/INTERNAL_INVARIANT.md
        - alert: PublicationOneShotViolation
          expr: max by (pod) (publication_one_shot_violations_total{job="publication-operator-metrics", namespace="publication-system"}) > 0
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: A statement was not sent exactly once.
            description: This operator pod has halted. Save its log, and check system.distributed_ddl_queue to see what ran.
            runbook: docs/errors/INTERNAL_INVARIANT.md
        - alert: PublicationPartialTerminal
          expr: max(publication_objects{job="publication-operator-metrics", namespace="publication-system", outcome!~"Succeeded|Failed", classification="PartialTerminal"}) > 0
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: A table was replaced on some replicas, but the statement failed on others.
            description: Readers see the old or the new table, depending on the replica. Run kubectl publication repair with --finish or --revert.
            runbook: docs/errors/PARTIAL_TERMINAL.md
        - alert: PublicationOutcomeUnknown
          expr: max(publication_objects{job="publication-operator-metrics", namespace="publication-system", outcome="Blocked", classification="OutcomeUnknown"}) > 0
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: The operator cannot determine the result of a publication's statement.
            description: The operator keeps the old and the new table and will not retry. Follow the OUTCOME_UNKNOWN runbook.
            runbook: docs/errors/OUTCOME_UNKNOWN.md
        - alert: PublicationRebuildPaused
          expr: (max(publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", state="paused"}) or max(last_over_time(publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", state="paused"}[1h]))) > 0
          for: 2m
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: A table rebuild has been refusing inserts for 2 minutes.
            description: Writers get error 252. Run kubectl get trebuild -A to find it. If no operator runs, run kubectl publication rebuild with --lift.
            runbook: docs/alerts.md#publicationrebuildpaused
        - alert: PublicationLateWrites
          expr: time() - max by (cause) (max_over_time(publication_failed_newest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", cause="LateWrites"}[1h])) < 3600
          labels:
            namespace: "publication-system"
            severity: critical
          annotations:
            summary: Rows that were written during a swap are not in the live table.
            description: The new table is live. Run kubectl get cpub,publicationsets -A to find the publication, and follow the LATE_WRITES runbook.
            runbook: docs/errors/LATE_WRITES.md
        - alert: PublicationFailed
          expr: time() - max by (cause) (max_over_time(publication_failed_newest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", cause!="LateWrites"}[1h])) < 3600
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "A publication has failed within the last hour: {{ $labels.cause }}."
            description: Run kubectl get cpub,publicationsets -A to find it. The Reason column shows why it has failed.
            runbook: docs/alerts.md#publicationfailed
        - alert: PublicationRebuildBlocked
          expr: max(publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", state="blocked"}) > 0
          for: 20m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A table rebuild has been blocked for 20 minutes.
            description: Run kubectl get trebuild -A to find it. Its status.error says what to change.
            runbook: docs/alerts.md#publicationrebuildblocked
        - alert: PublicationRebuildFailed
          expr: sum(increase(publication_rebuilds_total{job="publication-operator-metrics", namespace="publication-system", outcome="Failed"}[1h])) > 0
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A table rebuild has failed within the last hour.
            description: Run kubectl get trebuild -A to find it. Its status.error says why, and whether the new table is live.
            runbook: docs/alerts.md#publicationrebuildfailed
        - alert: PublicationStalled
          expr: time() - min by (cause) (publication_stalled_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system"}) > 1200
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "A publication has been stalled for 20 minutes: {{ $labels.cause }}."
            description: "Run kubectl get cpub -A to find it. The Reason column shows why it is stalled."
            runbook: docs/alerts.md#publicationstalled
        - alert: PublicationWaitingTooLong
          expr: time() - min by (cause) (publication_waiting_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system"}) > 3600
          for: 5m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "A publication has been waiting too long: {{ $labels.cause }}."
            description: "Run kubectl get cpub -A to find it. The Reason column shows what it is waiting for."
            runbook: docs/alerts.md#publicationwaitingtoolong
        - alert: PublicationTableStale
          expr: |-
            time() - max by (publication_cluster, table) (max_over_time(publication_table_last_success_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", table=~".+"}[10m])) > 93600
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: "{{ $labels.table }} has had no new data for {{ $value | humanizeDuration }}."
            description: Run kubectl publication tables -A to see its last publication, then check the job that publishes it.
            runbook: docs/alerts.md#publicationtablestale
        - alert: PublicationDrift
          expr: max(publication_drifted_targets{job="publication-operator-metrics", namespace="publication-system"}) > 0
          for: 5m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A published table differs from what was published.
            description: Run kubectl describe publicationclusters -A. The Drifted condition names the table and the replica.
            runbook: docs/alerts.md#publicationdrift
        - alert: PublicationExpiryBlocked
          expr: max(publication_expiries_blocked{job="publication-operator-metrics", namespace="publication-system"}) > 0
          for: 20m
          labels:
            namespace: "publication-system"
            severity: warning
          annotations:
            summary: A retained table is overdue and cannot be dropped.
            description: Run kubectl describe publicationclusters -A. The ExpiryBlocked condition names the table and the cause.
            runbook: docs/alerts.md#publicationexpiryblocked
