//! What the package adds to dbt, on the project `guarded/`: nothing goes live that failed, was given up or is half swapped.

use std::time::Duration;

use futures::future::try_join_all;
use publication_e2e::dbt::{NAMESPACE, Project, REQUESTS, Run};
use publication_e2e::interruption::Interruption::{self, *};
use publication_e2e::kubernetes::GROUP;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Result, manifests};
use serde_json::{Value, json};

use super::{publications, set_source, start_with, waiting};

const DATABASE: &str = "shop_guarded";
const WITHIN: Duration = Duration::from_secs(300);
const QUERY: &str = "select * from {{ source('shop_raw', 'sales') }} \
                     {% if is_incremental() or env_var('CONVERTED', '') and this.name == 'converted' %} \
                     where day = 2 {% endif %}";
/// Two rows of day 2 that fail every test. The id 0 is otherwise only in day 1, so `partitioned` has it twice only as a whole.
const BAD_ROWS: &str = "SELECT 0, 2, NULL, 'odd', 0 UNION ALL SELECT 100, 2, 99, 'odd', 0";

struct Shop {
    env: Environment,
    project: Project,
}

impl Shop {
    async fn start() -> Result<Self> {
        Self::start_with(false).await
    }

    async fn start_with(drops_old_tables: bool) -> Result<Self> {
        let env = start_with(1, drops_old_tables).await?;
        env.cluster.create_database(DATABASE).await?;
        set_source(&env, "customers", "SELECT number AS id FROM numbers(3)").await?;
        let project = Project::packaged(&env, DATABASE, "e2e/tests/recipes/waiting/guarded").await?;
        let schema = std::fs::read_to_string(project.folder().join("models/schema.yml")).unwrap();
        for model in serde_yaml::from_str::<Value>(&schema).unwrap()["models"].as_array().unwrap() {
            project.write(&format!("models/{}.sql", model["name"].as_str().unwrap()), QUERY)?;
        }
        // materialized='publication' refuses is_incremental().
        project.write("models/explicit.sql", "select * from {{ source('shop_raw', 'sales') }}")?;
        Ok(Self { env, project })
    }

    /// Ten good rows in two days that carry this version, and perhaps the bad ones.
    async fn stage(&self, version: u64, bad: bool) -> Result<()> {
        let good = format!(
            "SELECT number AS id, toUInt8(1 + intDiv(id, 5)) AS day, toNullable(toUInt8(id % 3)) AS customer, \
             'new' AS status, toUInt8({version}) AS version FROM numbers(10)"
        );
        set_source(&self.env, "sales", &if bad { format!("{good} UNION ALL {BAD_ROWS}") } else { good }).await
    }

    async fn build(&self, selection: &str) -> Result<Run> {
        self.project.run(&format!("build {selection}"), &waiting()).await
    }

    /// The table's number of rows and newest version, which must be the same on every replica.
    async fn live(&self, table: &str) -> Result<(u64, u64)> {
        let read = format!("SELECT count(), max(version) FROM {DATABASE}.{table}");
        let copies = try_join_all(self.env.cluster.members.iter().map(|member| member.rows(&read))).await?;
        assert_eq!(copies[0], copies[1], "{table}");
        Ok((copies[0][0][0].parse().unwrap(), copies[0][0][1].parse().unwrap()))
    }

    /// The tables of any replica that match the pattern.
    async fn tables(&self, pattern: &str) -> Result<Vec<String>> {
        let read = format!(
            "SELECT DISTINCT name FROM clusterAllReplicas(main, system.tables) \
             WHERE database = '{DATABASE}' AND match(name, '{pattern}')"
        );
        Ok(self.env.cluster.rows(0, &read).await?.concat())
    }

    async fn assert_nothing_is_left(&self) -> Result<()> {
        assert_eq!(self.tables("__").await?, [""; 0]);
        Ok(())
    }

