//! Situations in which a load could give other rows than the author meant.

use super::desk::{Desk, candidates, ends, rows};
use super::differential::state;
use super::generated::{TYPES, UNUSUAL};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, SHARDED};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

/// Runs statements on the first member, in the case's database. SYSTEM statements need `DB.` before a table.
pub(super) async fn sql(s: &Stage, statements: &[&str]) -> Result<()> {
    let settings = [&[("database", s.database.as_str())], UNUSUAL].concat();
    for statement in statements {
        s.env
            .cluster
            .member(0)?
            .sql_with(&statement.replace("DB.", &format!("{}.", s.database)), &settings)
            .await?;
    }
    Ok(())
}

pub(super) async fn on_every_replica(s: &Stage, select: &str, wanted: &str) -> Result<()> {
    for member in &s.env.cluster.members {
        let found = member.sql_with(select, &[("database", &s.database)]).await?;
        expect(select, &found.split_whitespace().collect::<Vec<_>>().join(" ").as_str(), &wanted)?;
    }
    Ok(())
}

pub(super) async fn no_candidate(s: &Stage) -> Result<()> {
    expect("candidates", &candidates(s).await?.concat(), &Vec::new())
}

pub async fn time_zone(s: &mut Stage) -> Result<()> {
    // The target's own zone counts, also if it is not the server's, and in a database that copies definitions as text.
    for (zone, profile, day) in [("", "Asia/Tokyo", "24..48"), ("Asia/Tokyo", "America/New_York", "15..39")] {
        if !zone.is_empty() {
            s.replicated_database().await?;
        }
        let desk = Desk::new(s).await?;
        crate::partitions::grant(s).await?;
        let on_cluster = s.env.cluster.on_cluster(&s.database).await?;
        let create = format!(
            "CREATE TABLE {}.orders {on_cluster} (id UInt64, at DateTime) ENGINE = {} PARTITION BY toYYYYMMDD(at) ORDER BY id",
            s.database,
            if zone.is_empty() { SHARDED } else { "ReplicatedMergeTree" }
        );
        s.env.cluster.member(0)?.sql_with(&create, &[("session_timezone", zone)]).await?;
        let hours = "SELECT number AS id, toDateTime(1767225600 + number * 3600) AS at FROM numbers(72)";
        sql(s, &[&format!("INSERT INTO orders {hours}")]).await?;
        desk.profile(s, &[("session_timezone", profile)]).await?;
        if zone.is_empty() {
            // The author's own day lies in two partitions of the target.
            let local_day = format!("{hours} WHERE toYYYYMMDD(at) = 20260102");
            desk.run(
                s,
                &["--query", &local_day, "--partition", "20260102"],
                1,
                "rows for partition 20260101",
            )
            .await?;
        }
        let query = format!("{hours} WHERE id IN range({})", day.replace("..", ", "));
        desk.run(s, &["--query", &query, "--partition", "20260102"], 0, "Succeeded").await?;
        on_every_replica(s, "SELECT count(), uniqExact(id) FROM orders", "72 72").await?;
    }
    Ok(())
}

pub async fn lagging_source(s: &mut Stage) -> Result<()> {
    let (cluster, database) = (&s.env.cluster, &s.database);
    cluster.table_with_rows(database, "orders", 3, 0).await?;
    cluster.table_with_rows(database, "staged", 400, 0).await?;
    cluster.create_distributed(database, "staged_all", "staged", "id").await?;
    sql(s, &["CREATE VIEW staged_view AS SELECT * FROM staged"]).await?;
    let desk = Desk::new(s).await?;
    let mut total = 400;
    for (lagging, query) in [
        (0, "SELECT * FROM staged"),
        (0, "SELECT number AS id, '' AS value FROM numbers(9000) WHERE id IN (SELECT id FROM staged_view)"),
        (0, "SELECT * FROM merge('^staged$')"),
        (1, "SELECT * FROM staged_all SETTINGS prefer_localhost_replica = 0, load_balancing = 'random'"),
    ] {
        cluster.sql(lagging, &format!("SYSTEM STOP FETCHES {database}.staged")).await?;
        cluster.insert_on(1 - lagging, database, "staged", 600, total).await?;
        total += 600;
        desk.run(s, &["--query", query, "--timeout", "0"], 3, "still lacks rows").await?;
        let mut waiting = desk.start(s, &["--query", query])?;
        let mut lines = BufReader::new(waiting.stderr.as_mut().context("standard error")?).lines();
        while !lines.next_line().await.context("a line")?.context("a wait")?.contains("to catch up") {}
        cluster.catch_up(lagging, database, "staged").await?;
        ends(waiting, 0, "Succeeded").await?;
        on_every_replica(s, "SELECT count() FROM orders", &total.to_string()).await?;
    }
    // A replica without Keeper does not learn of new rows.
    cluster.make_read_only(0, database, "staged").await?;
    cluster.insert_on(1, database, "staged", 600, total).await?;
    desk.run(s, &["--query", "SELECT * FROM staged"], 3, "is read-only on").await?;
    cluster.restore_replica(0, database, "staged").await?;
    on_every_replica(s, "SELECT count() FROM orders", &total.to_string()).await
}

