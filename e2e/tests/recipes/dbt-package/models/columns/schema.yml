unit_tests:
  - name: counts_rows
    model: unit_tested
    given: [{input: ref('stock'), rows: [{id: 5}]}]
    expect: {rows: [{id: 1}]}
