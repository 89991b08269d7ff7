//! `publish`, as an author or a scheduler runs it.

mod answers;
mod balanced;
pub mod desk;
mod differential;
mod file;
mod formats;
mod generated;
mod meaning;
mod order;
mod schedule;
mod secrets;
mod sources;
mod spellings;
mod tables;
mod writes;

use crate::case::{Case, case};
use crate::shapes::{ONE_SERVER, TWO_BY_TWO, UNEVEN};
use crate::stage::{SOON, Stage, expect};
use desk::{Desk, ENDLESS, candidates, ends, loads, rows};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, EVERYWHERE};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::io::AsyncReadExt;

pub const AREA: &[&[Case]] =
    &[CASES, answers::CASES, formats::CASES, secrets::CASES, sources::CASES, spellings::CASES, writes::CASES];

const CASES: &[Case] = &[
    case("publish_sums_up_on_a_terminal", 2, |s| Box::pin(on_a_terminal(s))),
    case("publish_loads_a_query_once", 2, |s| Box::pin(loads_once(s))).by_default(),
    case("publish_refuses_bad_input", 2, |s| Box::pin(bad_input(s))),
    case("publish_never_publishes_a_cut_load", 2, |s| Box::pin(cut_load(s))).by_default(),
    case("publish_gives_each_outcome_an_exit_code", 2, |s| Box::pin(exit_codes(s))),
    case("publish_with_checks_approval_and_retention", 2, |s| Box::pin(terms(s))),
    case("publish_checks_the_cluster_first", 2, |s| Box::pin(cluster_first(s))),
    case("publish_routes_rows_to_shards", TWO_BY_TWO, |s| Box::pin(shards(s))),
    case("publish_in_a_replicated_database", TWO_BY_TWO, |s| Box::pin(replicated_database(s))),
    case("publish_on_a_schedule_keeps_a_rollup_right", 2, |s| Box::pin(schedule::with_a_rollup(s))),
    case("publish_on_a_schedule_loads_the_scheduled_day", 2, |s| Box::pin(schedule::late_run(s)))
        .by_default(),
    case("publish_on_a_schedule_refuses_bad_input", 2, |s| Box::pin(schedule::bad_input(s))),
    case("publish_on_one_server", ONE_SERVER, |s| Box::pin(one_server(s))),
    case("publish_file_in_each_format", 2, |s| Box::pin(file::formats(s))).by_default(),
    case("publish_file_never_publishes_a_cut_stream", 2, |s| Box::pin(file::cut_streams(s))).by_default(),
    case("publish_file_as_spreadsheets_save_it", 2, |s| Box::pin(file::spreadsheets(s))),
    case("publish_file_in_further_variants", 2, |s| Box::pin(file::variants(s))),
    case("publish_file_on_shards", TWO_BY_TWO, |s| Box::pin(file::shards(s))),
    case("publish_file_with_each_type", 2, |s| Box::pin(file::types(s))),
    case("publish_matches_plain_sql", 2, |s| Box::pin(differential::seeds(s))),
    case("publish_keeps_the_targets_time_zone", 2, |s| Box::pin(meaning::time_zone(s))),
    case("publish_waits_for_a_lagging_source", 2, |s| Box::pin(meaning::lagging_source(s))),
    case("publish_reads_a_query_as_plain_sql_does", 2, |s| Box::pin(meaning::query_text(s))),
    case("publish_passes_parameters", 2, |s| Box::pin(parameters(s))),
    case("publish_table_is_created_once_it_has_passed", 2, |s| Box::pin(tables::new_table(s))),
    case("publish_table_with_a_bad_design", 2, |s| Box::pin(tables::bad_design(s))),
    case("publish_table_that_is_created_meanwhile", 2, |s| Box::pin(tables::created_meanwhile(s))),
    case("publish_table_partitions_from_data", 2, |s| Box::pin(tables::from_data(s))),
    case("publish_table_evolves", 2, |s| Box::pin(tables::evolves(s))),
    case("publish_table_rolls_back_on_shards", TWO_BY_TWO, |s| Box::pin(tables::evolves_and_rolls_back(s))),
    case("publish_table_on_shards", TWO_BY_TWO, |s| Box::pin(tables::on_shards(s, false))),
    case("publish_table_in_a_replicated_database", TWO_BY_TWO, |s| Box::pin(tables::on_shards(s, true))),
    case("publish_table_on_one_server", ONE_SERVER, |s| Box::pin(tables::on_one_server(s))),
    case("publish_refuses_to_change_a_value", 2, |s| Box::pin(meaning::conversions(s))),
    case("publish_keeps_order_and_digits", 2, |s| Box::pin(meaning::order_and_digits(s))),
    case("publish_keeps_the_later_row", 2, |s| Box::pin(order::later_row(s))),
    case("publish_keeps_the_later_row_on_shards", TWO_BY_TWO, |s| Box::pin(order::later_row(s))),
    case("publish_keeps_materialized_columns", 2, |s| Box::pin(meaning::materialized(s))),
    case("publish_notices_changes_during_the_load", 2, |s| Box::pin(meaning::changes_meanwhile(s))),
    case("publish_refuses_to_copy_a_target_with_hidden_rows", 2, |s| Box::pin(meaning::hidden_rows(s))),
    case("publish_copies_unusual_tables", 2, |s| Box::pin(meaning::unusual_tables(s))),
    case("publish_refuses_to_read_one_shard", TWO_BY_TWO, |s| Box::pin(meaning::one_shard(s))),
    case("publish_behind_a_service_with_a_lagging_replica", 2, |s| Box::pin(balanced::lagging_replica(s))),
    case("publish_behind_a_service_with_a_joining_shard", UNEVEN, |s| Box::pin(balanced::joining_shard(s))),
];

