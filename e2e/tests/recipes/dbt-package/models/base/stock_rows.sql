{{ config(materialized='ephemeral') }}
select id, value from {{ ref('stock_view') }}
