//! Whole rebuilds on the in-process 26.x engine. Plain SQL says which rows each table must have afterwards.

use super::is_lts;
use super::newest_bed::{Bed, SHOP, WITHIN};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::Publication;
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::{Value, json};

/// Without it, a table that is not replicated ignores the deduplication settings.
const DEDUPLICATING: &str = "SETTINGS non_replicated_deduplication_window = 1000";
/// More than one block of the copy for each of its two insert threads.
const MANY: u64 = 4_000_000;

/// The number of these rows, and a checksum.
fn summary(rows: &str) -> String {
    format!("SELECT count(), sum(cityHash64(toString(tuple(*)))) FROM ({rows})")
}

async fn assert_same(bed: &Bed, found: &str, wanted: &str) {
    assert_eq!(bed.sql(&summary(found)).await, bed.sql(&summary(wanted)).await, "{found}");
}

async fn sorting_key(bed: &Bed, table: &str) -> String {
    bed.sql(&format!("SELECT sorting_key FROM system.tables WHERE database = 'shop' AND name = '{table}'"))
        .await
}

/// The copy's blocks are equal, and so are the chunks of the two parts.
// proves: Y-2, Y-9
#[tokio::test(flavor = "multi_thread")]
async fn a_copy_keeps_equal_blocks_and_flushes_only_the_query_log() {
    let bed = Bed::start("copy", &[]).await;
    let rows = |count: u64| format!("SELECT toUInt8(1) AS id, toUInt8(2) AS kind FROM numbers({count})");
    bed.sql(&format!(
        "CREATE TABLE shop.events (id UInt8, kind UInt8) ENGINE = MergeTree ORDER BY id {DEDUPLICATING}"
    ))
    .await;
    bed.sql(&format!(
        "INSERT INTO shop.events {} SETTINGS deduplicate_insert_select = 'disable'",
        rows(MANY)
    ))
    .await;
    bed.rebuilds("events", &["--order-by", "kind,id"]).await;
    assert_eq!(sorting_key(&bed, "events").await, "kind, id");
    assert_same(&bed, "SELECT * FROM shop.events", &rows(MANY)).await;
    bed.assert_refused_only(&[]);

    let sent = bed.env.records().into_iter().map(|record| record.statement.text.clone());
    let flushes = Vec::from_iter(sent.filter(|text| text.starts_with("SYSTEM FLUSH LOGS")));
    assert!(
        !flushes.is_empty() && flushes.iter().all(|it| it == "SYSTEM FLUSH LOGS query_log"),
        "{flushes:?}"
    );
}

/// Rows arrive, directly and through a view, and others are deleted, while the copy waits for its switch.
// proves: Y-3, Y-4
#[tokio::test(flavor = "multi_thread")]
async fn a_rebuild_follows_inserts_and_a_delete() {
    let bed = Bed::start("follow", &[]).await;
    let rows = |ids: &str| {
        format!(
            "SELECT number AS id, toUInt32(number % 7) AS owner, toString(number) AS note FROM numbers({ids})"
        )
    };
    bed.run_all(&[
        "CREATE TABLE shop.events (id UInt64, owner UInt32, note String) ENGINE = MergeTree PARTITION BY id % 2 ORDER BY id",
        "CREATE TABLE shop.inbox AS shop.events",
        "CREATE MATERIALIZED VIEW shop.feed TO shop.events AS SELECT * FROM shop.inbox",
        &format!("INSERT INTO shop.events {}", rows("1000")),
    ])
    .await;
    let options = ["--order-by", "owner,id", "--max-chunk-rows", "300", "--manual"];
    let (_, said) = bed.rebuild("events", &options).await;
    assert!(said.contains("The copy has caught up"), "{said}");
    bed.run_all(&[
        &format!("INSERT INTO shop.events {}", rows("1000, 100")),
        &format!("INSERT INTO shop.inbox {}", rows("1100, 100")),
        "ALTER TABLE shop.events DELETE WHERE owner = 3 SETTINGS mutations_sync = 1",
        // From 26.11 the merged parts do not show which of their rows are new.
        "OPTIMIZE TABLE shop.events FINAL",
    ])
    .await;
    bed.command(&["rebuild", "shop.events", "-n", SHOP, "--switch", "--timeout", "4m"]).await;
    assert_eq!(sorting_key(&bed, "events").await, "owner, id");
    assert_same(&bed, "SELECT * FROM shop.events", &format!("{} WHERE owner != 3", rows("1200"))).await;

    bed.run_all(&[
        "CREATE TABLE shop.users (id UInt64, version UInt64) ENGINE = ReplacingMergeTree(version) ORDER BY id",
        "INSERT INTO shop.users SELECT number, 1 FROM numbers(100)",
        "INSERT INTO shop.users SELECT number, 2 FROM numbers(50)",
    ])
    .await;
    bed.rebuilds("users", &["--partition-by", "id % 3"]).await;
    assert_same(
        &bed,
        "SELECT * FROM shop.users FINAL",
        "SELECT number, if(number < 50, 2, 1) FROM numbers(100)",
    )
    .await;
    bed.assert_refused_only(&[]);
}

