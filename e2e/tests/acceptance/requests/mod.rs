//! Publications that an author requests with an INSERT, as a ClickHouse user who has no other right on the control database.

mod setup;

use crate::case::{Case, case};
use crate::checks::expect_in;
use crate::commands::cli::{run, run_until, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::{PUBLISHER, literal, query};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, CONTROL_DATABASE, PLATFORM, condition, merge};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Door, Fault, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};
use std::time::Duration;

pub const AREA: &[&[Case]] = &[CASES, setup::CASES];

const CASES: &[Case] = &[
    case("sql_requests_publish_once", 2, |s| Box::pin(then_close(s, publish_once))).by_default(),
    case("sql_requests_keep_a_rollup_right", 2, |s| Box::pin(then_close(s, with_a_rollup))),
    case("sql_requests_with_bad_input", 2, |s| Box::pin(then_close(s, bad_input))),
    case("sql_requests_wait_for_approval_or_are_withdrawn", 2, |s| {
        Box::pin(then_close(s, approved_or_withdrawn))
    }),
    case("sql_requests_withdrawn_after_the_statement", 2, |s| Box::pin(then_close(s, withdrawn_too_late))),
    case("sql_requests_tell_of_late_writes", 2, |s| Box::pin(then_close(s, late_writes))),
    case("sql_requests_when_the_platform_changes", 2, |s| Box::pin(then_close(s, platform_changes))),
    case("sql_requests_keep_a_racing_withdrawal", 2, |s| Box::pin(then_close(s, racing_withdrawal)))
        .by_default(),
    case("sql_requests_keep_their_candidates_from_prune", 2, |s| Box::pin(then_close(s, not_pruned))),
    case("sql_requests_with_two_operators", 2, |s| Box::pin(then_close(s, two_operators))),
];

const AUTHOR: (&str, &str) = ("requester", "requester's password");

/// Plays the case, and leaves no operator that still polls while the next case counts queries.
async fn then_close(s: &mut Stage, case: impl AsyncFnOnce(&mut Stage) -> Result<()>) -> Result<()> {
    case(s).await?;
    s.env.control_plane.forget_publications().await?;
    s.platform(|_| {}).await?;
    s.env.operator(0)?.restart().await?;
    s.env.cluster.sql_everywhere(&format!("DROP TABLE {}", Requests::of(s).table)).await
}

/// The request table of one case, as its author sees it.
struct Requests {
    name: String,
    table: String,
}

impl Requests {
    fn of(s: &Stage) -> Self {
        let name = format!("{}_requests", s.database);
        Self { table: format!("{CONTROL_DATABASE}.{name}"), name }
    }

    /// With these further fields in its access entry. A second entry lets the same namespace publish to `other`.
    async fn open(s: &mut Stage, entry: &Value) -> Result<Self> {
        let requests = Self::of(s);
        requests.grant(s).await?;
        requests.configure(s, entry).await?;
        requests.exists(s).await?;
        Ok(requests)
    }

    async fn grant(&self, s: &Stage) -> Result<()> {
        let (table, (user, password)) = (&self.table, AUTHOR);
        for statement in [
            format!("GRANT SELECT, CREATE TABLE, ALTER UPDATE, ALTER DELETE ON {table} TO {PUBLISHER}"),
            format!("CREATE USER IF NOT EXISTS {user} IDENTIFIED BY {}", literal(password)),
            format!("GRANT SELECT, INSERT(id, spec), ALTER UPDATE(withdraw) ON {table} TO {user}"),
        ] {
            s.env.cluster.sql_everywhere(&statement).await?;
        }
        Ok(())
    }

    async fn configure(&self, s: &mut Stage, entry: &Value) -> Result<()> {
        s.platform(|cluster| {
            let access = &mut cluster["spec"]["access"];
            let other = json!({"namespaces": access[0]["namespaces"], "databases": [{"name": "other"}]});
            merge(access, &json!([{"sqlRequests": {"table": self.name, "namespace": SPACE}}, other]));
            merge(&mut access[0], entry);
        })
        .await
    }

    async fn exists(&self, s: &Stage) -> Result<()> {
        let count = format!("SELECT count() FROM {}", self.table);
        eventually(SOON, "the request table is on every replica", || async {
            s.env.cluster.sql_everywhere(&count).await.map(Seen::Done)
        })
        .await
    }

