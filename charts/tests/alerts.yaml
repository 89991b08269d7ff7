# promtool test rules, over config/monitoring: tools/chart
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a mixed end that outlives the process that saw it, and is settled
    interval: 1m
    input_series:
      - series: 'publication_halted{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 0x120
      - series: 'publication_operator_leader{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 1x120
      - series: 'publication_objects{job="publication-operator-metrics", namespace="publication-system", pod="p", phase="InProgress", outcome="Blocked", classification="PartialTerminal"}'
        values: _x20 1x10 stale
      - series: 'publication_objects{job="publication-operator-metrics", namespace="publication-system", pod="q", phase="InProgress", outcome="Blocked", classification="PartialTerminal"}'
        values: _x31 1x15 stale
      # Keeper went away: what was seen stays, and whether it is blocked is not known for a while.
      - series: 'publication_objects{job="publication-operator-metrics", namespace="publication-system", pod="q", phase="InProgress", outcome="None", classification="PartialTerminal"}'
        values: _x45 1x16 stale
    alert_rule_test:
      - eval_time: 19m
        alertname: PublicationPartialTerminal
        exp_alerts: []
      - eval_time: 20m
        alertname: PublicationPartialTerminal
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system}
            exp_annotations:
              summary: A table was replaced on some replicas, but the statement failed on others.
              description: Readers see the old or the new table, depending on the replica. Run kubectl publication repair with --finish or --revert.
              runbook: docs/errors/PARTIAL_TERMINAL.md
      - eval_time: 31m
        alertname: PublicationPartialTerminal
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system}
            exp_annotations:
              summary: A table was replaced on some replicas, but the statement failed on others.
              description: Readers see the old or the new table, depending on the replica. Run kubectl publication repair with --finish or --revert.
              runbook: docs/errors/PARTIAL_TERMINAL.md
      - eval_time: 61m
        alertname: PublicationPartialTerminal
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system}
            exp_annotations:
              summary: A table was replaced on some replicas, but the statement failed on others.
              description: Readers see the old or the new table, depending on the replica. Run kubectl publication repair with --finish or --revert.
              runbook: docs/errors/PARTIAL_TERMINAL.md
      - eval_time: 63m
        alertname: PublicationPartialTerminal
        exp_alerts: []
      - eval_time: 40m
        alertname: PublicationOutcomeUnknown
        exp_alerts: []
      - eval_time: 40m
        alertname: PublicationOperatorAbsent
        exp_alerts: []
      - eval_time: 40m
        alertname: PublicationOperatorHalted
        exp_alerts: []
      - eval_time: 40m
        alertname: PublicationOneShotViolation
        exp_alerts: []
      - eval_time: 40m
        alertname: PublicationNoLeader
        exp_alerts: []
  - name: an end that cannot be proved; a member that does not answer yet is none
    interval: 1m
    input_series:
      - series: 'publication_objects{job="publication-operator-metrics", namespace="publication-system", pod="p", phase="Dispatching", outcome="None", classification="OutcomeUnknown"}'
        values: 1x9 stale
      - series: 'publication_objects{job="publication-operator-metrics", namespace="publication-system", pod="p", phase="Dispatching", outcome="Blocked", classification="OutcomeUnknown"}'
        values: _x10 1x20 stale
    alert_rule_test:
      - eval_time: 9m
        alertname: PublicationOutcomeUnknown
        exp_alerts: []
      - eval_time: 10m
        alertname: PublicationOutcomeUnknown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system}
            exp_annotations:
              summary: The operator cannot determine the result of a publication's statement.
              description: The operator keeps the old and the new table and will not retry. Follow the OUTCOME_UNKNOWN runbook.
              runbook: docs/errors/OUTCOME_UNKNOWN.md
      - eval_time: 32m
        alertname: PublicationOutcomeUnknown
        exp_alerts: []
      - eval_time: 12m
        alertname: PublicationPartialTerminal
        exp_alerts: []
  - name: stalled since the tenth minute, over a restart, until the seventieth
    interval: 1m
    input_series:
      - series: 'publication_halted{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 0x120
      - series: 'publication_operator_leader{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 1x120
      - series: 'publication_stalled_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="p", cause="AuthorityLost"}'
        values: _x12 600x20 stale
      - series: 'publication_stalled_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="q", cause="AuthorityLost"}'
        values: _x35 600x35 stale
    alert_rule_test:
      - eval_time: 29m
        alertname: PublicationStalled
        exp_alerts: []
      - eval_time: 31m
        alertname: PublicationStalled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system, cause: AuthorityLost}
            exp_annotations:
              summary: "A publication has been stalled for 20 minutes: AuthorityLost."
              description: "Run kubectl get cpub -A to find it. The Reason column shows why it is stalled."
              runbook: docs/alerts.md#publicationstalled
      - eval_time: 36m
        alertname: PublicationStalled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system, cause: AuthorityLost}
            exp_annotations:
              summary: "A publication has been stalled for 20 minutes: AuthorityLost."
              description: "Run kubectl get cpub -A to find it. The Reason column shows why it is stalled."
              runbook: docs/alerts.md#publicationstalled
      - eval_time: 70m
        alertname: PublicationStalled
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system, cause: AuthorityLost}
            exp_annotations:
              summary: "A publication has been stalled for 20 minutes: AuthorityLost."
              description: "Run kubectl get cpub -A to find it. The Reason column shows why it is stalled."
              runbook: docs/alerts.md#publicationstalled
      - eval_time: 72m
        alertname: PublicationStalled
        exp_alerts: []
  - name: one that waits since the fifth minute, and others that were created later
    interval: 1m
    input_series:
      - series: 'publication_waiting_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="p", cause="CandidateNotConverged"}'
        values: _x5 300x70 stale
      - series: 'publication_waiting_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="q", cause="CandidateNotConverged"}'
        values: _x5 300x70 stale
      - series: 'publication_waiting_oldest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="p", cause="Suspended"}'
        values: _x30 1800x60
    alert_rule_test:
      # What was blocked until now may have an hour behind it, and goes on.
      - eval_time: 70m
        alertname: PublicationWaitingTooLong
        exp_alerts: []
      - eval_time: 71m
        alertname: PublicationWaitingTooLong
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system, cause: CandidateNotConverged}
            exp_annotations:
              summary: "A publication has been waiting too long: CandidateNotConverged."
              description: "Run kubectl get cpub -A to find it. The Reason column shows what it is waiting for."
              runbook: docs/alerts.md#publicationwaitingtoolong
      - eval_time: 77m
        alertname: PublicationWaitingTooLong
        exp_alerts: []
      - eval_time: 66m
        alertname: PublicationStalled
        exp_alerts: []
  - name: the leader stands by, and another one takes a while
    interval: 1m
    input_series:
      - series: 'publication_operator_leader{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 1x4 0x40
      - series: 'publication_operator_leader{job="publication-operator-metrics", namespace="publication-system", pod="q"}'
        values: 0x14 1x30
      - series: 'publication_halted{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 0x60
      - series: 'publication_halted{job="publication-operator-metrics", namespace="publication-system", pod="q"}'
        values: 0x60
    alert_rule_test:
      - eval_time: 3m
        alertname: PublicationNoLeader
        exp_alerts: []
      - eval_time: 9m
        alertname: PublicationNoLeader
        exp_alerts: []
      - eval_time: 11m
        alertname: PublicationNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system}
            exp_annotations:
              summary: No publication operator pod is the leader.
              description: No tables are published without a leader. ClickHouse still runs the statements that were already sent, and the next leader checks their results. Check the operator's log and its Lease.
              runbook: docs/alerts.md#publicationnoleader
      - eval_time: 16m
        alertname: PublicationNoLeader
        exp_alerts: []
      - eval_time: 30m
        alertname: PublicationOperatorAbsent
        exp_alerts: []
  - name: a process that never reaches the API server, and is started again and again
    interval: 1m
    input_series:
      - series: 'publication_operator_leader{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 0 stale _x3 0 stale _x3 0 stale _x3
      - series: 'publication_halted{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 0 stale _x3 0 stale _x3 0 stale _x3
    alert_rule_test:
      - eval_time: 12m
        alertname: PublicationNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system}
            exp_annotations:
              summary: No publication operator pod is the leader.
              description: No tables are published without a leader. ClickHouse still runs the statements that were already sent, and the next leader checks their results. Check the operator's log and its Lease.
              runbook: docs/alerts.md#publicationnoleader
      - eval_time: 12m
        alertname: PublicationOperatorAbsent
        exp_alerts: []
  - name: a statement that was not sent once, then nobody is there
    interval: 1m
    input_series:
      - series: 'publication_halted{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 0x4 1x4 _x40
      - series: 'publication_one_shot_violations_total{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 0x4 1x4 _x40
    alert_rule_test:
      - eval_time: 4m
        alertname: PublicationOperatorHalted
        exp_alerts: []
      - eval_time: 4m
        alertname: PublicationOneShotViolation
        exp_alerts: []
      - eval_time: 5m
        alertname: PublicationOperatorHalted
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system, pod: p}
            exp_annotations:
              summary: The publication operator halted after a failed correctness check.
              description: This operator pod sends no more statements for any publication. Save its log before you restart it.
              runbook: docs/errors/INTERNAL_INVARIANT.md
      - eval_time: 5m
        alertname: PublicationOneShotViolation
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system, pod: p}
            exp_annotations:
              summary: A statement was not sent exactly once.
              description: This operator pod has halted. Save its log, and check system.distributed_ddl_queue to see what ran.
              runbook: docs/errors/INTERNAL_INVARIANT.md
      - eval_time: 20m
        alertname: PublicationOperatorAbsent
        exp_alerts: []
      - eval_time: 26m
        alertname: PublicationOperatorAbsent
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system, job: publication-operator-metrics}
            exp_annotations:
              summary: The publication operator is down, or Prometheus does not scrape it.
              description: No tables are published while the operator is down. ClickHouse still runs the statements that were already sent, and the operator checks their results when it is back. Check the operator's pods and its ServiceMonitor.
              runbook: docs/alerts.md#publicationoperatorabsent
  - name: a drift and a blocked expiry, seen by the leader and not by the standby
    interval: 1m
    input_series:
      - series: 'publication_drifted_targets{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 0x9 1x30 0x10
      - series: 'publication_drifted_targets{job="publication-operator-metrics", namespace="publication-system", pod="q"}'
        values: 0x50
      - series: 'publication_expiries_blocked{job="publication-operator-metrics", namespace="publication-system", pod="p"}'
        values: 0x9 1x30 0x10
      - series: 'publication_expiries_blocked{job="publication-operator-metrics", namespace="publication-system", pod="q"}'
        values: 0x50
    alert_rule_test:
      - eval_time: 12m
        alertname: PublicationDrift
        exp_alerts: []
      - eval_time: 35m
        alertname: PublicationDrift
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system}
            exp_annotations:
              summary: A published table differs from what was published.
              description: Run kubectl describe publicationclusters -A. The Drifted condition names the table and the replica.
              runbook: docs/alerts.md#publicationdrift
      - eval_time: 45m
        alertname: PublicationDrift
        exp_alerts: []
      - eval_time: 12m
        alertname: PublicationExpiryBlocked
        exp_alerts: []
      - eval_time: 35m
        alertname: PublicationExpiryBlocked
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system}
            exp_annotations:
              summary: A retained table is overdue and cannot be dropped.
              description: Run kubectl describe publicationclusters -A. The ExpiryBlocked condition names the table and the cause.
              runbook: docs/alerts.md#publicationexpiryblocked
      - eval_time: 45m
        alertname: PublicationExpiryBlocked
        exp_alerts: []
  - name: a table without new data, across a change of leader and until its next publication
    interval: 5m
    input_series:
      - series: 'publication_table_last_success_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="p", publication_cluster="platform/analytics", table="shop.orders"}'
        values: 0x323 stale
      - series: 'publication_table_last_success_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="q", publication_cluster="platform/analytics", table="shop.orders"}'
        values: _x325 0x10 100800x10
      - series: 'publication_table_last_success_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="p", publication_cluster="platform/analytics", table="shop.items"}'
        values: 0+300x323
    alert_rule_test:
      - eval_time: 25h
        alertname: PublicationTableStale
        exp_alerts: []
      - eval_time: 27h
        alertname: PublicationTableStale
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system, publication_cluster: platform/analytics, table: shop.orders}
            exp_annotations:
              summary: shop.orders has had no new data for 1d 3h 0m 0s.
              description: Run kubectl publication tables -A to see its last publication, then check the job that publishes it.
              runbook: docs/alerts.md#publicationtablestale
      - eval_time: 28h
        alertname: PublicationTableStale
        exp_alerts: []
  - name: a short pause, a long one, and one that outlasts its operator until the next lifts it
    interval: 1m
    input_series:
      - series: 'publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", pod="p", state="paused"}'
        values: 0x4 1 0x3 1x4 0x4 1 stale
      - series: 'publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", pod="p", state="running"}'
        values: 1x20 stale
      - series: 'publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", pod="q", state="paused"}'
        values: _x40 0x10
    alert_rule_test:
      - eval_time: 5m
        alertname: PublicationRebuildPaused
        exp_alerts: []
      - eval_time: 7m
        alertname: PublicationRebuildPaused
        exp_alerts: []
      - eval_time: 13m
        alertname: PublicationRebuildPaused
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system}
            exp_annotations:
              summary: A table rebuild has been refusing inserts for 2 minutes.
              description: Writers get error 252. Run kubectl get trebuild -A to find it. If no operator runs, run kubectl publication rebuild with --lift.
              runbook: docs/alerts.md#publicationrebuildpaused
      - eval_time: 16m
        alertname: PublicationRebuildPaused
        exp_alerts: []
      - eval_time: 35m
        alertname: PublicationRebuildPaused
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system}
            exp_annotations:
              summary: A table rebuild has been refusing inserts for 2 minutes.
              description: Writers get error 252. Run kubectl get trebuild -A to find it. If no operator runs, run kubectl publication rebuild with --lift.
              runbook: docs/alerts.md#publicationrebuildpaused
      - eval_time: 41m
        alertname: PublicationRebuildPaused
        exp_alerts: []
  - name: a failed publication that stays, and one with late writes that is deleted at once
    interval: 1m
    input_series:
      - series: 'publication_failed_newest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="p", cause="Superseded"}'
        values: _x10 600x120
      - series: 'publication_failed_newest_timestamp_seconds{job="publication-operator-metrics", namespace="publication-system", pod="p", cause="LateWrites"}'
        values: _x20 1200 stale
    alert_rule_test:
      - eval_time: 9m
        alertname: PublicationFailed
        exp_alerts: []
      - eval_time: 15m
        alertname: PublicationLateWrites
        exp_alerts: []
      - eval_time: 30m
        alertname: PublicationFailed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system, cause: Superseded}
            exp_annotations:
              summary: "A publication has failed within the last hour: Superseded."
              description: Run kubectl get cpub,publicationsets -A to find it. The Reason column shows why it has failed.
              runbook: docs/alerts.md#publicationfailed
      - eval_time: 71m
        alertname: PublicationFailed
        exp_alerts: []
      - eval_time: 71m
        alertname: PublicationLateWrites
        exp_alerts:
          - exp_labels: {severity: critical, namespace: publication-system, cause: LateWrites}
            exp_annotations:
              summary: Rows that were written during a swap are not in the live table.
              description: The new table is live. Run kubectl get cpub,publicationsets -A to find the publication, and follow the LATE_WRITES runbook.
              runbook: docs/errors/LATE_WRITES.md
      - eval_time: 81m
        alertname: PublicationLateWrites
        exp_alerts: []
  - name: a rebuild that is blocked for a moment and cancelled, and one that stays blocked and fails
    interval: 1m
    input_series:
      - series: 'publication_rebuilds_open{job="publication-operator-metrics", namespace="publication-system", pod="p", state="blocked"}'
        values: 1x4 0x4 1x29 0x80
      - series: 'publication_rebuilds_total{job="publication-operator-metrics", namespace="publication-system", pod="p", outcome="Cancelled"}'
        values: 0x4 1x115
      - series: 'publication_rebuilds_total{job="publication-operator-metrics", namespace="publication-system", pod="p", outcome="Failed"}'
        values: 0x39 1x80
    alert_rule_test:
      - eval_time: 25m
        alertname: PublicationRebuildBlocked
        exp_alerts: []
      - eval_time: 31m
        alertname: PublicationRebuildBlocked
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system}
            exp_annotations:
              summary: A table rebuild has been blocked for 20 minutes.
              description: Run kubectl get trebuild -A to find it. Its status.error says what to change.
              runbook: docs/alerts.md#publicationrebuildblocked
      - eval_time: 31m
        alertname: PublicationRebuildFailed
        exp_alerts: []
      - eval_time: 41m
        alertname: PublicationRebuildBlocked
        exp_alerts: []
      - eval_time: 41m
        alertname: PublicationRebuildFailed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: publication-system}
            exp_annotations:
              summary: A table rebuild has failed within the last hour.
              description: Run kubectl get trebuild -A to find it. Its status.error says why, and whether the new table is live.
              runbook: docs/alerts.md#publicationrebuildfailed
      - eval_time: 101m
        alertname: PublicationRebuildFailed
        exp_alerts: []
