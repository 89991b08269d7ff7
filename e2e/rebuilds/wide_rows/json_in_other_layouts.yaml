# The two tables keep the paths and the types of a JSON column in different places, and their checksums agree all the same.
# proves: Y-5, Y-15
notOn: "24.8"
steps:
  - sql: |
      CREATE TABLE target (id UInt64, body JSON(max_dynamic_paths = 4, max_dynamic_types = 2, price Nullable(Float64), tags Map(String, String)))
        ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target ENGINE = MergeTree PARTITION BY id % 7 ORDER BY intHash32(id) SETTINGS min_bytes_for_wide_part = 0;
      INSERT INTO target SETTINGS max_block_size = 1000, min_insert_block_size_rows = 1000 SELECT number, concat(
          '{"p', toString(intHash32(number) % 9), '":', ['1', '"a"', '[1,2]', '1.5', 'true', '"2020-01-01"', '[1,"a"]', 'null', '{"x":1}'][1 + intHash32(number + 1) % 9],
          ',"q', toString(number % 5 + intDiv(number, 1000)), '":-0.0,"price":1,"tags":{"b":"1","a":"2"}',
          if(number % 2 = 0, '', concat(',"items":[{"k', toString(number % 11), '":1,"j', toString(number % 3), '":"x"}]')), '}')
        FROM numbers(5000);
      CREATE TABLE expected ENGINE = MergeTree ORDER BY tuple() AS SELECT * FROM target;
  - rebuild: {candidate: target__pub_new}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT id, toString(body), toString(JSONAllPathsWithTypes(body)) FROM target
      equal: SELECT id, toString(body), toString(JSONAllPathsWithTypes(body)) FROM expected
