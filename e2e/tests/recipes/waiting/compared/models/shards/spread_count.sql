{{ config(materialized='table', engine="ReplicatedMergeTree('/clickhouse/tables/{uuid}/all', '{shard}-{replica}')") }}
select count() as id, sum({{ changed('quantity', 'quantity + discount') }}) as quantity from {{ ref('spread') }}
