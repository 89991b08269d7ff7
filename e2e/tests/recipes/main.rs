//! What examples/, docs/guides/gitops.md and docs/guides/schedules.md give to people, run as it stands there.

#![allow(clippy::unwrap_used, clippy::panic)] // the whole target is tests

mod dbt;
mod package;
mod schedulers;
mod waiting;

use futures::future::LocalBoxFuture;
use libtest_mimic::{Arguments, Trial};
use publication_e2e::cluster::Lane;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::condition;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Options, Result, paths, trial};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::OnceCell;

const SPACE: &str = "shop";
const SOON: Duration = Duration::from_secs(60);

type Case = (&'static str, fn(&Bed) -> LocalBoxFuture<'_, Result<()>>);

macro_rules! case {
    ($function:ident) => {
        (stringify!($function), |bed| Box::pin($function(bed)))
    };
}
use case;

const CASES: &[Case] = &[
    case!(builders_publish_and_git_may_come_again),
    case!(dlt_keeps_equal_insert_blocks),
    case!(airflow_and_dlt_refuse_an_empty_source),
];

/// The cases run one after the other in one environment, which the first of them starts. `RECIPES_FULL` selects
/// those of the suite `recipes-full` instead.
fn main() -> ExitCode {
    let arguments = Arguments { test_threads: Some(1), ..Arguments::from_args() };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let handle = runtime.handle().clone();
    let gitops = Trial::test("argo_cd_and_flux_understand_every_state", move || {
        handle.block_on(argo_cd_and_flux_understand_every_state());
        Ok(())
    });
    let (mut trials, cases) = if std::env::var_os("RECIPES_FULL").is_some() {
        (Vec::new(), [schedulers::CASES, package::FULL_ONLY].concat())
    } else {
        (vec![gitops], [CASES, dbt::CASES, package::CASES].concat())
    };
    trials.extend(waiting::trials(runtime.handle(), std::env::var_os("RECIPES_FULL").is_some()));
    let bed = Arc::new(OnceCell::new());
    trials.extend(cases.into_iter().map(|(name, case)| {
        let (handle, bed) = (runtime.handle().clone(), Arc::clone(&bed));
        trial::timed(Lane::V25_8.name(), name, move || {
            handle.block_on(async { case(bed.get_or_try_init(Bed::new).await?).await })
        })
    }));
    let conclusion = libtest_mimic::run(&arguments, trials);
    runtime.block_on(async { drop(bed) });
    conclusion.exit_code()
}

/// Each file of examples/gitops/fixtures with what Argo CD and Flux make of it.
const STATES: [(&str, &str, &str); 28] = [
    ("cluster-blocked", "Degraded", "Failed"),
    ("cluster-ready", "Healthy", "Current"),
    ("cluster-suspended", "Suspended", "Current"),
    ("cluster-waits", "Progressing", "InProgress"),
    ("placement-blocked", "Degraded", "Failed"),
    ("placement-ready", "Healthy", "Current"),
    ("placement-waits", "Progressing", "InProgress"),
    ("publication-blocked", "Degraded", "Failed"),
    ("publication-failed", "Degraded", "Failed"),
    ("publication-runs", "Progressing", "InProgress"),
    ("publication-succeeded", "Healthy", "Current"),
    ("publication-waits-for-a-member", "Progressing", "InProgress"),
    ("publication-waits-for-another", "Progressing", "InProgress"),
    ("publication-waits-for-approval", "Suspended", "InProgress"),
    ("publication-waits-for-rows", "Progressing", "InProgress"),
    ("rebuild-blocked", "Degraded", "Failed"),
    ("rebuild-runs", "Progressing", "InProgress"),
    ("rebuild-succeeded", "Healthy", "Current"),
    ("rebuild-suspended", "Suspended", "InProgress"),
    ("rebuild-waits-for-approval", "Suspended", "InProgress"),
    ("rebuild-waits-for-the-switch", "Suspended", "InProgress"),
    ("set-blocked", "Degraded", "Failed"),
    ("set-runs", "Progressing", "InProgress"),
    ("set-succeeded", "Healthy", "Current"),
    ("set-waits-for-approval", "Suspended", "InProgress"),
    ("verdict-applied", "Healthy", "Current"),
    ("verdict-refused", "Degraded", "Failed"),
    ("verdict-waits", "Progressing", "InProgress"),
];

