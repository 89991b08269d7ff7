sources:
  - {name: shop_raw, tables: [{name: orders}, {name: events}, {name: broken}]}
models:
  - name: orders
    columns:
      - {name: id, data_tests: [unique, not_null]}
      - name: status
        data_tests:
          - accepted_values: {arguments: {values: [new, paid]}, config: {where: id > 0}}
      - name: customer_id
        data_tests:
          - relationships: {arguments: {to: ref('customers'), field: id}}
  - name: orders_view
    columns:
      - name: channel
        data_tests:
          - accepted_values: {name: known_channel, arguments: {values: [web]}, config: {severity: warn}}
  - name: customers
    description: Who's buying
    config:
      meta: {publication_accept: [StaleViews]}  # newcomers reads it
      contract: {enforced: true}
      persist_docs: {relation: true, columns: true}
      settings: {index_granularity: 1024}
      indexes: [{name: by_country, definition: country TYPE set(10) GRANULARITY 2}]
      projections: [{name: per_country, query: "SELECT country, count() GROUP BY country"}]
    columns:
      - {name: id, data_type: UInt64, description: The customer's number}
      - {name: country, data_type: String, codec: ZSTD(3)}
  - name: overwritten
    columns: [{name: id, data_tests: [unique]}]
  - name: spread
    columns: [{name: id, data_tests: [unique]}]
unit_tests:
  - name: report_names_the_country
    model: report
    given:
      - {input: ref('totals'), rows: [{id: 1, amount: 5}]}
      - {input: ref('customers'), rows: [{id: 1, country: Peru}]}
    expect:
      rows: [{id: 1, amount: 5, country: Peru}]
