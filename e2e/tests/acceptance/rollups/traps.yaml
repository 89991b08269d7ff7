# Unless a trap has its own source, $src is (at DateTime('UTC'), k UInt32, v Int64), partitioned by day. `@` is the prefix of its tables.

# The box
key_coarser_than_its_column:
  before:
    - CREATE TABLE $r (at DateTime('UTC'), v Int64) ENGINE = SummingMergeTree(v) ORDER BY toStartOfMonth(at)
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT at, v FROM $src
    - &two_days INSERT INTO $src VALUES ('2026-01-01 10:00:00', 1, 1), ('2026-01-02 10:00:00', 1, 10)
  publish: &second_day [{partitions: ["20260102"], rows: "VALUES ('2026-01-02 11:00:00', 1, 100)"}]
  rows: [&total SELECT sum(v) FROM $r, "101"]
key_after_a_cast:
  before:
    - CREATE TABLE $r (day Date, v Int64) ENGINE = SummingMergeTree ORDER BY day
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT at AS day, v FROM $src
    - *two_days
  publish: *second_day
  rows: [*total, "101"]
key_from_a_default:
  before:
    - CREATE TABLE $r (at DateTime('UTC'), month Date DEFAULT toStartOfMonth(at), v Int64) ENGINE = SummingMergeTree(v) PARTITION BY month ORDER BY month
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT at, v FROM $src
    - *two_days
  publish: *second_day
  rows: [*total, "101"]
null_key_on_another_day:
  before:
    - CREATE TABLE $r (k Nullable(UInt32), v Int64) ENGINE = SummingMergeTree ORDER BY k SETTINGS allow_nullable_key = 1
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT nullIf(k, 0) AS k, v FROM $src
    - INSERT INTO $src VALUES ('2026-01-01 10:00:00', 0, 1), ('2026-01-02 10:00:00', 0, 10), ('2026-01-02 10:00:00', 1, 10)
  publish: *second_day
  rows: [*total, "101"]
nan_key:
  before:
    - CREATE TABLE $r (ratio Float64, v Int64) ENGINE = MergeTree ORDER BY ratio
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT k / k AS ratio, v FROM $src
    - INSERT INTO $src VALUES ('2026-01-01 10:00:00', 0, 1), ('2026-01-02 10:00:00', 0, 10), ('2026-01-02 10:00:00', 1, 10)
  publish: *second_day
  rows: [*total, "101"]
aggregate_in_the_key_of_a_plain_table:
  before:
    - CREATE TABLE $r (k UInt32, first DateTime('UTC'), v Int64) ENGINE = MergeTree PARTITION BY toDate(first) ORDER BY (k, first)
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT k, min(at) AS first, sum(v) AS v FROM $src GROUP BY k
    - *two_days
  publish: *second_day
  rows: [*total, "101"]
joined_table_has_changed:
  before:
    - &plans CREATE TABLE $plans (k UInt32, plan String) ENGINE = MergeTree ORDER BY k
    - &free INSERT INTO $plans VALUES (1, 'free')
    - &by_plan CREATE TABLE $r (day Date, plan String, v Int64) ENGINE = SummingMergeTree ORDER BY (plan, day)
    - &joining CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(s.at) AS day, p.plan AS plan, s.v AS v FROM $src AS s INNER JOIN $plans AS p ON s.k = p.k
    - *two_days
    - ALTER TABLE $plans UPDATE plan = 'paid' WHERE 1 SETTINGS mutations_sync = 1
  publish: *second_day
  rows: [&plan_totals "SELECT plan, sum(v) FROM $r GROUP BY plan ORDER BY plan", free 1 paid 100]
joined_row_is_gone:
  before: [*plans, *free, *by_plan, *joining, *two_days, TRUNCATE TABLE $plans]
  publish: *second_day
  accept: [LostHistory]
  rows: [*plan_totals, free 1]
joined_table_is_published_too:
  before: [*plans, *free, *by_plan, *joining, *two_days]
  publish:
    - {partitions: ["20260102"], rows: "VALUES ('2026-01-02 11:00:00', 1, 100)"}
    - {target: plans, rows: "VALUES (1, 'paid')"}
  rows: [*plan_totals, free 1 paid 100]
view_only_joins_the_target:
  before: [*plans, *free, *by_plan, *joining, *two_days]
  publish: [{target: plans, rows: "VALUES (1, 'paid')"}]
  rows: [*plan_totals, free 11]
