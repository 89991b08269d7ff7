select count() id from {{ ref('stock') }}
