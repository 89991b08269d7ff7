//! B-4, B-6: a facade is created for the first time, and not everything goes well: the statement is in the queue once,
//! however often the cluster is looked at. And two clusters on one Keeper.

use crate::case::{Case, case};
use crate::commands::cli;
use crate::looks::{TARGET, text};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::{CLUSTER, ClickHouseCluster, ClusterSpec, PUBLISHER};
use publication_e2e::ddl::{DdlEntry, count_kind};
use publication_e2e::environment::FACADE_KEY;
use publication_e2e::error::Context;
use publication_e2e::keeper::{KEEPER_MAP_PREFIX, Keeper, KeeperRow};
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, CONTROL_DATABASE, PLATFORM, Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};
use uuid::Uuid;

pub const CASES: &[Case] = &[
    case("facade_refused_by_the_servers", 2, |s| Box::pin(refused_by_the_servers(s))),
    case("facade_created_on_one_member_so_far", 2, |s| Box::pin(on_one_member(s))),
    case("servers_that_require_no_engine_grant", 2, |s| Box::pin(without_engine_grants(s))),
    case("new_cluster_object_over_a_facade", 2, |s| Box::pin(over_a_facade(s))),
    case("two_clusters_on_one_keeper", 2, |s| Box::pin(two_clusters(s))),
];

/// How often a state that must last is looked at.
const LOOKS: usize = 4;

/// A cluster beside the stage's, of the same name, and the PublicationCluster that is about it.
struct Beside {
    name: String,
    cluster: ClickHouseCluster,
    keeper: Keeper,
}

impl Beside {
    async fn start(s: &Stage, name: &str, at: &KeeperServer, change: fn(&mut ClusterSpec)) -> Result<Self> {
        let name = format!("{}-{name}", s.database);
        let dir = s.env.work.subdir(&name)?;
        let mut spec = ClusterSpec::new(2, at.address(), &dir)?;
        spec.publisher_password = s.env.cluster.publisher_password().to_owned();
        change(&mut spec);
        let cluster = ClickHouseCluster::start_spec(spec, s.lane).await?;
        cluster.create_database(CONTROL_DATABASE).await?;
        Ok(Self { name, cluster, keeper: at.keeper() })
    }

    async fn apply(&self, s: &Stage) -> Result<()> {
        let mut object = s.env.publication_cluster();
        object["metadata"]["name"] = self.name.as_str().into();
        let urls = self.cluster.members.iter().map(|m| format!("http://{}", m.spec.http()));
        object["spec"]["members"] = urls.map(|url| json!({ "endpoint": url })).collect();
        s.env.apply(&object).await
    }

    /// Waits until `Ready` has this reason and exactly this message, with the rule behind it.
    async fn says(&self, s: &Stage, reason: &str, message: &str) -> Result<Value> {
        let exactly = |o: &Value| {
            let ready = condition(o, "Ready")?;
            (ready["reason"] == reason && ready["message"] == message).then(|| o.clone())
        };
        let what = format!("Ready: {reason} {message}");
        s.env.wait_for(Kind::Cluster, PLATFORM, &self.name, SOON, &what, exactly).await
    }

    /// Statements of the operator that a member has accepted.
    async fn statements(&self, member: usize, part: &str) -> Result<usize> {
        let sent = format!(
            "user = '{PUBLISHER}' AND is_initial_query AND type = 'QueryStart' AND position(query, '{part}') > 0"
        );
        Ok(self.cluster.member(member)?.logged(&sent).await?.len())
    }

