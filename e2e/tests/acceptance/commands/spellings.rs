//! A command needs only DATABASE.TABLE, and never chooses among several clusters.

use super::cli::text;
use crate::case::{Case, case};
use crate::kubernetes::authors::Author;
use crate::shapes::{ONE_SERVER, TWO_BY_ONE};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::PLATFORM;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Result, paths};
use serde_json::{Value, json};
use std::path::Path;
use std::process::Stdio;
use tokio::process::Command;

pub const CASES: &[Case] = &[
    case("spellings_find_the_cluster", ONE_SERVER, |s| Box::pin(cluster(s))),
    case("spellings_find_the_cluster_of_an_author", ONE_SERVER, |s| Box::pin(cluster_of_an_author(s))),
    case("spellings_approve_a_rebuild", ONE_SERVER, |s| Box::pin(approval(s))),
    case("spellings_backfill_and_rebalance", TWO_BY_ONE, |s| Box::pin(backfill_and_rebalance(s))),
];

/// Works in a new namespace that has the name of the database.
#[derive(Clone, Copy)]
pub(super) struct User<'a> {
    s: &'a Stage,
    kubeconfig: &'a Path,
    has_login: bool,
}

impl<'a> User<'a> {
    pub(super) async fn administrator(s: &'a Stage) -> Result<Self> {
        s.env.namespace(&s.database).await?;
        Ok(Self { s, kubeconfig: s.env.control_plane.kubeconfig(), has_login: true })
    }

