//! X-1 to X-3: replicas and shards come and go under `discovery` and `membership: Follow`.

use crate::case::{Case, case};
use crate::publish::desk::Desk;
use crate::recovery::verdicts::applied;
use crate::rollback::cluster_condition;
use crate::shapes::UNEVEN;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{COLUMNS, Member, SHARDED};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, merge};
use publication_e2e::membership::Discovered;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("replicas_are_followed", 2, |s| Box::pin(replicas(s))).by_default(),
    case("shards_are_followed", UNEVEN, |s| Box::pin(shards(s))).dropping(),
    case("servers_join_after_the_load", UNEVEN, |s| Box::pin(after_the_load(s))),
    case("outdated_replica_is_followed", 2, |s| Box::pin(outdated(s))),
    case("renamed_hosts_are_followed", 2, |s| Box::pin(renamed_hosts(s))),
    case("strangers_are_not_followed", 2, |s| Box::pin(strangers(s))),
    case("copied_retired_table_is_dropped", 2, |s| Box::pin(copied_retired_table(s))).dropping(),
];

pub async fn follow(s: &mut Stage) -> Result<Discovered> {
    s.spoilt = true;
    let cluster = Discovered::start(&s.env).await?;
    // One server line has no grants on prefixes.
    let databases = json!([{"name": s.database}]);
    s.platform(|object| {
        merge(&mut object["spec"], &cluster.spec);
        object["spec"].as_object_mut().map(|spec| spec.remove("members"));
        object["spec"]["access"][0]["databases"] = databases;
    })
    .await?;
    let grants =
        s.shell(&format!("publication-operator grants --cluster {CLUSTER_OBJECT} -n {PLATFORM}")).await?;
    for grant in grants.split_terminator(";\n").filter(|grant| grant.contains("(X-3)")) {
        s.env.cluster.sql_everywhere(grant).await?;
    }
    s.env.wait_cluster_ready(SOON).await?;
    Ok(cluster)
}

/// The rows that generation `n` has in a shard.
fn rows(n: u64, shard: usize) -> String {
    format!("SELECT number + {} AS id, 'generation {n}' AS value FROM numbers({n})", 100 * shard)
}

/// Builds generation `n` on the listed servers. `shards` has the members of each shard that gets rows.
async fn build(s: &Stage, n: u64, shards: &[&[usize]]) -> Result<Publication> {
    let (cluster, table) = (&s.env.cluster, format!("{}.orders__pub_{n}", s.database));
    cluster
        .sql(0, &format!("CREATE TABLE {table} ON CLUSTER main ({COLUMNS}) ENGINE = {SHARDED} ORDER BY id"))
        .await?;
    for (shard, members) in shards.iter().enumerate() {
        cluster.sql(members[0], &format!("INSERT INTO {table} {}", rows(n, shard))).await?;
    }
    let (name, total) = (format!("{}-{n}", s.database), n * shards.len() as u64);
    Ok(Publication::new(SPACE, &name, &s.database, "orders", total).candidate(&format!("orders__pub_{n}")))
}

async fn is_live(s: &Stage, publication: &Publication, n: u64, shards: &[&[usize]]) -> Result<()> {
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
    has_generation(s, n, shards).await
}

async fn has_generation(s: &Stage, n: u64, shards: &[&[usize]]) -> Result<()> {
    for (shard, members) in shards.iter().enumerate() {
        for member in *members {
            let found = s
                .env
                .cluster
                .sql(*member, &format!("SELECT * FROM {}.orders ORDER BY id", s.database))
                .await?;
            expect(
                &format!("generation {n} on {member}"),
                &found,
                &s.env.cluster.sql(0, &rows(n, shard)).await?,
            )?;
        }
    }
    Ok(())
}

async fn publish(s: &Stage, n: u64, shards: &[&[usize]], fields: Value) -> Result<()> {
    let publication = build(s, n, shards).await?.with(fields);
    s.env.publish(&publication).await?;
    is_live(s, &publication, n, shards).await
}

/// Waits until the cluster's error has these words. A change of its labels spares the wait for the next periodic check.
pub async fn cluster_says(s: &Stage, words: &str) -> Result<()> {
    let look = json!({"metadata": {"labels": {"look": uuid::Uuid::new_v4().to_string()}}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &look).await?;
    let says = |it: &Value| it["status"]["error"]["message"].as_str()?.contains(words).then_some(());
    s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, words, says).await
}

async fn binding(s: &Stage) -> Result<String> {
    let row = "SELECT payload, _version FROM publication.publication_authority WHERE target_key = 'facade'";
    s.env.cluster.sql(0, row).await
}