async fn loads_once(s: &mut Stage) -> Result<()> {
    let mut desk = Desk::new(s).await?;
    desk.target = "it's `odd`".to_owned();
    let (cluster, table) = (&s.env.cluster, r"`it's \`odd\``");
    let target = format!("{}.{table}", s.database);
    let create = format!(
        "CREATE TABLE {target} ON CLUSTER main (id UInt64, `a'\\`b` String CODEC(ZSTD(3)), day Date DEFAULT '2100-01-01', \
         twice UInt64 MATERIALIZED id * 2, INDEX by_day day TYPE minmax GRANULARITY 1) \
         ENGINE = ReplicatedMergeTree('/fixed/{{shard}}/{}', '{{replica}}') PARTITION BY day ORDER BY id COMMENT 'Orders'",
        s.database
    );
    cluster.sql(0, &create).await?;
    let definition = format!("SHOW CREATE TABLE {target}");
    let before = cluster.sql(1, &definition).await?;

    // Equal insert blocks, and the columns in another order.
    let query = "-- a comment\nSELECT 'x' AS `a'\\`b`, 7 AS id FROM numbers(3000000);\n";
    let file = s.env.work.write("publish.sql", query)?.display().to_string();
    let args = ["--query-file", &file, "--invocation-id", "run 1", "--max-source-bytes", "1Gi"];
    desk.run(s, &args, 0, "Loaded 3000000 rows").await?;
    let content = format!("SELECT count(), min(twice), max(`a'\\`b`) FROM {target}");
    expect("the new rows", &cluster.sql(1, &content).await?.trim(), &"3000000\t14\tx")?;
    let fresh_path =
        before.replace(&format!("{{shard}}/{}", s.database), &format!("{{shard}}/{}_{{uuid}}", s.database));
    expect("the definition", &cluster.sql(1, &definition).await?, &fresh_path)?;
    expect("spec.rows", &desk.objects(s).await?[0]["spec"]["rows"], &json!({"exact": 3_000_000}))?;

    let entries = s.own_entries().await?.len();
    desk.run(s, &args, 0, "Resuming").await?;
    desk.run(s, &["--query", &rows(1), "--invocation-id", "run 1"], 1, "another query").await?;
    expect("statements after the repeats", &s.own_entries().await?.len(), &entries)?;
    expect("objects", &desk.objects(s).await?.len(), &1)?;

    desk.run(s, &["--query", "SELECT 1 AS id, '' AS `a'\\`b` WHERE 0", "--min-rows", "0"], 0, "Succeeded")
        .await?;
    expect("rows when empty is meant", &cluster.counts(&s.database, table).await?, &vec![0, 0])?;
    expect("the definition after another run", &cluster.sql(1, &definition).await?, &fresh_path)
}

