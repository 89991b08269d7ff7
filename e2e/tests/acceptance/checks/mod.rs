//! Checks on real servers: each kind passes and fails, bad ones block, and none shows a row or holds up another publication.

pub mod approval;
mod cache;
mod references;

use crate::case::{Case, case};
use crate::commands::cli::{run, run_until, text};
use crate::looks::CANDIDATE;
use crate::shapes::{TWO_BY_TWO, UNEVEN};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, SECRET};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use serde_json::{Value, json};

pub const AREA: &[&[Case]] = &[CASES, approval::CASES, references::CASES];

const CASES: &[Case] = &[
    case("checks_of_every_kind_fail_and_pass", 2, |s| Box::pin(every_kind(s))).by_default(),
    case("checks_that_cannot_run_block", 2, |s| Box::pin(cannot_run(s))),
    case("checks_are_void_after_a_late_insert", 2, |s| Box::pin(late_insert(s))).by_default(),
    case("checks_and_loads_use_no_condition_cache", 2, |s| Box::pin(cache::is_off(s))),
    case("checks_that_are_slow_hold_up_nobody", 2, |s| Box::pin(slow(s))),
    case("checks_see_a_duplicate_across_shards", TWO_BY_TWO, |s| Box::pin(across_shards(s))),
    case("checks_wait_for_a_connection", UNEVEN, |s| Box::pin(short_outage(s))),
    case("checks_block_without_a_connection", UNEVEN, |s| Box::pin(long_outage(s))).long(),
];

const USER: &str = "checker";
const USER_SECRET: &str = "ch-checker";
/// Every `value` begins with it.
const ROW_VALUE: &str = "private-";
const ODD: &str = r#"it's "a" `b`"#;
const ODD_QUOTED: &str = r#"`it's "a" \`b\``"#;

/// Creates the user with exactly what `grants` prints for it, and names it in the access entry.
pub async fn with_check_user(s: &mut Stage, change: impl FnOnce(&mut Value)) -> Result<()> {
    let cluster = &s.env.cluster;
    cluster.sql_everywhere(&format!("CREATE USER OR REPLACE {USER} IDENTIFIED BY 'for-checks'")).await?;
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": USER_SECRET, "namespace": PLATFORM},
        "stringData": {"username": USER, "password": "for-checks"},
    });
    s.env.apply(&secret).await?;
    let database = s.database.clone();
    s.platform(|cluster| {
        cluster["spec"]["access"][0]["checkUser"] = json!({"secretRef": {"name": USER_SECRET}});
        // 24.8 has no grants on a prefix.
        cluster["spec"]["access"][0]["databases"] = json!([{"name": database}]);
        change(cluster);
    })
    .await?;
    let args = ["grants", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM];
    let printed = text(&run(s.env.control_plane.kubeconfig(), &args, "").await?);
    let own: Vec<&str> = printed.lines().filter(|line| line.ends_with(&format!("TO `{USER}`;"))).collect();
    expect(&printed, &own.len(), &1)?;
    s.env.cluster.sql_everywhere(own[0]).await
}

/// `name result count` of each check.
pub fn results(checks: &Value) -> Vec<String> {
    let line = |check: &Value| {
        let word = |field: &str| check[field].as_str().unwrap_or_default().to_owned();
        format!("{} {} {}", word("name"), word("result"), check["count"].as_u64().unwrap_or(0))
    };
    checks.as_array().into_iter().flatten().map(line).collect()
}

pub fn expect_results(checks: &Value, wanted: &[&str]) -> Result<()> {
    expect("results", &results(checks), &wanted.iter().map(|line| (*line).to_owned()).collect())
}

pub fn expect_in(text: &str, part: &str) -> Result<()> {
    expect(&format!("{part:?} in\n{text}"), &text.contains(part), &true)
}

/// Queries of checks that the operator has sent.
pub fn check_queries(s: &Stage) -> usize {
    let is_check = |comment: &String| comment.starts_with("publication check ");
    s.env.records().iter().filter(|r| r.statement.params.get("log_comment").is_some_and(is_check)).count()
}

/// The receipt, which `verify-receipt` accepts.
pub async fn receipt(s: &Stage) -> Result<Value> {
    let kubeconfig = s.env.control_plane.kubeconfig();
    let printed = text(&run(kubeconfig, &["receipt", &s.name(), "-n", SPACE, "-o", "json"], "").await?);
    let verified = run(kubeconfig, &["verify-receipt", "-"], &printed).await?;
    expect(&text(&verified), &verified.status.code(), &Some(0))?;
    serde_json::from_str(&printed).context(printed)
}

