{{ config(materialized='distributed_table') }}
select id, amount, quantity, {{ changed('label', 'title, discount') }} from {{ ref('orders') }}