dictionary_has_changed:
  before:
    - *plans
    - *free
    - CREATE DICTIONARY $d (k UInt64, plan String) PRIMARY KEY k SOURCE(CLICKHOUSE(DB '{db}' TABLE '@_plans' USER 'harness' PASSWORD '{password}')) LAYOUT(FLAT()) LIFETIME(0)
    - *by_plan
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(at) AS day, dictGetString('$d', 'plan', toUInt64(k)) AS plan, v FROM $src
    - *two_days
    - ALTER TABLE $plans UPDATE plan = 'paid' WHERE 1 SETTINGS mutations_sync = 1
    - SYSTEM RELOAD DICTIONARY $d
  publish: *second_day
  rows: [*plan_totals, free 1 paid 100]
maximum_comes_from_the_old_rows:
  before:
    - CREATE TABLE $r (k UInt32, v SimpleAggregateFunction(max, Int64)) ENGINE = AggregatingMergeTree ORDER BY k
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT k, max(v) AS v FROM $src GROUP BY k
    - INSERT INTO $src VALUES ('2026-01-01 10:00:00', 1, 500), ('2026-01-02 10:00:00', 1, 900)
  publish: *second_day
  rows: [SELECT max(v) FROM $r, "500"]
replaced_row_comes_back:
  before:
    - CREATE TABLE $r (k UInt32, at DateTime('UTC'), v Int64) ENGINE = ReplacingMergeTree(at) ORDER BY k
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT k, at, v FROM $src
    - *two_days
    - OPTIMIZE TABLE $r FINAL
  publish: [{partitions: ["20260102"], rows: "VALUES ('2026-01-02 11:00:00', 2, 100)"}]
  rows: ["SELECT k, v FROM $r FINAL ORDER BY k", 1 1 2 100]
rows_outside_of_the_box_keep_their_order:
  before:
    - CREATE TABLE $r (day Date, v Int64) ENGINE = ReplacingMergeTree ORDER BY day SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(at) AS day, v FROM $src
    - *two_days
    - INSERT INTO $src VALUES ('2026-01-01 09:00:00', 1, 2)
  publish: *second_day
  rows: [SELECT v FROM $r FINAL ORDER BY day, 2 100]
order_decides_among_the_new_rows:
  before:
    - CREATE TABLE $r (day Date, v Int64) ENGINE = ReplacingMergeTree ORDER BY day
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(at) AS day, v FROM $src
    - *two_days
  publish: [{partitions: ["20260102"], rows: "VALUES ('2026-01-02 11:00:00', 1, 100), ('2026-01-02 12:00:00', 2, 200)"}]
  blocked: add Deduplication to spec.accept
  rows: [SELECT v FROM $r FINAL ORDER BY day, 1 10]
strings_and_quotes_in_the_key:
  source: (at DateTime('UTC'), name LowCardinality(String), v Int64) ENGINE = MergeTree PARTITION BY toDate(at) ORDER BY name
  before:
    - CREATE TABLE $r (name LowCardinality(String), v Int64) ENGINE = SummingMergeTree ORDER BY name
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT name, v FROM $src
    - INSERT INTO $src VALUES ('2026-01-01 10:00:00', 'it''s', 1), ('2026-01-01 10:00:00', '', 1000), ('2026-01-02 10:00:00', 'a,\xff', 10)
  publish: [{partitions: ["20260102"], rows: "VALUES ('2026-01-02 11:00:00', 'it''s', 100)"}]
  rows: [*total, "1101"]
repeated_hour_in_the_key:
  before:
    - CREATE TABLE $r (hour DateTime('Europe/Berlin'), v Int64) ENGINE = SummingMergeTree ORDER BY hour
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toStartOfHour(at) AS hour, v FROM $src
    - INSERT INTO $src VALUES ('2026-10-24 10:00:00', 1, 1), ('2026-10-25 01:30:00', 1, 10)
  publish: [{partitions: ["20261025"], rows: "VALUES ('2026-10-25 01:30:00', 1, 100)"}]
  rows: [*total, "101"]
array_join:
  before:
    - CREATE TABLE $r (day Date, n UInt32, v Int64) ENGINE = SummingMergeTree ORDER BY (day, n)
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(at) AS day, n, v FROM $src ARRAY JOIN [k, k + 1] AS n
    - *two_days
  publish: *second_day
  rows: [*total, "202"]
time_of_the_insert:
  before:
    - CREATE TABLE $r (day Date, v Int64, loaded DateTime DEFAULT now()) ENGINE = MergeTree ORDER BY day
    - &by_day CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(at) AS day, sum(v) AS v FROM $src GROUP BY day
    - *two_days
  publish: *second_day
  rows: [*total, "101"]

