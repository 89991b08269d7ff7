{{ config(materialized='incremental', incremental_strategy='insert_overwrite', partition_by='run',
  engine="ReplicatedMergeTree('/habits/{table}', '{replica}')",
  post_hook='alter table {{ this }} add index if not exists by_id id type minmax, add column if not exists twice UInt16 materialized run * 2') }}
select 1 as id, {{ var('run') }} as run
