//! The project `compared/`, run with and without the package. Plain dbt says what is right.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use publication_e2e::dbt::{Project, Run};
use publication_e2e::{Environment, Result};
use serde_json::{Value, json};

use super::{NOT_RETAINED, publications, set_source, start, waiting};

const PROJECT: &str = "e2e/tests/recipes/waiting/compared";
/// Published as whole tables in every build. `_eu.daily` is in another database.
const REBUILT: &str = "orders customers totals report refunds daily _eu.daily orders_history amounts_history legacy \
                       spread_local spread_count spread_legacy_local";
/// Published as whole tables on a first run and a full refresh.
const INCREMENTAL: &str =
    "appended replaced overwritten spread_appended_local spread_replaced_local spread_overwritten_local";
/// Published as partitions in the other builds.
const PARTITIONS: &str = "overwritten/partitions spread_overwritten_local/partitions";

pub async fn equals_plain_dbt_on_one_shard() -> Result<()> {
    Pair::start(1, false).await?.play().await
}

pub async fn equals_plain_dbt_on_two_shards() -> Result<()> {
    Pair::start(2, false).await?.play().await
}

pub async fn equals_plain_dbt_in_a_replicated_database() -> Result<()> {
    Pair::start(1, true).await?.play().await
}

pub async fn equals_plain_dbt_in_a_replicated_database_on_two_shards() -> Result<()> {
    Pair::start(2, true).await?.play().await
}

pub async fn distributed_models_equal_plain_dbt_on_two_shards() -> Result<()> {
    let mut pair = Pair::start(2, false).await?;
    let command = "run --select orders spread+ spread_legacy spread_overwritten";
    let rebuilt = "orders spread_local spread_count spread_legacy_local";
    pair.next_batch().await?;
    pair.step(command, &[rebuilt, "spread_overwritten_local"]).await?;
    pair.next_batch().await?;
    pair.set("SCHEMA_VERSION", "new");
    pair.step(command, &[rebuilt, "spread_overwritten_local/partitions"]).await?;
    let shards = pair.env.cluster.counts(&pair.packaged.name, "spread_local").await?;
    assert_eq!(shards, [20, 20, 18, 18]);
    Ok(())
}

struct Pair {
    env: Environment,
    plain: Project,
    packaged: Project,
    /// Whether the models of `shards/` run. Plain dbt refuses them in a `Replicated` database.
    distributed: bool,
    batch: u64,
    /// The publications of earlier steps.
    seen: BTreeSet<String>,
}

impl Pair {
    async fn start(shards: usize, replicated: bool) -> Result<Self> {
        let env = start(shards).await?;
        let mut plain = Project::plain(&env, "shop_plain", PROJECT).await?;
        let mut packaged = Project::packaged(&env, "shop_packaged", PROJECT).await?;
        for project in [&mut plain, &mut packaged] {
            project.profile["use_lw_deletes"] = true.into();
            // The adapter's default, 3, makes only ClickHouse Cloud wait.
            project.profile["custom_settings"] =
                json!({"mutations_sync": 2, "lightweight_deletes_sync": 2, "alter_sync": 2});
            // With its default, 25.8 fails an INSERT … WITH into a replicated table, which ephemeral models need.
            project.profile["custom_settings"]["parallel_distributed_insert_select"] = 0.into();
            // The legacy strategy needs it on shards.
            project.profile["custom_settings"]["distributed_product_mode"] = "global".into();
            if replicated {
                project.profile["database_engine"] = "Replicated".into();
            }
            for database in ["", "_eu", "_dev"].map(|suffix| format!("{}{suffix}", project.name)) {
                if replicated {
                    env.cluster.create_replicated_database(&database).await?;
                } else {
                    env.cluster.create_database(&database).await?;
                }
            }
        }
        // Without it, what plain dbt builds depends on how fast the replicas fetch.
        plain.profile["custom_settings"]["insert_quorum"] = "auto".into();
        env.cluster.table_with_rows("shop_raw", "events", 0, 0).await?;
        set_source(&env, "broken", "SELECT 1 AS id WHERE 0").await?;
        let mut pair = Self {
            env,
            plain,
            packaged,
            distributed: shards > 1 && !replicated,
            batch: 0,
            seen: BTreeSet::new(),
        };
        pair.set("DISTRIBUTED", &pair.distributed.to_string());
        pair.set("SCHEMA_VERSION", "old");
        Ok(pair)
    }