# The comparison
history_outside_of_the_box:
  before:
    - &daily CREATE TABLE $r (day Date, v Int64) ENGINE = SummingMergeTree PARTITION BY toYYYYMM(day) ORDER BY day
    - *by_day
    - *two_days
    - &expired ALTER TABLE $src DROP PARTITION ID '20260101'
  publish: *second_day
  rows: [*total, "101"]
history_inside_of_the_box:
  before: &totals_with_history
    - CREATE TABLE $r (k UInt32, v Int64) ENGINE = SummingMergeTree ORDER BY k
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT k, sum(v) AS v FROM $src GROUP BY k
    - *two_days
    - *expired
  publish: *second_day
  blocked: (1 key in partition all), which needs LostHistory
  rows: [*total, "11"]
history_is_given_up:
  before: *totals_with_history
  publish: *second_day
  accept: [LostHistory]
  rows: [*total, "100"]
history_beside_a_whole_table:
  before: [*daily, *by_day, *two_days, *expired]
  publish: &whole [{rows: "VALUES ('2026-01-02 11:00:00', 1, 100)"}]
  rows: [*total, "101"]
correction_by_hand:
  before: &corrected [*daily, *by_day, *two_days, "INSERT INTO $r VALUES ('2026-01-02', -3)"]
  publish: *second_day
  blocked: which needs RecomputedValues
  rows: [*total, "8"]
correction_is_given_up:
  before: *corrected
  publish: *second_day
  accept: [RecomputedValues]
  rows: [*total, "101"]
label_was_corrected_by_hand:
  before:
    - CREATE TABLE $r (day Date, label String, v Int64) ENGINE = SummingMergeTree ORDER BY day
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(at) AS day, toString(k) AS label, v FROM $src
    - *two_days
    - ALTER TABLE $r UPDATE label = 'better' WHERE 1 SETTINGS mutations_sync = 1
  publish: *second_day
  blocked: which needs RecomputedValues
  rows: [*total, "11"]
rollup_is_left_stale:
  before: [*daily, *by_day, *two_days]
  publish: *second_day
  accept: [StaleViews]
  rows: [*total, "11"]
view_is_younger_than_the_rows:
  before: [*two_days, *daily, *by_day]
  publish: *second_day
  blocked: which needs RecomputedValues
  rows: [*total, "0"]
replacing_source:
  source: (at DateTime('UTC'), k UInt32, v Int64) ENGINE = ReplacingMergeTree PARTITION BY toDate(at) ORDER BY k
  before: [*daily, *by_day, *two_days]
  publish: *second_day
  rows: [*total, "101"]

# Shapes of schemas
two_views_into_one_rollup:
  before:
    - *daily
    - *by_day
    - CREATE MATERIALIZED VIEW $next TO $r AS SELECT toDate(at) + 40 AS day, 2 * v AS v FROM $src
    - *two_days
  publish: *second_day
  rows: ["SELECT day, sum(v) FROM $r GROUP BY day ORDER BY day", 2026-01-01 1 2026-01-02 100 2026-02-10 2 2026-02-11 200]
rollup_with_another_source:
  before: &two_sources
    - *daily
    - *by_day
    - CREATE TABLE $other AS $src
    - CREATE MATERIALIZED VIEW $second TO $r AS SELECT toDate(at) AS day, v FROM $other
    - *two_days
    - INSERT INTO $other VALUES ('2026-01-02 10:00:00', 1, 1000)
  publish: *whole
  rows: [*total, "1100"]
rollup_of_two_tables_of_a_set:
  before: *two_sources
  publish:
    - {partitions: ["20260102"], rows: "VALUES ('2026-01-02 11:00:00', 1, 100)"}
    - {target: other, rows: "VALUES ('2026-02-02 11:00:00', 1, 5000)"}
  rows: [*total, "5101"]
candidate_with_other_columns:
  before: [*daily, *by_day, *two_days]
  publish:
    - definition: (note String, v Int32, at DateTime('UTC'), k UInt64) ENGINE = MergeTree ORDER BY at
      rows: VALUES ('a', 100, '2026-01-02 11:00:00', 1)
  rows: [*total, "100"]
empty_partition:
  before: [*daily, *by_day, *two_days]
  publish: [{partitions: ["20260102"]}]
  rows: [*total, "1"]
empty_table:
  before: [*daily, *by_day, *two_days]
  publish: [{}]
  rows: [SELECT count() FROM $r, "0"]
first_rows:
  before: [*daily, *by_day]
  publish: *second_day
  rows: [*total, "100"]
