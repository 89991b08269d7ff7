select {{ 1 if var('run') == 2 else 'number' }} as id from numbers(2)
