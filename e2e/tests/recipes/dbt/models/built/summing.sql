{#- No background merges: the test merges the parts after dbt has counted. -#}
{{ config(
    engine="ReplicatedSummingMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')",
    settings={'max_replicated_merges_in_queue': 0},
    query_settings={'max_block_size': 10, 'min_insert_block_size_rows': 10},
) }}
select number % 10 id, number + 1 value from numbers(30)