    /// Expects this exit code and these words, and gives the standard output. `{db}` stands for the database.
    pub(super) async fn run(&self, line: &str, code: i32, words: &str) -> Result<String> {
        let [line, words] = [line, words].map(|it| it.replace("{db}", &self.s.database));
        let mut command = Command::new(paths::operator()?);
        command
            .args(line.split(' '))
            .args(["-n", &self.s.database])
            .env_clear()
            .env("KUBECONFIG", self.kubeconfig);
        if self.has_login {
            let server = self.s.env.cluster.member(0)?;
            let (user, password) = server.login();
            command.env("CLICKHOUSE_URL", format!("http://{}", server.http()));
            command.env("CLICKHOUSE_USER", user).env("CLICKHOUSE_PASSWORD", password);
        }
        let output = tokio::time::timeout(SOON * 4, command.stdin(Stdio::null()).kill_on_drop(true).output());
        let output = output.await.context(line.clone())?.context(line.clone())?;
        let said = text(&output);
        let found = (output.status.code(), said.contains(&words));
        expect(&format!("the exit code and {words:?} of `{line}`:\n{said}"), &found, &(Some(code), true))?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    async fn json(&self, line: &str) -> Result<Value> {
        serde_json::from_str(&self.run(&format!("{line} -o json"), 0, "").await?).context(line.to_owned())
    }
}

async fn events(s: &Stage) -> Result<()> {
    s.merge_tree("events", "id UInt64, kind UInt8", "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.events SELECT number, number % 3 FROM numbers(100)").await.map(drop)
}

async fn cluster(s: &mut Stage) -> Result<()> {
    let admin = User::administrator(s).await?;
    let kubeconfig = Author::new(s, &s.database).await?.kubeconfig;
    let author = User { kubeconfig: kubeconfig.as_ref(), has_login: false, ..admin };
    let without_login = User { has_login: false, ..admin };
    events(s).await?;
    let rebuild = "rebuild {db}.events --order-by kind --yes";
    let publish = "publish {db}.orders --query SELECT(1)id --order-by id --retain 1h";
    author.run(rebuild, 1, "you may not list those of all namespaces. Pass --cluster").await?;
    without_login
        .run("backfill other.events", 1, "no PublicationCluster lets namespace {db} use database other")
        .await?;
    without_login.run("rebuild {db}.a.b --order-by id", 1, "several dots").await?;

    // Without its Secret, the second cluster leaves the servers alone.
    let mut second = s.env.publication_cluster();
    second["metadata"]["name"] = json!("second");
    second["spec"]["auth"]["secretRef"]["name"] = json!("none");
    let mut closed = second.clone();
    closed["spec"]["access"][0]["namespaces"]["selector"] = json!({"matchLabels": {"team": "another"}});
    let with_two = async {
        s.env.apply(&closed).await?;
        admin.run(publish, 0, "Succeeded").await?;
        s.env.apply(&second).await?;
        let choose = "Pass --cluster platform/analytics or --cluster platform/second";
        without_login.run(rebuild, 1, choose).await?;
        admin.run(&publish.replace("orders", "items"), 1, choose).await?;
        admin.run("inspect {db}.items", 3, choose).await?;
        // This table's publication names its cluster.
        admin.run("inspect {db}.orders", 0, "platform/analytics").await?;
        admin.run(publish, 0, "Succeeded").await
    };
    let with_two = with_two.await;
    s.env.control_plane.delete(Kind::Cluster, PLATFORM, "second").await?;
    s.env.control_plane.wait_gone(Kind::Cluster, PLATFORM, "second", SOON).await?;
    with_two?;

    author.run("prune {db}.events --dry-run", 0, "Found no candidate of events in database {db}").await?;
    author.run("rollback {db}.orders", 0, "Succeeded").await?;
    admin.run("inspect {db}.orders", 0, "platform/analytics").await?;
    admin.run("receipt {db}.orders", 0, "{db}.orders").await?;
    admin.run("history {db}.events --live", 1, "never been published on platform/analytics").await?;
    admin.run("repair {db}.events --finish", 1, "{db}.events has no Keeper record").await?;
    admin.run("adjudicate {db}.events --decision Committed --reason none", 3, "nothing to decide").await?;
    admin.run("reclaim {db}.events", 3, "there is no TablePlacement").await.map(drop)
}

/// The platform team's commands find the cluster that `publish` finds in the same namespace.
async fn cluster_of_an_author(s: &mut Stage) -> Result<()> {
    let admin = User::administrator(s).await?;
    admin.run("doctor", 0, "platform/analytics").await?;
    admin.run("grants", 0, "GRANT").await?;
    admin.run("publish {db}.orders --query SELECT(1)id --order-by id", 0, "Succeeded").await?;
    let (plane, space) = (&s.env.control_plane, s.database.as_str());
    let field = async |path: &str| {
        plane.kubectl(["get", "cpub", "-n", space, "-o", &format!("jsonpath={{.items[0].{path}}}")]).await
    };
    let (name, operation) = (field("metadata.name").await?, field("status.operationId").await?);

    // This person may use the platform's namespace, and may not list the clusters of all namespaces.
    let kubeconfig = Author::new(s, space).await?.kubeconfig;
    let (account, user) = (format!("{space}:author"), format!("system:serviceaccount:{space}:author"));
    let binding = ["--clusterrole=cluster-admin", "--serviceaccount", &account, "-n", PLATFORM];
    plane.kubectl([&["create", "rolebinding", space], binding.as_slice()].concat()).await?;
    let may_read =
        || async { Ok(Seen::when(plane.may(&user, "get", "publicationclusters", PLATFORM).await?, "no")) };
    eventually(SOON, "the role is in effect", may_read).await?;
    let limited = User { kubeconfig: kubeconfig.as_ref(), ..admin };
    limited.run("doctor", 0, "platform/analytics").await?;
    limited.run("inspect {db}.orders", 0, "platform/analytics").await?;

    plane.delete(Kind::Publication, space, &name).await?;
    plane.wait_gone(Kind::Publication, space, &name, SOON).await?;
    for deleted in [name, operation] {
        admin.run(&format!("receipt {deleted}"), 0, "{db}.orders").await?;
    }
    Ok(())
}

async fn approval(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rebuild-creates").await?;
    let user = User { has_login: false, ..User::administrator(s).await? };
    events(s).await?;
    user.run(
        "rebuild {db}.events --order-by kind,id --approval Required --max-pause 1m --yes --no-wait",
        0,
        "To follow",
    )
    .await?;
    let listed = user.json("tables").await?;
    let name = listed["rebuilds"][0]["name"].as_str().context(format!("a rebuild in {listed}"))?;
    let waits = |object: &Value| (object["status"]["error"]["code"] == "APPROVAL_REQUIRED").then_some(());
    s.env.wait_for(Kind::Rebuild, &s.database, name, SOON * 4, "waiting for an approval", waits).await?;
    user.run("tables", 0, &format!("Running (APPROVAL_REQUIRED)  {name}")).await?;
    user.run("backfill {db}.events --cancel", 1, "is not a backfill").await?;
    for named in ["{db}.events", name, &format!("rebuild/{name}")] {
        user.run(&format!("status {named}"), 0, "waiting for approval").await?;
        user.run(&format!("approve {named}"), 1, "+ ORDER BY (kind, id)").await?;
    }
    user.run("approve events --yes", 3, "DATABASE.TABLE").await?;
    let key = "SELECT sorting_key FROM system.tables WHERE database = '{db}' AND name = 'events'";
    s.everywhere_gives(key, "id").await?;
    user.run("approve {db}.events --yes", 0, "Approved").await?;
    user.run(&format!("status {name} --watch"), 0, "has its new definition").await?;
    s.everywhere_gives(key, "kind, id").await?;
    user.run("approve {db}.events --yes", 1, "not waiting").await?;

    let mut status = user.json("status {db}.events").await?;
    let rebuild = status.as_object_mut().and_then(|it| it.remove("rebuild")).context("the rebuild")?;
    let publication = rebuild["status"]["publication"].as_str().context("its publication")?;
    expect("the keys beside the rebuild", &status, &user.json(&format!("status {publication}")).await?)?;
    user.run("rollback {db}.events", 1, "To keep them, run `publication-operator rebuild").await.map(drop)
}

async fn backfill_and_rebalance(s: &mut Stage) -> Result<()> {
    s.allow_rebuilds(|_| {}).await?;
    s.grant_besides("--rebalance").await?;
    let user = User::administrator(s).await?;
    events(s).await?;
    s.create("TABLE", "spread", "AS {db}.events ENGINE = Distributed('main', '{db}', 'events', id)").await?;
    user.run(
        "rebalance {db}.events --accept MixedReads --max-pause 1m --retain 1h --yes",
        0,
        "has each row on its shard",
    )
    .await?;
    s.everywhere_gives("SELECT count() FROM {db}.events", "50").await?;
    user.run("rollback {db}.events", 1, "run `publication-operator rebalance {db}.events").await?;

    s.merge_tree("totals", "kind UInt8, hits UInt64", "Summing", "ORDER BY kind").await?;
    let view = "TO {db}.totals AS SELECT kind, count() AS hits FROM {db}.events GROUP BY kind";
    s.create("MATERIALIZED VIEW", "counting", view).await?;
    user.run("backfill {db}.totals --cancel", 1, "has no backfill of {db}.totals").await?;
    let start = "backfill {db}.totals --manual --max-pause 1m --yes";
    user.run(&format!("{start} --no-wait"), 0, "To follow").await?;
    let shown = user.run("status {db}.totals", 0, "backfill of {db}.totals").await?;
    expect(&shown, &shown.contains("CANDIDATE_NOT_CONVERGED"), &false)?;
    user.run("backfill {db}.totals --suspend", 0, "Changed").await?;
    user.run("tables", 0, "Suspended").await?;
    user.run("backfill {db}.totals --cancel", 0, "Dropped").await?;
    let switch = "backfill {db}.totals -n {db} --switch";
    // A repeat of the command follows the backfill that it has started.
    for line in [start, start, "backfill {db}.totals"] {
        user.run(line, 2, switch).await?;
    }
    user.run("backfill {db}.totals --retain 1h", 1, "already").await?;
    user.run("backfill {db}.totals --switch", 0, "has the rows of its views").await?;
    s.everywhere_gives("SELECT sum(hits) FROM {db}.totals", "50").await
}
