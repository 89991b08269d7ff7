{{ config(settings={'replicated_deduplication_window': 100}) }}
select number % 2 id from numbers(100) settings max_block_size = 10, min_insert_block_size_rows = 10