    /// Each of these models failed its test, and its live table is as the first run left it.
    async fn assert_held_back(&self, run: &Run) -> Result<()> {
        for (model, reason) in [
            ("duplicated", "unique_duplicated_id"),
            ("unfilled", "not_null_unfilled_customer"),
            ("unaccepted", "accepted_values_unaccepted_status"),
            ("orphaned", "relationships_orphaned_customer"),
            ("inside_where", "not_null_inside_where_customer"),
            ("spread", "unique_spread_id"),
            ("merged", "unique_merged_id"),
            ("partitioned", "unique_partitioned_id"),
            ("explicit", "unique_explicit_id"),
            ("newcomer", "unique_newcomer_id"),
        ] {
            let message = assert_failed(run, model, reason);
            if model == "newcomer" {
                assert_eq!(self.tables("^newcomer$").await?, [""; 0]);
            } else {
                assert_eq!(self.live(model).await?, (10, 1), "{model}");
            }
            // The message has the query for the failing rows.
            let (_, query) = message.split_once("To see them:").unwrap();
            let query = query.split("> in macro").next().unwrap();
            assert_eq!(self.env.cluster.rows(0, query).await?.len(), 1, "{query}");
        }
        Ok(())
    }

    async fn all_requests_end(&self) -> Result<()> {
        let open = format!("SELECT * FROM {REQUESTS} WHERE outcome NOT IN ('Succeeded', 'Failed')");
        let ended = eventually(WITHIN, "every request has ended", || async {
            let open = self.env.cluster.sql(0, &open).await?;
            Ok(Seen::when(open.is_empty(), open))
        });
        ended.await.map_err(|error| self.env.explain(&error))
    }

    /// A publication that waits for approval, other than `known`.
    async fn unapproved(&self, known: &Value) -> Result<Value> {
        eventually(WITHIN, "a publication waits for approval", || async {
            let is_new = |one: &Value| one["metadata"]["name"] != known["metadata"]["name"];
            let waits = |one: &Value| {
                one["status"]["approvalDigest"].is_string() && one["status"]["outcome"].is_null()
            };
            Ok(publications(&self.env).await.into_iter().find(|one| is_new(one) && waits(one)))
        })
        .await
    }

    async fn approve(&self, publication: &Value) -> Result<()> {
        let name = &publication["metadata"]["name"];
        let approval = json!({
            "apiVersion": format!("{GROUP}/v1alpha1"),
            "kind": "PublicationApproval",
            "metadata": {"name": name, "namespace": NAMESPACE},
            "spec": {
                "publicationRef": {"name": name},
                "approvalDigest": publication["status"]["approvalDigest"],
                "reason": "reviewed",
            },
        });
        self.env.apply(&approval).await
    }

    /// The fault strikes the operator's swap while dbt waits for it. The killed client is the operator.
    async fn strike(&mut self, how: Interruption, version: u64) -> Result<()> {
        self.stage(version, false).await?;
        let rule = self.env.interrupt(how, "struck")?;
        let dbt = self.project.start("build --select struck", &waiting()).await?;
        self.env.outlast(how, &rule).await?;
        if how.kills() {
            self.env.operator(0)?.kill9().await?;
            rule.release();
            self.env.operator(0)?.restart().await?;
        }
        let run = dbt.end().await?;
        if !run.succeeded {
            assert_failed(&run, "struck", "may still go live");
            self.all_requests_end().await?;
        }
        assert_eq!(self.live("struck").await?, (10, version), "{how:?}: {}", run.output);
        Ok(())
    }
}

pub(super) fn assert_failed<'a>(run: &'a Run, model: &str, reason: &str) -> &'a str {
    let node = run.node(model).unwrap();
    let message = node.message.as_deref().unwrap_or_default();
    assert!(node.status == "error" && message.contains(reason), "{model}, {reason}: {}", run.output);
    message
}

