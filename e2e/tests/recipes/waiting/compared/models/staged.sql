{{ config(materialized='ephemeral') }}
select * from {{ source('shop_raw', 'orders') }} where id != 3
