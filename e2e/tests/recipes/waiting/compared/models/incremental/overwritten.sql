{{ config(incremental_strategy='insert_overwrite', partition_by='day') }}
{{ orders_since(last_two_days(), changed('', ', discount')) }}
