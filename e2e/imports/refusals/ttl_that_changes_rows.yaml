steps:
  - old: |
      CREATE TABLE rolled (id UInt64, day Date, amount UInt64) ENGINE = MergeTree ORDER BY id TTL day + INTERVAL 10 DAY GROUP BY id SET amount = sum(amount);
      INSERT INTO rolled SELECT number % 5, today(), 1 FROM numbers(20);
      CREATE TABLE blanked (id UInt64, day Date, address String TTL day + INTERVAL 10 DAY) ENGINE = MergeTree ORDER BY id;
      SYSTEM STOP MERGES blanked;
      INSERT INTO blanked SELECT number, today() - number * 4, 'somewhere' FROM numbers(10)
  - run: import $db
    refuses: [[rolled, TTL, REMOVE TTL]]
  - old: ALTER TABLE rolled REMOVE TTL
  - run: import $db --finish --yes
    unequal: [blanked]
  - new: ALTER TABLE rolled $on MODIFY TTL day + INTERVAL 10 DAY GROUP BY id SET amount = sum(amount)
  - same: ["SELECT id, day, if(id < 3, address, '') FROM blanked"]
