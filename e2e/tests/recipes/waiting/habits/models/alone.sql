{{ config(disable_on_cluster=var('run') == 2) }}
select 1 as id, {{ var('run') }} as run
