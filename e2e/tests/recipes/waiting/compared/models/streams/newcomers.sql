{{ config(materialized='materialized_view') }}
select id, country from {{ ref('customers') }}
