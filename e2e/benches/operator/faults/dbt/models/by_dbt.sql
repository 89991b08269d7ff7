{{ config(materialized='table', engine="ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')", order_by='id') }}
select number as id, toString(number) as value from numbers({{ env_var('ROWS') }})
