//! `init --apply`, from servers that have nothing of ours to a rebuilt table.

use super::init::contains;
use super::newcomer::{Newcomer, ROWS};
use crate::case::{Case, case};
use crate::commands::cli::text;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{Lane, query};
use publication_e2e::error::Context;
use publication_e2e::proxy::{Fault, Rule};
use serde_json::json;

pub const CASES: &[Case] = &[
    case("init_apply_and_rebuild_are_the_only_commands", 2, |s| Box::pin(only_commands(s))).by_default(),
    case("init_apply_refuses_or_finishes", 2, |s| Box::pin(refuses_or_finishes(s))),
    case("init_apply_on_a_bare_server", 2, |s| Box::pin(bare_server(s))),
    case("init_apply_adds_a_database", 2, |s| Box::pin(adds_a_database(s))),
    case("init_apply_adds_a_workload", 2, |s| Box::pin(adds_a_workload(s))),
];

const ALL: &str = "--rebuilds --yes";
const READY: &str = "clickhouse is Ready.";
const REPLICATED: &str = "ReplicatedMergeTree('/clickhouse/tables/{uuid}/{shard}', '{replica}')";

async fn only_commands(s: &mut Stage) -> Result<()> {
    let new = Newcomer::start(s, &[2], &[]).await?;
    new.events(REPLICATED).await?;
    let mut seen = text(&new.init(ALL, 0, READY).await?);
    contains(&seen, &format!("publish shop.TABLE -n {}", new.namespace))?;
    let is_long = ["GRANT ", "Passed checks", "Nothing was written"].iter().any(|words| seen.contains(words));
    expect(&format!("details in\n{seen}"), &is_long, &false)?;
    new.rebuilds_under_inserts().await?;

    let before = new.state().await?;
    seen += &text(&new.init(ALL, 0, "keep PublicationCluster").await?);
    new.rebuild("shop.events --order-by user_id,at --if-changed").await?;
    expect("after both commands were repeated", &new.state().await?, &before)?;

    seen.extend(new.proxy.records().into_iter().map(|record| record.statement.text.clone()));
    for user in ["publisher", "rebuilder"] {
        let password = new.password(&format!("ch-{user}")).await?;
        expect("a password is in the output or in a statement", &seen.contains(&password), &false)?;
        query(1, new.cluster.member(1)?.http(), (user, &password), "SELECT 1", &[]).await?;
    }
    new.leave().await
}

async fn adds_a_database(s: &mut Stage) -> Result<()> {
    const ENTRIES: &str = "get publicationcluster clickhouse -o jsonpath={.spec.access[*].databases[*].name}";
    let new = Newcomer::start(s, &[1], &[]).await?;
    new.init("--yes", 0, READY).await?;
    let (url, (user, password)) = (new.proxy.url(), new.cluster.member(0)?.login());
    let login =
        [("CLICKHOUSE_URL", url.as_str()), ("CLICKHOUSE_USER", user), ("CLICKHOUSE_PASSWORD", password)];
    for words in ["add an access entry for more", "keep PublicationCluster"] {
        new.run("init --apply --clickhouse-cluster main --database more --yes", &login, 0, words).await?;
        expect("the databases", &new.kubectl(ENTRIES).await?.as_str(), &"shop more")?;
    }
    for table in ["shop.a", "more.a"] {
        new.run(&format!("publish {table} --query SELECT(7)id --order-by id"), &login, 0, "Succeeded")
            .await?;
        new.everywhere_gives(&format!("SELECT id FROM {table}"), "7").await?;
    }
    new.leave().await
}

// proves: Y-17
async fn adds_a_workload(s: &mut Stage) -> Result<()> {
    const HOLD: &str = "--rebuilds --hold-writers --yes";
    const WORKLOADS: &str = "SELECT name, parent FROM system.workloads ORDER BY name";
    let new = Newcomer::start(s, &[2], &[]).await?;
    if new.stage.lane == Lane::V24_8 {
        return new.is_refused(HOLD, "needs ClickHouse 25.8").await.map(drop);
    }
    new.events(REPLICATED).await?;
    new.init(ALL, 0, READY).await?;
    new.cluster.sql_everywhere("CREATE WORKLOAD mine").await?;
    new.is_refused(HOLD, "your only workload").await?;
    new.cluster.sql_everywhere("CREATE WORKLOAD reports IN mine SETTINGS max_concurrent_queries = 3").await?;
    new.is_refused(HOLD, "the query limits of your workloads").await?;
    new.cluster.sql_everywhere("CREATE RESOURCE my_slots (QUERY)").await?;
    new.is_refused("--rebuilds --hold-writers reports --yes", "needs one value each").await?;
    new.init(&format!("{HOLD} --verbose"), 0, "the workload writers is open on every replica").await?;
    new.everywhere_gives(WORKLOADS, "mine\t\nreports\tmine\nwriters\tmine").await?;

    for entity in ["WORKLOAD writers", "WORKLOAD reports", "WORKLOAD mine", "RESOURCE my_slots"] {
        new.cluster.sql_everywhere(&format!("DROP {entity}")).await?;
    }
    new.init(HOLD, 0, READY).await?;
    new.everywhere_gives(WORKLOADS, "all_queries\t\nwriters\tall_queries").await?;
    // These writers are outside the workload, so the pause refuses them as usual.
    new.rebuilds_under_inserts().await?;
    new.leave().await
}