    async fn play(mut self) -> Result<()> {
        self.next_batch().await?;
        // No materialized view writes to `clicks` yet.
        self.step("build", &[REBUILT, INCREMENTAL, "clicks"]).await?;

        // Only this batch has an unknown channel, which the test of a view must see at once.
        self.next_batch().await?;
        let run = self.step("build", &[REBUILT, PARTITIONS]).await?;
        assert_eq!(run.node("known_channel")?.status, "warn");

        self.next_batch().await?;
        self.set("SCHEMA_VERSION", "new");
        let run = self.step("build", &[REBUILT, PARTITIONS]).await?;
        assert_eq!(run.node("known_channel")?.status, "pass");

        self.next_batch().await?;
        self.step("build --full-refresh", &[REBUILT, INCREMENTAL]).await?;

        self.next_batch().await?;
        set_source(&self.env, "broken", "SELECT 1 AS id").await?;
        self.compare("build --select orders totals+", &waiting(), &["orders"], Some("totals")).await?;
        set_source(&self.env, "broken", "SELECT 1 AS id WHERE 0").await?;
        self.step("retry", &["totals report"]).await?;

        for project in [&self.plain, &self.packaged] {
            project.write("state/manifest.json", &read(project, "target/manifest.json"))?;
        }
        let slim = "build --target dev --defer --state state --select journal totals+ legacy";
        self.compare(slim, &json!({}), &[], None).await.map(drop)
    }

    fn set(&mut self, name: &'static str, value: &str) {
        for project in [&mut self.plain, &mut self.packaged] {
            project.environment.insert(name, value.to_owned());
        }
    }

    /// One more day of ten orders, and every fourth order changes.
    async fn next_batch(&mut self) -> Result<()> {
        self.batch += 1;
        let batch = self.batch;
        let orders = format!(
            "SELECT number AS id, toUInt64(id % 5) AS customer_id, toDate('2026-01-01') + intDiv(id, 10) AS day, \
             toUInt64({batch}) AS batch, if(id % 4 = 0, batch, 0) AS version, id * 10 + version AS amount, \
             multiIf(id = 0, 'test', id % 2, 'new', 'paid') AS status, if(batch = 2 AND id = 5, 'fax', 'web') AS channel, \
             toDateTime('2026-02-01') + version AS updated_at FROM numbers(20 + 10 * {batch})"
        );
        set_source(&self.env, "orders", &orders).await?;
        self.env.cluster.load_rows("shop_raw", "events", 2, 2 * batch).await
    }

    async fn step(&mut self, command: &str, published: &[&str]) -> Result<Run> {
        self.compare(command, &waiting(), published, None).await
    }

    /// Runs the command in both projects, and returns the run with the package. Only the model `failing` may fail.
    async fn compare(
        &mut self,
        command: &str,
        vars: &Value,
        published: &[&str],
        failing: Option<&str>,
    ) -> Result<Run> {
        let step = format!("batch {}, dbt {command}", self.batch);
        let (plain, run) = tokio::try_join!(self.plain.run(command, vars), self.packaged.run(command, vars))?;
        assert_eq!(plain.succeeded, failing.is_none(), "plain dbt, {step}: {}", plain.output);
        assert_eq!(verdicts(&run), verdicts(&plain), "{step}: {}", run.output);

        let expected = published.iter().flat_map(|names| names.split(' '));
        let expected: BTreeSet<&str> =
            expected.filter(|name| self.distributed || !name.starts_with("spread")).collect();
        let published = self.newly_published().await;
        assert_eq!(published, Vec::from_iter(expected), "{step}: {}", run.output);

        // What was published must be complete on every replica without our help.
        let published: Vec<&str> =
            published.iter().map(|name| name.trim_end_matches("/partitions")).collect();
        let mut found = self.contents(&self.packaged, &published).await?;
        let mut wanted = self.contents(&self.plain, &[]).await?;
        // A failed model's tables stay until its next run.
        let is_kept = |name: &str| failing.is_some_and(|model| name.starts_with(&format!("{model}__")));
        // The adapter's distributed_incremental leaves this view.
        found.retain(|(name, _), _| !is_kept(name) && !name.ends_with("__dbt_view_tmp"));
        wanted.retain(|(name, _), _| !name.contains("__dbt_"));
        complete_definitions(&mut wanted, &self.seen_targets().await);
        let differences: Vec<String> = BTreeSet::from_iter(wanted.keys().chain(found.keys()))
            .into_iter()
            .filter(|key| wanted.get(key) != found.get(key))
            .map(|key| format!("{key:?}\n  plain:   {:?}\n  package: {:?}", wanted.get(key), found.get(key)))
            .collect();
        assert!(differences.is_empty(), "{step}:\n{}", differences.join("\n"));
        Ok(run)
    }