// proves: Y-12
#[tokio::test(flavor = "multi_thread")]
async fn a_backfill_gives_what_the_view_gives() {
    let bed = Bed::start("backfill", &["--backfill"]).await;
    let totals = "SELECT toDate(at) AS day, count() AS visits, sum(id) AS ids FROM shop.events GROUP BY day";
    let insert = |ids: &str| {
        format!("INSERT INTO shop.events SELECT number, 1700000000 + number * 600 FROM numbers({ids})")
    };
    bed.run_all(&[
        "CREATE TABLE shop.events (id UInt64, at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id",
        "CREATE TABLE shop.daily (day Date, visits UInt64, ids UInt64) ENGINE = SummingMergeTree ORDER BY day",
        &insert("5000"),
        &format!("CREATE MATERIALIZED VIEW shop.daily_view TO shop.daily AS {totals}"),
        &insert("5000, 100"),
    ])
    .await;
    bed.rebuilds("daily", &["backfill"]).await;
    bed.sql(&insert("5100, 100")).await;
    assert_same(&bed, "SELECT * FROM shop.daily FINAL", totals).await;
    bed.assert_refused_only(&[]);
}

// proves: Y-22, Y-23
#[tokio::test(flavor = "multi_thread")]
async fn a_view_gets_a_table_and_then_a_new_query() {
    let bed = Bed::start("new-query", &["--rollups"]).await;
    let totals = |rest: &str| {
        format!("SELECT toDate(at) AS day, count() AS visits FROM shop.events {rest} GROUP BY day")
    };
    let insert = |ids: &str| {
        format!("INSERT INTO shop.events SELECT number, 1700000000 + number * 600 FROM numbers({ids})")
    };
    bed.run_all(&[
        "CREATE TABLE shop.events (id UInt64, at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY id",
        &format!("CREATE MATERIALIZED VIEW shop.daily_view ENGINE = SummingMergeTree ORDER BY day AS ({}) COMMENT 'kept'", totals("")),
        &insert("5000"),
    ])
    .await;
    let filtered = totals("WHERE id % 3 != 0");
    bed.rebuilds("daily_view", &["backfill", "--to-table", "daily", "--query", &filtered]).await;
    bed.sql(&insert("5000, 100")).await;
    assert_same(&bed, "SELECT * FROM shop.daily_view FINAL", &filtered).await;
    let views =
        "SELECT name, comment FROM system.tables WHERE database = 'shop' AND engine = 'MaterializedView'";
    assert_eq!(bed.sql(views).await, "daily_view\tkept");
    bed.assert_refused_only(&[]);
}