    async fn sql(s: &Stage, statement: &str) -> Result<String> {
        query(1, s.env.cluster.member(1)?.client().http(), AUTHOR, statement, &[]).await
    }

    async fn insert(&self, s: &Stage, id: &str, spec: &impl ToString) -> Result<()> {
        self.insert_values(s, &format!("({}, {})", literal(id), literal(&spec.to_string()))).await
    }

    async fn insert_values(&self, s: &Stage, values: &str) -> Result<()> {
        Self::sql(s, &format!("INSERT INTO {} (id, spec) VALUES {values}", self.table)).await.map(drop)
    }

    async fn withdraw(&self, s: &Stage, id: &str) -> Result<()> {
        let update = format!("ALTER TABLE {} UPDATE withdraw = true WHERE id = {}", self.table, literal(id));
        Self::sql(s, &update).await.map(drop)
    }

    async fn row(&self, s: &Stage, id: &str) -> Result<Value> {
        let columns = "outcome, code, message, object, withdraw, toUInt32(answered) AS at";
        let select =
            format!("SELECT {columns} FROM {} WHERE id = {} FORMAT JSONEachRow", self.table, literal(id));
        serde_json::from_str(&Self::sql(s, &select).await?).context(format!("the row {id}"))
    }

    /// Waits until the row has this outcome, code and part of a message. Another final answer fails at once.
    async fn says(&self, s: &Stage, id: &str, (outcome, code, part): (&str, &str, &str)) -> Result<Value> {
        let is_it = |row: &Value| {
            row["outcome"] == outcome
                && row["code"] == code
                && row["message"]
                    .as_str()
                    .is_some_and(|message| !message.is_empty() && message.contains(part))
        };
        let what = format!("{id} is {outcome} {code}: {part}");
        let row = eventually(SOON, &what, || async {
            let row = self.row(s, id).await?;
            let ended = is_it(&row) || is_final(&row);
            Ok(if ended { Seen::Done(row) } else { Seen::not_yet(row) })
        });
        let row = row.await?;
        expect(&format!("{what}, in {row}"), &is_it(&row), &true).map(|()| row)
    }
}

const PUBLISHED: (&str, &str, &str) = ("Succeeded", "", "verified on every replica");
const WITHDRAWN: (&str, &str, &str) = ("Failed", "ADMISSION_DEADLINE", "withdrawn, and no table was changed");
const REBUILT: (&str, &str, &str) = ("Failed", "CANDIDATE_NAME_SPENT", "is not published");
const UNAPPROVED: (&str, &str, &str) = ("", "APPROVAL_REQUIRED", "");

fn is_final(row: &Value) -> bool {
    row["outcome"] == "Succeeded" || row["outcome"] == "Failed"
}

fn spec(s: &Stage, target: &str, rows: u64) -> Value {
    json!({"database": s.database, "target": target, "candidate": format!("{target}__pub_1"), "rows": {"exact": rows}})
}

fn with(mut spec: Value, more: &Value) -> Value {
    merge(&mut spec, more);
    spec
}

fn object_name(row: &Value) -> Result<&str> {
    row["object"].as_str().and_then(|object| object.strip_prefix("shop/")).context("the row's object")
}

async fn expect_rows(s: &Stage, table: &str, rows: u64) -> Result<()> {
    expect(&format!("rows of {table}"), &s.env.cluster.counts(&s.database, table).await?, &vec![rows; 2])
}

/// The ClickHouse error code of a refused statement.
fn refused<T>(result: &Result<T>) -> Option<i32> {
    match result {
        Err(Error::Sql { code, .. }) => *code,
        _ => None,
    }
}

// proves: Z-1
async fn with_a_rollup(s: &mut Stage) -> Result<()> {
    crate::rollups::over_orders(s).await?;
    let user = json!({"secretRef": {"name": crate::rebuild::bed::USER}});
    let requests = Requests::open(s, &json!({"rebuildUser": user})).await?;
    s.tables(false, 5).await?;
    requests.insert(s, "night", &spec(s, "orders", 5)).await?;
    requests.says(s, "night", PUBLISHED).await?;
    crate::rollups::counts_orders(s, 5).await
}

