{{ config(materialized='view') }}
select colour from {{ ref('stock') }}
