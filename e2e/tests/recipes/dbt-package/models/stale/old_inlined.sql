{{ config(materialized='table') }}
select id from {{ ref('old_rows') }}
