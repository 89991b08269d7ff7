select 1 as id, {{ var('run') }} as run