fn waiting_and(more: &Value) -> Value {
    let mut vars = waiting();
    manifests::merge(&mut vars, more);
    vars
}

pub async fn bad_rows_do_not_go_live() -> Result<()> {
    let mut shop = Shop::start().await?;
    shop.stage(1, false).await?;
    let run = shop.build("--exclude reviewed struck newcomer").await?;
    assert!(run.succeeded && !run.output.contains("kind: ClusterPublication"), "{}", run.output);
    let published = publications(&shop.env).await;
    let is_published = |table: &str| published.iter().any(|one| one["spec"]["target"] == table);
    assert!(is_published("explicit") && !is_published("opted_out"));

    shop.stage(2, true).await?;
    shop.project.environment.insert("CONVERTED", "publication".into());
    // Only the replica that dbt does not use has the rows of this source.
    shop.env
        .cluster
        .sql_everywhere("CREATE TABLE shop_raw.local (id UInt8) ENGINE = MergeTree ORDER BY id")
        .await?;
    shop.env.cluster.sql(1, "INSERT INTO shop_raw.local SELECT 1").await?;
    shop.project.write("models/lopsided.sql", "select * from {{ source('shop_raw', 'local') }}")?;
    let run = shop.build("--exclude reviewed struck").await?;
    shop.assert_held_back(&run).await?;
    assert_failed(&run, "lopsided", "has rows on another");
    assert_failed(&run, "checked", "one_row_each");
    assert_eq!(shop.live("checked").await?, (10, 1));
    assert_eq!(shop.live(&shop.tables("^checked__").await?.concat()).await?, (12, 2));
    shop.env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {DATABASE}.opted_out")).await?;
    for model in ["outside_where", "warned", "tolerated", "opted_out"] {
        assert_eq!(shop.live(model).await?, (12, 2), "{model}: {}", run.output);
    }
    assert_eq!(run.node("unique_warned_id")?.status, "warn");
    assert_eq!(run.node("unique_opted_out_id")?.status, "fail");
    // Its query gives only one day, so as a whole table it would lose the other.
    assert_failed(&run, "converted", "incremental");
    assert_eq!(shop.live("converted").await?, (10, 1));
    shop.assert_held_back(&shop.project.run("retry", &waiting()).await?).await?;

    shop.stage(3, false).await?;
    let run = shop
        .build("--exclude reviewed struck outside_where warned tolerated opted_out converted lopsided")
        .await?;
    assert!(run.succeeded, "{}", run.output);
    for model in ["duplicated", "spread", "merged", "partitioned", "explicit", "checked", "newcomer"] {
        assert_eq!(shop.live(model).await?, (10, 3), "{model}");
    }
    // Runs for different partitions may overlap, so their candidates stay for a day.
    let mut left = shop.tables("__").await?;
    left.retain(|table| !table.contains("__retired_"));
    assert!(left.len() == 2 && left.iter().all(|table| table.starts_with("partitioned__part_")), "{left:?}");
    Ok(())
}

