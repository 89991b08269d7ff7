{{ config(materialized='incremental', unique_key='id') }}
select {{ var('run') }} as id, {{ 'toDateTime64(1.5, 3)' if var('run') == 1 else 'toDateTime(2)' }} as seen
