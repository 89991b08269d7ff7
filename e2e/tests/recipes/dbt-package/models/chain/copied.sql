select count() id from {{ ref('sales_copy') }}
