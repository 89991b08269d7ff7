{{ config(materialized='incremental', unique_key='id') }}
select {{ var('run') }} as id, {{ 'toDateTime(1)' if var('run') == 1 else 'toDateTime64(2.5, 3)' }} as seen
