{% snapshot orders_history %}
{{ config(unique_key='id', strategy='timestamp', updated_at='updated_at') }}
select id, amount, updated_at {{ changed('', ', discount') }} from {{ ref('orders') }}
{% endsnapshot %}
