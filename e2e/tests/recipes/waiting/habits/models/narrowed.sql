{{ config(materialized='incremental', incremental_strategy='insert_overwrite', partition_by='run', on_schema_change='sync_all_columns') }}
select 1 as id, {% if var('run') == 1 %} 7 as middle, {% endif %} {{ var('run') }} as run
