{{ config(incremental_strategy='delete+insert', unique_key='id', query_settings={'insert_quorum': 2}) }}
{{ orders_since('id % 4 = 0 or ' ~ last_two_days(), changed(', label as name', ', title as name')) }}
