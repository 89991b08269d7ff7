{#- No background merges: the test merges the parts after dbt has counted. -#}
{{ config(
    engine="ReplicatedReplacingMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')",
    settings={'max_replicated_merges_in_queue': 0},
    query_settings={'max_block_size': 10, 'min_insert_block_size_rows': 10},
) }}
select number % 10 id, number value from numbers(30)
