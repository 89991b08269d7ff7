{% snapshot amounts_history %}
{{ config(unique_key='id', strategy='check', check_cols=['amount'], updated_at='updated_at') }}
select id, amount, updated_at from {{ ref('orders') }} where id > 0
{% endsnapshot %}
