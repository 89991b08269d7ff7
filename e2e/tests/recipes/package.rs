//! The dbt package, installed with `dbt deps` into a copy of the project `dbt-package/`.

use crate::{Bed, Case, SOON, SPACE, case};
use publication_e2e::kubernetes::Kind;
use publication_e2e::{Options, Result, paths};
use serde::Deserialize;
use serde_json::{Value, json};

/// Apart from the publications of the examples.
const NAMESPACE: &str = "packaged";

pub const CASES: &[Case] = &[case!(dbt_package_publishes_only_what_passed_its_tests)];
pub const FULL_ONLY: &[Case] = &[
    case!(dbt_package_installs_from_git_and_refuses_wrong_projects),
    case!(dbt_package_refuses_what_would_read_or_change_the_old_table),
    case!(dbt_package_tests_views_on_the_new_rows_and_runs_harmless_hooks),
    case!(dbt_package_refuses_a_retry_that_would_skip_a_candidate),
    case!(dbt_package_names_the_remedy_for_a_missing_table_or_column),
    case!(dbt_package_builds_ordinary_tables_on_other_targets),
    case!(dbt_package_gives_each_model_a_valid_name_of_its_own),
    case!(dbt_package_works_on_shards_and_in_a_replicated_database),
];

struct Project<'a> {
    bed: &'a Bed,
    folder: &'static str,
}

impl<'a> Project<'a> {
    async fn install(bed: &'a Bed, folder: &'static str, package: Value) -> Result<Self> {
        bed.env.namespace(NAMESPACE).await?;
        bed.sh(&format!("cp -r e2e/tests/recipes/dbt-package \"$HOME/{folder}\"")).await?;
        bed.env.work.write(&format!("{folder}/packages.yml"), json!({"packages": [package]}).to_string())?;
        let project = Self { bed, folder };
        project.sh("dbt deps").await?;
        Ok(project)
    }

    async fn local(bed: &'a Bed, folder: &'static str) -> Result<Self> {
        Self::install(bed, folder, json!({"local": paths::root().join("examples/dbt-package")})).await
    }

    async fn sh(&self, text: &str) -> Result<String> {
        let settings = "export DBT_PROFILES_DIR=\"$PWD/examples/dbt\"; unset DBT_PROJECT_DIR DBT_TARGET_PATH";
        self.bed.sh(&format!("{settings}; cd \"$HOME/{}\"; {text}", self.folder)).await
    }

    /// Runs the commands of the guide, waits for the publications, and returns their manifests.
    async fn publish(&self, selection: &str) -> Result<Vec<Value>> {
        let guide = std::fs::read_to_string(paths::root().join("docs/reference/dbt.md")).unwrap();
        let command = guide.lines().find(|line| line.starts_with("dbt --quiet build ")).unwrap();
        let command = command.replace("--select +orders", selection);
        self.sh(&format!("{command} || {{ cat publications.yaml >&2; false; }}")).await?;
        let printed = self.sh("cat publications.yaml").await?;
        let manifests: Vec<Value> = serde_yaml::Deserializer::from_str(&printed)
            .map(|one| Value::deserialize(one).unwrap())
            .collect();
        for manifest in &manifests {
            let name = manifest["metadata"]["name"].as_str().unwrap();
            if manifest["kind"] == "PublicationSet" {
                let ended = |set: &Value| set["status"]["outcome"].as_str().map(str::to_owned);
                assert_eq!(
                    self.bed.env.wait_for(Kind::Set, NAMESPACE, name, SOON, "ended", ended).await?,
                    "Succeeded"
                );
            } else {
                self.bed.env.wait_outcome(NAMESPACE, name, "Succeeded", SOON).await?;
            }
        }
        Ok(manifests)
    }

    /// The command fails, says each of these things, prints no manifest and leaves only what a later run drops.
    async fn assert_refused(&self, command: &str, reasons: &[&str]) -> Result<()> {
        let before = unmarked(self.bed).await?;
        let said = self.sh(&format!("! {command} 2>&1")).await?;
        let unsaid = Vec::from_iter(reasons.iter().filter(|reason| !said.contains(**reason)));
        assert!(unsaid.is_empty(), "{unsaid:?}: {said}");
        assert!(!said.contains("apiVersion"), "{said}");
        assert_eq!(unmarked(self.bed).await?, before);
        Ok(())
    }

