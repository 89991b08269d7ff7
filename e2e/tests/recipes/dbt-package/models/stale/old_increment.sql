{{ config(materialized='incremental') }}
select id from {{ ref('stock_outer') }}
