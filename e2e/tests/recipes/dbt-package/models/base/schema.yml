models:
  - name: stock_outer
    columns:
      - name: value
        data_tests:
          - accepted_values: {arguments: {values: [a]}}