    /// What the test's compiled SQL gives now.
    async fn failing_rows(&self, test: &str) -> Result<String> {
        let sql = self.sh(&format!("find target/compiled -name '{test}*.sql' -exec cat {{}} +")).await?;
        Ok(self.bed.env.cluster.sql(0, &sql).await?.trim().to_owned())
    }
}

/// The candidates of a model, or with "" of all, and the tables named after them.
async fn candidates(bed: &Bed, model: &str) -> Result<String> {
    bed.env.cluster.sql(1, &format!("SHOW TABLES FROM shop LIKE '%{model}__pub_%'")).await
}

/// Those of them that no run has marked as failed.
async fn unmarked(bed: &Bed) -> Result<Vec<String>> {
    let all = candidates(bed, "").await?;
    let failed = Vec::from_iter(all.lines().filter_map(|name| name.strip_suffix("_failed")));
    Ok(all.lines().filter(|name| !failed.iter().any(|one| name.starts_with(one))).map(Into::into).collect())
}

/// The source of the model `stock`: ten rows, with an id and these columns.
async fn supply(bed: &Bed, columns: &str) -> Result<()> {
    let view =
        format!("CREATE OR REPLACE VIEW shop.raw_stock AS SELECT number AS id, {columns} FROM numbers(10)");
    bed.env.cluster.sql(0, &view).await.map(drop)
}

/// A project whose model `stock` has three live rows, and ten in its source.
async fn stocked<'a>(bed: &'a Bed, folder: &'static str) -> Result<Project<'a>> {
    forget_stock(bed).await?;
    bed.env.cluster.table_with_rows(SPACE, "stock", 3, 0).await?;
    supply(bed, "'a' AS value").await?;
    Project::local(bed, folder).await
}

async fn forget_stock(bed: &Bed) -> Result<()> {
    let tables =
        "SELECT name FROM system.tables WHERE database = 'shop' AND match(name || as_select, 'stock')";
    for table in bed.env.cluster.sql(0, tables).await?.lines() {
        bed.env.cluster.sql_everywhere(&format!("DROP TABLE IF EXISTS shop.{table} SYNC")).await?;
    }
    Ok(())
}

/// The source of the model `sales`: so many rows with so many different ids.
async fn stage(bed: &Bed, rows: u64, ids: u64) -> Result<()> {
    let select = format!("SELECT toUInt64(number % {ids}) AS id, 'a' AS value FROM numbers({rows})");
    bed.env.cluster.sql(0, &format!("CREATE OR REPLACE VIEW shop.raw_sales AS {select}")).await.map(drop)
}

async fn dbt_package_publishes_only_what_passed_its_tests(bed: &Bed) -> Result<()> {
    let (project, cluster) = (Project::local(bed, "local").await?, &bed.env.cluster);
    cluster.table_with_rows(SPACE, "sales", 3, 0).await?;

    // The live table would pass the test.
    stage(bed, 6, 5).await?;
    project.assert_refused("dbt --no-use-colors build --select sales", &["FAIL 1 unique_sales_id"]).await?;
    assert_eq!(project.failing_rows("unique_sales_id").await?, "0\t2");

    // Now the live table would fail it, and so would the view on it. A test that only warns stops nothing.
    cluster.load_rows(SPACE, "sales", 1, 0).await?;
    stage(bed, 5, 5).await?;
    let manifests = project.publish("--select path:models/chain").await?;
    let mut targets: Vec<&str> =
        manifests.iter().map(|one| one["spec"]["target"].as_str().unwrap()).collect();
    targets.sort_unstable();
    assert_eq!(targets, ["copied", "sales", "totals"]);
    let sales = manifests.iter().find(|one| one["spec"]["target"] == "sales").unwrap();
    let sales = bed.env.publication(NAMESPACE, sales["metadata"]["name"].as_str().unwrap()).await?;
    assert_eq!(sales["spec"]["approval"], "OnWarning");
    assert_eq!(sales["spec"]["admissionDeadlineSeconds"], 600);
    assert_eq!(sales["status"]["checks"][0]["result"], "Passed");
    assert_eq!(
        cluster.counts(SPACE, sales["status"]["retained"][0]["table"].as_str().unwrap()).await?,
        [4, 4]
    );
    assert_eq!(cluster.sql(1, "SELECT id, even FROM shop.totals").await?.trim(), "5\t3");
    assert_eq!(cluster.sql(1, "SELECT id FROM shop.copied").await?.trim(), "5");
    assert_eq!(cluster.counts(SPACE, "sales_view").await?, [5, 5]);
    let view = cluster.sql(1, "SHOW CREATE TABLE shop.sales_view").await?;
    assert!(!view.contains("__pub_"), "{view}");
    assert_eq!(candidates(bed, "sales").await?, "");

    stage(bed, 7, 7).await?;
    let manifests = project.publish("--select path:models/chain --vars '{publication_set: nightly}'").await?;
    let [set] = manifests.as_slice() else { panic!("{manifests:?}") };
    let tables = set["spec"]["tables"].as_array().unwrap();
    assert_eq!(Vec::from_iter(tables.iter().map(|table| &table["target"])), ["copied", "sales", "totals"]);
    assert_eq!(
        json!([set["spec"]["approval"], set["spec"]["admissionDeadlineSeconds"]]),
        json!(["OnWarning", 600])
    );
    assert!(set["spec"]["retain"].is_object() && tables[1]["checks"].is_array(), "{set}");
    assert_eq!(cluster.counts(SPACE, "sales").await?, [7, 7]);
    assert_eq!(cluster.sql(1, "SELECT id FROM shop.copied").await?.trim(), "7");
    Ok(())
}