pub async fn query_text(s: &mut Stage) -> Result<()> {
    let create = format!(
        "CREATE TABLE orders ON CLUSTER main ({COLUMNS}) ENGINE = {SHARDED} PARTITION BY id ORDER BY id"
    );
    let versions = format!("CREATE TABLE r ({COLUMNS}) ENGINE = ReplacingMergeTree ORDER BY id");
    let inserts = ["INSERT INTO r VALUES (1, 'old')", "INSERT INTO r VALUES (1, 'new')"];
    sql(s, &[&create, &versions, "SYSTEM STOP MERGES r", inserts[0], inserts[1]]).await?;
    let desk = Desk::new(s).await?;
    let union = "SELECT * FROM r UNION ALL SELECT * FROM r SETTINGS final = 1";
    desk.run(s, &["--query", union], 0, "Succeeded").await?;
    on_every_replica(s, "SELECT value FROM orders", "new new").await?;
    desk.run(s, &["--query", &format!("{union}, limit = 1")], 1, "the setting limit").await?;

    // A limit that the query raises, and errors that no repeat can fix.
    desk.profile(s, &[("max_partitions_per_insert_block", "3"), ("max_result_rows", "60")]).await?;
    desk.run(s, &["--query", &rows(5)], 1, "max_partitions_per_insert_block").await?;
    let large = "SELECT toUInt64(uniqExact(number)) AS id, '' AS value FROM numbers(1e8) SETTINGS max_memory_usage = 2e7";
    desk.run(s, &["--query", large], 1, "MEMORY_LIMIT_EXCEEDED").await?;
    desk.run(
        s,
        &["--query", &format!("{} SETTINGS max_partitions_per_insert_block = 9", rows(5))],
        0,
        "Succeeded",
    )
    .await?;
    on_every_replica(s, "SELECT count() FROM orders", "5").await?;

    let text = "-- Zürich\r\nSELECT 1 AS id, 'Zürich' AS value FORMAT CSV; -- done\r\n";
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let cp1252: Vec<u8> = text.chars().skip(4).map(|c| c as u8).collect();
    for (bytes, code, words) in [(cp1252, 1, "line 1 is not UTF-8"), (utf16, 0, "Succeeded")] {
        let file = s.env.work.write(&format!("{}.sql", s.database), bytes)?.display().to_string();
        desk.run(s, &["--query-file", &file], code, words).await?;
    }
    on_every_replica(s, "SELECT value FROM orders", "Zürich").await
}

