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
        let guide = std::fs::read_to_string(paths::root().join("docs/guides/dbt.md")).unwrap();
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

    /// The command fails, says each of these things, prints no manifest and leaves no candidate.
    async fn assert_refused(&self, command: &str, reasons: &[&str]) -> Result<()> {
        let before = candidates(self.bed).await?;
        let said = self.sh(&format!("! {command} 2>&1")).await?;
        assert!(reasons.iter().all(|reason| said.contains(reason)), "{reasons:?}: {said}");
        assert!(!said.contains("ClusterPublication"), "{said}");
        assert_eq!(candidates(self.bed).await?, before);
        Ok(())
    }
}

async fn candidates(bed: &Bed) -> Result<String> {
    bed.env.cluster.sql(1, "SHOW TABLES FROM shop LIKE '%__pub_%'").await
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

    // Now the live table would fail it. A test that only warns stops nothing.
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
    let reasons = [
        "would get the old rows of sales",
        "Unknown meta key publication_check.",
        "belongs in the model's meta",
    ];
    project.assert_refused("dbt run --select sales sales_view path:models/wrong", &reasons).await?;

    let before = candidates(bed).await?;
    assert_eq!(project.sh("dbt --quiet run --empty --select sales totals").await?.trim(), "");
    assert_eq!(candidates(bed).await?, before);
    project
        .assert_refused("(rm macros/ref.sql; dbt build --select sales)", &["Add this macro to your project"])
        .await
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
        assert_eq!(candidates(&bed).await?, "");
    }
    Ok(())
}