/// Each shard has the rows of the other. On 26.3 no row can leave its engine, so there each has its own, and `cluster()` sends them to itself.
// proves: Y-14
#[tokio::test(flavor = "multi_thread")]
async fn a_rebalance_keeps_every_block_of_both_insert_threads() {
    let bed =
        Bed::start_with("rebalance", 2, &json!({"accept": {"dependents": ["View"]}}), &["--rebalance"]).await;
    let rows = |shard: usize| {
        format!("SELECT toUInt32(number * 2 + {shard}) AS id FROM numbers({})", [MANY, 1000][shard])
    };
    for table in ["events", "events__pub_new"] {
        bed.sql(&format!("CREATE TABLE shop.{table} ON CLUSTER main (id UInt32) ENGINE = MergeTree ORDER BY id {DEDUPLICATING}")).await;
    }
    bed.sql(
        "CREATE TABLE shop.spread ON CLUSTER main (id UInt32) ENGINE = Distributed(main, shop, events, id)",
    )
    .await;
    for shard in 0..2 {
        let first = rows(if is_lts() { shard } else { 1 - shard });
        bed.env.cluster.sql(shard, &format!("INSERT INTO shop.events {first}")).await.unwrap();
    }
    let uuid = "SELECT uuid FROM system.tables WHERE database = 'shop' AND name = 'events'";
    let before = bed.sql(uuid).await;
    let status = bed
        .apply_rebuild("events", &json!({"rebalance": {"distributed": "spread"}, "accept": ["MixedReads"]}))
        .await;
    assert_eq!(status["outcome"], "Succeeded", "{status}");
    assert_ne!(bed.sql(uuid).await, before);
    for shard in 0..2 {
        let found = bed.env.cluster.sql(shard, &summary("SELECT * FROM shop.events")).await.unwrap();
        assert_eq!(found.trim(), bed.sql(&summary(&rows(shard))).await, "shard {shard}");
    }
    bed.assert_refused_only(&[]);
}

/// From 26.11 the old table cannot get `enable_block_number_column`, so it keeps another setting as the sign of its failed audit.
// proves: Y-8
#[tokio::test(flavor = "multi_thread")]
async fn an_old_table_that_fails_its_audit_stays_marked_until_the_printed_remedy() {
    let bed = Bed::start("audit", &["--rebuild-creates"]).await;
    bed.sql(
        "CREATE TABLE shop.events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)",
    )
    .await;
    let exchange = bed.env.rule(Rule::new(Fault::HoldRequest).kind(StatementKind::Exchange)).unwrap();
    let delete = async {
        exchange.reached(1, WITHIN).await.unwrap();
        bed.sql("ALTER TABLE shop.events DELETE WHERE id = 3 SETTINGS mutations_sync = 1").await;
        exchange.release();
    };
    let ((code, said), ()) = tokio::join!(bed.rebuild("events", &["--order-by", "tuple()"]), delete);
    assert!(code == Some(1) && said.contains("the new table lacks what system.mutations lists"), "{said}");

    // Another rebuild of the table must leave that sign alone.
    bed.sql("CREATE TABLE shop.events__pub_new (id UInt64) ENGINE = MergeTree ORDER BY id").await;
    assert_eq!(bed.apply_rebuild("events", &json!({})).await["outcome"], "Succeeded");
    let (code, said) = bed.rebuild("events", &["--order-by", "id", "--if-changed"]).await;
    assert!(code == Some(1) && said.contains("has not passed its audit"), "{said}");
    bed.sql(said[said.find("ALTER TABLE").unwrap()..].split(';').next().unwrap()).await;
    bed.rebuilds("events", &["--order-by", "id", "--if-changed"]).await;
}

/// The rebuild is blocked with these words before it has copied or marked anything.
async fn assert_blocked_at_the_start(bed: &Bed, target: &str, fields: &Value, words: &str) {
    let definition = format!("SHOW CREATE TABLE shop.{target}");
    let before = bed.sql(&definition).await;
    let status = bed.apply_rebuild(target, fields).await;
    assert!(
        status["outcome"] == "Blocked" && status["conditions"].to_string().contains(words),
        "{fields}: {status}"
    );
    let parts = format!("SELECT count() FROM system.parts WHERE table = '{target}__pub_new'");
    assert_eq!(bed.sql(&parts).await, "0");
    assert_eq!(bed.sql(&definition).await, before);
    bed.env.control_plane.delete(Kind::Rebuild, SHOP, target).await.unwrap();
    bed.env.control_plane.wait_gone(Kind::Rebuild, SHOP, target, WITHIN).await.unwrap();
}