fn example(name: &str) -> String {
    std::fs::read_to_string(paths::root().join("examples").join(name)).unwrap()
}

/// What the two say of each object, by the files that people paste.
async fn health(objects: &[Value]) -> Vec<[String; 2]> {
    let argo: Value = serde_yaml::from_str(&example("gitops/argocd-cm.yaml")).unwrap();
    let flux: Value = serde_yaml::from_str(&example("gitops/flux-kustomization.yaml")).unwrap();
    let scripts = argo["data"].as_object().unwrap().iter();
    let lua: BTreeMap<_, _> = scripts
        .map(|(key, script)| {
            let kind = key.strip_prefix("resource.customizations.health.clickhouse.dpone.dev_");
            (kind.unwrap(), script)
        })
        .collect();
    let checks = flux["spec"]["healthCheckExprs"].as_array().unwrap().iter();
    let cel: BTreeMap<_, _> = checks.map(|check| (check["kind"].as_str().unwrap(), check)).collect();
    let judge = paths::existing(paths::root().join(".tools/bin/health"), "tools/setup health").unwrap();
    let input = json!({"lua": lua, "cel": cel, "objects": objects}).to_string();
    let answer = paths::output(&mut Command::new(judge), Some(&input)).await.unwrap();
    let answer: Vec<Value> = serde_json::from_str(&answer).unwrap();
    answer.iter().map(|one| [&one["argo"], &one["flux"]].map(|v| v.as_str().unwrap().to_owned())).collect()
}

async fn argo_cd_and_flux_understand_every_state() {
    let folder = std::fs::read_dir(paths::root().join("examples/gitops/fixtures")).unwrap();
    let mut names: Vec<String> =
        folder.map(|file| file.unwrap().path().file_stem().unwrap().to_string_lossy().into_owned()).collect();
    names.sort();
    assert_eq!(names, STATES.map(|(name, ..)| name));
    let objects: Vec<Value> = names
        .iter()
        .map(|name| {
            let text = example(&format!("gitops/fixtures/{name}.snap"));
            serde_yaml::from_str(text.splitn(3, "---\n").last().unwrap()).unwrap()
        })
        .collect();
    let wanted = STATES.map(|(_, argo, flux)| [argo.to_owned(), flux.to_owned()]);
    assert_eq!(health(&objects).await, wanted, "{names:?}");
    let changed = |change: fn(&mut Value)| {
        let mut objects = objects.clone();
        objects.iter_mut().for_each(change);
        objects
    };
    let stale = changed(|object| object["metadata"]["generation"] = 2.into());
    for said in health(&stale).await {
        assert_eq!(said, ["Progressing", "InProgress"], "the operator has not seen it as it is");
    }
    let unseen = changed(|object| drop(object.as_object_mut().unwrap().remove("status")));
    for said in health(&unseen).await {
        assert_eq!(said, ["Progressing", "Unknown"], "the operator has not seen it");
    }
}

struct Bed {
    env: Environment,
    dbt: OnceCell<dbt::Run>,
}

impl Bed {
    async fn new() -> Result<Self> {
        Self::start(Options { name: "recipes".into(), ..Options::default() }).await
    }

    async fn start(options: Options) -> Result<Self> {
        let mut env = Environment::start(options).await?;
        env.apply_platform().await?;
        env.namespace(SPACE).await?;
        env.start_operator().await?;
        env.wait_cluster_ready(SOON).await?;
        env.cluster.table_with_rows(SPACE, "orders", 3, 0).await?;
        Ok(Self { env, dbt: OnceCell::new() })
    }

