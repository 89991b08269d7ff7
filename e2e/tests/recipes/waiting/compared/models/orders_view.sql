{{ config(materialized='view') }}
select id, amount, channel, quantity, {{ changed('label', 'title, discount') }} from {{ ref('orders') }}