async fn dbt_package_installs_from_git_and_refuses_wrong_projects(bed: &Bed) -> Result<()> {
    bed.sh("mkdir -p \"$HOME/origin/examples\"; cp -r examples/dbt-package \"$HOME/origin/examples\"; cd \"$HOME/origin\"; \
            git init -q; git add .; git -c user.name=test -c user.email=test@example.org commit -qm package; git tag v1")
        .await?;
    let origin = format!("file://{}", bed.env.work.join("origin").display());
    let package = json!({"git": origin, "subdirectory": "examples/dbt-package", "revision": "v1"});
    let project = Project::install(bed, "git", package).await?;
    stage(bed, 5, 5).await?;
    project.assert_refused("dbt run --select sales sales_view", &["does not exist yet"]).await?;
    project.publish("--select sales").await?;
    let reasons = ["Unknown meta key publication_check.", "belongs in the model's meta"];
    let command = "dbt run --select sales path:models/wrong --vars '{publication_keep_failed: false}'";
    project.assert_refused(command, &reasons).await?;
    assert_eq!(candidates(bed, "sales").await?, "");

    let before = candidates(bed, "").await?;
    assert_eq!(project.sh("dbt --quiet run --empty --select sales totals").await?.trim(), "");
    assert_eq!(candidates(bed, "").await?, before);
    project
        .assert_refused("(rm macros/ref.sql; dbt build --select sales)", &["Add this macro to your project"])
        .await?;
    let alone = "(cp dbt_packages/publication/macros/publication.sql macros; rm -r target dbt_packages packages.yml package-lock.yml; \
                 dbt run --select sales totals)";
    project.assert_refused(alone, &["totals would get the old rows of sales"]).await
}

async fn dbt_package_refuses_what_would_read_or_change_the_old_table(bed: &Bed) -> Result<()> {
    let (project, cluster) = (stocked(bed, "stale").await?, &bed.env.cluster);
    let hooked = ["deletes", "erases", "truncates"];
    for table in hooked {
        cluster.table_with_rows(SPACE, table, 10, 0).await?;
    }
    let reasons = [
        "old_table would get the old rows of stock",
        "old_increment would get the old rows of stock",
        "old_inlined would get the old rows of stock",
        "old_snapshot would get the old rows of stock",
        "overwrites uses incremental_strategy",
        "appends uses is_incremental()",
        "post_hook of deletes would run on the old table",
        "post_hook of erases would run on the old table",
        "pre_hook of truncates would change the live table",
        "publication_requests",
    ];
    let command =
        "dbt build --select path:models/base path:models/stale old_snapshot --exclude test_type:generic";
    project.assert_refused(command, &reasons).await?;
    for table in hooked {
        assert_eq!(cluster.counts(SPACE, table).await?, [10, 10], "{table}");
    }
    Ok(())
}