/// Every value of [`TYPES`]: those that fit in one load, and each of the others in a load of its own.
pub async fn conversions(s: &mut Stage) -> Result<()> {
    let fitting = || {
        TYPES.iter().flat_map(|(data_type, fitting, _)| fitting.iter().map(move |value| (data_type, value)))
    };
    let columns: Vec<String> = fitting()
        .enumerate()
        .map(|(at, (data_type, _))| {
            format!(
                "c{at} {data_type} DEFAULT defaultValueOfTypeName({})",
                publication_e2e::cluster::literal(data_type)
            )
        })
        .collect();
    let values: Vec<String> =
        fitting().enumerate().map(|(at, (_, value))| format!("{value} AS c{at}")).collect();
    let select = |values: &str| format!("SELECT n AS id, {values} FROM (SELECT number AS n FROM numbers(3))");
    for table in ["orders", "plain"] {
        let create = format!(
            "CREATE TABLE {table} ON CLUSTER main (id UInt64, {}) ENGINE = {SHARDED} ORDER BY id",
            columns.join(", ")
        );
        sql(s, &[&create]).await?;
    }
    let all = select(&values.join(", "));
    sql(s, &[&format!("INSERT INTO plain {all}"), "SYSTEM SYNC REPLICA ON CLUSTER main DB.plain"]).await?;
    let desk = Desk::new(s).await?;
    desk.run(s, &["--query", &all], 0, "Succeeded").await?;
    let mut failures = Vec::new();
    for (data_type, _, unfit) in TYPES {
        let at = fitting().position(|(its, _)| its == data_type).context("a column")?;
        for value in *unfit {
            let refused =
                desk.refuses_column(s, &select(&format!("{value} AS c{at}")), &format!("`c{at}`")).await;
            failures.extend(refused.err().map(|error| error.to_string()));
        }
    }
    expect("values that were not refused by name", &failures, &Vec::new())?;
    expect("the table", &state(s, "orders", "1").await?, &state(s, "plain", "1").await?)?;

    // Rows that the query itself leaves out are not converted.
    let filtered = "SELECT n AS id, n AS c0 FROM (SELECT number AS n FROM numbers(999)) AS a JOIN numbers(2) AS b ON n = b.number";
    desk.run(s, &["--query", filtered], 0, "Loaded 2 rows").await?;
    no_candidate(s).await
}

pub async fn materialized(s: &mut Stage) -> Result<()> {
    let create = format!(
        "CREATE TABLE orders ON CLUSTER main (id UInt64, raw String EPHEMERAL, kind String MATERIALIZED upper(raw), \
         arrived DateTime64(9) MATERIALIZED now64(9)) ENGINE = {SHARDED} ORDER BY id"
    );
    sql(
        s,
        &[
            &create,
            "INSERT INTO orders (id, raw) VALUES (1, 'a')",
            "SYSTEM SYNC REPLICA ON CLUSTER main DB.orders",
        ],
    )
    .await?;
    let (desk, before) = (Desk::new(s).await?, state(s, "orders", "1").await?);
    desk.run(s, &["--query", "SELECT * FROM orders"], 1, "Return `kind` or `raw`").await?;
    desk.run(s, &["--query", "SELECT *, kind, arrived FROM orders"], 0, "Succeeded").await?;
    expect("the copy", &state(s, "orders", "1").await?, &before)?;
    desk.run(s, &["--query", "SELECT id, 'b' AS raw FROM orders"], 1, "Return `arrived` to keep them")
        .await?;
    desk.run(s, &["--query", "SELECT id, 'b' AS raw, now64(9) AS arrived FROM orders"], 0, "Succeeded")
        .await?;
    let buffer = "CREATE TABLE buffered (id UInt64) ENGINE = Buffer(currentDatabase(), orders, 1, 999, 999, 9, 9, 9999, 9999)";
    sql(s, &[buffer, "INSERT INTO buffered VALUES (2)"]).await?;
    desk.run(s, &["--query", "SELECT id FROM buffered"], 1, "a second time").await?;
    on_every_replica(s, "SELECT kind FROM orders", "B").await
}

pub async fn hidden_rows(s: &mut Stage) -> Result<()> {
    let create = format!(
        "CREATE TABLE orders ON CLUSTER main ({COLUMNS}) ENGINE = {SHARDED} PARTITION BY id % 2 ORDER BY id"
    );
    sql(s, &[&create, &format!("INSERT INTO orders {}", rows(10)), "DELETE FROM orders WHERE id = 9"])
        .await?;
    s.platform(|cluster| cluster["spec"]["accept"]["dependents"] = serde_json::json!(["RowPolicy"])).await?;
    let desk = Desk::new(s).await?;
    crate::partitions::grant(s).await?;
    let policy = format!("own ON {}.orders", s.database);
    s.env.cluster.sql_everywhere(&format!("CREATE ROW POLICY {policy} USING id != 4 TO author")).await?;
    desk.run(s, &["--query", "SELECT * FROM orders"], 1, "hides 1 of its rows").await?;
    desk.run(
        s,
        &["--query", "SELECT * FROM orders WHERE id % 2 = 0", "--partition", "0"],
        1,
        "hides 1 of its rows",
    )
    .await?;
    // Deleted rows, and hidden rows of other partitions, do not count.
    desk.run(s, &["--query", "SELECT * FROM orders WHERE id % 2 = 1", "--partition", "1"], 0, "Succeeded")
        .await?;
    s.env.cluster.sql_everywhere(&format!("DROP ROW POLICY {policy}")).await?;
    on_every_replica(s, "SELECT count() FROM orders", "9").await
}

