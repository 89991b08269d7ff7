models:
  - name: sales
    config:
      meta:
        publication_checks: [{name: size, maxShrinkPercent: 20}]
        publication_approval: OnWarning
        publication_retain_seconds: 3600
        publication_deadline_seconds: 600
    columns:
      - name: id
        data_tests: [unique]
      - name: value
        data_tests:
          - accepted_values: {arguments: {values: [other]}, config: {severity: warn}}
  - name: sales_view
    columns:
      - name: id
        data_tests: [unique]