    /// Replaces the source of the examples with so many equal rows.
    async fn stage(&self, rows: u64) -> Result<()> {
        // A candidate is named after the current second, so one that an earlier run left could be in the way.
        for left in self.env.cluster.sql(0, "SHOW TABLES FROM shop LIKE 'orders__pub_%'").await?.lines() {
            self.env.cluster.sql(0, &format!("DROP TABLE shop.{left} ON CLUSTER main")).await?;
        }
        let view = format!(
            "CREATE OR REPLACE VIEW shop.staged AS SELECT 1 AS id, 'a' AS value FROM numbers({rows})"
        );
        self.env.cluster.sql(0, &view).await.map(drop)
    }

    /// In a shell that has kubectl, the operator, dbt, and stand-ins for Airflow and dlt.
    async fn sh(&self, text: &str) -> Result<String> {
        let root = paths::root();
        let venv = paths::existing(root.join(".tools/venv-recipes/bin"), "tools/setup test")?;
        let kubectl = paths::tool("kubectl")?;
        let folders = [venv.as_path(), kubectl.parent().unwrap_or(Path::new("/"))];
        let path = folders.map(|f| f.display().to_string()).join(":");
        let member = self.env.cluster.member(0)?;
        let (user, password) = member.login();
        let work = self.env.work.path();
        let mut command = Command::new("sh");
        command.args(["-euc", text]).current_dir(root);
        command.env("PATH", format!("{path}:{}", std::env::var("PATH").unwrap_or_default()));
        command.env("KUBECONFIG", self.env.control_plane.kubeconfig()).env("HOME", work);
        command.env("PYTHONPATH", root.join("e2e/tests/stand_ins")).env("PYTHONDONTWRITEBYTECODE", "1");
        command.env("CLICKHOUSE_HOST", member.http().ip().to_string());
        command.env("CLICKHOUSE_PORT", member.http().port().to_string());
        command.env("CLICKHOUSE_USER", user).env("CLICKHOUSE_PASSWORD", password);
        command.env("DBT_PROJECT_DIR", root.join("examples/dbt")).env("DO_NOT_TRACK", "1");
        command.env("DBT_TARGET_PATH", work.join("dbt")).env("DBT_LOG_PATH", work.join("dbt"));
        paths::output(&mut command, None).await.map_err(|error| self.env.explain(&error))
    }

    /// Runs a block of commands of a page.
    async fn page(&self, page: &str, name: &str) -> Result<String> {
        let text = std::fs::read_to_string(paths::root().join("docs").join(page)).unwrap();
        let (_, rest) = text.split_once(&format!("<!-- command: {name} -->\n```sh\n")).unwrap();
        let (block, _) = rest.split_once("\n```").unwrap();
        self.sh(block).await
    }

    /// The only publication that is not among these, as a file in Git would have it.
    async fn newest(&self, known: &[&Value]) -> Result<Value> {
        let list: Value = serde_json::from_str(&self.sh("kubectl -n shop get cpub -o json").await?).unwrap();
        let names: Vec<&Value> = known.iter().map(|object| &object["metadata"]["name"]).collect();
        let mut new =
            list["items"].as_array().unwrap().iter().filter(|o| !names.contains(&&o["metadata"]["name"]));
        let object = new.next().unwrap();
        assert!(new.next().is_none());
        Ok(json!({
            "apiVersion": object["apiVersion"], "kind": object["kind"], "spec": object["spec"],
            "metadata": {"name": object["metadata"]["name"], "namespace": SPACE},
        }))
    }

    /// Deleted, as by a prune, and created anew from the file.
    async fn again(&self, object: &Value) -> Result<()> {
        let name = object["metadata"]["name"].as_str().unwrap();
        self.env.control_plane.delete(Kind::Publication, SPACE, name).await?;
        self.env.control_plane.wait_gone(Kind::Publication, SPACE, name, SOON).await?;
        self.env.apply(object).await
    }
}

async fn dlt_keeps_equal_insert_blocks(bed: &Bed) -> Result<()> {
    bed.stage(3_000_000).await?;
    let manifest: Value = serde_json::from_str(&bed.sh("python examples/dlt/orders.py").await?).unwrap();
    assert_eq!(manifest["spec"]["rows"], json!({"exact": 3_000_000}));
    let count = format!("SELECT count() FROM shop.{}", manifest["spec"]["candidate"].as_str().unwrap());
    assert_eq!(bed.env.cluster.sql(0, &count).await?.trim(), "3000000");
    Ok(())
}

