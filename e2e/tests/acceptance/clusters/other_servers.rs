//! The cluster is cloned or moved to other servers on the same Keeper, or gets another name (docs/operations/restores.md).

use super::restored::says;
use crate::admission::{OTHER, other_name_refused};
use crate::case::{Case, case};
use crate::looks::{TARGET, text};
use crate::recovery::verdicts::{settled, verdicts};
use crate::rollback::{command, expect_rows, keep, named, publish};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::{CLUSTER, ClickHouseCluster, ClusterSpec};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, condition};
use publication_e2e::poll::{Seen, eventually};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("restores_into_a_clone", 2, |s| Box::pin(cloned(s))),
    case("restores_into_new_servers", 2, |s| Box::pin(moved(s))),
    case("restores_cluster_gets_another_name", 2, |s| Box::pin(renamed(s))),
];

const STAGING: &str = "staging";

/// Publishes once, and restores a backup on a new server that uses the same Keeper.
async fn restored_elsewhere(s: &mut Stage) -> Result<ClickHouseCluster> {
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    publish(s, 4, json!({})).await?;
    let (database, original) = (&s.database, &s.env.cluster);
    original
        .sql(0, &format!("BACKUP DATABASE publication, DATABASE {database} TO File('{database}')"))
        .await?;

    let mut spec = ClusterSpec::new(1, original.spec.zookeeper.clone(), s.env.work.path())?;
    // Servers in one folder share their backups.
    spec.members[0].dir = original.spec.members[0].dir.with_file_name(database);
    spec.publisher_password = original.publisher_password().to_owned();
    let new = ClickHouseCluster::start_spec(spec, s.lane).await?;
    new.sql(0, &format!("RESTORE DATABASE {database} FROM File('{database}')")).await?;
    new.grant_on(database).await?;
    new.sql(0, &s.sql_of("restore-definition", &[("nightly", database)])?).await?;
    Ok(new)
}

fn members(cluster: &ClickHouseCluster) -> Value {
    json!([{"endpoint": format!("http://{}", cluster.spec.members[0].http())}])
}

/// Waits until the PublicationCluster has this reason for its Ready condition, or is ready if there is none.
async fn cluster_is(s: &Stage, name: &str, reason: Option<&str>) -> Result<Value> {
    let found = |cluster: &Value| {
        let ready = condition(cluster, "Ready")?;
        let is_current = ready["observedGeneration"] == cluster["metadata"]["generation"];
        (is_current && reason.map_or(ready["status"] == "True", |it| ready["reason"] == it))
            .then(|| cluster["status"].clone())
    };
    s.env.wait_for(Kind::Cluster, PLATFORM, name, SOON, reason.unwrap_or("Ready"), found).await
}

/// Gives what `adjudicate` printed, the verdict's condition, and its message.
async fn rebound(s: &Stage, cluster: &str) -> Result<(String, String, String)> {
    let before = verdicts(s).await?;
    let printed =
        s.run_sh("rebound-moved", &[(CLUSTER_OBJECT, cluster), ("--reason", "2>&1 --reason")]).await?;
    let name = verdicts(s).await?.into_iter().find(|name| !before.contains(name)).context("a new verdict")?;
    let (condition, _, message) = settled(s, &name).await?;
    Ok((printed, condition, message))
}

// proves: J-4, B-5
async fn cloned(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    let clone = restored_elsewhere(s).await?;
    let mut staging = s.env.publication_cluster();
    staging["metadata"]["name"] = STAGING.into();
    staging["spec"]["members"] = members(&clone);
    s.env.apply(&staging).await?;
    let status = cluster_is(s, STAGING, Some("IncompleteInventory")).await?;

    let (_, condition, message) = rebound(s, STAGING).await?;
    expect(&message, &condition.as_str(), &"Refused")?;
    says(&message, "is active in Keeper")?;
    says(text(&status["error"]["message"]), "A clone needs a control table of its own")?;
    staging["spec"]["membership"] = "Follow".into();
    s.env.apply(&staging).await?;
    let status = cluster_is(s, STAGING, Some("IncompleteInventory")).await?;
    says(text(&status["error"]["message"]), "A clone needs a control table of its own")?;

    s.shell(&format!("kubectl -n {PLATFORM} delete publicationcluster {STAGING}")).await?;
    clone.sql(0, &s.sql_of("drop-on-clone", &[])?).await?;
    s.env.apply(&staging).await?;
    let own = cluster_is(s, STAGING, None).await?;
    let original = cluster_is(s, CLUSTER_OBJECT, None).await?;
    expect("they share a control table", &(own["facadeRoot"] == original["facadeRoot"]), &false)?;

    publish(s, 5, json!({})).await?;
    publish_on(s, &clone, STAGING, 6).await?;
    s.published(5).await
}