/// Runs a load that reads `source`, and holds it at a URL until `statement` has run.
pub(super) async fn during_a_load(
    s: &Stage,
    desk: &Desk,
    source: &str,
    statement: &str,
    args: &[&str],
    (code, words): (i32, &str),
) -> Result<()> {
    let gate = TcpListener::bind("127.0.0.1:0").await.context("listen")?;
    let url = format!("url('http://{}', CSV, 'open UInt8')", gate.local_addr().context("an address")?);
    let query = format!("SELECT id, value FROM ({source}) AS source CROSS JOIN {url} AS gate");
    let mut statement = Some(statement);
    let answer = async {
        loop {
            let (mut request, _) = gate.accept().await.context("accept")?;
            sql(s, statement.take().as_slice()).await?;
            let _ = request.read(&mut [0; 4096]).await;
            let _ = request
                .write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\n1\n")
                .await;
        }
    };
    let args = [&["--query", &query], args].concat();
    tokio::select! {
        ended = desk.run(s, &args, code, words) => ended.map(drop),
        failed = answer => failed,
    }
}

pub async fn changes_meanwhile(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    let desk = Desk::new(s).await?;
    s.env.cluster.sql_everywhere("GRANT URL ON *.* TO author").await?;
    let (own, other) = ("SELECT * FROM orders", &rows(9));
    let altered = "the structure of";
    for (source, statement, words) in [
        (own, "INSERT INTO orders VALUES (7, 'late'), (8, 'late')", "gained 2 row(s)"),
        (
            own,
            "ALTER TABLE orders UPDATE value = 'fixed' WHERE 1 SETTINGS mutations_sync = 2",
            "updated or deleted",
        ),
        (other, "ALTER TABLE orders ADD COLUMN note String DEFAULT 'n' SETTINGS alter_sync = 2", altered),
        (other, "ALTER TABLE orders ON CLUSTER main MODIFY SETTING min_bytes_for_wide_part = 5", altered),
    ] {
        during_a_load(s, &desk, source, statement, &[], (1, words)).await?;
    }
    on_every_replica(s, "SELECT count(), any(value), any(note) FROM orders", "5 fixed n").await?;
    no_candidate(s).await?;
    s.env.cluster.sql_everywhere("REVOKE SELECT ON system.parts FROM author").await?;
    let insert = "INSERT INTO orders (id) VALUES (9)";
    during_a_load(s, &desk, own, insert, &["--discard-writes"], (0, "gained 1 row(s)")).await?;

    // After the load, while the publication waits for a person.
    let args = ["--query", other, "--approval", "Required", "--name", "waits", "--timeout", "0"];
    desk.run(s, &args, 2, "has not finished").await?;
    let has =
        |code: &'static str| move |object: &Value| (object["status"]["error"]["code"] == code).then_some(());
    s.env
        .wait_for(Kind::Publication, &desk.space, "waits", SOON, "waiting", has("APPROVAL_REQUIRED"))
        .await?;
    sql(s, &["ALTER TABLE orders ADD COLUMN later UInt8 SETTINGS alter_sync = 2"]).await?;
    s.shell(&format!("publication-operator approve waits -n {} --yes", desk.space)).await?;
    s.env.wait_for(Kind::Publication, &desk.space, "waits", SOON, "blocked", has("TARGET_INVALID")).await?;
    on_every_replica(s, "SELECT count(later) FROM orders", "5").await
}