async fn dbt_package_tests_views_on_the_new_rows_and_runs_harmless_hooks(bed: &Bed) -> Result<()> {
    let (project, cluster) = (stocked(bed, "sound").await?, &bed.env.cluster);
    cluster.sql(0, "TRUNCATE TABLE shop.stock SETTINGS alter_sync = 2").await?;
    supply(bed, "if(id = 7, 'bad', 'a') AS value").await?;
    let command = "dbt --no-use-colors build --select path:models/base";
    project.assert_refused(command, &["FAIL 1 accepted_values_stock_outer"]).await?;
    assert_eq!(project.failing_rows("accepted_values_stock_outer").await?, "bad\t1");

    // A bad value that is live does not block its correction.
    cluster.sql(0, "INSERT INTO shop.stock VALUES (7, 'bad')").await?;
    supply(bed, "'a' AS value").await?;
    cluster.sql(0, "CREATE USER stocktaker ON CLUSTER main").await?;
    cluster.table_with_rows(SPACE, "hooked", 3, 0).await?;
    cluster.table_with_rows(SPACE, "hooked_log", 0, 0).await?;
    assert_eq!(project.publish("--select path:models/base path:models/sound").await?.len(), 3);
    let counted = "SELECT (SELECT id FROM shop.behind_views), (SELECT id FROM shop.accepts_old), \
                   (SELECT count() FROM shop.hooked_view), (SELECT id FROM shop.opted_out)";
    assert_eq!(cluster.sql(0, counted).await?.trim(), "10\t1\t2\t1");
    let log = cluster.sql(0, "SELECT * FROM shop.hooked_log ORDER BY id").await?;
    assert_eq!(log.trim(), "0\t`shop`.`hooked`\n3\tbefore");
    assert_eq!(
        cluster.sql(1, "SHOW GRANTS FOR stocktaker").await?.trim(),
        "GRANT SELECT ON shop.hooked TO stocktaker"
    );
    assert_eq!(candidates(bed, "stock").await?, "");
    Ok(())
}

async fn dbt_package_refuses_a_retry_that_would_skip_a_candidate(_: &Bed) -> Result<()> {
    // A candidate of another case would refuse the last retry too.
    let bed = Bed::start(Options { name: "recipes-retry".into(), ..Options::default() }).await?;
    let (project, cluster) = (stocked(&bed, "retry").await?, &bed.env.cluster);
    let child = "select count() id from {{ ref('stock') }} where (select count() from shop.late) > 0";
    bed.env.work.write("retry/models/child.sql", child)?;
    let command = "dbt build --select +child --vars '{publication_set: nightly}'";
    project.assert_refused(command, &["late"]).await?;
    cluster.table_with_rows(SPACE, "late", 10, 0).await?;
    for retry in ["dbt retry", "dbt retry --vars '{publication_set: null}'"] {
        project.assert_refused(retry, &["dbt retry may skip stock", "Repeat the whole command"]).await?;
    }

    // Here nothing was built before the failure.
    cluster.sql(0, "DROP VIEW shop.raw_stock").await?;
    project.assert_refused(command, &["raw_stock"]).await?;
    supply(&bed, "'a' AS value").await?;
    project.sh("dbt --quiet retry > set.yaml; kubectl apply -f set.yaml").await?;
    project.sh("kubectl wait -f set.yaml --for=jsonpath={.status.outcome}=Succeeded --timeout=2m").await?;
    assert_eq!(
        cluster.sql(1, "SELECT id, (SELECT count() FROM shop.stock) FROM shop.child").await?.trim(),
        "10\t10"
    );
    Ok(())
}

async fn dbt_package_names_the_remedy_for_a_missing_table_or_column(bed: &Bed) -> Result<()> {
    let project = Project::local(bed, "columns").await?;
    forget_stock(bed).await?;
    supply(bed, "'a' AS value, 1 AS size").await?;
    let reasons = ["counts_rows takes its columns from the live table stock", "publication_requests"];
    project.assert_refused("dbt build --select +unit_tested", &reasons).await?;
    project.publish("--select stock").await?;

    // The view does not use the column that is renamed.
    supply(bed, "'a' AS value, 'red' AS colour").await?;
    for view in ["new_column", "all_columns"] {
        let reason = format!("{view} takes its columns from the live table stock, which lacks colour");
        project
            .assert_refused(&format!("dbt build --select +{view}"), &[&reason, "publication_requests"])
            .await?;
    }
    bed.env.cluster.sql_everywhere("DROP VIEW shop.all_columns").await?;
    project.publish("--select +stock_view").await?;
    assert_eq!(bed.env.cluster.sql(1, "SELECT DISTINCT colour FROM shop.stock").await?.trim(), "red");
    assert_eq!(bed.env.cluster.counts(SPACE, "stock_view").await?, [10, 10]);
    Ok(())
}