    /// Has it looked at, and waits until the look begins: any earlier one is over then.
    async fn look(&self, s: &Stage) -> Result<()> {
        const PROBE: &str = "tcpPort()";
        let before = self.statements(0, PROBE).await?;
        let patch = json!({"metadata": {"labels": {"look": Uuid::new_v4().to_string()}}});
        s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, &self.name, &patch).await?;
        eventually(SOON, "another look", || async {
            let now = self.statements(0, PROBE).await?;
            Ok(Seen::when(now > before, format!("{now} looks")))
        })
        .await
    }

    /// The statement was sent so many times, and nothing else was.
    async fn sent(&self, times: usize) -> Result<()> {
        let entries = self.keeper.ddl_entries().await?;
        let facade = format!("{CONTROL_DATABASE}.publication_authority");
        expect("CREATE entries in Keeper", &count_kind(&entries, "CREATE", Some(&facade)), &times)?;
        expect("entries in Keeper", &entries.len(), &times)
    }

    /// It stays so, however often it is looked at, and by whichever process.
    async fn stays(&self, s: &mut Stage, reason: &str, message: &str, times: usize) -> Result<()> {
        self.stays_with("Bootstrapping", s, (reason, message), times).await
    }

    async fn stays_with(
        &self,
        facade_is: &str,
        s: &mut Stage,
        (reason, message): (&str, &str),
        times: usize,
    ) -> Result<()> {
        let generation = self.says(s, reason, message).await?["metadata"]["generation"].clone();
        for look in 0..LOOKS {
            self.look(s).await?;
            if look == LOOKS / 2 {
                s.env.operator(0)?.restart().await?;
            }
            self.sent(times).await?;
        }
        let object = self.says(s, reason, message).await?;
        expect("generation", &object["metadata"]["generation"], &generation)?;
        let facade = condition(&object, "FacadeReady").cloned().unwrap_or_default();
        expect("FacadeReady", &(text(&facade["status"]), text(&facade["reason"])), &("False", facade_is))
    }

    /// The root of the facade, once it is ready.
    async fn ready(&self, s: &Stage) -> Result<String> {
        self.look(s).await?;
        root_when_ready(s, &self.name).await
    }

    /// A target and its candidate with 7 rows.
    async fn tables(&self, s: &Stage) -> Result<()> {
        self.cluster.create_database(&s.database).await?;
        self.cluster.table_with_rows(&s.database, TARGET, 4, 0).await?;
        self.cluster.table_with_rows(&s.database, "orders__pub_1", 7, 100).await
    }

    /// Published through it; the name of the object.
    async fn publish(&self, s: &Stage) -> Result<String> {
        let publication = Publication::new(SPACE, &self.name, &s.database, TARGET, 7);
        let mut object = publication.manifest();
        object["spec"]["clusterRef"]["name"] = self.name.as_str().into();
        s.env.apply(&object).await?;
        s.env.wait_outcome(SPACE, &publication.name, "Succeeded", SOON).await?;
        Ok(publication.name)
    }

    async fn doctor(&self, s: &Stage, code: i32) -> Result<Value> {
        let args = ["doctor", "--cluster", &self.name, "-n", PLATFORM, "-o", "json"];
        let output = cli::run(s.env.control_plane.kubeconfig(), &args, "").await?;
        let shown = cli::text(&output);
        expect(&format!("exit code of\n{shown}"), &output.status.code(), &Some(code))?;
        serde_json::from_slice(&output.stdout).context(shown)
    }

    async fn end(self, s: &Stage) -> Result<()> {
        self.forget_object(s).await
    }

    async fn forget_object(&self, s: &Stage) -> Result<()> {
        s.env.control_plane.delete(Kind::Cluster, PLATFORM, &self.name).await?;
        s.env.control_plane.wait_gone(Kind::Cluster, PLATFORM, &self.name, SOON).await
    }
}

async fn root_when_ready(s: &Stage, name: &str) -> Result<String> {
    let ready = |o: &Value| {
        let ready = condition(o, "Ready")?["status"] == "True";
        ready.then(|| text(&o["status"]["facadeRoot"]).to_owned())
    };
    s.env.wait_for(Kind::Cluster, PLATFORM, name, SOON, "Ready", ready).await
}

