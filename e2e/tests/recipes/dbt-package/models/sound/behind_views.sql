select count() id from {{ ref('stock_outer') }}
