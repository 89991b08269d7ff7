{{ config(schema='eu', alias='daily', engine='ReplicatedReplacingMergeTree') }}
select day as id, count() as orders from {{ ref('orders') }} group by day
