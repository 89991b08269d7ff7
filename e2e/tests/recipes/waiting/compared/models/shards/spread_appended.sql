{{ config(incremental_strategy='append', query_settings={'insert_quorum': 2}) }}
{{ orders_since('id > (select max(id) from ' ~ this ~ ')') }}
