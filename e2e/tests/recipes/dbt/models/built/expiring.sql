{#- No background merges: the test merges the parts after dbt has counted. -#}
{{ config(
    ttl='day + interval 1 day',
    settings={'max_replicated_merges_in_queue': 0},
    query_settings={'max_block_size': 10, 'min_insert_block_size_rows': 10},
) }}
select number id, toDate(if(number % 3 = 0, '2100-01-01', '2000-01-01')) day from numbers(30)