// proves: W-1, W-2, W-3
async fn publish_once(s: &mut Stage) -> Result<()> {
    const ID: &str = "run '17' \\ \n ü";
    let requests = Requests::open(s, &json!({"retain": {"seconds": 3600}})).await?;
    s.env.cluster.table_with_rows(&s.database, "orders", 10, 0).await?;
    s.tables(false, 5).await?;
    let check = json!({"name": "grows", "maxShrinkPercent": 0, "severity": "Warn"});
    let orders = with(spec(s, "orders", 5), &json!({"checks": [check]}));

    // The operator dies when the table is live and the row does not say so yet.
    let lost = Rule::new(Fault::Status(503)).containing("outcome = 'Succeeded'").lasting();
    let lost = s.env.rule(lost)?;
    requests.insert(s, ID, &orders).await?;
    lost.reached(1, SOON).await?;
    s.env.operator(0)?.kill9().await?;
    lost.remove();
    s.env.operator(0)?.restart().await?;
    let row = requests.says(s, ID, PUBLISHED).await?;
    expect_in(&row["message"].to_string(), "warning: check grows: ")?;
    expect_rows(s, "orders", 5).await?;
    let object = s.env.publication(SPACE, object_name(&row)?).await?;
    expect(
        "tables that the entry retains",
        &object["status"]["retained"].as_array().map(Vec::len),
        &Some(1),
    )?;

    requests.insert(s, ID, &format!("{orders:#}")).await?;
    requests.says(s, ID, ("Succeeded", "", "is not run again")).await?;
    let (db, cluster) = (&s.database, &s.env.cluster);
    cluster.table_with_rows(db, "orders__pub_1", 5, 900).await?;
    requests.insert(s, ID, &orders).await?;
    requests.says(s, ID, REBUILT).await?;
    cluster.table_with_rows(db, "items__pub_1", 7, 0).await?;
    cluster.table_with_rows(db, "users__pub_1", 2, 0).await?;
    let set = json!({"tables": [spec(s, "items", 7), spec(s, "users", 2)]});
    requests.insert(s, ID, &set).await?;
    requests.says(s, ID, ("Failed", "SPEC_INVALID", "another spec, which was published")).await?;
    expect("items", &cluster.generation(0, db, "items").await?, &None)?;

    requests.insert(s, "set", &set).await?;
    requests.says(s, "set", PUBLISHED).await?;
    expect_rows(s, "items", 7).await?;
    expect_rows(s, "users", 2).await?;
    expect("EXCHANGE statements", &s.entries("EXCHANGE").await?, &1)
}

