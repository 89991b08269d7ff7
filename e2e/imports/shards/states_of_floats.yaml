# With --allow-rounding, each of these states is hashed with its row, also on the other shard.
source: Shards
database: Atomic
steps:
  - old: |
      CREATE TABLE metrics $on (id UInt64, day Date, spread AggregateFunction(quantiles(0.5, 0.9), Float64), mean AggregateFunction(avg, Float64),
        samples AggregateFunction(count, Float64)) ENGINE = $RAggregatingMergeTree ORDER BY (id, day) TTL day + INTERVAL 90 DAY
  - old: &rows INSERT INTO metrics SELECT number % 5, today(), quantilesState(0.5, 0.9)(number / 7), avgState(number / 7), countState(number / 7) FROM numbers(100) GROUP BY 1
  - old_3: *rows
  - run: import $db --finish --yes
  - run: diff $db --allow-rounding --from-url http://127.0.0.1:$old_http_port
    text: true
