{{ config(materialized='dictionary', fields=[('id', 'UInt64'), ('amount', 'UInt64')], primary_key='id', layout='HASHED()', lifetime='0') }}
select id, amount from {{ ref('orders') }}
