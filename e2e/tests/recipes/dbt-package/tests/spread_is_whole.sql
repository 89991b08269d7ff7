select 1 from {{ ref('spread') }} having count() != 10