async fn expect_no_row_value(s: &mut Stage) -> Result<()> {
    let status = s.env.publication(SPACE, &s.name()).await?["status"].to_string();
    let events = s.env.control_plane.kubectl(["get", "events", "-n", SPACE, "-o", "json"]).await?;
    let log = std::fs::read_to_string(s.env.operator(0)?.log_path()).context("the operator's log")?;
    let records: String = s.env.slots().await?.iter().map(|slot| slot.payload.to_string()).collect();
    for (place, said) in [("status", status), ("events", events), ("log", log), ("Keeper", records)] {
        expect(
            &format!("a row value or SQL in {place}"),
            &(said.contains(ROW_VALUE) || said.contains("FROM {candidate:")),
            &false,
        )?;
    }
    Ok(())
}

/// A table whose rows are those of this SELECT over `numbers(rows)`.
async fn build(s: &Stage, table: &str, columns: &str, values: &str, rows: u64) -> Result<()> {
    let (cluster, db) = (&s.env.cluster, &s.database);
    cluster.create_replicated(db, table, columns, "id").await?;
    cluster.sql(0, &format!("INSERT INTO {db}.{table} SELECT {values} FROM numbers({rows})")).await?;
    cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {db}.{table}")).await
}

// proves: R-1, R-2, R-3
async fn every_kind(s: &mut Stage) -> Result<()> {
    with_check_user(s, |_| {}).await?;
    let db = s.database.clone();
    // `server` is also a name in the operator's own queries.
    let columns = format!("id UInt64, value String, {ODD_QUOTED} Nullable(Int64), server Nullable(String)");
    let value = format!("concat('{ROW_VALUE}', toString(number))");
    build(s, "orders", &format!("{columns}, day Date"), &format!("number, {value}, 1, 'a', today()"), 10)
        .await?;
    build(
        s,
        CANDIDATE,
        &columns,
        &format!("intDiv(number, 2), {value}, nullIf(number, 0) - 2, if(number = 5, NULL, 'a')"),
        6,
    )
    .await?;
    // Old parts lack the column, so each replica computes its own value.
    let differs = format!(
        "ALTER TABLE {db}.{CANDIDATE} ADD COLUMN here String DEFAULT getMacro('replica') SETTINGS alter_sync = 2"
    );
    s.env.cluster.sql(0, &differs).await?;
    let before = s.generations().await?;
    let publication = s.publication(0).with(json!({"checks": [
        {"name": "key", "unique": ["id"]},
        {"name": "pair", "unique": ["id", ODD]},
        {"name": "filled", "notNull": [ODD, "server"]},
        {"name": "size", "maxShrinkPercent": 20},
        {"name": "columns", "schema": "Compatible"},
        {"name": "layout", "schema": "Identical"},
        {"name": "same", "replicasAgree": true},
        {"name": "positive", "sql": format!("SELECT value FROM {{candidate:Identifier}} WHERE {ODD_QUOTED} < 0;")},
        {"name": "known", "severity": "Warn", "sql": "SELECT 1 FROM {candidate:Identifier} WHERE id NOT IN (SELECT id FROM {target:Identifier}) -- new"},
    ]}));
    let mut manifest = publication.manifest();
    manifest["spec"]["rows"] = json!({"min": 1});
    let failed = [
        "key Failed 3",
        "pair Passed 0",
        "filled Failed 2",
        "size Failed 4",
        "columns Failed 1",
        "layout Failed 1",
        "same Failed 1",
        "positive Failed 1",
        "known Passed 0",
    ];
    let planned = run_until(
        s.env.control_plane.kubeconfig(),
        &["plan", "-f", "-", "-o", "json"],
        &manifest.to_string(),
        1,
    )
    .await?;
    expect(&text(&planned), &planned.status.code(), &Some(1))?;
    expect_results(&serde_json::from_slice::<Value>(&planned.stdout).context("plan")?["checks"], &failed)?;

    s.env.apply(&manifest).await?;
    let status = s.blocked("CHECK_FAILED").await?["status"].clone();
    expect_results(&status["checks"], &failed)?;
    expect_in(&status["error"].to_string(), "check key: 3 rows repeat the key of another row")?;
    let change = json!({"rows": 6, "previousRows": 10, "addedColumns": ["here String"], "removedColumns": ["day Date"]});
    expect("change", &status["change"], &change)?;
    let sent = check_queries(s);
    s.env.cluster.sql(0, &format!("OPTIMIZE TABLE {db}.orders FINAL")).await?;
    s.poke().await?;
    s.poke().await?;
    expect("queries of checks while nothing changed", &check_queries(s), &sent)?;
    expect("statements with an effect", &s.effects(), &0)?;
    s.expect_tables(&[before.before(), before.before()]).await?;

    s.env.cluster.sql(0, &format!("DROP TABLE {db}.{CANDIDATE} ON CLUSTER main SYNC")).await?;
    build(
        s,
        "corrected",
        &format!("{columns}, day Date"),
        &format!("number + 2, {value}, 1, 'a', today()"),
        9,
    )
    .await?;
    s.env.cluster.sql(0, &format!("RENAME TABLE {db}.corrected TO {db}.{CANDIDATE} ON CLUSTER main")).await?;
    let done = s.nudged_until("Succeeded", SOON, |o| o["status"]["outcome"] == "Succeeded").await?;
    s.published(9).await?;
    let passed = [
        "key Passed 0",
        "pair Passed 0",
        "filled Passed 0",
        "size Passed 0",
        "columns Passed 0",
        "layout Passed 0",
        "same Passed 0",
        "positive Passed 0",
        "known Warned 1",
    ];
    expect_results(&done["status"]["checks"], &passed)?;
    expect_results(&receipt(s).await?["extension"]["checked"]["results"], &passed)?;
    for command in ["status", "receipt"] {
        let shown =
            text(&run(s.env.control_plane.kubeconfig(), &[command, &s.name(), "-n", SPACE], "").await?);
        expect_in(&shown, "known     Warned  1 row matches the query")?;
    }
    let metrics = s.env.operator(0)?.metrics().await?;
    let series = r#"publication_checks_total{kind="replicasAgree",result="Failed"} "#;
    expect_in(&metrics, series)?;
    expect("a failure was counted", &metrics.contains(&format!("{series}0")), &false)?;
    expect_no_row_value(s).await
}