async fn bad_input(s: &mut Stage) -> Result<()> {
    // Another author's candidate, which must stay.
    s.tables(true, 5).await?;
    let mut desk = Desk::new(s).await?;
    let live = s.env.cluster.uuid_map(&s.database, &["orders"]).await?;
    let (entries, many, none) = (s.own_entries().await?.len(), rows(100_000), rows(0));
    let wrong_password = s.env.work.write("wrong-password", "no\n")?.display().to_string();
    let misspelt = s.env.work.write("checks.yaml", "- {name: key, uniqe: [id]}")?.display().to_string();
    let before_anything_is_created: [(&[&str], &str); 13] = [
        (&["SELECT 1 AS id, 'a' AS value, 2 AS `it's`"], "returns the column `it's`, but"),
        (&["SELECT 1 AS id"], "does not return the column `value`"),
        (&["SELECT id, id, value FROM orders"], "twice"),
        (&["SELECT nothing AS id, value FROM orders"], "UNKNOWN_IDENTIFIER"),
        (&["SELEC 1"], "SYNTAX_ERROR"),
        (&["/* */ truncate table orders"], "must be one SELECT"),
        (&["SELECT * FROM orders; DROP TABLE orders"], "SYNTAX_ERROR"),
        (&[" ;"], "the query is empty"),
        (
            &[&many, "--password-file", &wrong_password],
            "refused the user author or its password; check CLICKHOUSE_USER",
        ),
        (&[&many, "--clickhouse-cluster", "it's"], "has no cluster it's"),
        (&[&many, "--checks-file", &misspelt], "unknown field"),
        (&[&many, "--min-rows", "2", "--max-rows", "1"], "min must not be greater than max"),
        (&[&many, "--url", "http://me:secret@127.0.0.1:1"], "without credentials"),
    ];
    for (args, words) in before_anything_is_created {
        desk.run(s, &[&["--query"], args].concat(), 1, words).await?;
    }
    expect("statements", &s.own_entries().await?.len(), &entries)?;

    let unparsable = "SELECT concat('private', toString(number)) AS id, 'a' AS value FROM numbers(3)";
    let during_the_load: [(&[&str], &str); 4] = [
        (&[&many, "--max-source-bytes", "1K"], "raise --max-source-bytes"),
        (&[unparsable], "(CANNOT_PARSE_TEXT) in the column `id`"),
        (&[&none], "returned no rows"),
        (&[&many, "--rows", "100001"], "has 100000 rows, but --rows asks for 100001"),
    ];
    for (args, words) in during_the_load {
        let said = desk.run(s, &[&["--query"], args].concat(), 1, words).await?;
        expect(&format!("a row value in\n{said}"), &said.contains("private"), &false)?;
    }
    desk.target = "absent".to_owned();
    desk.run(s, &["--query", &many], 1, "does not exist").await?;

    expect("candidates", &candidates(s).await?, &vec![vec!["orders__pub_1".to_owned()]; 2])?;
    expect("objects", &desk.objects(s).await?.len(), &0)?;
    expect("the live table", &s.env.cluster.uuid_map(&s.database, &["orders"]).await?, &live)?;
    expect("its rows", &s.env.cluster.counts(&s.database, "orders").await?, &vec![3, 3])
}

async fn parameters(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    let desk = Desk::new(s).await?;
    let query = "SELECT id, concat({text:String}, { tags : Array(String) }[1]) AS value FROM {from:Identifier} WHERE id < {n:UInt8}";
    let text = "C:\\temp\t'a=b' & %20\n\\N";
    let param = format!("text={text}");
    let with = |more: &[&'static str]| {
        let given = ["--param", &param, "--param", r"tags=['it\'s']", "--param", "from=orders"];
        [&["--query", query, "--invocation-id", "1"], &given[..], more].concat()
    };
    desk.run(s, &with(&[]), 1, "needs a --param").await?;
    desk.run(s, &with(&["--param", "n"]), 64, "NAME=VALUE").await?;
    desk.run(s, &with(&["--param", "n=two"]), 1, "BAD_QUERY_PARAMETER").await?;
    desk.run(s, &with(&["--param", "n=2", "--param", "n=3"]), 1, "n is given twice").await?;
    for (of, value) in [("UInt8", "300"), ("Date", "2026-11-31"), ("Array(Decimal(9, 2))", "[1, 19.999]")] {
        let query = format!("SELECT 1 AS id, toString({{p:{of}}}) AS value");
        desk.run(s, &["--query", &query, "--param", &format!("p={value}")], 1, "cannot hold this value")
            .await?;
    }
    let said = desk.run(s, &with(&["--param", "n=2"]), 0, "Loaded 2 rows").await?;
    expect(&format!("a warning in\n{said}"), &said.contains("cannot tell"), &false)?;
    desk.run(s, &with(&["--param", "n=2"]), 0, "Resuming").await?;
    desk.run(s, &with(&["--param", "n=1"]), 1, "other options").await?;
    let stored = format!("SELECT DISTINCT lower(hex(value)) FROM {}.orders", s.database);
    let hex: String = format!("{text}it's").bytes().map(|byte| format!("{byte:02x}")).collect();
    expect("the text", &s.env.cluster.sql(1, &stored).await?.trim(), &hex.as_str())
}

