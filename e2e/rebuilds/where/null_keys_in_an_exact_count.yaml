# The warning and the result count the NULL keys that a filter loses, although the implicit projection counts them as matches.
# proves: Y-18
steps:
  - sql: |
      CREATE TABLE target (name Nullable(String), id UInt64) ENGINE = MergeTree ORDER BY (name, id) SETTINGS allow_nullable_key = 1;
      CREATE TABLE target__pub_new AS target;
      INSERT INTO target SELECT if(number % 2, NULL, 's'), number FROM numbers(50000);
  - rebuild: {candidate: target__pub_new, where: "name != ''", accept: [LostHistory], cutover: Manual}
  - expect: {status: CaughtUp, warnings: [about 25000 of 50000 rows, about 25000 of them it is NULL]}
  - change: {cutover: Automatic}
  - expect: {status: Succeeded, has: ['"rowsLeftBehind":25000,']}
  - rows:
      of: SELECT count(name), sum(1), sum(id) FROM target
      equal: SELECT count(), count(), sum(number * 2) FROM numbers(25000)
