{{ config(incremental_strategy='legacy', unique_key='id') }}
{{ orders_since('id % 4 = 0 or ' ~ last_two_days(), changed('', ', discount')) }}
