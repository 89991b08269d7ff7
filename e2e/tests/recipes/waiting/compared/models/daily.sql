select id % 4 as id, sum(quantity) as quantity from {{ ref('orders_view') }} group by id