// proves: W-1, W-2, W-3, W-4
async fn bad_input(s: &mut Stage) -> Result<()> {
    let requests = Requests::open(s, &json!({})).await?;
    s.tables(true, 5).await?;
    let (good, table) = (spec(s, "orders", 5), &requests.table);
    let changed = |more: Value| with(good.clone(), &more).to_string();
    let foreign = json!({"name": "r", "columns": ["id"], "database": "other", "table": "t", "referencedColumns": ["id"]});
    let foreign_table = with(good.clone(), &json!({"database": "other"}));
    let (invalid, denied) = ("SPEC_INVALID", "REFERENCE_DENIED");
    let cases = [
        (foreign_table.to_string(), denied, "may not use database other"),
        (json!({"tables": [good, foreign_table]}).to_string(), denied, "may not use database other"),
        (changed(json!({"references": [foreign]})), denied, "may not use database other"),
        (changed(json!({"database": "'\\\n`"})), denied, "may not use database '\\\\n`"),
        ("{\"database\": ".to_owned(), invalid, "is not JSON"),
        (String::new(), invalid, "is not JSON"),
        ("[]".to_owned(), invalid, "must be a JSON object"),
        (changed(json!({"clusterRef": {"name": "second"}})), invalid, "spec.clusterRef"),
        (changed(json!({"rows": {"exactly": 1}})), invalid, "unknown field \"spec.rows.exactly\""),
        (changed(json!({"rows": {"exact": "x".repeat(30_000)}})), invalid, "spec.rows.exact"),
        (changed(json!({"candidate": "orders_new"})), invalid, "TARGET__pub_SUFFIX"),
    ];
    let values = cases.iter().enumerate().map(|(id, (spec, ..))| format!("('{id}', {})", literal(spec)));
    let not_text = "('\\xff\\0', '\\xff'), ('bytes', '{\"database\": \"\\xff\"}')";
    requests.insert_values(s, &format!("{not_text}, {}", values.collect::<Vec<_>>().join(", "))).await?;
    for (id, (_, code, part)) in cases.iter().enumerate() {
        let row = requests.says(s, &id.to_string(), ("Failed", code, part)).await?;
        expect("the message is short", &(row["message"].to_string().len() < 1200), &true)?;
    }
    requests.says(s, "bytes", ("Failed", invalid, "is not JSON")).await?;
    let open = format!("SELECT count() FROM {table} WHERE outcome != 'Failed'");
    eventually(SOON, "every row has failed", || async {
        let count = Requests::sql(s, &open).await?;
        Ok(Seen::when(count.trim() == "0", count))
    })
    .await?;

    expect(
        "a long spec",
        &refused(&requests.insert(s, "long", &" ".repeat(32 * 1024 + 1)).await),
        &Some(469),
    )?;
    expect("an empty id", &refused(&requests.insert(s, "", &good).await), &Some(469))?;
    let forged = format!("INSERT INTO {table} (id, outcome) VALUES ('forged', 'Succeeded')");
    expect("the author's outcome", &refused(&Requests::sql(s, &forged).await), &Some(497))?;
    expect("the administrator's outcome", &refused(&s.env.cluster.sql(0, &forged).await), &Some(469))?;

    // Without an operator a row has no answer. It can be withdrawn, also when the table is full.
    s.env.operator(0)?.kill9().await?;
    requests.insert(s, "late", &good).await?;
    let rest = 1000 - cases.len() - 3;
    let fill = format!(
        "INSERT INTO {table} (id, spec) SELECT concat('f', toString(number)), '' FROM numbers({rest})"
    );
    s.env.cluster.sql(0, &fill).await?;
    let finish = "UPDATE outcome = 'Failed', answered = now() - 60 WHERE startsWith(id, 'f')";
    s.env.cluster.sql(0, &format!("ALTER TABLE {table} {finish}")).await?;
    expect("a full table", &refused(&requests.insert(s, "more", &good).await), &Some(290))?;
    expect("answered", &requests.row(s, "late").await?["at"], &json!(0))?;
    requests.withdraw(s, "late").await?;
    s.env.operator(0)?.restart().await?;
    requests.says(s, "late", WITHDRAWN).await?;
    eventually(SOON, "finished rows make room", || async {
        requests.insert(s, "more", &"{}").await.map(Seen::Done)
    })
    .await?;
    // A late copy of the INSERT resets `withdraw`.
    requests.insert(s, "late", &good).await?;
    requests.says(s, "late", WITHDRAWN).await?;
    expect_rows(s, "orders", 3).await?;
    expect("EXCHANGE statements", &s.entries("EXCHANGE").await?, &0)
}

// proves: W-2, W-3, W-4
async fn approved_or_withdrawn(s: &mut Stage) -> Result<()> {
    let requests = Requests::open(s, &json!({"approval": "Required"})).await?;
    s.tables(true, 5).await?;
    let orders = with(spec(s, "orders", 5), &json!({"approval": "None"}));
    requests.insert(s, "set", &json!({"tables": [spec(s, "orders", 5)]})).await?;
    requests.says(s, "set", UNAPPROVED).await?;
    requests.withdraw(s, "set").await?;
    requests.says(s, "set", WITHDRAWN).await?;

    requests.insert(s, "deleted", &orders).await?;
    let deleted = requests.says(s, "deleted", UNAPPROVED).await?;
    s.env.control_plane.delete(Kind::Publication, SPACE, object_name(&deleted)?).await?;
    requests.says(s, "deleted", ("Failed", "ADMISSION_DEADLINE", "the object was deleted")).await?;
    expect_rows(s, "orders", 3).await?;

    requests.insert(s, "approved", &orders).await?;
    requests.says(s, "approved", UNAPPROVED).await?;
    requests.insert(s, "approved", &spec(s, "orders", 6)).await?;
    requests.says(s, "approved", ("Blocked", "SPEC_INVALID", "may still go live")).await?;
    requests.insert(s, "approved", &orders).await?;
    let row = requests.says(s, "approved", UNAPPROVED).await?;
    eventually(SOON, "answered is renewed", || async {
        let now = requests.row(s, "approved").await?;
        Ok(Seen::when(now["at"].as_u64() > row["at"].as_u64(), now))
    })
    .await?;
    let approve = ["approve", object_name(&row)?, "-n", SPACE, "--yes"];
    run_until(s.env.control_plane.kubeconfig(), &approve, "", 0).await?;
    requests.says(s, "approved", PUBLISHED).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, object_name(&deleted)?, SOON).await?;
    s.published(5).await
}