/// With `query_cache.max_size_in_bytes = 0`, 26.11 lets every function into a cached query.
// proves: Y-1
#[tokio::test(flavor = "multi_thread")]
async fn expressions_that_are_not_deterministic_are_refused_without_a_query_cache() {
    let bed = Bed::start("expressions", &["--backfill"]).await;
    let no_cache = "<query_cache><max_size_in_bytes>0</max_size_in_bytes></query_cache>";
    bed.env.cluster.members[0].configure(no_cache).await.unwrap();
    bed.run_all(&[
        "CREATE TABLE shop.events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)",
        "CREATE TABLE shop.events__pub_new (id UInt64, added UInt64) ENGINE = MergeTree ORDER BY id",
        "CREATE TABLE shop.prices ENGINE = MergeTree ORDER BY id AS SELECT number AS id, number AS price FROM numbers(10)",
        "CREATE DICTIONARY shop.lookup (id UInt64, price UInt64) PRIMARY KEY id \
         SOURCE(CLICKHOUSE(DB 'shop' TABLE 'prices')) LAYOUT(FLAT()) LIFETIME(0)",
    ])
    .await;
    let setting = |expression: &str| json!({"columns": {"added": expression}});
    for expression in ["toUInt64(now())", "rand()", "dictGet('shop.lookup', 'price', rand())"] {
        assert_blocked_at_the_start(&bed, "events", &setting(expression), "not deterministic").await;
    }
    let status = bed.apply_rebuild("events", &setting("intDiv(id, 2)")).await;
    assert_eq!(status["outcome"], "Succeeded", "{status}");
    assert_same(&bed, "SELECT * FROM shop.events", "SELECT number, intDiv(number, 2) FROM numbers(10)").await;
}

/// Only 26.11 can run a mutation on such a disk.
// proves: Y-2
#[tokio::test(flavor = "multi_thread")]
async fn a_plain_rewritable_disk_is_refused_before_26_11() {
    let bed = Bed::start("disk", &[]).await;
    let disk = format!(
        "SETTINGS disk = disk(type = object_storage, object_storage_type = local, metadata_type = plain_rewritable, path = '{}/plain/')",
        bed.home().display()
    );
    bed.run_all(&[
        "CREATE TABLE shop.events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)",
        &format!("CREATE TABLE shop.events__pub_new (id UInt64) ENGINE = MergeTree ORDER BY tuple() {disk}"),
    ])
    .await;
    if is_lts() {
        assert_blocked_at_the_start(&bed, "events", &json!({}), "plain_rewritable").await;
    } else {
        let status = bed.apply_rebuild("events", &json!({})).await;
        assert_eq!(status["outcome"], "Succeeded", "{status}");
    }
    assert_same(&bed, "SELECT * FROM shop.events", "SELECT number FROM numbers(10)").await;
}

/// The tables are empty, because reading or writing one needs ClickHouse Keeper.
// proves: Y-1
#[tokio::test(flavor = "multi_thread")]
async fn a_unique_key_is_refused() {
    let bed = Bed::start("unique", &[]).await;
    let create = async |table: &str, key: &str| {
        let statement = format!(
            "CREATE TABLE shop.{table} (id UInt64, owner UInt64) ENGINE = MergeTree ORDER BY id {key}"
        );
        let known: &[_] = if is_lts() { &[] } else { &[("enable_unique_key", "1")] };
        bed.env.cluster.members[0].sql_with(&statement, known).await
    };
    if is_lts() {
        let unknown = create("old", "UNIQUE KEY id").await.unwrap_err().to_string();
        return assert!(unknown.contains("Syntax error"), "{unknown}");
    }
    for (target, old, new) in [("old", "UNIQUE KEY id", ""), ("new", "", "UNIQUE KEY id")] {
        create(target, old).await.unwrap();
        create(&format!("{target}__pub_new"), new).await.unwrap();
        assert_blocked_at_the_start(&bed, target, &json!({}), "UNIQUE KEY").await;
    }
    let before = bed.sql("SHOW CREATE TABLE shop.old").await;
    let (code, said) = bed.rebuild("old", &["--order-by", "owner,id"]).await;
    assert!(code != Some(0) && said.contains("UNIQUE KEY"), "{said}");
    assert_eq!(bed.sql("SHOW CREATE TABLE shop.old").await, before);
}

