{{ config(materialized='view') }}
select stock.id, value from {{ ref('stock') }}