// proves: R-1, R-3
async fn cannot_run(s: &mut Stage) -> Result<()> {
    let value = format!("number, concat('{ROW_VALUE}', toString(number))");
    build(s, "orders", "id UInt64, value String", &value, 3).await?;
    build(s, CANDIDATE, "id UInt64, value String", &value, 5).await?;
    let before = s.generations().await?;
    let bad = [
        ("syntax", "SELEC 1", "not one valid SELECT"),
        ("insert", "INSERT INTO {candidate:Identifier} SELECT 9, ''", "not one valid SELECT"),
        ("drop", "SELECT 1; DROP TABLE {target:Identifier}", "not one valid SELECT"),
        ("column", "SELECT 1 FROM {candidate:Identifier} WHERE nothing", "UNKNOWN_IDENTIFIER"),
        ("parameter", "SELECT 1 FROM {table:Identifier}", "only the parameters"),
        ("denied", "SELECT 1 FROM publication.publication_authority", "checkUser lacks a grant"),
        // ClickHouse quotes the value in its error.
        ("parse", "SELECT 1 FROM {candidate:Identifier} WHERE toUInt8(value) = 1", "ClickHouse error 6"),
        (
            "endless",
            "SELECT 1 FROM numbers(1e9) WHERE sleepEachRow(0.1) SETTINGS max_block_size = 1",
            "checks.timeoutSeconds",
        ),
        (
            "hungry",
            "SELECT 1 FROM (SELECT groupArray(number) AS a FROM numbers(1e9)) WHERE empty(a)",
            "checks.maxMemoryBytes",
        ),
    ];
    let mut checks: Vec<Value> =
        bad.iter().map(|(name, sql, _)| json!({"name": name, "sql": sql, "severity": "Warn"})).collect();
    checks.push(json!({"name": "unknown", "unique": [ODD]}));
    checks.push(json!({"name": "who", "sql": format!("SELECT 1 WHERE currentUser() != '{USER}' OR getSetting('readonly') != 1")}));
    s.env.publish(&s.publication(5).with(json!({"checks": checks}))).await?;
    let says = async |s: &Stage, at: usize, words: &'static str| {
        let has = |o: &Value| {
            let message = o["status"]["checks"][at]["message"].as_str().unwrap_or_default();
            o["status"]["error"]["code"] == "CHECK_NOT_RUN"
                && o["status"]["outcome"] == "Blocked"
                && message.contains(words)
        };
        s.status(words, has).await
    };
    says(s, 0, "sql needs a checkUser").await?;
    says(s, bad.len(), r#"no column `it's "a" \`b\``"#).await?;
    s.platform(|cluster| cluster["spec"]["access"][0]["checkUser"] = json!({"secretRef": {"name": SECRET}}))
        .await?;
    says(s, 0, "is the operator's own user").await?;
    expect("queries of checks without a user of their own", &check_queries(s), &0)?;

    s.env.control_plane.delete(Kind::Publication, SPACE, &s.name()).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &s.name(), SOON).await?;
    with_check_user(s, |cluster| {
        cluster["spec"]["checks"] = json!({"timeoutSeconds": 3, "maxMemoryBytes": 32 << 20});
    })
    .await?;
    s.env.publish(&s.publication(5).with(json!({"checks": checks}))).await?;
    for (at, (_, _, words)) in bad.iter().enumerate() {
        says(s, at, words).await?;
    }
    s.status("it ran read-only as the checkUser", |o| {
        results(&o["status"]["checks"]).last().is_some_and(|who| who == "who Passed 0")
    })
    .await?;
    s.expect_tables(&[before.before(), before.before()]).await?;
    expect("rows of the candidate", &s.env.cluster.counts(&s.database, CANDIDATE).await?, &vec![5, 5])?;
    s.expect_entries(0, 0, 0).await?;
    expect_no_row_value(s).await
}

