sources:
  - {name: shop_raw, tables: [{name: sales}, {name: customers}, {name: local}]}
models:
  - name: duplicated
    columns: &unique [{name: id, data_tests: [unique]}]
  - name: unfilled
    columns: [{name: customer, data_tests: [not_null]}]
  - name: unaccepted
    columns:
      - {name: status, data_tests: [{accepted_values: {arguments: {values: [new, paid]}}}]}
  - name: orphaned
    columns:
      - name: customer
        data_tests: [{relationships: {arguments: {to: "source('shop_raw', 'customers')", field: id}}}]
  - name: inside_where
    columns: [{name: customer, data_tests: [{not_null: {config: {where: "status = 'odd'"}}}]}]
  - name: outside_where
    columns: [{name: customer, data_tests: [{not_null: {config: {where: "status != 'odd'"}}}]}]
  - name: warned
    columns: [{name: id, data_tests: [{unique: {config: {severity: warn}}}]}]
  - name: tolerated
    columns: [{name: id, data_tests: [{unique: {config: {error_if: ">1"}}}]}]
  - {name: newcomer, columns: *unique}
  - {name: spread, config: {materialized: distributed_table, sharding_key: id}, columns: *unique}
  - {name: merged, config: {materialized: incremental, unique_key: [id, day]}, columns: *unique}
  - name: partitioned
    config: {materialized: incremental, incremental_strategy: insert_overwrite, partition_by: day}
    columns: *unique
  - name: converted
    config:
      materialized: "{{ env_var('CONVERTED', 'incremental') }}"
      incremental_strategy: insert_overwrite
      partition_by: day
  - {name: explicit, config: {materialized: publication}, columns: *unique}
  - {name: opted_out, config: {meta: {publication_enabled: false}}, columns: *unique}
  - {name: checked, config: {meta: {publication_checks: [{name: one_row_each, unique: [id]}]}}}
  - {name: reviewed, config: {meta: {publication_approval: Required}}}
  - {name: struck}