async fn cut_load(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    let desk = Desk::new(s).await?;
    let source = |query: &str| format!("CREATE OR REPLACE VIEW {}.source AS {query}", s.database);
    let kill = format!("KILL QUERY WHERE current_database = '{}'", s.database);
    s.env.cluster.sql(0, &source(ENDLESS)).await?;
    let args = ["--query", "SELECT * FROM source", "--invocation-id", "1"];

    // A terminal shows progress, until the server ends the load.
    let mut shown = desk.start_on_a_terminal(s, &args)?;
    let (terminal, mut seen) = (shown.stdout.as_mut().context("a terminal")?, Vec::new());
    while !String::from_utf8_lossy(&seen).contains(" MiB, 0%") {
        let read = tokio::time::timeout(SOON, terminal.read_buf(&mut seen)).await.context("progress")?;
        expect(
            &format!("more after {}", String::from_utf8_lossy(&seen)),
            &(read.context("progress")? > 0),
            &true,
        )?;
    }
    s.env.cluster.sql(0, &kill).await?;
    ends(shown, 3, "Dropped").await?;

    // SIGKILL leaves a half-loaded table behind, and SIGTERM removes only that of its own run.
    let mut killed = desk.start(s, &args)?;
    loads(s, 1).await?;
    killed.kill().await.context("SIGKILL")?;
    let left = candidates(s).await?;
    let stopped = desk.start(s, &args)?;
    loads(s, 2).await?;
    let pid = stopped.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("a pid")?;
    kill_process(pid, Signal::TERM).context("SIGTERM")?;
    ends(stopped, 3, "interrupted").await?;
    loads(s, 1).await?;
    expect("candidates", &candidates(s).await?, &left)?;
    expect("objects", &desk.objects(s).await?.len(), &0)?;

    // Two repeats at once publish one complete table.
    s.env.cluster.sql(0, &source(&rows(5))).await?;
    let (first, second) = (desk.start(s, &args)?, desk.start(s, &args)?);
    tokio::try_join!(ends(first, 0, "Succeeded"), ends(second, 0, "Succeeded"))?;
    s.env.cluster.sql(0, &kill).await?;
    expect("rows", &s.env.cluster.counts(&s.database, "orders").await?, &vec![5, 5])?;
    expect("candidates in the end", &candidates(s).await?, &left)?;
    expect("EXCHANGE entries", &s.entries("EXCHANGE").await?, &1)
}

async fn on_a_terminal(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    let (desk, query) = (Desk::new(s).await?, rows(5));
    let shown =
        ends(desk.start_on_a_terminal(s, &["--query", &query, "--retain", "1h"])?, 0, "3 -> 5 (+2)").await?;
    for words in [".orders is live.", "2/2", "kept until", "Succeeded in "] {
        expect(&format!("{words} in {shown}"), &shown.contains(words), &true)?;
    }
    expect(&format!("detail in {shown}"), &shown.contains("TerminalSuccess"), &false)?;

    let shrinking = ["--query", &rows(1), "--max-shrink-percent", "10"];
    let failed = ends(desk.start_on_a_terminal(s, &shrinking)?, 4, "The live table is unchanged.").await?;
    for (words, is_shown) in [("5 -> 1", true), ("limit of 10%", true), ("Details:", true), ("Keeper", false)]
    {
        expect(&format!("{words} in {failed}"), &failed.contains(words), &is_shown)?;
    }

    let undo =
        shown.split_once("To undo it:").and_then(|(_, rest)| rest.lines().next()).context("a command")?;
    s.shell(undo.trim()).await?;
    expect("rows after the rollback", &s.env.cluster.counts(&s.database, "orders").await?, &vec![3, 3])?;
    ends(desk.start_on_a_terminal(s, &["--query", &query, "--verbose"])?, 0, "TerminalSuccess")
        .await
        .map(drop)
}

