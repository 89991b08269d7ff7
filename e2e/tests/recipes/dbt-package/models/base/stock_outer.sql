{{ config(materialized='view') }}
select s.id, s.value from {{ ref('stock_rows') }} s