no_row_counts:
  before: [*daily, "CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(at) AS day, v FROM $src WHERE v < 5", *two_days]
  publish: *second_day
  rows: [*total, "1"]
total_without_a_key:
  before:
    - CREATE TABLE $r (v Int64) ENGINE = SummingMergeTree ORDER BY tuple()
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT sum(v) AS v FROM $src
    - *two_days
  publish: *second_day
  rows: [*total, "101"]
rollup_with_a_ttl:
  before:
    - CREATE TABLE $r (day Date, v Int64) ENGINE = SummingMergeTree ORDER BY day TTL day + INTERVAL 30 DAY
    - *by_day
    - INSERT INTO $src VALUES ('2020-01-01 10:00:00', 1, 1), (now(), 1, 10)
    - OPTIMIZE TABLE $r FINAL
  publish: [{rows: "VALUES ('2020-01-01 10:00:00', 1, 2), (now(), 1, 100)"}]
  rows: [*total, "100"]
view_without_to:
  before:
    - CREATE MATERIALIZED VIEW $r ENGINE = SummingMergeTree PARTITION BY toYYYYMM(day) ORDER BY day AS SELECT toDate(at) AS day, v FROM $src
    - *two_days
  publish: [{rows: "VALUES ('2026-02-02 11:00:00', 1, 100)"}]
  rows: [*total, "100"]
view_of_another_view:
  before:
    - *daily
    - *by_day
    - CREATE TABLE $never (day Date, v Int64) ENGINE = MergeTree ORDER BY day
    - CREATE MATERIALIZED VIEW $idle TO $never AS SELECT day, v FROM $mv
    - *two_days
  publish: *second_day
  rows: ["SELECT (SELECT sum(v) FROM $r), (SELECT count() FROM $never)", 101 0]
set_names_the_rollup:
  before: [*daily, *by_day, *two_days]
  publish:
    - {partitions: ["20260102"], rows: "VALUES ('2026-01-02 11:00:00', 1, 100)"}
    - {target: r, partitions: ["202601"], rows: "VALUES ('2026-01-02', 777)"}
  rows: [*total, "777"]
set_names_other_partitions_of_the_rollup:
  before: [*daily, *by_day, *two_days]
  publish:
    - {partitions: ["20260102"], rows: "VALUES ('2026-01-02 11:00:00', 1, 100)"}
    - {target: r, partitions: ["202602"], rows: "VALUES ('2026-02-02', 777)"}
  blocked: the set names it without partition 202601
  rows: [*total, "11"]

# What cannot follow
random_values:
  before: [*daily, "CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(at) AS day, v + rand() % 1 AS v FROM $src", *two_days]
  publish: *second_day
  blocked: calls rand()
  rows: [*total, "11"]
first_row_of_each_insert:
  before: [*daily, "CREATE MATERIALIZED VIEW $mv TO $r AS SELECT toDate(at) AS day, v FROM $src ORDER BY v LIMIT 1", *two_days]
  publish: *second_day
  blocked: it has LIMIT
  rows: [SELECT count() > 0 FROM $r, "1"]
through_a_distributed_table:
  before:
    - *daily
    - CREATE TABLE $all AS $r ENGINE = Distributed('main', '{db}', '@_r', rand())
    - CREATE MATERIALIZED VIEW $mv TO $all AS SELECT toDate(at) AS day, v FROM $src
    - *two_days
  publish: *second_day
  blocked: it is a Distributed table
  rows: [*total, "11"]
rollup_outside_of_the_access:
  before:
    - CREATE DATABASE IF NOT EXISTS {db}_other
    - CREATE TABLE {db}_other.r (day Date, v Int64) ENGINE = SummingMergeTree ORDER BY day
    - CREATE MATERIALIZED VIEW $mv TO {db}_other.r AS SELECT toDate(at) AS day, v FROM $src
    - *two_days
  publish: *second_day
  blocked: its database is not in the access entry
  rows: ["SELECT sum(v) FROM {db}_other.r", "11"]
too_many_partitions:
  before:
    - CREATE TABLE $r (k UInt32, v Int64) ENGINE = SummingMergeTree PARTITION BY k ORDER BY k
    - CREATE MATERIALIZED VIEW $mv TO $r AS SELECT k, v FROM $src
    - *two_days
  publish: [{partitions: ["20260102"], rows: "SELECT '2026-01-02 11:00:00', number, 1 FROM numbers(300)"}]
  blocked: more than 256 of its partitions
  rows: [*total, "11"]