async fn dbt_package_builds_ordinary_tables_on_other_targets(bed: &Bed) -> Result<()> {
    let (project, cluster) = (stocked(bed, "targets").await?, &bed.env.cluster);
    project
        .sh("sed -i 's/^vars:/&\\n  publication_targets: [main]/' dbt_project.yml; dbt parse --target-path prod; \
             sed 's/main:/dev:/; s/schema: shop/schema: dev/' \"$DBT_PROFILES_DIR/profiles.yml\" > profiles.yml")
        .await?;
    let build = "dbt --quiet build --profiles-dir . --target dev --defer --state prod --select";
    assert_eq!(project.sh(&format!("{build} old_table")).await?.trim(), "");
    assert_eq!(cluster.sql(0, "SELECT count() FROM dev.old_table").await?.trim(), "3");
    assert_eq!(project.sh(&format!("{build} stock stock_view old_table unit_tested")).await?.trim(), "");
    assert_eq!(cluster.sql(0, "SELECT count() FROM dev.old_table").await?.trim(), "10");
    assert_eq!(
        cluster.sql(0, "SHOW TABLES FROM dev").await?.trim(),
        "old_table\nstock\nstock_view\nunit_tested"
    );
    assert_eq!(cluster.counts(SPACE, "stock").await?, [3, 3]);
    let unset = "dbt run --select stock --vars '{publication_cluster: null}'";
    project.assert_refused(unset, &["Nothing would publish"]).await
}

async fn dbt_package_gives_each_model_a_valid_name_of_its_own(bed: &Bed) -> Result<()> {
    let project = Project::local(bed, "names").await?;
    let command = "dbt --quiet run --select path:models/names";
    let accepted =
        project.sh(&format!("{command} | kubectl create --dry-run=server -o name -f - | sort -u")).await?;
    assert_eq!(accepted.lines().count(), 3, "{accepted}");

    // Their manifests may be applied at any time, so a later run leaves these candidates alone.
    let printed = candidates(bed, "daily").await?;
    project.sh(command).await?;
    assert!(!printed.is_empty() && candidates(bed, "daily").await?.contains(&printed));
    Ok(())
}

async fn dbt_package_works_on_shards_and_in_a_replicated_database(_: &Bed) -> Result<()> {
    let bed = Bed::start(Options { name: "recipes-shards".into(), shards: 2, ..Options::default() }).await?;
    let (project, cluster) = (Project::local(&bed, "shards").await?, &bed.env.cluster);
    for replicated in [false, true] {
        cluster.sql_everywhere("DROP DATABASE shop SYNC").await?;
        if replicated {
            cluster.create_replicated_database(SPACE).await?;
        } else {
            cluster.create_database(SPACE).await?;
            project.assert_refused("dbt build --select path:models/shards", &["Set `sharding_key`"]).await?;
        }
        // Its test sees all ten rows.
        project.publish("--select spread").await?;
        assert_eq!(cluster.counts(SPACE, "spread").await?, [3, 3, 7, 7]);
        assert_eq!(candidates(&bed, "").await?, "");
    }

    project
        .assert_refused("dbt run --select counted", &["counted would get the rows of only one shard"])
        .await?;
    let distributed =
        "CREATE TABLE shop.spread_all AS shop.spread ENGINE = Distributed(main, shop, spread, id >= 3)";
    cluster.sql(0, distributed).await?;
    let wider = "--select spread --vars '{routed: true, more: \", 1 extra\"}'";
    project
        .assert_refused(&format!("dbt build {wider}"), &["spread_all lacks the new columns of spread: extra"])
        .await?;
    cluster.sql(0, "ALTER TABLE shop.spread_all ADD COLUMN extra UInt8").await?;
    project.publish(wider).await?;
    assert_eq!(cluster.sql(0, "SELECT sum(extra) FROM shop.spread_all").await?.trim(), "10");
    project.sh("sed 's/cluster: main/&\\n      database_engine: Replicated/' \"$DBT_PROFILES_DIR/profiles.yml\" > profiles.yml").await?;
    project.sh("dbt run --profiles-dir . --select counted --vars '{routed: true}'").await?;
    assert_eq!(cluster.sql(0, "SELECT id FROM shop.counted").await?.trim(), "10");
    let waiting = "--vars '{routed: true, publication_requests: publication.requests}'";
    let shown = project.sh(&format!("dbt --quiet show --select counted --output json {waiting}")).await?;
    assert_eq!(serde_json::from_str::<Value>(&shown).unwrap()["show"], json!([{"id": 10}]));
    Ok(())
}
