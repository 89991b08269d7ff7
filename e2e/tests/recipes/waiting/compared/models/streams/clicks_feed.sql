{{ config(materialized='materialized_view') }}
{{ materialization_target_table(ref('clicks')) }}
select id from {{ source('shop_raw', 'events') }}
