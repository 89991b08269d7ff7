{{ config(materialized='incremental', incremental_strategy='insert_overwrite', partition_by='run') }}
select {{ 300 if var('run') == 2 else 1 }} as id, {{ var('run') }} as run
