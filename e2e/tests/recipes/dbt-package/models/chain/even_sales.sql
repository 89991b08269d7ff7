{{ config(materialized='ephemeral') }}
select id from {{ ref('sales') }} where id % 2 = 0
