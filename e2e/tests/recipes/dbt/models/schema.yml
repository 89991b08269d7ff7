sources:
  - {name: shop, tables: [{name: lagging}]}
models:
  - &configured
    name: configured
    description: Orders of a day
    columns:
      - {name: id, description: The order's number}
    config:
      order_by: [id, day]
      primary_key: id
      partition_by: toYYYYMM(day)
      ttl: day + interval 1 day
      settings: {index_granularity: 1024}
      query_settings: {max_threads: 7}
      indexes: [{name: by_day, definition: day TYPE minmax GRANULARITY 2}]
      projections: [{name: per_day, query: "SELECT day, count() GROUP BY day"}]
      persist_docs: {relation: true, columns: true}
      grants: {select: [analyst]}
  - {<<: *configured, name: configured_table}
  - &contract
    name: contract
    config:
      contract: {enforced: true}
    columns:
      - {name: id, data_type: UInt64}
      - {name: amount, data_type: UInt64, codec: ZSTD(3)}
  - {<<: *contract, name: contract_table}
  - {<<: *contract, name: broken_contract}
