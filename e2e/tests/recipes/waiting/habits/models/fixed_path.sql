{{ config(materialized='incremental', unique_key='run',
  engine="ReplicatedMergeTree('/habits/" ~ ('{uuid}' if var('run') > 2 else '{table}') ~ "', '{replica}')") }}
select 1 as id, {{ var('run') }} as run
