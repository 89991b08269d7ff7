{{ config(alias='former_staff' if var('run') > 2 else none) }}
select 1 as id, {{ var('run') }} as run
