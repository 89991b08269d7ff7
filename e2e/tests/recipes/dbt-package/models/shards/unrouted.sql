select count() id from {{ ref('spread') }}
