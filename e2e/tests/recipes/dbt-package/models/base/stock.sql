select * from shop.raw_stock
