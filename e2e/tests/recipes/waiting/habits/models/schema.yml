models:
  - {name: stored, columns: [{name: id, data_tests: [{unique: {config: {store_failures: true}}}]}]}
  - {name: optimized, columns: [{name: id, data_tests: [unique]}]}