/// No member has `keeper_map_path_prefix`: both refuse the table. The failure is known, so nothing is sent again until
/// the members were given the prefix and restarted.
// proves: B-4, B-6
async fn refused_by_the_servers(s: &mut Stage) -> Result<()> {
    let zookeeper = KeeperServer::start(&s.env.work.subdir(&format!("{}-keeper", s.database))?).await?;
    let mut beside = Beside::start(s, "no-prefix", &zookeeper, |spec| spec.keeper_map_prefix.clear()).await?;
    beside.apply(s).await?;
    // 36: BAD_ARGUMENTS, "KeeperMap is disabled because 'keeper_map_path_prefix' config is not defined".
    let mut failed: Vec<String> =
        beside.cluster.members.iter().map(|m| format!("{} code 36", m.spec.shown())).collect();
    failed.sort();
    let message = format!(
        "the control table could not be created: {}. Check keeper_map_path_prefix and the user's grants. The operator retries after a spec edit or a replica restart, or within an hour",
        failed.join(", ")
    );
    beside.stays(s, "CapabilityMissing", &format!("{message} (B-4)"), 1).await?;
    expect("facades in Keeper", &zookeeper.keeper().keeper_map_roots().await?, &Vec::new())?;
    let report = beside.doctor(s, 1).await?;
    let checks = report["checks"].as_array().cloned().unwrap_or_default();
    let said = checks.iter().any(|c| {
        c["level"] == "block"
            && c["check"] == "facade"
            && c["code"] == "CAPABILITY_MISSING"
            && c["message"] == message
    });
    expect(&format!("doctor says it too: {report:#}"), &said, &true)?;
    beside.sent(1).await?;

    // An edit that mends nothing is one more attempt, and no more than one.
    let edit = json!({"spec": {"statementTimeoutSeconds": 179}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, &beside.name, &edit).await?;
    eventually(SOON, "another attempt", || async {
        let entries = beside.keeper.ddl_entries().await?;
        let done = entries.len() == 2 && entries.iter().all(DdlEntry::is_terminal_everywhere);
        Ok(Seen::when(done, format!("{} entries", entries.len())))
    })
    .await?;
    beside.stays(s, "CapabilityMissing", &format!("{message} (B-4)"), 2).await?;

    // Both end before one begins: nothing is sent to half of a cluster.
    beside.cluster.respec(|spec| spec.keeper_map_prefix = KEEPER_MAP_PREFIX.to_owned())?;
    for member in 0..2 {
        beside.cluster.kill9(member).await?;
    }
    for member in 0..2 {
        beside.cluster.restart(member).await?;
    }
    let root = beside.ready(s).await?;
    beside.sent(3).await?;
    let roots = zookeeper.keeper().keeper_map_roots().await?;
    expect("facades in Keeper", &roots, &vec![format!("/publication/{root}")])?;
    beside.doctor(s, 0).await?;
    beside.end(s).await
}

/// One member does not run the statement for now.
// proves: B-6, S12
async fn on_one_member(s: &mut Stage) -> Result<()> {
    let zookeeper = KeeperServer::start(&s.env.work.subdir(&format!("{}-keeper", s.database))?).await?;
    let beside = Beside::start(s, "partly", &zookeeper, |_| ()).await?;
    // For want of a right a server refuses the statement itself, and nothing comes into the queue.
    beside
        .cluster
        .sql_everywhere(&format!("REVOKE CREATE TABLE ON {CONTROL_DATABASE}.* FROM {PUBLISHER}"))
        .await?;
    beside.apply(s).await?;
    let refused = "ClickHouse refused to create the control table: the user lacks a grant (B-6)";
    beside.says(s, "AccessDenied", refused).await?;
    beside.sent(0).await?;
    s.env.operator(0)?.kill9().await?;
    beside.cluster.reset_publisher().await?;
    let second = beside.cluster.member(1)?;
    second.ddl_pause().await?;
    s.env.operator(0)?.restart().await?;
    let waits = format!("has not finished on {}", second.spec.shown());
    let message = format!("the control table is not ready: its CREATE {waits} (B-6)");
    beside.stays(s, "AuthorityUnavailable", &message, 1).await?;
    for (member, wanted) in [(0, "1"), (1, "0")] {
        let count = "SELECT count() FROM system.tables WHERE name = 'publication_authority'";
        let found = beside.cluster.sql(member, count).await?;
        expect(&format!("facades of member {member}"), &found.trim(), &wanted)?;
    }
    let report = beside.doctor(s, 2).await?;
    let unfinished = format!("Its CREATE TABLE has not finished on {}", second.spec.shown());
    expect(
        &format!("names who is waited for: {report:#}"),
        &report.to_string().contains(&unfinished),
        &true,
    )?;
    // No look spans the change: it would see a member without the facade, and then a queue that is done with it.
    s.env.operator(0)?.kill9().await?;
    second.ddl_resume().await?;
    eventually(SOON, "the entry ends", || async {
        let entries = beside.keeper.ddl_entries().await?;
        Ok(Seen::when(entries.iter().all(DdlEntry::is_terminal_everywhere), format!("{entries:?}")))
    })
    .await?;
    s.env.operator(0)?.restart().await?;
    let root = beside.ready(s).await?;
    beside.sent(1).await?;
    let requests = beside.statements(0, "CREATE TABLE").await? + beside.statements(1, "CREATE TABLE").await?;
    expect("CREATE requests", &requests, &1)?;
    let roots = zookeeper.keeper().keeper_map_roots().await?;
    expect("facades in Keeper", &roots, &vec![format!("/publication/{root}")])?;
    beside.end(s).await
}

/// The official image has `table_engines_require_grant` off, and the test servers have it on. With it off, the operator
/// needs no `TABLE ENGINE`, and the printed grants, which include it, work as well.
// proves: B-6
async fn without_engine_grants(s: &mut Stage) -> Result<()> {
    const OFF: &str = "<access_control_improvements><table_engines_require_grant>false</table_engines_require_grant>\
                       </access_control_improvements>";
    let zookeeper = KeeperServer::start(&s.env.work.subdir(&format!("{}-keeper", s.database))?).await?;
    let mut beside = Beside::start(s, "no-engine-grant", &zookeeper, |_| ()).await?;
    beside.cluster.sql_everywhere(&format!("REVOKE TABLE ENGINE ON KeeperMap FROM {PUBLISHER}")).await?;
    beside.apply(s).await?;
    let refused = "ClickHouse refused to create the control table: the user lacks a grant (B-6)";
    beside.says(s, "AccessDenied", refused).await?;

    // The operator must not meet one server with the setting and one without.
    s.env.operator(0)?.kill9().await?;
    for member in 0..2 {
        beside.cluster.member(member)?.configure(OFF).await?;
        beside.cluster.restart(member).await?;
    }
    s.env.operator(0)?.restart().await?;
    beside.ready(s).await?;
    beside.doctor(s, 0).await?;

    beside.cluster.reset_publisher().await?;
    beside.tables(s).await?;
    beside.publish(s).await?;
    expect("rows of the target", &beside.cluster.counts(&s.database, TARGET).await?, &vec![7, 7])?;
    beside.doctor(s, 0).await?;
    beside.end(s).await
}

/// The object was lost and is applied again: with the facade that is there, nothing is taken for granted of the queue. What
/// it still has of the CREATE shows the way through; when that is gone, the CREATE is sent once more, and changes nothing.
// proves: B-4, B-6
async fn over_a_facade(s: &mut Stage) -> Result<()> {
    let zookeeper = KeeperServer::start(&s.env.work.subdir(&format!("{}-keeper", s.database))?).await?;
    let beside = Beside::start(s, "again", &zookeeper, |_| ()).await?;
    beside.apply(s).await?;
    let root = beside.ready(s).await?;
    beside.forget_object(s).await?;
    beside.apply(s).await?;
    expect("the root", &beside.ready(s).await?, &root)?;
    beside.sent(1).await?;

    // What was published through it says nothing of the queue as it is today.
    beside.tables(s).await?;
    beside.publish(s).await?;
    let facade = format!("/publication/{root}");
    let rows = beside.keeper.keeper_map_rows(&facade).await?;
    beside.forget_object(s).await?;
    beside.keeper.forget_entries().await?;
    let second = beside.cluster.member(1)?;
    second.ddl_pause().await?;
    beside.apply(s).await?;
    let message = format!(
        "the control table is not ready: its CREATE has not finished on {} (B-6)",
        second.spec.shown()
    );
    beside.stays_with("Unproven", s, ("AuthorityUnavailable", &message), 1).await?;
    second.ddl_resume().await?;
    expect("the root", &beside.ready(s).await?, &root)?;
    // Not once for each look, process or edit.
    beside.keeper.forget_entries().await?;
    s.env.operator(0)?.restart().await?;
    let edit = json!({"spec": {"statementTimeoutSeconds": 179}});
    s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, &beside.name, &edit).await?;
    beside.look(s).await?;
    beside.ready(s).await?;
    beside.sent(0).await?;
    expect("rows of the facade", &beside.keeper.keeper_map_rows(&facade).await?, &rows)?;
    beside.end(s).await
}