async fn refuses_or_finishes(s: &mut Stage) -> Result<()> {
    let new = Newcomer::start(s, &[1, 1], &[]).await?;
    new.is_refused("--rebuilds", "Pass --yes").await?;
    weak_administrators(&new).await?;
    interruptions(&new).await?;
    new.run("grants --rebuild-creates", &[], 3, "has a rebuildUser; add one first").await?;
    a_user_without_a_secret(&new).await?;
    an_edited_cluster_gains_rebuilds(&new).await?;
    new.run("grants --rebuild-creates", &[], 0, "GRANT CREATE TABLE ON `shop`.* TO `rebuilder`;").await?;
    new.run("doctor", &[], 0, "").await?;
    a_rebalance_and_a_backfill(&new).await?;
    new.leave().await
}

/// The user `weak` has the administrator's password on the first server only.
async fn weak_administrators(new: &Newcomer<'_>) -> Result<()> {
    let (first, as_weak) = (new.cluster.member(0)?, format!("{ALL} --clickhouse-user weak"));
    first.sql(&format!("CREATE USER weak IDENTIFIED BY '{}'", first.login().1)).await?;
    new.cluster.sql(1, "CREATE USER weak IDENTIFIED BY 'another'").await?;
    new.cluster.sql_everywhere("GRANT SELECT, SHOW, SHOW ACCESS, CREATE USER ON *.* TO weak").await?;
    new.cluster.sql_everywhere("GRANT REMOTE, CREATE TEMPORARY TABLE ON *.* TO weak").await?;
    new.is_refused(&as_weak, "the user weak may not grant").await?;
    new.cluster.sql_everywhere("GRANT CURRENT GRANTS ON *.* TO weak WITH GRANT OPTION").await?;
    first.sql("REVOKE GRANT OPTION FOR ALTER SETTINGS ON shop.* FROM weak").await?;
    new.is_refused(&as_weak, "may not grant ALTER SETTINGS").await.map(drop)
}

/// The runs end with a Secret and no user, with a user and no grants, and with some grants.
async fn interruptions(new: &Newcomer<'_>) -> Result<()> {
    let mut passwords = Vec::new();
    for cut in [
        Rule::new(Fault::CutBeforeSend).containing("CREATE USER IF"),
        Rule::new(Fault::DropAnswer).containing("CREATE USER IF"),
        Rule::new(Fault::DropAnswer).containing("GRANT ON CLUSTER").nth(3),
    ] {
        new.proxy.rule(cut);
        new.init("--yes", 3, "Run the same command again").await?;
        passwords.push(new.password("ch-publisher").await?);
    }
    // A server that has lost the user gets it back with the same password.
    new.cluster.sql(1, "DROP USER publisher").await?;
    new.init("--yes", 0, READY).await?;
    expect("passwords", &passwords, &vec![new.password("ch-publisher").await?; 3])
}

async fn a_user_without_a_secret(new: &Newcomer<'_>) -> Result<()> {
    new.is_refused(&format!("{ALL} --rebuilder default"), "SQL cannot change its grants").await?;
    new.cluster.sql(1, "CREATE USER rebuilder IDENTIFIED BY 'its-own'").await?;
    new.is_refused(ALL, "create secret generic ch-rebuilder").await?;
    let store =
        "create secret generic ch-rebuilder --from-literal=username=rebuilder --from-literal=password";
    for (password, why) in [("another", "cannot log in"), ("its-own\n", "no line break")] {
        new.kubectl(&format!("{store}={password}")).await?;
        new.is_refused(ALL, why).await?;
        new.kubectl("delete secret ch-rebuilder").await?;
    }
    new.kubectl(&format!("{store}=its-own")).await?;
    new.is_refused(&format!("{ALL} --rebuilder other"), "is for another user").await.map(drop)
}

