models:
  - name: sales
    columns:
      - name: id
        data_tests: [unique]
      - name: value
        data_tests:
          - accepted_values: {arguments: {values: [other]}, config: {severity: warn}}