/// The row count still fits, so only the content version shows it.
// proves: R-2, D-1
async fn late_insert(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let before = s.generations().await?;
    let mut manifest =
        s.publication(0).with(json!({"checks": [{"name": "key", "unique": ["id"]}]})).manifest();
    manifest["spec"]["rows"] = json!({"min": 1});
    let prepared = s.env.rule(s.fault(Fault::HoldAnswer, StatementKind::Insert))?;
    s.env.apply(&manifest).await?;
    prepared.reached(1, SOON).await?;
    s.env.cluster.load_rows(&s.database, CANDIDATE, 1, 100).await?;
    prepared.release();
    expect_results(&s.blocked("CHECK_FAILED").await?["status"]["checks"], &["key Failed 1"])?;
    expect("phase in Keeper", &s.slot().await?.phase.as_str(), &"RELEASED")?;
    s.expect_entries(0, 0, 0).await?;
    s.expect_tables(&[before.before(), before.before()]).await
}

/// More endless checks than a cluster has reconciles at once, all of older publications of the same target.
// proves: R-1
async fn slow(s: &mut Stage) -> Result<()> {
    const SLOW: usize = 9;
    // The fault proxy would hide from the server that the operator has closed a connection.
    let direct: Vec<Value> =
        s.env.cluster.members.iter().map(|m| json!({"endpoint": format!("http://{}", m.http())})).collect();
    with_check_user(s, |cluster| {
        cluster["spec"]["members"] = direct.into();
        cluster["spec"]["checks"] = json!({"maxConcurrent": 2 * (SLOW + 1)});
    })
    .await?;
    s.tables(true, 5).await?;
    let sql = "SELECT 1 FROM numbers(1e9) WHERE sleepEachRow(0.2) SETTINGS max_block_size = 1";
    let names: Vec<String> = (0..SLOW).map(|n| format!("{}-endless-{n}", s.database)).collect();
    for name in &names {
        let mut publication = s.publication(5).with(json!({"checks": [{"name": "endless", "sql": sql}]}));
        publication.name.clone_from(name);
        s.env.apply(&publication.manifest()).await?;
    }
    let running = async |wanted: usize| {
        let count = format!("SELECT count() FROM system.processes WHERE user = '{USER}'");
        eventually(2 * SOON, &format!("{wanted} running checks"), || async {
            let found = s.env.cluster.sql(0, &count).await?;
            Ok(Seen::when(found.trim() == wanted.to_string(), found))
        })
        .await
    };
    running(SLOW).await?;
    s.env.publish(&s.publication(5).with(json!({"checks": [{"name": "key", "unique": ["id"]}]}))).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    for name in &names {
        s.env.control_plane.delete(Kind::Publication, SPACE, name).await?;
    }
    running(0).await
}

