# A path with the table's name must not be shared by the working table and the published one.
source: Replicas
database: Replicated
steps:
  - old: |
      CREATE TABLE users $on (id UInt64, version UInt8) ENGINE = ReplicatedReplacingMergeTree('/tables/{shard}/$db/users', '{replica}', version) ORDER BY id;
      INSERT INTO users VALUES (1, 2)
  - old_2: INSERT INTO users VALUES (1, 1), (2, 1)
  - run: import $db --finish --yes
  - new_each: SELECT * FROM users FINAL ORDER BY id
    gives: 1 2 2 1