/// An upgrade of the official operator gives every server another name in `remote_servers`.
// proves: X-2
async fn renamed_hosts(s: &mut Stage) -> Result<()> {
    let _endpoints = follow(s).await?;
    publish(s, 1, &[&[0, 1]], json!({"retain": {"seconds": 3600}})).await?;
    let replica = |member: &Member| {
        format!("<replica><host>localhost</host><port>{}</port></replica>", member.spec.tcp_port)
    };
    let replicas = String::from_iter(s.env.cluster.members.iter().map(replica));
    let shard = format!("<shard><internal_replication>true</internal_replication>{replicas}</shard>");
    for member in &s.env.cluster.members {
        member
            .configure(&format!(r#"<remote_servers replace="1"><main>{shard}</main></remote_servers>"#))
            .await?;
    }
    publish(s, 2, &[&[0, 1]], json!({"retain": {"seconds": 3600}})).await?;
    let is_renamed = |it: &Value| (it["status"]["members"][1]["host"] == "localhost").then_some(());
    s.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "the new names", is_renamed).await?;
    s.shell(&format!("publication-operator rollback {}.orders -n {SPACE} --timeout 2m", s.database)).await?;
    has_generation(s, 1, &[&[0, 1]]).await
}

// proves: X-1, X-2, X-3
async fn replicas(s: &mut Stage) -> Result<()> {
    let cluster = follow(s).await?;
    publish(s, 1, &[&[0, 1]], json!({})).await?;

    // A replica goes for good while the EXCHANGE waits for it.
    let second = build(s, 2, &[&[0, 1]]).await?.with(json!({"retain": {"seconds": 3600}}));
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.publish(&second).await?;
    s.wait(&second.name, "dispatched", |it| (it["status"]["phase"] == "InProgress").then_some(())).await?;
    s.env.cluster.respec(|spec| spec.unlisted = vec![1])?;
    s.env.cluster.kill9(1).await?;
    s.env.cluster.sql(0, "SYSTEM RELOAD CONFIG").await?;
    is_live(s, &second, 2, &[&[0]]).await?;
    s.env.cluster.replace_disk(1).await?;
    let dropped = || async { s.run_sql("drop-replica", 0).await.map(Seen::Done) };
    eventually(SOON, "the old server's Keeper session has expired", dropped).await?;
    let tables =
        format!("SELECT name FROM system.tables WHERE database = '{}' AND name != 'orders'", s.database);
    let oldest = s.env.cluster.sql(0, &tables).await?;
    expect("retained tables", &oldest.lines().count(), &1)?;

    // An empty server joins. Its installer copies neither the waiting candidate nor the retained table.
    let third = build(s, 3, &[&[0]]).await?;
    s.env.cluster.list_all_but(&[]).await?;
    s.env.publish(&third).await?;
    cluster_says(s, &format!("{}: ClickHouse refused the user", cluster.address(1))).await?;
    cluster.install(&s.env, &["orders__pub_3", "orders__retired_"]).await?;
    is_live(s, &third, 3, &[&[0, 1]]).await?;

    // The fifth retained table pushes out the one that the new server lacks.
    for n in 4..=7 {
        publish(s, n, &[&[0, 1]], json!({"retain": {"seconds": 3600}})).await?;
    }
    eventually(SOON, "the oldest has expired", || async {
        let left = s.env.cluster.sql(0, &tables).await?;
        Ok(Seen::when(!left.contains(&oldest), left))
    })
    .await?;

    // A volume is lost. Four tables are retained on purpose, which leaves no room for one by default.
    let eighth = build(s, 8, &[&[0, 1]]).await?.with(json!({"retain": {"seconds": 0}}));
    s.env.cluster.replace_disk(1).await?;
    s.env.publish(&eighth).await?;
    cluster.install(&s.env, &[]).await?;
    is_live(s, &eighth, 8, &[&[0, 1]]).await?;
    let events = s.shell("kubectl -n platform get events --field-selector reason=MembershipChanged").await?;
    let said = ["bound to 1 replica(s)", "bound to 2 replica(s)"].map(|words| events.contains(words));
    expect(&format!("events in {events}"), &said, &[true; 2])
}

/// Publishes generation 2, and leaves member 1 with a copy of generation 1 as its target.
async fn outdate_unlisted_replica(s: &Stage) -> Result<()> {
    let (cluster, database) = (&s.env.cluster, &s.database);
    let with_uuid = [("show_table_uuid_in_table_create_query_if_not_nil", "1")];
    let show = format!("SHOW CREATE TABLE {database}.orders FORMAT TSVRaw");
    let copied = cluster.member(0)?.sql_with(&show, &with_uuid).await?;
    cluster.sql(1, &format!("DROP TABLE {database}.orders SYNC")).await?;
    publish(s, 2, &[&[0]], json!({"retain": {"seconds": 3600}})).await?;
    cluster.sql(1, &copied).await?;
    Ok(())
}

/// An installer copies the tables, and publications go on before the server is in the cluster.
// proves: X-3
async fn outdated(s: &mut Stage) -> Result<()> {
    let _cluster = follow(s).await?;
    publish(s, 1, &[&[0, 1]], json!({})).await?;
    s.env.cluster.list_all_but(&[1]).await?;
    outdate_unlisted_replica(s).await?;

    s.env.cluster.list_all_but(&[]).await?;
    let (cluster, database) = (&s.env.cluster, &s.database);
    let tables = format!("SELECT name, uuid FROM system.tables WHERE database = '{database}' ORDER BY name");
    let (wanted, live) =
        (cluster.sql(0, &tables).await?, format!("SELECT * FROM {database}.orders ORDER BY id"));
    eventually(2 * SOON, "the same tables", || async {
        let found = cluster.sql(1, &tables).await?;
        Ok(Seen::when(found == wanted, found))
    })
    .await?;
    expect("rows", &cluster.sql(1, &live).await?, &cluster.sql(0, &rows(2, 0)).await?)?;
    publish(s, 3, &[&[0, 1]], json!({})).await
}

/// Gives member 1 the one table of member 0 with such a name, with its UUID, as the Altinity operator does.
async fn copy_table(s: &Stage, like: &str) -> Result<()> {
    let show = format!(
        "SELECT create_table_query FROM system.tables WHERE database = '{}' AND name LIKE '{like}' \
         SETTINGS show_table_uuid_in_table_create_query_if_not_nil = 1 FORMAT TSVRaw",
        s.database
    );
    s.env.cluster.sql(1, &s.env.cluster.sql(0, &show).await?).await.map(drop)
}

/// An installer copies the old table just before a cleanup drops it, and lists the server afterwards.
// proves: X-3, R-5
async fn copied_retired_table(s: &mut Stage) -> Result<()> {
    let _cluster = follow(s).await?;
    s.env.cluster.list_all_but(&[1]).await?;
    publish(s, 1, &[&[0]], json!({})).await?;
    let second = build(s, 2, &[&[0]]).await?;
    let drop = s.env.rule(Rule::new(Fault::HoldRequest).kind(StatementKind::Drop))?;
    s.env.publish(&second).await?;
    drop.reached(1, SOON).await?;
    copy_table(s, "orders__retired_%").await?;
    drop.release();
    is_live(s, &second, 2, &[&[0]]).await?;
    publish(s, 3, &[&[0]], json!({})).await?;
    copy_table(s, "orders").await?;
    // Nothing proves what this table is, so it has to stay.
    let (database, unknown) = (&s.database, "orders__retired_0123456789abcdef");
    s.env
        .cluster
        .sql(
            1,
            &format!("CREATE TABLE {database}.{unknown} ENGINE = MergeTree ORDER BY id AS {}", rows(7, 0)),
        )
        .await?;
    let retired =
        format!("SELECT name FROM system.tables WHERE database = '{database}' AND name != 'orders'");
    expect("retired tables of the new server", &s.env.cluster.sql(1, &retired).await?.lines().count(), &2)?;

    s.env.cluster.list_all_but(&[]).await?;
    eventually(2 * SOON, "the copy is dropped", || async {
        let left = s.env.cluster.sql(1, &retired).await?;
        Ok(Seen::when(left.trim() == unknown, left))
    })
    .await?;
    let blocked = cluster_condition(s, "ExpiryBlocked", Some("True")).await?;
    expect(&blocked, &(blocked.contains(unknown), blocked.matches("__retired_").count()), &(true, 1))?;
    has_generation(s, 3, &[&[0, 1]]).await?;
    publish(s, 4, &[&[0, 1]], json!({})).await
}

// proves: X-2, P-3
async fn shards(s: &mut Stage) -> Result<()> {
    let _cluster = follow(s).await?;
    let (one, both): (&[&[usize]], &[&[usize]]) = (&[&[0, 1]], &[&[0, 1], &[2]]);
    publish(s, 1, both, json!({})).await?;

    let before = binding(s).await?;
    s.env.cluster.list_all_but(&[2]).await?;
    cluster_says(s, "has no server left").await?;
    expect("the binding row", &binding(s).await?, &before)?;
    applied(s, "rebound-cluster").await?;
    s.env.wait_cluster_ready(SOON).await?;

    // A shard joins in the middle of a swap, with a target and without the candidate.
    s.env.cluster.sql(2, &format!("TRUNCATE TABLE {}.orders", s.database)).await?;
    let second = build(s, 2, one).await?.with(json!({"retain": {"seconds": 1}}));
    s.env.cluster.member(1)?.ddl_pause().await?;
    s.env.publish(&second).await?;
    s.wait(&second.name, "dispatched", |it| (it["status"]["phase"] == "InProgress").then_some(())).await?;
    s.env.cluster.list_all_but(&[]).await?;
    let waiting =
        s.wait(&second.name, "drift", |it| (it["status"]["cause"] == "InventoryDrift").then(|| it.clone()));
    expect("the outcome meanwhile", &waiting.await?["status"]["outcome"], &Value::Null)?;
    s.env.cluster.member(1)?.ddl_resume().await?;
    is_live(s, &second, 2, one).await?;
    publish(s, 3, both, json!({})).await?;
    eventually(SOON, "the retained table has expired", || async {
        s.published_by_shard(&[3, 3]).await.map(Seen::Done)
    })
    .await
}

/// `publish` must not call for a person while the operator brings a new server up to date.
// proves: X-3
async fn after_the_load(s: &mut Stage) -> Result<()> {
    let _cluster = follow(s).await?;
    let desk = Desk::new(s).await?;
    publish(s, 1, &[&[0, 1], &[2]], json!({})).await?;

    // While no server is new, a candidate that some lack is the author's mistake.
    let local = format!(
        "CREATE TABLE {0}.orders__pub_local ({COLUMNS}) ENGINE = ReplicatedMergeTree('/{0}/local', 'a') ORDER BY id",
        s.database
    );
    s.env.cluster.sql(0, &local).await?;
    desk.run(s, &["--candidate", "orders__pub_local", "--rows", "1"], 4, "CANDIDATE_INVALID").await?;

    s.env.cluster.list_all_but(&[1, 2]).await?;
    cluster_says(s, "has no server left").await?;
    applied(s, "rebound-cluster").await?;
    s.env.wait_cluster_ready(SOON).await?;
    s.env.cluster.sql(2, &format!("TRUNCATE TABLE {}.orders", s.database)).await?;

    outdate_unlisted_replica(s).await?;

    build(s, 3, &[&[0]]).await?;
    s.env.cluster.list_all_but(&[2]).await?;
    desk.run(s, &["--candidate", "orders__pub_3", "--rows", "3", "--timeout", "3m"], 0, "Succeeded").await?;
    has_generation(s, 3, &[&[0, 1]]).await?;

    build(s, 4, &[&[0, 1]]).await?;
    build(s, 5, &[&[0, 1]]).await?;
    s.env.cluster.list_all_but(&[]).await?;
    desk.run(s, &["--candidate", "orders__pub_4", "--rows", "4"], 0, "Succeeded").await?;
    expect("rows with a new shard", &s.env.cluster.counts(&s.database, "orders").await?, &vec![4, 4, 0])?;

    // The sharding key now puts some of the loaded rows on the new shard.
    s.env.cluster.create_distributed(&s.database, "orders_all", "orders", "id").await?;
    let by_key = ["--candidate", "orders__pub_5", "--rows", "5", "--distribute-by", "orders_all"];
    let by_key = [&by_key[..], &["--accept", "OverlappingLoads"]].concat();
    desk.run(s, &by_key, 4, "distributeBy: 2 of 5 rows").await?;
    has_generation(s, 4, &[&[0, 1]]).await?;

    desk.run(s, &["--candidate", "orders__pub_misspelt", "--rows", "1"], 4, "CANDIDATE_INVALID").await?;
    Ok(())
}

// proves: X-1, X-2
async fn strangers(s: &mut Stage) -> Result<()> {
    let cluster = follow(s).await?;
    let before = binding(s).await?;
    let with_host = |host: &str| {
        let shard = format!("<shard><replica><host>{host}</host><port>1</port></replica></shard>");
        format!(r#"<remote_servers><main replace="replace">{shard}</main></remote_servers>"#)
    };
    s.env.cluster.member(1)?.configure(&with_host("127.0.0.1")).await?;
    cluster_says(s, "has a different system.clusters").await?;

    // A server with another place in Keeper.
    s.env.cluster.replace_disk(1).await?;
    s.env.cluster.member(1)?.configure("<keeper_map_path_prefix>/elsewhere</keeper_map_path_prefix>").await?;
    s.env.cluster.restart(1).await?;
    cluster.install(&s.env, &[]).await?;
    cluster_says(s, "reads a different binding row").await?;

    s.env.cluster.member(0)?.configure(&with_host("127.0.0.1:9/")).await?;
    let template = json!({"spec": {"discovery": {"memberUrl": "http://{host}:9"}}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &template).await?;
    cluster_says(s, "127.0.0.1:9/:1 (replica 1) does not fit it").await?;
    expect("the binding row", &binding(s).await?, &before)
}