// proves: W-4
async fn withdrawn_too_late(s: &mut Stage) -> Result<()> {
    let requests = Requests::open(s, &json!({})).await?;
    s.tables(true, 5).await?;
    s.env.fail_next(StatementKind::Exchange, &[1])?;
    requests.insert(s, "half", &spec(s, "orders", 5)).await?;
    let half = ("Blocked", "PARTIAL_TERMINAL", "the table may still go live");
    let row = requests.says(s, "half", half).await?;
    let name = object_name(&row)?;
    requests.withdraw(s, "half").await?;
    let is_withdrawn =
        |object: &Value| object["metadata"]["labels"].get("clickhouse.dpone.dev/withdrawn").map(drop);
    s.wait(name, "withdrawn", is_withdrawn).await?;
    requests.says(s, "half", half).await?;

    let (admin, repair) =
        (s.env.control_plane.kubeconfig(), ["repair", name, "-n", SPACE, "--finish", "--yes"]);
    let output = run(admin, &repair, "").await?;
    expect(&text(&output), &output.status.code(), &Some(0))?;
    requests.says(s, "half", PUBLISHED).await?;
    s.published(5).await
}

/// The only `Failed` that leaves the new table live.
// proves: W-4, G-7
async fn late_writes(s: &mut Stage) -> Result<()> {
    let requests = Requests::open(s, &json!({})).await?;
    s.tables(true, 5).await?;
    let held = s.env.rule(s.fault(Fault::HoldRequest, StatementKind::Exchange))?;
    requests.insert(s, "late", &spec(s, "orders", 5)).await?;
    held.reached(1, SOON).await?;
    s.env.cluster.sql(1, &format!("INSERT INTO {}.orders (id) VALUES (7)", s.database)).await?;
    held.release();
    let row = requests.says(s, "late", ("Failed", "LATE_WRITES", "the new rows are live")).await?;
    s.published(5).await?;
    let object = s.env.publication(SPACE, object_name(&row)?).await?;
    let old = object["status"]["retained"][0]["table"].as_str().context("the old table")?;
    expect("the old table has the insert", &s.env.cluster.counts(&s.database, old).await?[1], &4)
}

async fn metric_is(s: &Stage, line: &str) -> Result<()> {
    eventually(SOON, line, || async { expect_in(&s.env.operators[0].metrics().await?, line).map(Seen::Done) })
        .await
}

async fn ready_says(s: &Stage, part: &str) -> Result<()> {
    let says = |cluster: &Value| {
        let ready = condition(cluster, "Ready").filter(|ready| ready["status"] == "True")?;
        let message = ready["message"].as_str()?;
        (message.contains(part) && message.is_empty() == part.is_empty()).then_some(())
    };
    s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, part, says).await
}

