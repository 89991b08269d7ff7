{{ config(engine='ReplicatedReplacingMergeTree',
  query_settings={'max_insert_threads': 4, 'max_threads': 4, 'max_block_size': 1000, 'min_insert_block_size_rows': 5000}) }}
select number % 1000 as id, intDiv(number, 1000) as turn from numbers(38000) order by number
