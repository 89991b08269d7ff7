# The table has an experimental index, which the operator's profile does not allow.
# proves: Y-2
notOn: "24.8"
grants: [--rebuild-creates]
steps:
  - settings: {allow_experimental_full_text_index: "1"}
  - sql: |
      CREATE TABLE target (id UInt64, body String, INDEX words body TYPE text(tokenizer = 'default') GRANULARITY 1) ENGINE = MergeTree ORDER BY id;
      INSERT INTO target SELECT number, concat('line ', toString(number)) FROM numbers(100);
  - rebuild: {definition: {orderBy: body}}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT id FROM target WHERE hasToken(body, '42')
      equal: SELECT 42
