{{ config(materialized='distributed_table', sharding_key='id') }}
-- Only the shard that dbt does not use gets a row.
select number as id from numbers(1, 1) where {{ var('run') }} = 1
