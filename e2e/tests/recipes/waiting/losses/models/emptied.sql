select number as id from numbers(5) where {{ var('run') }} = 1
