//! An option is obeyed or refused, also in the rarer forms of a command.

use super::cli::{run, text};
use crate::case::{Case, case};
use crate::sets::kind::ended;
use crate::stage::{SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::manifests::{self, CLUSTER_OBJECT, PLATFORM, Publication};
use serde_json::json;

pub const CASES: &[Case] = &[
    case("options_cluster_in_the_rollback_of_a_set", 2, |s| Box::pin(cluster_of_a_set(s))),
    case("options_evolve_in_a_resumed_rollback", 2, |s| Box::pin(resumed_rollback(s))),
];

/// The rollback of one table prints that of its set, and keeps `--cluster` in it.
async fn cluster_of_a_set(s: &mut Stage) -> Result<()> {
    let (cluster, name) = (&s.env.cluster, &s.database);
    let mut tables = Vec::new();
    for target in ["orders", "items"] {
        let candidate = format!("{target}__pub_1");
        cluster.table_with_rows(name, target, 3, 0).await?;
        cluster.table_with_rows(name, &candidate, 5, 100).await?;
        tables.push(Publication { candidate, ..Publication::new(SPACE, "", name, target, 5) });
    }
    let mut set = manifests::set(name, &tables);
    set["spec"]["retain"] = json!({"seconds": 3_600});
    s.env.apply(&set).await?;
    ended(s, name, "Succeeded").await?;

    let refusal = async |target: &str, cluster: &str| {
        let args = ["rollback", target, "-n", SPACE, "--cluster", cluster];
        let output = run(s.env.control_plane.kubeconfig(), &args, "").await?;
        expect(&text(&output), &output.status.code(), &Some(1)).map(|()| text(&output))
    };
    let own = format!("{PLATFORM}/{CLUSTER_OBJECT}");
    let said = refusal(&format!("set/{name}"), "platform/other").await?;
    expect(&said, &said.contains(&format!("was published on {own}")), &true)?;
    let said = refusal(&format!("{name}.orders"), &own).await?;
    let printed = said.split('`').nth(1).unwrap_or_default();
    expect(&said, &printed.contains(&own), &true)?;
    s.shell(&format!("{printed} --timeout 2m")).await?;
    expect("rows", &cluster.counts(name, "items").await?, &vec![3, 3])
}

async fn resumed_rollback(s: &mut Stage) -> Result<()> {
    s.merge_tree("orders", "id UInt64, note String", "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.orders VALUES (1, 'old')").await?;
    s.merge_tree("orders__pub_1", "id UInt64", "", "ORDER BY id").await?;
    s.on_first("INSERT INTO {db}.orders__pub_1 VALUES (2)").await?;
    s.create("TABLE", "orders_all", "(id UInt64) ENGINE = Distributed('main', '{db}', 'orders', id)").await?;
    let server = s.env.cluster.member(0)?;
    let (user, password) = server.login();
    let login = format!(
        "CLICKHOUSE_URL=http://{} CLICKHOUSE_USER='{user}' CLICKHOUSE_PASSWORD='{password}'",
        server.http()
    );
    let place =
        format!("-n {SPACE} --cluster {PLATFORM}/{CLUSTER_OBJECT} --database {} --timeout 2m", s.database);
    s.shell(&format!(
        "publication-operator publish {place} --target orders --candidate orders__pub_1 --rows 1 --retain 1h"
    ))
    .await?;
    // This run leaves the Distributed table as a run with `--evolve` does if it is killed.
    let rollback = format!("{login} publication-operator rollback orders {place} --invocation-id once");
    s.shell(&rollback).await?;
    s.shell(&format!("{rollback} --evolve")).await?;
    s.everywhere_gives("SELECT id, note FROM {db}.orders_all", "1\told").await
}
