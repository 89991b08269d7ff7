{{ config(incremental_strategy='insert_overwrite', partition_by='day', on_schema_change='append_new_columns') }}
{{ orders_since('id % 2 = 0 and ' ~ last_two_days(), changed('', ', discount')) }}
