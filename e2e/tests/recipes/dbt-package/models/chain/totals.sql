select count() id, (select count() from {{ ref('even_sales') }}) even from {{ ref('sales') }}