async fn publish_on(s: &Stage, cluster: &ClickHouseCluster, name: &str, rows: u64) -> Result<()> {
    let publication = named(s, "there", rows).with(json!({"clusterRef": {"name": name}}));
    cluster.table_with_rows(&s.database, &publication.candidate, rows, 0).await?;
    s.env.publish(&publication).await?;
    s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
    expect("rows on the new server", &cluster.counts(&s.database, TARGET).await?, &vec![rows])
}

// proves: J-4
async fn moved(s: &mut Stage) -> Result<()> {
    s.spoilt = true;
    let new = restored_elsewhere(s).await?;
    let root = cluster_is(s, CLUSTER_OBJECT, None).await?["facadeRoot"].take();
    for member in 0..2 {
        s.env.kill_member(member).await?;
    }
    s.platform(|cluster| cluster["spec"]["members"] = members(&new)).await?;
    let (printed, message) = eventually(SOON, "the sessions of the old servers have expired", || async {
        let (printed, condition, message) = rebound(s, CLUSTER_OBJECT).await?;
        Ok(if condition == "Applied" { Seen::Done((printed, message)) } else { Seen::not_yet(message) })
    })
    .await?;
    says(&printed, "warning: no earlier server remains")?;
    says(&message, "Warning: no earlier server remains")?;
    expect("the control table", &cluster_is(s, CLUSTER_OBJECT, None).await?["facadeRoot"], &root)?;
    publish_on(s, &new, CLUSTER_OBJECT, 6).await
}

// proves: B-1, B-5
async fn renamed(s: &mut Stage) -> Result<()> {
    const REMEDY: &str = "If the cluster was renamed, keep th";
    s.spoilt = true;
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    publish(s, 4, keep(86_400)).await?;

    s.env.cluster.respec(|spec| spec.cluster = "renamed".into())?;
    s.env.cluster.sql_everywhere("SYSTEM RELOAD CONFIG").await?;
    s.run_sh("look-at-cluster", &[]).await?;
    says(
        text(&cluster_is(s, CLUSTER_OBJECT, Some("UnsupportedTopology")).await?["error"]["message"]),
        REMEDY,
    )?;
    let mut edited = s.env.publication_cluster();
    edited["spec"]["clusterName"] = "renamed".into();
    let refused = s.env.apply(&edited).await.err().context("a refusal")?;
    says(&refused.to_string(), "keep its old name in remote_servers")?;
    says(text(&other_name_refused(s).await?["message"]), REMEDY)?;
    s.env.control_plane.delete(Kind::Cluster, PLATFORM, OTHER).await?;

    let replica = |port| format!("<replica><host>127.0.0.1</host><port>{port}</port></replica>");
    let replicas: String = s.env.cluster.spec.members.iter().map(|it| replica(it.tcp_port)).collect();
    let shard = format!("<shard><internal_replication>true</internal_replication>{replicas}</shard>");
    let old_name =
        format!("<remote_servers><{CLUSTER}><secret>test</secret>{shard}</{CLUSTER}></remote_servers>");
    for member in &s.env.cluster.members {
        member.configure(&old_name).await?;
    }
    s.run_sh("look-at-cluster", &[]).await?;
    cluster_is(s, CLUSTER_OBJECT, None).await?;
    command(s, "rollback", &[], 0).await?;
    expect_rows(s, 3, &[4]).await?;
    // This candidate is created under the new name.
    publish(s, 5, json!({})).await?;
    expect_rows(s, 5, &[3, 4]).await
}
