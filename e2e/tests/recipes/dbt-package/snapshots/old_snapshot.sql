{% snapshot old_snapshot %}
{{ config(unique_key='id', strategy='check', check_cols=['value']) }}
select id, value from {{ ref('stock') }}
{% endsnapshot %}
