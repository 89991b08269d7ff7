select id from {{ ref('sales_view') }}