/// 26.3 gives the keys of such a Map back in the order of their buckets.
// proves: Y-2
#[tokio::test(flavor = "multi_thread")]
async fn maps_that_are_stored_in_buckets_are_copied() {
    let bed = Bed::start("maps", &[]).await;
    let columns =
        "(id UInt64, labels Map(String, UInt64), nested Array(Map(String, UInt64))) ENGINE = MergeTree";
    let buckets = "SETTINGS map_serialization_version = 'with_buckets', map_serialization_version_for_zero_level_parts = 'with_buckets', \
                   map_buckets_strategy = 'constant', map_buckets_min_avg_size = 0";
    let rows = "SELECT number AS id, mapFromArrays(arrayMap(key -> toString(key), range(40)), range(number, number + 40)) AS labels, \
                [labels] AS nested FROM numbers(100)";
    bed.run_all(&[
        &format!("CREATE TABLE shop.events {columns} ORDER BY id"),
        &format!("CREATE TABLE shop.events__pub_new {columns} ORDER BY tuple() {buckets}"),
        &format!("INSERT INTO shop.events {rows}"),
    ])
    .await;
    let status = bed.apply_rebuild("events", &json!({})).await;
    assert_eq!(status["outcome"], "Succeeded", "{status}");
    let sorted = |from: &str| format!("SELECT id, mapSort(labels), mapSort(nested[1]) FROM {from}");
    assert_same(&bed, &sorted("shop.events"), &sorted(&format!("({rows})"))).await;
    bed.assert_refused_only(&[]);
}

/// From 26.5, CAST keeps the time zone of its argument. The last five hours of January in New York are in February by the server's clock.
// proves: Y-1, Y-13
#[tokio::test(flavor = "multi_thread")]
async fn a_column_without_a_time_zone_does_not_get_that_of_its_source() {
    let bed = Bed::start("zones", &["--backfill"]).await;
    let hourly = "SELECT toStartOfHour(at) AS hour, count() AS hits FROM shop.events GROUP BY hour";
    let hours = "SELECT toUnixTimestamp('2026-01-31 00:00:00', 'UTC') + number * 3600 FROM numbers(48)";
    bed.run_all(&[
        "CREATE TABLE shop.events (at DateTime('America/New_York')) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY at",
        "CREATE TABLE shop.hourly (hour DateTime, hits UInt64) ENGINE = MergeTree PARTITION BY toYYYYMM(hour) ORDER BY hour",
        &format!("CREATE MATERIALIZED VIEW shop.feed TO shop.hourly AS {hourly}"),
        &format!("INSERT INTO shop.events {hours}"),
        "CREATE TABLE shop.events__pub_new (at DateTime) ENGINE = MergeTree PARTITION BY toYYYYMM(at) ORDER BY at",
    ])
    .await;
    bed.rebuilds("hourly", &["backfill", "--keep-partitions", "202601", "--accept", "LostHistory"]).await;
    assert_same(&bed, "SELECT toUnixTimestamp(hour) FROM shop.hourly", hours).await;

    bed.sql("DROP VIEW shop.feed").await;
    let status = bed.apply_rebuild("events", &json!({"accept": ["ChangedColumns"]})).await;
    assert_eq!(status["outcome"], "Succeeded", "{status}");
    assert_same(&bed, "SELECT toUnixTimestamp(at) FROM shop.events", hours).await;
}

/// The engine of 26.3 keeps the first value of a Bool, and later ones add the values up.
// proves: Y-15
#[tokio::test(flavor = "multi_thread")]
async fn a_bool_of_a_summing_table_stays_what_merges_make_of_it() {
    let bed = Bed::start("bools", &[]).await;
    let rows = "SELECT number AS id, number % 7 AS site";
    bed.run_all(&[
        "CREATE TABLE shop.totals (id UInt64, site UInt8, seen Bool, hits UInt64) ENGINE = SummingMergeTree ORDER BY (id, site) \
         SETTINGS max_bytes_to_merge_at_max_space_in_pool = 1",
        &format!("INSERT INTO shop.totals {rows}, id % 2, 1 FROM numbers(1000)"),
        &format!("INSERT INTO shop.totals {rows}, id % 2 = 0, 1 FROM numbers(1000)"),
    ])
    .await;
    let (code, said) = bed.rebuild("totals", &["--order-by", "site,id"]).await;
    assert_eq!((code, said.contains("Not compared: the values of seen")), (Some(0), is_lts()), "{said}");
    let seen = if is_lts() { "id % 2 = 1" } else { "1" };
    let wanted = format!("{rows}, toBool({seen}), 2 FROM numbers(1000)");
    assert_same(&bed, "SELECT * FROM shop.totals FINAL", &wanted).await;
}