    fn target(&self, publication: &Value) -> String {
        let [database, target] =
            ["database", "target"].map(|field| publication["spec"][field].as_str().unwrap());
        short_name(&self.packaged, database, target)
    }

    async fn seen_targets(&self) -> BTreeSet<String> {
        publications(&self.env).await.iter().map(|one| self.target(one)).collect()
    }

    /// The sorted targets of the publications that succeeded since the last call.
    async fn newly_published(&mut self) -> Vec<String> {
        let mut targets = Vec::new();
        for one in publications(&self.env).await {
            // The package asks again after a refusal for a view that it can take away.
            if one["status"]["outcome"] != "Failed" && self.seen.insert(one["metadata"]["name"].to_string()) {
                assert_eq!(one["status"]["outcome"], "Succeeded", "{}", one["status"]);
                targets.push(
                    self.target(&one) + if one["spec"]["partitions"].is_array() { "/partitions" } else { "" },
                );
            }
        }
        targets.sort();
        targets
    }

    /// Everything in the project's databases but the old tables. Replicas first catch up, except those of the tables in `as_they_are`.
    async fn contents(&self, project: &Project, as_they_are: &[&str]) -> Result<Contents> {
        let members = &self.env.cluster.members;
        let list = format!(
            "SELECT database, name, engine, replaceAll(create_table_query, '{0}', 'DB') FROM system.tables \
             WHERE startsWith(database, '{0}') AND {NOT_RETAINED}",
            project.name
        );
        let tables = try_join_all(members.iter().map(|member| member.rows(&list))).await?;
        let mut contents = Contents::new();
        for (member, tables) in members.iter().zip(&tables) {
            for table in tables.iter().filter(|table| table[2].starts_with("Replicated")) {
                if !as_they_are.contains(&short_name(project, &table[0], &table[1]).as_str()) {
                    member.sql(&format!("SYSTEM SYNC REPLICA {}.{}", table[0], table[1])).await?;
                }
            }
            // The operator reloads a dictionary at the swap, before the model's post-hook, and plain dbt never does.
            for table in tables.iter().filter(|table| table[2] == "Dictionary") {
                member.sql(&format!("SYSTEM RELOAD DICTIONARY {}.{}", table[0], table[1])).await?;
            }
        }
        for (member, tables) in members.iter().zip(&tables) {
            for table in tables {
                let rows =
                    member.sql(&format!("SELECT * FROM {}.{} ORDER BY ALL", table[0], table[1])).await?;
                let name = short_name(project, &table[0], &table[1]);
                contents.insert((name, member.index), Table { definition: table[3].clone(), rows });
            }
        }
        Ok(contents)
    }
}

/// By name and member.
type Contents = BTreeMap<(String, usize), Table>;

#[derive(Debug, PartialEq)]
struct Table {
    definition: String,
    rows: String,
}

/// Plain dbt sends comments to one replica, and indexes and added columns to one shard. A published table has them everywhere.
fn complete_definitions(plain: &mut Contents, published: &BTreeSet<String>) {
    for name in published {
        let copies = plain.iter().filter(|((table, _), _)| table == name);
        let fullest = copies.map(|(_, table)| table.definition.clone()).max_by_key(String::len).unwrap();
        for (_, table) in plain.iter_mut().filter(|((table, _), _)| table == name) {
            table.definition.clone_from(&fullest);
        }
    }
}

fn short_name(project: &Project, database: &str, table: &str) -> String {
    match database.strip_prefix(&project.name).unwrap() {
        "" => table.to_owned(),
        suffix => format!("{suffix}.{table}"),
    }
}

/// What dbt says of each node, without the package's own hook.
fn verdicts(run: &Run) -> BTreeMap<&str, (&str, Option<u64>)> {
    let nodes = run.nodes.iter().filter(|node| !node.unique_id.starts_with("operation.publication."));
    nodes.map(|node| (node.unique_id.as_str(), (node.status.as_str(), node.failures))).collect()
}

fn read(project: &Project, file: &str) -> String {
    std::fs::read_to_string(project.folder().join(file)).unwrap()
}