async fn rows_of(s: &Stage, root: &str) -> Result<Vec<KeeperRow>> {
    s.env.keeper().keeper_map_rows(&format!("/publication/{root}")).await
}

/// Keys of the slots, without the binding row.
fn slots(rows: &[KeeperRow]) -> Vec<&str> {
    rows.iter().map(|row| row.key.as_str()).filter(|key| *key != FACADE_KEY).collect()
}

/// Two clusters with one name, on one Keeper and one DDL queue, publish a table of the same name: each has its own
/// facade, and no publication touches a row of the other's.
// proves: A-1, B-5
async fn two_clusters(s: &mut Stage) -> Result<()> {
    // What fails half-way leaves a second facade behind, which no other case expects.
    s.spoilt = true;
    let beside = Beside::start(s, "beside", &s.env.zookeeper, |_| ()).await?;
    expect("their names", &beside.cluster.spec.cluster.as_str(), &CLUSTER)?;
    beside.tables(s).await?;
    s.tables(true, 5).await?;
    beside.apply(s).await?;
    let (one, other) = (root_when_ready(s, CLUSTER_OBJECT).await?, beside.ready(s).await?);
    expect("two roots", &(one == other), &false)?;
    let before = (rows_of(s, &one).await?, rows_of(s, &other).await?);
    expect("slots of the new cluster", &slots(&before.1).len(), &0)?;

    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &s.publication(5).name, "Succeeded", SOON).await?;
    let first = rows_of(s, &one).await?;
    expect("slots of its own", &slots(&first).len(), &(slots(&before.0).len() + 1))?;
    expect("rows of the other", &rows_of(s, &other).await?, &before.1)?;
    expect("rows of the other's target", &beside.cluster.counts(&s.database, TARGET).await?, &vec![4, 4])?;

    let there = beside.publish(s).await?;
    expect("rows of the first", &rows_of(s, &one).await?, &first)?;
    let second = rows_of(s, &other).await?;
    expect("slots of its own", &slots(&second).len(), &1)?;
    let shared: Vec<&str> = slots(&second).into_iter().filter(|key| slots(&first).contains(key)).collect();
    expect("keys that both have", &shared, &Vec::new())?;
    expect("rows of the target there", &beside.cluster.counts(&s.database, TARGET).await?, &vec![7, 7])?;
    s.published(5).await?;
    expect("EXCHANGE entries in Keeper", &s.entries("EXCHANGE").await?, &2)?;

    s.env.control_plane.delete(Kind::Publication, SPACE, &there).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &there, SOON).await?;
    for member in 0..2 {
        let drop = format!("DROP TABLE {CONTROL_DATABASE}.publication_authority SYNC");
        beside.cluster.sql(member, &drop).await?;
    }
    beside.end(s).await?;
    let left = s.env.keeper().keeper_map_roots().await?;
    if left != [format!("/publication/{one}")] {
        return Err(Error::other("facades left", format!("{left:?}")));
    }
    s.spoilt = false;
    Ok(())
}