/// 26.11 creates an unsorted table without ORDER BY, and keeps the brackets of `(tuple())`.
// proves: Y-16
#[tokio::test(flavor = "multi_thread")]
async fn a_missing_key_is_refused_and_an_empty_one_is_none() {
    let bed = Bed::start("keys", &[]).await;
    bed.run_all(&[
        "CREATE TABLE shop.users (id UInt64, site UInt8) ENGINE = ReplacingMergeTree PARTITION BY (tuple()) ORDER BY id",
        "INSERT INTO shop.users SELECT number, 1 FROM numbers(10)",
    ])
    .await;
    let (code, said) = bed.rebuild("users", &["--partition-by", "tuple()", "--if-changed"]).await;
    assert!(code == Some(0) && said.contains("has this definition already"), "{said}");

    let file = bed.home().join("users.sql");
    std::fs::write(&file, "CREATE TABLE users (id UInt64, site UInt8) ENGINE = MergeTree").unwrap();
    let (code, said) = bed.rebuild("users", &["--definition", file.to_str().unwrap()]).await;
    assert!(code == Some(1) && said.contains("no ORDER BY"), "{said}");

    bed.rebuilds("users", &["--partition-by", "id % 2"]).await;
    bed.rebuilds("users", &["--partition-by", "tuple()"]).await;
    assert!(!bed.sql("SHOW CREATE TABLE shop.users").await.contains("(tuple())"));
    assert_same(&bed, "SELECT * FROM shop.users", "SELECT number, 1 FROM numbers(10)").await;
}

/// An older server has created these tables without the settings that 26.11 asks for.
// proves: Y-16, T-5
#[tokio::test(flavor = "multi_thread")]
async fn tables_that_the_server_would_no_longer_create_are_copied() {
    const VECTORS: &str = "allow_vector_similarity_index_in_specialized_merge_tree";
    if is_lts() {
        return;
    }
    let bed = Bed::start("older", &["--partitions", "--rebuild-creates"]).await;
    let create = async |table: &str| {
        let statement = format!(
            "CREATE TABLE shop.{table} (id UInt64, _table String, embedding Array(Float32), \
             INDEX near embedding TYPE vector_similarity('hnsw', 'L2Distance', 2)) \
             ENGINE = ReplacingMergeTree PARTITION BY id % 2 ORDER BY id SETTINGS {VECTORS} = 1"
        );
        bed.env.cluster.members[0]
            .sql_with(&statement, &[("allow_reserved_column_names", "1")])
            .await
            .unwrap();
        bed.sql(&format!("ALTER TABLE shop.{table} RESET SETTING {VECTORS}")).await;
    };
    let rows = |label: &str| {
        format!(
            "SELECT number * 2 AS id, '{label}' AS _table, [1, number]::Array(Float32) AS embedding FROM numbers(10)"
        )
    };
    for table in ["rebuilt", "loaded", "replaced", "replaced__part_1"] {
        if table.contains("__part_") {
            bed.next_second().await;
        }
        create(table).await;
        bed.sql(&format!("INSERT INTO shop.{table} {}", rows(table))).await;
    }

    bed.rebuilds("rebuilt", &["--partition-by", "id % 3"]).await;
    assert_same(&bed, "SELECT * FROM shop.rebuilt", &rows("rebuilt")).await;

    let publish = ["publish", "-n", SHOP, "--cluster", "platform/analytics", "--database", SHOP];
    bed.command(
        &[&publish[..], &["--target", "loaded", "--timeout", "2m", "--query", &rows("new")]].concat(),
    )
    .await;
    assert_same(&bed, "SELECT * FROM shop.loaded", &rows("new")).await;

    let terms = json!({"partitions": ["0"], "retain": {"seconds": 3600}});
    let publication = Publication::new(SHOP, "replaced", SHOP, "replaced", 10).candidate("replaced__part_1");
    bed.apply_until(publication.with(terms), "Succeeded").await;
    assert_same(&bed, "SELECT * FROM shop.replaced", &rows("replaced__part_1")).await;
}