// proves: W-1, W-5
async fn platform_changes(s: &mut Stage) -> Result<()> {
    let (requests, gated) = (Requests::of(s), json!({"approval": "Required"}));
    let table = &requests.table;
    s.tables(true, 5).await?;
    requests.configure(s, &gated).await?;
    ready_says(s, "needs SELECT, CREATE TABLE").await?;
    metric_is(s, "publication_request_tables_unusable 1").await?;
    s.env.cluster.sql(1, &format!("CREATE TABLE {table} (id String) ENGINE = Memory")).await?;
    requests.grant(s).await?;
    ready_says(s, "did not create it").await?;
    s.env.cluster.sql(1, &format!("DROP TABLE {table} SYNC")).await?;
    ready_says(s, "").await?;
    requests.exists(s).await?;

    s.env.proxy(0)?.door(Door::Closed).await?;
    requests.insert(s, "down", &"{").await?;
    requests.says(s, "down", ("Failed", "SPEC_INVALID", "is not JSON")).await?;
    s.env.proxy(0)?.door(Door::Open).await?;

    requests.configure(s, &json!({"namespaces": {"selector": {"matchLabels": {"team": "none"}}}})).await?;
    ready_says(s, "does not allow namespace shop").await?;
    requests.insert(s, "denied", &spec(s, "orders", 5)).await?;
    requests.says(s, "denied", ("Failed", "REFERENCE_DENIED", "does not allow namespace shop")).await?;
    requests.configure(s, &gated).await?;
    ready_says(s, "").await?;

    let suspend = json!({"spec": {"suspend": true}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &suspend).await?;
    s.examined().await?;
    requests.insert(s, "suspended", &spec(s, "orders", 5)).await?;
    requests.withdraw(s, "suspended").await?;
    requests.says(s, "suspended", WITHDRAWN).await?;
    let resume = json!({"spec": {"suspend": false}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &resume).await?;

    // The entry that remains asks for no approval.
    requests.insert(s, "removed", &spec(s, "orders", 5)).await?;
    requests.says(s, "removed", UNAPPROVED).await?;
    metric_is(s, "publication_requests_open 1").await?;
    s.platform(|_| {}).await?;
    requests.says(s, "removed", WITHDRAWN).await?;
    expect_rows(s, "orders", 3).await
}

// proves: W-4
async fn racing_withdrawal(s: &mut Stage) -> Result<()> {
    let requests = Requests::open(s, &json!({"approval": "Required"})).await?;
    s.tables(true, 5).await?;
    let answer = s.env.rule(Rule::new(Fault::HoldRequest).containing("code = 'APPROVAL_REQUIRED'"))?;
    requests.insert(s, "raced", &spec(s, "orders", 5)).await?;
    answer.reached(1, SOON).await?;
    requests.withdraw(s, "raced").await?;
    answer.release();
    requests.says(s, "raced", WITHDRAWN).await?;

    // Nobody knows what an object did that was removed by force.
    requests.insert(s, "forced", &spec(s, "orders", 5)).await?;
    requests.says(s, "forced", UNAPPROVED).await?;
    s.env.operator(0)?.kill9().await?;
    s.env.control_plane.forget_publications().await?;
    requests.withdraw(s, "forced").await?;
    s.env.operator(0)?.restart().await?;
    requests.says(s, "forced", ("Blocked", "OUTCOME_UNKNOWN", "may have changed")).await?;
    expect_rows(s, "orders", 3).await
}

// proves: W-3, W-4
async fn two_operators(s: &mut Stage) -> Result<()> {
    const TABLES: u64 = 6;
    let requests = Requests::open(s, &json!({})).await?;
    s.env.start_operator().await?;
    let (db, cluster) = (&s.database, &s.env.cluster);
    let targets: Vec<String> = (0..TABLES).map(|n| format!("t{n}")).collect();
    for target in &targets {
        cluster.table_with_rows(db, &format!("{target}__pub_1"), 5, 0).await?;
    }
    // Each withdrawal comes at another point of its publication. Whatever the answer, the table must agree with it.
    for (n, target) in (0..).zip(&targets) {
        requests.insert(s, target, &spec(s, target, 5)).await?;
        tokio::time::sleep(Duration::from_millis(n * n * 150)).await;
        requests.withdraw(s, target).await?;
    }
    for target in &targets {
        let row = eventually(SOON, "a final outcome", || async {
            let row = requests.row(s, target).await?;
            Ok(if is_final(&row) { Seen::Done(row) } else { Seen::not_yet(row) })
        });
        let (row, candidate) = (row.await?, format!("{target}__pub_1"));
        expect_rows(s, if row["outcome"] == "Succeeded" { target } else { &candidate }, 5).await?;
    }

    // An id whose row and object are gone.
    cluster.table_with_rows(db, "again__pub_1", 5, 0).await?;
    requests.insert(s, "again", &spec(s, "again", 5)).await?;
    requests.says(s, "again", ("Succeeded", "", "")).await?;
    s.env.control_plane.forget_publications().await?;
    cluster.sql(0, &format!("ALTER TABLE {} DELETE WHERE id = 'again'", requests.table)).await?;
    cluster.table_with_rows(db, "again__pub_1", 5, 100).await?;
    requests.insert(s, "again", &spec(s, "again", 5)).await?;
    requests.says(s, "again", REBUILT).await?;
    s.one_operator().await
}

// proves: R-8
async fn not_pruned(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.cluster.table_with_rows(&s.database, "items__pub_1", 5, 0).await?;
    let requests = Requests::open(s, &json!({})).await?;
    let wrong = |target: &str| json!({"database": s.database, "target": target, "candidate": format!("{target}__pub_1"), "rows": {"exact": 9}});
    requests.insert(s, "one", &wrong("orders")).await?;
    requests.insert(s, "set", &json!({"tables": [wrong("items"), wrong("others")]})).await?;
    let named = format!("Kept: a request in {} names it", requests.name);
    let listed = crate::rollback::prune::prune(s, &["--dry-run"], 0).await?;
    crate::rollback::prune::expect_states(&listed, &[("items__pub_1", &named), ("orders__pub_1", &named)])
}
