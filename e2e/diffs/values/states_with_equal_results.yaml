# Each pair has the same results, but merging other rows into them would give different ones.
- sql: |
    CREATE TABLE exact_a (id UInt8, exact AggregateFunction(uniqExact, UInt8)) ENGINE = AggregatingMergeTree ORDER BY id;
    CREATE TABLE exact_b AS exact_a;
    INSERT INTO exact_a SELECT number, uniqExactState(toUInt8(7)) FROM numbers(2) GROUP BY 1;
    INSERT INTO exact_b SELECT number, uniqExactState(toUInt8(7 + number)) FROM numbers(2) GROUP BY 1;
    CREATE TABLE halves_a (id UInt8, halves AggregateFunction(uniqExact, UInt16)) ENGINE = AggregatingMergeTree ORDER BY id;
    CREATE TABLE halves_b AS halves_a;
    INSERT INTO halves_a SELECT 1, uniqExactState(toUInt16(0x0102));
    INSERT INTO halves_b SELECT 1, uniqExactState(toUInt16(0x0201));
    CREATE TABLE users_a (id UInt8, users AggregateFunction(uniq, String)) ENGINE = AggregatingMergeTree ORDER BY id;
    CREATE TABLE users_b AS users_a;
    INSERT INTO users_a SELECT 1, uniqState('p');
    INSERT INTO users_b SELECT 1, uniqState('q');
    CREATE TABLE combined_a (id UInt8, combined AggregateFunction(uniqCombined, UInt8)) ENGINE = AggregatingMergeTree ORDER BY id;
    CREATE TABLE combined_b AS combined_a;
    INSERT INTO combined_a SELECT 1, uniqCombinedState(7);
    INSERT INTO combined_b SELECT 1, uniqCombinedState(8);
    CREATE TABLE mean_a (id UInt8, mean AggregateFunction(avg, UInt8)) ENGINE = AggregatingMergeTree ORDER BY id;
    CREATE TABLE mean_b AS mean_a;
    INSERT INTO mean_a SELECT 1, avgState(5);
    INSERT INTO mean_b SELECT 1, avgState(5) FROM numbers(101);
    CREATE TABLE ratio_a (id UInt8, ratio AggregateFunction(avg, Float64)) ENGINE = AggregatingMergeTree ORDER BY id;
    CREATE TABLE ratio_b AS ratio_a;
    INSERT INTO ratio_a SELECT 1, avgState(0.);
    INSERT INTO ratio_b SELECT 1, avgState(0.) FROM numbers(101);
    CREATE TABLE latest_a (id UInt8, latest AggregateFunction(argMax, String, UInt8)) ENGINE = AggregatingMergeTree ORDER BY id;
    CREATE TABLE latest_b AS latest_a;
    INSERT INTO latest_a SELECT 1, argMaxState('p', 1);
    INSERT INTO latest_b SELECT 1, argMaxState('p', 2);
    CREATE TABLE lowest_a (id UInt8, lowest AggregateFunction(minIf, UInt8, UInt8)) ENGINE = AggregatingMergeTree ORDER BY id;
    CREATE TABLE lowest_b AS lowest_a;
    INSERT INTO lowest_a SELECT 1, minIfState(0, 1);
    INSERT INTO lowest_b SELECT 1, minIfState(0, 0);
    CREATE TABLE unmerged_a (id UInt8, unmerged AggregateFunction(uniqExact, UInt8)) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE unmerged_b AS unmerged_a;
    INSERT INTO unmerged_a SELECT 1, uniqExactState(7);
    INSERT INTO unmerged_b SELECT 1, uniqExactState(8);
    CREATE TABLE items_a (id UInt8, items Array(AggregateFunction(uniqExact, UInt8))) ENGINE = MergeTree ORDER BY id;
    CREATE TABLE items_b AS items_a;
    INSERT INTO items_a SELECT 1, [uniqExactState(7)];
    INSERT INTO items_b SELECT 1, [uniqExactState(8)];
- {diff: $db.exact_a $db.exact_b, exit: 3, says: [": exact."]}
- {diff: $db.halves_a $db.halves_b, exit: 3, says: [": halves."]}
- {diff: $db.users_a $db.users_b, exit: 3, says: [": users."]}
- {diff: $db.combined_a $db.combined_b, exit: 3, says: [": combined."]}
- {diff: $db.mean_a $db.mean_b, exit: 3, says: [": mean."]}
- {diff: $db.ratio_a $db.ratio_b, exit: 3, says: [": ratio."]}
- {diff: $db.latest_a $db.latest_b, exit: 3, says: [": latest."]}
- {diff: $db.lowest_a $db.lowest_b, exit: 3, says: [": lowest."]}
- {diff: $db.unmerged_a $db.unmerged_b, exit: 3, says: [": unmerged."]}
- {diff: $db.items_a $db.items_b, exit: 3, says: [": items."]}
- {diff: $db.exact_a $db.exact_b --allow-new-rows, exit: 3}
- {diff: $db.ratio_a $db.ratio_b --allow-rounding, exit: 3}
