select id, value from shop.raw_sales