pub async fn an_abandoned_request_does_not_go_live() -> Result<()> {
    let mut shop = Shop::start().await?;
    let command = "build --select reviewed";

    // dbt is killed while it waits. Its request is approved only after the next run has begun.
    shop.stage(1, false).await?;
    let mut killed = shop.project.start(command, &waiting()).await?;
    let abandoned = shop.unapproved(&Value::Null).await?;
    killed.process.kill9().await?;
    shop.stage(2, false).await?;
    let mut dbt = shop.project.start(command, &waiting()).await?;
    let fresh = shop.unapproved(&abandoned).await?;
    shop.approve(&abandoned).await?;
    assert!(dbt.process.is_running());
    assert_eq!(shop.tables("^reviewed$").await?, [""; 0]);
    shop.approve(&fresh).await?;
    let run = dbt.end().await?;
    assert!(run.succeeded, "{}", run.output);
    shop.all_requests_end().await?;
    assert_eq!(shop.live("reviewed").await?, (10, 2));
    shop.assert_nothing_is_left().await?;

    // Nobody approves in time.
    shop.stage(3, false).await?;
    let run = shop.project.run(command, &waiting_and(&json!({"publication_wait_seconds": 1}))).await?;
    assert_failed(&run, "reviewed", "is unchanged");
    shop.all_requests_end().await?;
    assert_eq!(shop.live("reviewed").await?, (10, 2));

    // No operator runs. The one that starts later does not publish what dbt has reported as failed.
    shop.env.operator(0)?.kill9().await?;
    let impatient = waiting_and(&json!({"publication_answer_seconds": 1}));
    let run = shop.project.run("build --select struck", &impatient).await?;
    assert_failed(&run, "struck", "may still go live");
    shop.env.operator(0)?.restart().await?;
    shop.all_requests_end().await?;
    assert_eq!(shop.tables("^struck$").await?, [""; 0]);
    let succeeded = format!("SELECT count() FROM {REQUESTS} WHERE outcome = 'Succeeded'");
    assert_eq!(shop.env.cluster.sql(0, &succeeded).await?.trim(), "1");
    Ok(())
}

pub async fn faults_leave_no_wrong_table() -> Result<()> {
    // No old table is kept, so that any table that is left in the end is a defect.
    let mut shop = Shop::start_with(true).await?;
    shop.stage(0, false).await?;
    assert!(shop.build("--select struck").await?.succeeded);
    let faults = [
        AnswerLost,
        GatewayTimeout,
        ErrorOn(1),
        ErrorOn(0),
        Held(1),
        Held(0),
        SentTwice,
        RunTwiceOn(1),
        KilledBeforeArrival,
        KilledBeforeAnswer,
    ];
    for (version, how) in (1..).zip(faults) {
        shop.strike(how, version).await?;
    }

    // dbt is killed during the swap, and the next run finds the swap unfinished.
    for (version, how) in [(20, KilledBeforeArrival), (30, KilledBeforeAnswer)] {
        shop.stage(version, false).await?;
        let rule = shop.env.interrupt(how, "struck")?;
        let mut killed = shop.project.start("build --select struck", &waiting()).await?;
        shop.env.outlast(how, &rule).await?;
        killed.process.kill9().await?;
        shop.stage(version + 1, false).await?;
        let dbt = shop.project.start("build --select struck", &waiting()).await?;
        let untouched =
            format!("SELECT id FROM {REQUESTS} WHERE outcome IN ('', 'Blocked') AND NOT withdraw");
        eventually(WITHIN, "the killed run's request is withdrawn or has ended", || async {
            let open = shop.env.cluster.sql(0, &untouched).await?;
            Ok(Seen::when(open.is_empty(), open))
        })
        .await?;
        rule.release();
        let run = dbt.end().await?;
        assert!(run.succeeded, "{how:?}: {}", run.output);
        shop.all_requests_end().await?;
        assert_eq!(shop.live("struck").await?, (10, version + 1), "{how:?}");
    }
    shop.assert_nothing_is_left().await
}

/// If the adapter cannot turn lightweight deletes on, it falls back to the legacy strategy, whose swap the operator would not see.
pub async fn an_adapter_without_deletes_swaps_no_table() -> Result<()> {
    let mut shop = Shop::start().await?;
    shop.stage(1, false).await?;
    let first = shop.build("--select merged").await?;
    assert!(first.succeeded, "{}", first.output);
    shop.project.profile["use_lw_deletes"] = json!(true);
    let limit = format!("ALTER USER {DATABASE} SETTINGS allow_nondeterministic_mutations MAX 0");
    shop.env.cluster.sql_everywhere(&limit).await?;
    shop.stage(2, true).await?;
    assert_failed(&shop.build("--select merged").await?, "merged", "requires lightweight deletes");
    assert_eq!(shop.live("merged").await?, (10, 1));
    Ok(())
}