async fn exit_codes(s: &mut Stage) -> Result<()> {
    s.tables(true, 4).await?;
    let desk = Desk::new(s).await?;
    let candidate = ["--candidate", "orders__pub_1"];
    let with = |more: &[&'static str]| [&candidate[..], more].concat();
    desk.run(s, &candidate, 64, "--rows").await?;
    desk.run(s, &["--candidate", "orders_new", "--rows", "5"], 1, "TARGET__pub_SUFFIX").await?;
    desk.run(s, &with(&["--rows", "9", "--deadline", "1s", "--name", "late"]), 1, "ADMISSION_DEADLINE")
        .await?;
    desk.run(s, &with(&["--rows", "5", "--cluster", "platform/none"]), 4, "REFERENCE_NOT_FOUND").await?;
    desk.run(s, &with(&["--rows", "5", "--timeout", "0"]), 2, "has not finished").await?;

    s.env.cluster.load_rows(&s.database, "orders__pub_1", 1, 200).await?;
    let output =
        desk.start(s, &with(&["--rows", "5", "-o", "json"]))?.wait_with_output().await.context("publish")?;
    let status: Value = serde_json::from_slice(&output.stdout).context("one JSON document")?;
    expect("the end", &(output.status.code(), &status["outcome"]), &(Some(0), &json!("Succeeded")))?;
    expect("objects", &desk.objects(s).await?.len(), &3)?;
    s.published(5).await
}

async fn terms(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    let (desk, query) = (Desk::new(s).await?, rows(5));
    desk.run(s, &["--query", &query, "--not-null", "id,it's"], 1, "has no column").await?;
    desk.run(s, &["--query", &query, "--unique", "value", "--name", "duplicates"], 4, "CHECK_FAILED").await?;
    s.env.control_plane.kubectl(["delete", "cpub", "duplicates", "-n", &desk.space]).await?;

    let checks =
        "--unique id --not-null id,value --max-shrink-percent 10 --schema Identical --replicas-agree";
    let mut args = vec!["--query", &query, "--approval", "Required", "--retain", "1h", "--name", "good"];
    args.extend(checks.split(' '));
    desk.run(s, &[&args[..], &["--timeout", "0"]].concat(), 2, "has not finished").await?;
    let waits = |object: &Value| (object["status"]["error"]["code"] == "APPROVAL_REQUIRED").then_some(());
    s.env.wait_for(Kind::Publication, &desk.space, "good", SOON, "waiting for approval", waits).await?;
    expect("rows before the approval", &s.env.cluster.counts(&s.database, "orders").await?, &vec![3, 3])?;
    desk.run(s, &[&args[..], &["--timeout", "0"]].concat(), 2, "Resuming").await?;
    s.shell(&format!("publication-operator approve good -n {} --yes", desk.space)).await?;
    s.env.wait_outcome(&desk.space, "good", "Succeeded", SOON).await?;
    desk.run(s, &args, 1, "has already succeeded").await?;

    let status = s.env.publication(&desk.space, "good").await?["status"].take();
    let passed =
        status["checks"].as_array().into_iter().flatten().filter(|check| check["result"] == "Passed");
    expect("checks that passed", &passed.count(), &5)?;
    let retained = status["retained"][0]["table"].as_str().context("a retained table")?;
    expect("retained rows", &s.env.cluster.counts(&s.database, retained).await?, &vec![3, 3])?;
    expect("rows", &s.env.cluster.counts(&s.database, "orders").await?, &vec![5, 5])
}

async fn cluster_first(s: &mut Stage) -> Result<()> {
    s.env.cluster.table_with_rows(&s.database, "orders", 3, 0).await?;
    let (desk, query) = (Desk::new(s).await?, rows(5));
    let args = ["--query", query.as_str()];
    let entries = s.own_entries().await?.len();
    s.env.kill_member(1).await?;
    desk.run(s, &args, 3, "cannot ask every replica").await?;
    s.env.restart_member(1).await?;

    desk.may_view_the_platform(s).await?;
    desk.run(s, &["--query", &query, "--cluster", "platform/none"], 1, "platform/none does not exist")
        .await?;
    s.platform(|cluster| cluster["spec"]["access"][0]["databases"] = json!([{"name": "other"}])).await?;
    desk.run(s, &args, 1, "does not allow the namespace").await?;
    s.platform(|cluster| cluster["spec"]["suspend"] = true.into()).await?;
    desk.run(s, &args, 3, "is suspended").await?;
    expect("statements", &s.own_entries().await?.len(), &entries)?;

    s.platform(|_| ()).await?;
    s.env.wait_cluster_ready(SOON).await?;
    s.env.cluster.sql_everywhere(&format!("SYSTEM RESTART REPLICA {}.orders", s.database)).await?;
    desk.run(s, &["--query", &query, "--clickhouse-cluster", ""], 0, "Succeeded").await?;
    desk.run(s, &["--query", &query, "--clickhouse-cluster", "other"], 0, "other is not used").await?;
    s.published(5).await
}

async fn shards(s: &mut Stage) -> Result<()> {
    let (cluster, database) = (&s.env.cluster, &s.database);
    cluster.sharded_with_rows(database, "orders", &[2, 1], 0).await?;
    let mut desk = Desk::new(s).await?;
    desk.run(s, &["--query", &rows(10)], 1, "no Distributed table").await?;
    cluster.create_distributed(database, "orders_all", "orders", "id >= 3").await?;
    desk.run(s, &["--query", &rows(3)], 1, "--allow-empty-shards").await?;
    desk.run(s, &["--query", &rows(10)], 0, "Loaded 10 rows").await?;
    s.published_by_shard(&[3, 7]).await?;

    // The source is sharded too, and its rows must move.
    let moved = "SELECT toUInt64(id + 2) AS id, value FROM orders_all";
    desk.run(s, &["--query", moved, "--distribute-by", "orders_all"], 0, "Succeeded").await?;
    s.published_by_shard(&[1, 9]).await?;
    desk.target = "orders_all".to_owned();
    desk.run(s, &["--query", &rows(10)], 1, "--target orders").await?;

    cluster.create_with_engine(database, "regions", EVERYWHERE).await?;
    desk.target = "regions".to_owned();
    desk.run(s, &["--query", &rows(6)], 0, "Loaded 6 rows").await?;
    expect("rows of a table that every server has", &cluster.counts(database, "regions").await?, &vec![6; 4])
}

/// The database's own cluster has no `internal_replication`, so a routed INSERT would store each row twice.
async fn replicated_database(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    let (cluster, database) = (&s.env.cluster, &s.database);
    cluster.sharded_with_rows(database, "orders", &[2, 1], 0).await?;
    let engine = format!("Distributed({database}, {database}, orders, id >= 3)");
    cluster
        .sql(0, &format!("CREATE TABLE {database}.orders_all AS {database}.orders ENGINE = {engine}"))
        .await?;
    let desk = Desk::new(s).await?;
    desk.run(s, &["--query", &rows(1000), "--max-source-bytes", "10"], 1, "Dropped").await?;
    desk.run(s, &["--query", &rows(10), "--clickhouse-cluster", ""], 0, "Loaded 10 rows").await?;
    // A second INSERT under the id of the first can be refused as still running.
    cluster.sql_everywhere("SYSTEM FLUSH LOGS").await?;
    let reused = format!(
        "SELECT query_id FROM system.query_log WHERE type = 'QueryStart' AND is_initial_query AND query_kind = 'Insert' \
         AND current_database = '{database}' GROUP BY query_id HAVING count() > 1"
    );
    for member in &cluster.members {
        expect("query ids that were used twice", &member.sql(&reused).await?.trim(), &"")?;
    }
    s.published_by_shard(&[3, 7]).await
}

async fn one_server(s: &mut Stage) -> Result<()> {
    let create =
        format!("CREATE TABLE {}.orders ({COLUMNS}) ENGINE = ReplacingMergeTree ORDER BY id", s.database);
    s.env.cluster.sql(0, &create).await?;
    let desk = Desk::new(s).await?;
    s.env.cluster.sql(0, "GRANT TABLE ENGINE ON ReplacingMergeTree TO author").await?;
    desk.run(s, &["--query", &rows(5)], 0, "Succeeded").await?;
    expect(
        "spec.rows of an engine that merges",
        &desk.objects(s).await?[0]["spec"]["rows"],
        &json!({"min": 1, "max": 5}),
    )?;
    s.published(5).await
}