async fn an_edited_cluster_gains_rebuilds(new: &Newcomer<'_>) -> Result<()> {
    let edit = r#"{"spec":{"statementTimeoutSeconds":99,"accept":null}}"#;
    new.kubectl(&format!("patch publicationcluster clickhouse --type=merge -p {edit}")).await?;
    new.is_refused("--yes --allow-namespace other", "its access does not agree").await?;
    // This administrator reaches one server only, as through a forwarded port.
    new.cluster.sql(0, "GRANT ALTER SETTINGS ON shop.* TO weak WITH GRANT OPTION").await?;
    let said =
        text(&new.init(&format!("{ALL} --clickhouse-user weak"), 0, "add access[0].rebuildUser").await?);
    contains(&said, "run doctor in the operator's pod")?;
    let kept =
        new.kubectl("get publicationcluster clickhouse -o jsonpath={.spec.statementTimeoutSeconds}").await?;
    expect("the edit", &kept.as_str(), &"99")
}

async fn a_rebalance_and_a_backfill(new: &Newcomer<'_>) -> Result<()> {
    new.events(REPLICATED).await?;
    new.cluster.create_distributed("shop", "spread", "events", "id").await?;
    // The command would create this candidate with the author's login, so a manifest starts the rebalance.
    let rebalance = json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "TableRebuild",
        "metadata": {"name": "events", "namespace": new.namespace},
        "spec": {
            "clusterRef": {"name": "clickhouse"}, "database": "shop", "target": "events",
            "rebalance": {"distributed": "spread"}, "accept": ["MixedReads"], "maxPauseSeconds": 60,
        },
    });
    new.stage.env.apply(&rebalance).await?;
    new.run("rebuild shop.events --timeout 4m", &[], 0, "").await?;
    let half = ROWS / 2;
    new.everywhere_gives("SELECT count(), uniqExact(id % 2) FROM shop.events", &format!("{half}\t1")).await?;

    let summing = REPLICATED.replace("MergeTree", "SummingMergeTree");
    for create in [
        "DICTIONARY shop.weights ON CLUSTER main (id UInt64, weight UInt64 DEFAULT 1) PRIMARY KEY id SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0)",
        &format!("TABLE shop.daily ON CLUSTER main (day Date, total UInt64) ENGINE = {summing} ORDER BY day"),
        "MATERIALIZED VIEW shop.daily_view ON CLUSTER main TO shop.daily AS \
         SELECT toDate(at) AS day, sum(dictGet('shop.weights', 'weight', id)) AS total FROM shop.events GROUP BY day",
    ] {
        new.cluster.sql(0, &format!("CREATE {create}")).await?;
    }
    new.run("backfill shop.daily --yes --max-pause 60s --timeout 4m", &[], 0, "").await?;
    new.everywhere_gives("SELECT sum(total) FROM shop.daily", &half.to_string()).await
}

/// The test servers have no embedded Keeper, so the test's own Keeper takes its place in the printed file.
async fn bare_server(s: &mut Stage) -> Result<()> {
    let without =
        ["zookeeper", "keeper_map_path_prefix", "distributed_ddl", "macros", "remote_servers", "query_log"];
    let mut new = Newcomer::start(s, &[1], &without).await?;
    let printed = new.is_refused(ALL, "config.d/publication.xml").await?.stdout;
    let printed = String::from_utf8_lossy(&printed);
    let (head, rest) = printed.split_once("<keeper_server>").context("the embedded Keeper")?;
    let (keeper, rest) = rest.split_once("</keeper_server>").context("its end")?;
    let has_advice = [keeper.contains("<enable_ipv6>false<"), rest.contains("<query_log remove=")];
    expect(&printed, &has_advice, &[true, true])?;
    let address = new.keeper.address();
    let (_, port) = address.rsplit_once(':').context("Keeper's port")?;
    let file = head.to_owned() + &rest.replace("<port>9181<", &format!("<port>{port}<"));
    new.cluster.member(0)?.spec.add_file("config.d/publication.xml", &file)?;
    new.cluster.restart(0).await?;
    new.init(ALL, 0, READY).await?;
    new.events("MergeTree").await?;
    new.rebuilds_under_inserts().await?;
    // A replicated table needs the file's macros.
    new.rebuild("shop.events --engine ReplicatedMergeTree").await?;
    new.leave().await
}
