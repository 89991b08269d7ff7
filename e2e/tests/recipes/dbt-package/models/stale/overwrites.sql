{{ config(incremental_strategy='insert_overwrite', partition_by='id') }}
select number id from numbers(2)
