{{- if .Values.metrics.prometheusRule.enabled }}
{{- $selector := printf "job=%q, namespace=%q" (include "publication-operator.metricsName" .) (include "publication-operator.namespace" .) }}
{{- $docs := trimSuffix "/" .Values.metrics.prometheusRule.docsUrl }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "publication-operator.fullname" . }}
  namespace: {{ include "publication-operator.namespace" . | quote }}
  labels:
    {{- mergeOverwrite (dict) (default dict .Values.metrics.prometheusRule.labels) (include "publication-operator.labels" . | fromYaml) | toYaml | nindent 4 }}
spec:
  groups:
    - name: publication-operator
      rules:
        # Every process exports it from its first moment.
        - alert: PublicationOperatorAbsent
          expr: absent(publication_halted{ {{- $selector -}} })
          for: 10m
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: critical
          annotations:
            summary: The publication operator is down, or Prometheus does not scrape it.
            description: No tables are published while the operator is down. ClickHouse still runs the statements that were already sent, and the operator checks their results when it is back. Check the operator's pods and its ServiceMonitor.
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationoperatorabsent") | nindent 12 }}
        - alert: PublicationNoLeader
          expr: absent(publication_operator_leader{ {{- $selector -}} } == 1)
          for: 5m
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: critical
          annotations:
            summary: No publication operator pod is the leader.
            description: No tables are published without a leader. ClickHouse still runs the statements that were already sent, and the next leader checks their results. Check the operator's log and its Lease.
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationnoleader") | nindent 12 }}
        - alert: PublicationOperatorHalted
          expr: max by (pod) (publication_halted{ {{- $selector -}} }) == 1
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: critical
          annotations:
            summary: The publication operator halted after a failed correctness check.
            description: This operator pod sends no more statements for any publication. Save its log before you restart it.
            {{- include "publication-operator.runbook" (list $docs "errors/INTERNAL_INVARIANT.md") | nindent 12 }}
        - alert: PublicationOneShotViolation
          expr: max by (pod) (publication_one_shot_violations_total{ {{- $selector -}} }) > 0
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: critical
          annotations:
            summary: A statement was not sent exactly once.
            description: This operator pod has halted. Save its log, and check system.distributed_ddl_queue to see what ran.
            {{- include "publication-operator.runbook" (list $docs "errors/INTERNAL_INVARIANT.md") | nindent 12 }}
        {{- /* The objects themselves are counted, by every process alike: neither a restart nor a standby changes a maximum. */}}
        - alert: PublicationPartialTerminal
          expr: max(publication_objects{ {{- $selector }}, outcome!~"Succeeded|Failed", classification="PartialTerminal"}) > 0
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: critical
          annotations:
            summary: A table was replaced on some replicas, but the statement failed on others.
            description: Readers see the old or the new table, depending on the replica. Run kubectl publication repair with --finish or --revert.
            {{- include "publication-operator.runbook" (list $docs "errors/PARTIAL_TERMINAL.md") | nindent 12 }}
        - alert: PublicationOutcomeUnknown
          expr: max(publication_objects{ {{- $selector }}, outcome="Blocked", classification="OutcomeUnknown"}) > 0
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: critical
          annotations:
            summary: The operator cannot determine the result of a publication's statement.
            description: The operator keeps the old and the new table and will not retry. Follow the OUTCOME_UNKNOWN runbook.
            {{- include "publication-operator.runbook" (list $docs "errors/OUTCOME_UNKNOWN.md") | nindent 12 }}
        - alert: PublicationRebuildPaused
          {{- /* A pause outlasts the operator, so the last value counts while no pod is scraped. */}}
          expr: (max(publication_rebuilds_open{ {{- $selector }}, state="paused"}) or max(last_over_time(publication_rebuilds_open{ {{- $selector }}, state="paused"}[1h]))) > 0
          for: 2m
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: critical
          annotations:
            summary: A table rebuild has been refusing inserts for 2 minutes.
            description: Writers get error 252. Run kubectl get trebuild -A to find it. If no operator runs, run kubectl publication rebuild with --lift.
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationrebuildpaused") | nindent 12 }}
        - alert: PublicationLateWrites
          {{- /* The range keeps the alert firing if the object is deleted at once. */}}
          expr: time() - max by (cause) (max_over_time(publication_failed_newest_timestamp_seconds{ {{- $selector }}, cause="LateWrites"}[1h])) < 3600
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: critical
          annotations:
            summary: Rows that were written during a swap are not in the live table.
            description: The new table is live. Run kubectl get cpub,publicationsets -A to find the publication, and follow the LATE_WRITES runbook.
            {{- include "publication-operator.runbook" (list $docs "errors/LATE_WRITES.md") | nindent 12 }}
        - alert: PublicationFailed
          expr: time() - max by (cause) (max_over_time(publication_failed_newest_timestamp_seconds{ {{- $selector }}, cause!="LateWrites"}[1h])) < 3600
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: warning
          annotations:
            summary: "A publication has failed within the last hour: {{ `{{ $labels.cause }}` }}."
            description: Run kubectl get cpub,publicationsets -A to find it. The Reason column shows why it has failed.
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationfailed") | nindent 12 }}
        - alert: PublicationRebuildBlocked
          expr: max(publication_rebuilds_open{ {{- $selector }}, state="blocked"}) > 0
          for: 20m
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: warning
          annotations:
            summary: A table rebuild has been blocked for 20 minutes.
            description: Run kubectl get trebuild -A to find it. Its status.error says what to change.
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationrebuildblocked") | nindent 12 }}
        - alert: PublicationRebuildFailed
          expr: sum(increase(publication_rebuilds_total{ {{- $selector }}, outcome="Failed"}[1h])) > 0
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: warning
          annotations:
            summary: A table rebuild has failed within the last hour.
            description: Run kubectl get trebuild -A to find it. Its status.error says why, and whether the new table is live.
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationrebuildfailed") | nindent 12 }}
        - alert: PublicationStalled
          {{- /* By cause: one that nobody deletes does not hide the next. */}}
          expr: time() - min by (cause) (publication_stalled_oldest_timestamp_seconds{ {{- $selector -}} }) > 1200
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: warning
          annotations:
            summary: "A publication has been stalled for 20 minutes: {{ `{{ $labels.cause }}` }}."
            description: "Run kubectl get cpub -A to find it. The Reason column shows why it is stalled."
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationstalled") | nindent 12 }}
        - alert: PublicationWaitingTooLong
          expr: time() - min by (cause) (publication_waiting_oldest_timestamp_seconds{ {{- $selector -}} }) > {{ int .Values.metrics.prometheusRule.waitingSecondsMax }}
          for: 5m
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: warning
          annotations:
            summary: "A publication has been waiting too long: {{ `{{ $labels.cause }}` }}."
            description: "Run kubectl get cpub -A to find it. The Reason column shows what it is waiting for."
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationwaitingtoolong") | nindent 12 }}
        {{- with .Values.metrics.prometheusRule.staleTables }}
        - alert: PublicationTableStale
          {{- /* Only the leader has the series. The range keeps the alert firing while another pod takes over. */}}
          expr: |-
            {{- range $at, $tables := . }}
            {{ if $at }}or {{ end }}time() - max by (publication_cluster, table) (max_over_time(publication_table_last_success_timestamp_seconds{ {{- $selector }}, table=~{{ printf "%q" $tables.match }}}[10m])) > {{ int $tables.secondsMax }}
            {{- end }}
          labels:
            namespace: {{ include "publication-operator.namespace" $ | quote }}
            severity: warning
          annotations:
            summary: "{{ `{{ $labels.table }}` }} has had no new data for {{ `{{ $value | humanizeDuration }}` }}."
            description: Run kubectl publication tables -A to see its last publication, then check the job that publishes it.
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationtablestale") | nindent 12 }}
        {{- end }}
        - alert: PublicationDrift
          expr: max(publication_drifted_targets{ {{- $selector -}} }) > 0
          for: 5m
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: warning
          annotations:
            summary: A published table differs from what was published.
            description: Run kubectl describe publicationclusters -A. The Drifted condition names the table and the replica.
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationdrift") | nindent 12 }}
        - alert: PublicationExpiryBlocked
          expr: max(publication_expiries_blocked{ {{- $selector -}} }) > 0
          for: 20m
          labels:
            namespace: {{ include "publication-operator.namespace" . | quote }}
            severity: warning
          annotations:
            summary: A retained table is overdue and cannot be dropped.
            description: Run kubectl describe publicationclusters -A. The ExpiryBlocked condition names the table and the cause.
            {{- include "publication-operator.runbook" (list $docs "alerts.md#publicationexpiryblocked") | nindent 12 }}
{{- end }}