async fn airflow_and_dlt_refuse_an_empty_source(bed: &Bed) -> Result<()> {
    let before = bed.env.cluster.counts(SPACE, "orders").await?;
    for recipe in ["airflow", "dlt"] {
        bed.stage(0).await?;
        let said = bed.sh(&format!("! python examples/{recipe}/orders.py 2>&1")).await?;
        assert!(said.contains("has no rows") && !said.contains("ClusterPublication"), "{recipe}: {said}");
    }
    assert_eq!(bed.env.cluster.counts(SPACE, "orders").await?, before);
    Ok(())
}

async fn builders_publish_and_git_may_come_again(bed: &Bed) -> Result<()> {
    bed.stage(5).await?;
    let rows = || bed.env.cluster.counts(SPACE, "orders");

    // dbt builds, kubectl applies and waits.
    bed.sh("python examples/airflow/orders.py").await?;
    assert_eq!(rows().await?, [5, 5]);
    let first = bed.newest(&[]).await?;
    let name = first["metadata"]["name"].as_str().unwrap();
    let live = bed.env.publication(SPACE, name).await?;
    assert_eq!(health(&[live]).await, [["Healthy", "Current"]]);

    bed.sh("python examples/dlt/orders.py > \"$HOME/orders.json\"; kubectl apply -f \"$HOME/orders.json\"")
        .await?;
    let second = bed.newest(&[&first]).await?;
    bed.env.wait_outcome(SPACE, second["metadata"]["name"].as_str().unwrap(), "Succeeded", SOON).await?;
    bed.page("guides/gitops.md", "wait-cluster").await?;
    assert_eq!(rows().await?, [5, 5]);

    let expired = eventually(SOON, "the first old table has expired", || async {
        let kept = bed.env.cluster.rows(0, "SHOW TABLES FROM shop LIKE 'orders__retired_%'").await?;
        Ok(Seen::when(kept.len() == 1, format!("{kept:?}")))
    });
    expired.await?;

    // After a prune or a restore both objects come anew, in any order: nothing is sent.
    let sent = bed.env.ddl_entries().await?.len();
    for object in [&second, &first] {
        bed.again(object).await?;
        let name = object["metadata"]["name"].as_str().unwrap();
        let done = bed.env.wait_outcome(SPACE, name, "Succeeded", SOON).await?;
        assert_eq!(condition(&done, "Ready").unwrap()["reason"], "AlreadyPublished", "{done}");
    }
    // Without an invocationId it is another publication, whose candidate is gone.
    let mut other = first.clone();
    other["spec"].as_object_mut().unwrap().remove("invocationId");
    bed.again(&other).await?;
    let blocked = bed.env.wait_outcome(SPACE, name, "Blocked", SOON).await?;
    assert_eq!(blocked["status"]["error"]["code"], "CANDIDATE_NAME_SPENT", "{blocked}");
    assert_eq!(health(&[blocked]).await, [["Degraded", "Failed"]]);
    assert_eq!(bed.env.ddl_entries().await?.len(), sent);

    let mut unnamed = first.clone();
    unnamed["metadata"] = json!({"generateName": "orders-", "namespace": SPACE});
    let refused = bed.env.apply_yaml(&unnamed.to_string()).await.unwrap_err().to_string();
    assert!(refused.contains("generate name"), "{refused}");

    bed.sh("kubectl create namespace argocd; kubectl -n argocd create configmap argocd-cm").await?;
    bed.page("guides/gitops.md", "argocd").await?;
    let kept = bed.sh("kubectl -n argocd get configmap argocd-cm -o jsonpath='{.data}'").await?;
    assert_eq!(
        kept.matches("return hs").count(),
        example("gitops/argocd-cm.yaml").matches("return hs").count()
    );
    Ok(())
}
