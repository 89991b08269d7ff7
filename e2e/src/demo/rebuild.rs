//! The chapter in which a table gets another sorting key while clients insert into it.

use std::path::Path;
use std::time::Duration;

use serde_json::json;

use super::plugin::run_with;
use super::proof::{called, expect};
use super::terminal::{Terminal, grouped};
use crate::environment::Environment;
use crate::error::Result;
use crate::kubernetes::Kind;
use crate::manifests::{CLUSTER_OBJECT, PLATFORM, condition};
use crate::paths;
use crate::writers::{EVENTS, FIRST_ID, Writer, Writers, events};

pub(super) const TABLE: &str = "shop.events";
const ROWS: u64 = 200_000;
const USER: &str = "rebuilder";

pub async fn play(ui: &Terminal, env: &Environment) -> Result<()> {
    ui.title("9  A table gets another sorting key while clients insert into it");
    let cluster = &env.cluster;
    ui.step("allow rebuilds", allow(env), |()| {
        "a rebuildUser, with the rights that `grants` prints".to_owned()
    })
    .await?;
    let start = async {
        let engine = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')";
        cluster.create_table("shop", "events", &format!("({EVENTS}) ENGINE = {engine} ORDER BY id")).await?;
        cluster.sql(0, &format!("INSERT INTO {TABLE} {}", events(ROWS))).await?;
        start_writers(env).await
    };
    let said = format!("{} events, and a client on each replica that keeps inserting", grouped(ROWS));
    let writers = ui.step("create and fill", start, |_| said).await?;

    run_as_author(ui, env, &["rebuild", "events", "-n", "shop", "--order-by", "user_id,at", "--yes"]).await?;

    writers.acknowledged(4).await?;
    let written = writers.stop().await?;
    written.exactly_once(cluster, TABLE).await?;
    let facts = format!(
        "SELECT (SELECT sorting_key FROM system.tables WHERE database = 'shop' AND name = 'events'), \
         countIf(id < {FIRST_ID}), countIf(id >= {FIRST_ID}) FROM {TABLE}"
    );
    ui.line("");
    for member in &cluster.members {
        let found = member.rows(&facts).await?.concat();
        expect(
            "sorting key and earlier rows",
            &found.get(..2),
            &Some(&["user_id, at".to_owned(), ROWS.to_string()][..]),
        )?;
        ui.text(&format!(
            "{}: ORDER BY ({}), {} rows from the clients",
            called(&member.spec),
            found[0],
            found[2]
        ));
    }
    ui.text(&format!("{} inserts got error 252 during the pause, and were sent again.", written.refusals));
    ui.proved(&format!(
        "every replica has the {} earlier rows, and each of the {} acknowledged inserts exactly once",
        grouped(ROWS),
        written.acknowledged.len()
    ));
    Ok(())
}

pub(super) async fn start_writers(env: &Environment) -> Result<Writers> {
    let each = env.cluster.members.iter().map(|it| Writer {
        client: it.client(),
        table: TABLE.to_owned(),
        settings: &[],
    });
    // Each insert is a part, which the other replica must fetch in time even on a busy machine.
    let writers = Writers::start(each.collect(), Duration::from_millis(500));
    writers.acknowledged(4).await?;
    Ok(writers)
}

pub(super) async fn run_as_author(ui: &Terminal, env: &Environment, args: &[&str]) -> Result<()> {
    let first = env.cluster.member(0)?;
    let (url, (user, password)) = (format!("http://{}", first.http()), first.login());
    let login =
        [("CLICKHOUSE_URL", url.as_str()), ("CLICKHOUSE_USER", user), ("CLICKHOUSE_PASSWORD", password)];
    run_with(ui, env, args, &login).await
}

/// The platform team's part.
pub async fn allow(env: &Environment) -> Result<()> {
    allow_with(env, &paths::operator()?).await?;
    run_grants(env, &paths::operator()?, &["--rollups"], is_for_the_shop).await
}

fn is_for_the_shop(line: &str) -> bool {
    let is_for_a_role = line.contains("_author`");
    line.starts_with("GRANT") && !is_for_a_role && (line.contains("shop") || line.contains("TABLE ENGINE"))
}

async fn run_grants(
    env: &Environment,
    program: &Path,
    options: &[&str],
    is_needed: fn(&str) -> bool,
) -> Result<()> {
    let mut command = tokio::process::Command::new(program);
    command.args(["grants", "--cluster", CLUSTER_OBJECT, "-n", PLATFORM]).args(options);
    let grants = paths::output(command.env("KUBECONFIG", env.control_plane.kubeconfig()), None).await?;
    for grant in grants.lines().filter(|line| is_needed(line)) {
        env.cluster.sql_everywhere(grant).await?;
    }
    Ok(())
}

/// The same, with the grants that this operator binary prints.
pub async fn allow_with(env: &Environment, program: &Path) -> Result<()> {
    let password = env.cluster.publisher_password();
    env.cluster.sql_everywhere(&format!("CREATE USER {USER} IDENTIFIED BY '{password}'")).await?;
    env.apply(&json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": USER, "namespace": PLATFORM},
        "stringData": {"username": USER, "password": password},
    }))
    .await?;
    add_to_access(env, program, ("rebuildUser", json!({"secretRef": {"name": USER}})), is_for_the_shop).await
}

/// Adds a field to the access entry, and runs the needed lines of what `grants` then prints.
pub(super) async fn add_to_access(
    env: &Environment,
    program: &Path,
    (field, value): (&str, serde_json::Value),
    is_needed: fn(&str) -> bool,
) -> Result<()> {
    let patch = json!([{"op": "add", "path": format!("/spec/access/0/{field}"), "value": value}]).to_string();
    env.control_plane
        .kubectl(["patch", "publicationcluster", CLUSTER_OBJECT, "-n", PLATFORM, "--type=json", "-p", &patch])
        .await?;
    run_grants(env, program, &[], is_needed).await?;
    let is_examined = |cluster: &serde_json::Value| {
        (condition(cluster, "Ready")?["observedGeneration"] == cluster["metadata"]["generation"])
            .then_some(())
    };
    env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, Duration::from_secs(60), "examined", is_examined)
        .await
}
