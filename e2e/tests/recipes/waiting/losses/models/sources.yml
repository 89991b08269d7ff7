sources:
  - {name: shop_raw, tables: [{name: sharded}, {name: copied}]}