pub async fn unusual_tables(s: &mut Stage) -> Result<()> {
    let mut desk = Desk::new(s).await?;
    desk.profile(s, &[("data_type_default_nullable", "1")]).await?;
    let secret = "SETTINGS disk = disk(type = encrypted, disk = 'default', path = 'secret/', key_hex = '00112233445566778899aabbccddeeff')";
    let columns =
        "(id LowCardinality(UInt16), value String CODEC(LZ4, LZ4), lines Nested(price UInt8) DEFAULT [])";
    let fixed = format!("ReplicatedMergeTree('/fixed/{}', '{{replica}}')", s.database);
    for (table, engine) in [("orders", SHARDED), ("plain", SHARDED), ("fixed", &fixed)] {
        sql(
            s,
            &[&format!(
                "CREATE TABLE {table} ON CLUSTER main {columns} ENGINE = {engine} ORDER BY id {secret}"
            )],
        )
        .await?;
    }
    sql(
        s,
        &[
            &format!("INSERT INTO plain (id, value) {}", rows(5)),
            "SYSTEM SYNC REPLICA ON CLUSTER main DB.plain",
        ],
    )
    .await?;
    desk.run(s, &["--query", &rows(5)], 0, "Succeeded").await?;
    expect("the table", &state(s, "orders", "1").await?, &state(s, "plain", "1").await?)?;
    on_every_replica(
        s,
        "SELECT uniqExact(storage_policy) FROM system.tables WHERE database = currentDatabase()",
        "1",
    )
    .await?;
    desk.target = "fixed".to_owned();
    desk.run(s, &["--query", &rows(5)], 1, "with {uuid} in its path").await?;
    no_candidate(s).await
}

pub async fn one_shard(s: &mut Stage) -> Result<()> {
    let (cluster, database) = (&s.env.cluster, &s.database);
    for table in ["orders", "items"] {
        cluster.sharded_with_rows(database, table, &[3, 7], 0).await?;
        cluster.create_distributed(database, &format!("{table}_all"), table, "id >= 3").await?;
    }
    sql(s, &["CREATE VIEW local_items AS SELECT * FROM items"]).await?;
    let desk = Desk::new(s).await?;
    for (query, instead) in [
        ("SELECT * FROM orders", "orders_all"),
        ("SELECT * FROM local_items", "items_all"),
        ("SELECT * FROM items UNION ALL SELECT * FROM orders_all", "items_all"),
    ] {
        desk.run(s, &["--query", query], 1, &format!("Read the Distributed table {database}.{instead}"))
            .await?;
    }
    // Nothing shows that the rows which match are on one shard, unless the query says so.
    let joined =
        format!("SELECT id, i.value AS value FROM orders_all AS o JOIN {database}.items AS i USING id");
    desk.run(s, &["--query", &joined], 1, "distributed_product_mode = 'local'").await?;
    let joined = joined.replace(".items", ".items_all");
    let (global, local) = (
        joined.replace("JOIN", "GLOBAL JOIN"),
        format!("{joined} SETTINGS distributed_product_mode = 'local'"),
    );
    // The first has a name that only looks like the local table.
    for query in ["WITH orders AS (SELECT * FROM orders_all) SELECT * FROM orders", &global, &local] {
        desk.run(s, &["--query", query], 0, "Loaded 10 rows").await?;
        s.published_by_shard(&[3, 7]).await?;
    }
    Ok(())
}

pub async fn order_and_digits(s: &mut Stage) -> Result<()> {
    let desk = Desk::new(s).await?;
    s.env.cluster.sql_everywhere("GRANT TABLE ENGINE ON ReplicatedReplacingMergeTree TO author").await?;
    let columns = "id UInt64, turn UInt64, price Decimal(10, 2), prices Array(Nullable(Decimal(9, 2)))";
    s.merge_tree("orders", columns, "Replacing", "ORDER BY id").await?;
    let parallel = [
        ("max_insert_threads", "4"),
        ("max_threads", "4"),
        ("max_block_size", "1000"),
        ("min_insert_block_size_rows", "5000"),
    ];
    desk.profile(s, &parallel).await?;
    let query = "SELECT number % 1000 AS id, intDiv(number, 1000) AS turn, 1999 / 100 AS price, \
                 [29 / 100, NULL, 0.1 + 0.2, 1e-300] AS prices FROM numbers(38000) ORDER BY number";
    desk.run(s, &["--query", query], 1, "round or convert it").await?;
    desk.run(s, &["--query", &query.replace("0.1 + 0.2", "round(0.1 + 0.2, 2)")], 0, "Succeeded").await?;
    on_every_replica(s, "SELECT DISTINCT turn, price, prices FROM orders FINAL", "37 19.99 [0.29,NULL,0.3,0]")
        .await
}