/// Publishes while the operator reaches every server, but the servers do not reach each other.
async fn publish_without_connections(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    s.env.cluster.sharded_with_rows(&s.database, "orders", &[1, 2], 0).await?;
    s.env.cluster.sharded_with_rows(&s.database, CANDIDATE, &[3, 4], 100).await?;
    s.env.cluster.sql_everywhere("SYSTEM STOP LISTEN TCP").await?;
    s.env.publish(&s.publication(7).with(json!({"checks": [{"name": "key", "unique": ["id"]}]}))).await?;
    let not_run =
        |it: &Value| (it["status"]["error"]["code"] == "CHECK_NOT_RUN").then(|| it["status"].clone());
    let status = s.wait(&s.name(), "the check has not run", not_run).await?;
    expect(&format!("the outcome with {}", status["error"]), &status["outcome"], &Value::Null)
}

// proves: R-1
async fn short_outage(s: &mut Stage) -> Result<()> {
    publish_without_connections(s).await?;
    s.env.cluster.sql_everywhere("SYSTEM START LISTEN TCP").await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", 2 * SOON).await?;
    s.published_by_shard(&[3, 4]).await
}

// proves: R-1
async fn long_outage(s: &mut Stage) -> Result<()> {
    publish_without_connections(s).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Blocked", 8 * SOON).await?;
    s.blocked("CHECK_NOT_RUN").await?;
    s.expect_entries(0, 0, 0).await
}

/// Each shard alone is fine. Inside a shard FINAL hides a row that the engine will replace.
// proves: R-1
async fn across_shards(s: &mut Stage) -> Result<()> {
    let (cluster, db) = (&s.env.cluster, s.database.clone());
    cluster.sharded_with_rows(&db, "orders", &[3, 4], 0).await?;
    let engine = "ReplicatedReplacingMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')";
    cluster.create_with_engine(&db, CANDIDATE, engine).await?;
    cluster.sql_everywhere(&format!("SYSTEM STOP MERGES {db}.{CANDIDATE}")).await?;
    for (member, rows, start) in [(0, 3, 100), (0, 1, 100), (2, 4, 102)] {
        cluster.insert_on(member, &db, CANDIDATE, rows, start).await?;
    }
    cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {db}.{CANDIDATE} LIGHTWEIGHT")).await?;
    let checks = json!([
        {"name": "key", "unique": ["id"]}, {"name": "filled", "notNull": ["value"]},
        {"name": "size", "maxShrinkPercent": 0, "severity": "Warn"}, {"name": "same", "replicasAgree": true},
    ]);
    let mut manifest = s.publication(0).with(json!({"checks": checks})).manifest();
    manifest["spec"]["rows"] = json!({"min": 1});
    cluster.sql_everywhere(&format!("REVOKE REMOTE ON *.* FROM {PUBLISHER}")).await?;
    s.env.apply(&manifest).await?;
    let apart = s.blocked("CHECK_NOT_RUN").await?["status"].clone();
    expect_in(&apart["checks"][0].to_string(), "cannot query the other shards")?;
    cluster.sql_everywhere(&format!("GRANT REMOTE ON *.* TO {PUBLISHER}")).await?;
    let failed = |o: &Value| o["status"]["error"]["code"] == "CHECK_FAILED";
    let status = s.nudged_until("the check has run", SOON, failed).await?["status"].clone();
    expect_results(
        &status["checks"],
        &["key Failed 1", "filled Passed 0", "size Passed 0", "same Passed 0"],
    )?;
    expect("change", &status["change"], &json!({"rows": 8, "previousRows": 7}))?;
    s.expect_entries(0, 0, 0).await?;

    cluster.sql_everywhere(&format!("SYSTEM START MERGES {db}.{CANDIDATE}")).await?;
    cluster.sql(0, &format!("OPTIMIZE TABLE {db}.{CANDIDATE} FINAL SETTINGS alter_sync = 2")).await?;
    cluster
        .sql(2, &format!("ALTER TABLE {db}.{CANDIDATE} DELETE WHERE id = 102 SETTINGS mutations_sync = 2"))
        .await?;
    let done = s.nudged_until("Succeeded", SOON, |o| o["status"]["outcome"] == "Succeeded").await?;
    expect_results(
        &done["status"]["checks"],
        &["key Passed 0", "filled Passed 0", "size Warned 1", "same Passed 0"],
    )?;
    s.published_by_shard(&[3, 3]).await
}
