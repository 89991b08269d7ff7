//! The installer guide, followed on servers that are configured as each installer configures them: what `init` prints is applied
//! unchanged, `doctor` gives the guide's snippet, and with that snippet a publication succeeds.

use crate::case::{Case, case};
use crate::commands::cli::{run, run_until, text};
use crate::install::init::{NEW_PASSWORD, contains, init, spec_of};
use crate::looks::{self, CANDIDATE, TARGET};
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::{ADMIN, Installation, Installer, Member, literal, query};
use publication_e2e::error::Context;
use publication_e2e::keeper_server::KeeperServer;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{PLATFORM, Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Result, paths};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("installers_altinity", 2, |s| Box::pin(altinity(s))),
    case("installers_official", 2, |s| Box::pin(official(s))),
    case("installers_official_scales_down", 2, |s| Box::pin(official_scales_down(s))),
    case("installers_bitnami", 2, |s| Box::pin(bitnami(s))),
];

/// Names that end a careless YAML scalar, SQL identifier or shell word.
const ODD_DATABASE: &str = "no: #`'\"; склад";
const ODD_USER: &str = "the 'publisher` #1";

/// One installation, and the PublicationCluster for it.
struct Site {
    // Dropped in this order.
    servers: Installation,
    _keeper: KeeperServer,
    name: String,
    guide: String,
    database: String,
}

impl Site {
    async fn start(s: &Stage, installer: Installer, shards: &[usize]) -> Result<Self> {
        let page = format!("{installer:?}").to_lowercase();
        let guide = std::fs::read_to_string(paths::root().join("docs/getting-started/installers.md"))
            .context("guide")?;
        let name = format!("{}-{page}", s.database);
        let keeper = KeeperServer::start(&s.env.work.subdir(&format!("{name}-keeper"))?).await?;
        let dir = s.env.work.subdir(&name)?;
        let servers = Installation::start(installer, shards, keeper.address(), &dir, s.lane).await?;
        let database = if installer == Installer::Official { "default" } else { "shop" }.to_owned();
        Ok(Self { servers, _keeper: keeper, name, guide, database })
    }

    /// The block of the guide after `<!-- snippet: INSTALLER-NAME -->`.
    fn snippet(&self, name: &str) -> Result<String> {
        let installer = format!("{:?}", self.servers.installer).to_lowercase();
        let (_, rest) = self
            .guide
            .split_once(&format!("<!-- snippet: {installer}-{name} -->\n```"))
            .context(name.to_owned())?;
        let (_language, rest) = rest.split_once('\n').context(name.to_owned())?;
        Ok(rest.split_once("\n```").context(name.to_owned())?.0.to_owned())
    }

    async fn init(&self, more: &[&str], code: i32) -> Result<String> {
        let url = self.servers.url(0)?;
        let names = ["--name", &self.name, "--secret", &self.name, "--publisher", ODD_USER, "-n", PLATFORM];
        let access = ["--database", &self.database, "--database", ODD_DATABASE, "--allow-namespace", SPACE];
        Ok(init(ADMIN, &[&["--url", &url][..], &names, &access, more].concat(), code).await?.0)
    }

    /// Adds rebuilds to what was set up by hand.
    async fn apply(&self, s: &Stage, code: i32) -> Result<String> {
        let kubeconfig = format!("--kubeconfig={}", s.env.control_plane.kubeconfig().display());
        let secret = format!("--rebuilder-secret={}-rebuilder", self.name);
        self.init(&["--apply", "--yes", "--rebuilds", &kubeconfig, &secret], code).await
    }

    /// Runs the SQL on one server and the commands in the manifest's comments, then applies the manifest.
    async fn set_up(&self, s: &Stage) -> Result<Value> {
        let (sql, manifest) = (self.init(&["--sql"], 0).await?, self.init(&[], 0).await?);
        let first = self.servers.cluster.member(0)?.http();
        for statement in sql.split_terminator(";\n") {
            query(0, first, ADMIN, statement, &[]).await?;
        }
        for member in &self.servers.cluster.members {
            let created =
                format!("SELECT count() FROM system.databases WHERE name = {}", literal(ODD_DATABASE));
            expect("the database with the odd name", &member.sql(&created).await?.trim(), &"1")?;
        }
        let commands = manifest.lines().filter_map(|line| line.strip_prefix("#     kubectl "));
        let password = NEW_PASSWORD.replace('\'', r"'\''");
        for command in commands {
            s.shell(&format!("PUBLISHER_PASSWORD='{password}'; kubectl {command}")).await?;
        }
        s.env.apply_yaml(&manifest).await?;
        contains(&manifest, &indented("#     ", &self.snippet("keeper-map")?))?;
        let spec = spec_of(&manifest)?;
        let url = self.servers.url(0)?;
        let template = format!("http://{{host}}:{}", url.rsplit(':').next().unwrap_or_default());
        expect("discovery", &spec["discovery"], &json!({"endpoint": url, "memberUrl": template}))?;
        expect("cluster", &spec["clusterName"], &json!(self.servers.cluster.spec.cluster))?;
        Ok(spec)
    }

    /// Waits until `Ready` has this reason, and gives its message.
    async fn ready(&self, s: &Stage, reason: &str) -> Result<String> {
        let found = |o: &Value| {
            let ready = condition(o, "Ready")?;
            let current = ready["observedGeneration"] == o["metadata"]["generation"];
            (current && ready["reason"] == reason).then(|| looks::text(&ready["message"]).to_owned())
        };
        s.env.wait_for(Kind::Cluster, PLATFORM, &self.name, SOON, reason, found).await
    }

    async fn doctor(&self, s: &Stage, code: i32) -> Result<String> {
        let args = ["doctor", "--cluster", &self.name, "-n", PLATFORM];
        let output = run_until(s.env.control_plane.kubeconfig(), &args, "", code).await?;
        expect(&text(&output), &output.status.code(), &Some(code))?;
        Ok(text(&output))
    }

    async fn doctor_gives_the_snippet(&self, s: &Stage) -> Result<()> {
        contains(&self.ready(s, "CapabilityMissing").await?, "keeper_map_path_prefix")?;
        contains(&self.doctor(s, 1).await?, &indented("         ", &self.snippet("keeper-map")?))
    }

    /// Restarts the servers with the guide's snippets, of which each server gets the next. Gives the message of `Ready`.
    async fn add_snippets(&mut self, s: &Stage, snippets: &[&str]) -> Result<String> {
        for (member, name) in (0..self.servers.cluster.members.len()).zip(snippets.iter().cycle()) {
            self.servers.add(member, &self.snippet(name)?)?;
        }
        // All stop before one starts, so that no statement reaches half of them.
        let members = &mut self.servers.cluster.members;
        futures::future::try_join_all(members.iter_mut().map(Member::stop)).await?;
        futures::future::try_join_all(members.iter_mut().map(Member::restart)).await?;
        // The operator would look again within a minute.
        let touch = json!({"metadata": {"labels": {"restarted": "yes"}}});
        s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, &self.name, &touch).await?;
        self.ready(s, "Admitted").await
    }

    /// Replaces a table that has 3 rows in each shard with one that has 5, and removes the objects.
    async fn publish(&self, s: &Stage) -> Result<()> {
        let (cluster, database) = (&self.servers.cluster, &self.database);
        let shards = cluster.shards().len();
        for (table, rows) in [(TARGET, 3), (CANDIDATE, 5)] {
            if self.servers.installer == Installer::Official {
                let columns = "(id UInt64, value String) ENGINE = ReplicatedMergeTree ORDER BY id";
                cluster.create_table(database, table, columns).await?;
                cluster.load_shards(database, table, &vec![rows; shards], 0).await?;
            } else {
                cluster.sharded_with_rows(database, table, &vec![rows; shards], 0).await?;
            }
        }
        let mut manifest =
            Publication::new(SPACE, &self.name, database, TARGET, 5 * shards as u64).manifest();
        manifest["spec"]["clusterRef"]["name"] = self.name.as_str().into();
        let plan = run(s.env.control_plane.kubeconfig(), &["plan", "-f", "-"], &manifest.to_string()).await?;
        expect(&text(&plan), &plan.status.code(), &Some(0))?;
        s.env.apply(&manifest).await?;
        s.env.wait_outcome(SPACE, &self.name, "Succeeded", SOON).await?;
        expect("rows by member", &cluster.counts(database, TARGET).await?, &vec![5; cluster.members.len()])?;
        let status = s.env.publication(SPACE, &self.name).await?["status"].take();
        let wanted = format!("{TARGET}\n{}", looks::text(&status["retained"][0]["table"]));
        for member in &cluster.members {
            let left = member.sql(&format!("SHOW TABLES FROM {database}")).await?;
            expect("tables left", &left.trim(), &wanted.as_str())?;
        }
        self.remove(s).await
    }

    async fn remove(&self, s: &Stage) -> Result<()> {
        s.env.control_plane.forget_publications().await?;
        s.env.control_plane.delete(Kind::Cluster, PLATFORM, &self.name).await?;
        s.env.control_plane.wait_gone(Kind::Cluster, PLATFORM, &self.name, SOON).await
    }
}

fn indented(indent: &str, text: &str) -> String {
    text.lines().flat_map(|line| [indent, line, "\n"]).collect()
}

/// The replicas cannot query each other, and the user has no REMOTE.
// proves: P-7, B-2
async fn altinity(s: &mut Stage) -> Result<()> {
    let mut site = Site::start(s, Installer::Altinity, &[2]).await?;
    let through = site.servers.cluster.sql(0, "SELECT * FROM clusterAllReplicas(main, system.one)").await;
    expect("the replicas query each other", &through.is_ok(), &false)?;
    site.set_up(s).await?;
    site.doctor_gives_the_snippet(s).await?;
    site.servers.cluster.member_mut(1)?.stop().await?;
    contains(&site.init(&[], 2).await?, "(replica 2) is not verified")?;
    let ready = site.add_snippets(s, &["keeper-map", "keeper-map-chart"]).await?;
    contains(&ready, "warning: the replicas cannot query each other")?;
    contains(&site.doctor(s, 0).await?, "WARN ACCESS_DENIED replica connections")?;

    // Every member must still answer on an endpoint of its own.
    let members = |urls: &[String]| json!({"spec": {"discovery": null, "members": urls.iter().map(|url| json!({"endpoint": url})).collect::<Value>()}});
    let (first, second) = (site.servers.url(0)?, site.servers.url(1)?);
    let first_again = format!("http://{}", site.servers.cluster.member(0)?.http());
    for (urls, reason) in [
        (vec![first.clone()], "IncompleteInventory"),
        (vec![first.clone(), first_again], "IncompleteInventory"),
        (vec![first, second], "Admitted"),
    ] {
        s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, &site.name, &members(&urls)).await?;
        site.ready(s, reason).await?;
    }
    site.servers.cluster.sql_everywhere(&format!("REVOKE REMOTE ON *.* FROM {}", literal(ODD_USER))).await?;
    site.publish(s).await
}

/// The database is Replicated and has the cluster's name. `default` may not grant.
// proves: P-7
async fn official(s: &mut Stage) -> Result<()> {
    let mut site = Site::start(s, Installer::Official, &[2]).await?;
    let grant_option = site.snippet("grant-option")?;
    contains(&site.init(&[], 0).await?, &indented("#     ", &grant_option))?;
    for member in 0..2 {
        site.servers.add(member, &grant_option)?;
    }
    site.servers.cluster.sql_everywhere("SYSTEM RELOAD CONFIG").await?;
    site.set_up(s).await?;
    site.doctor_gives_the_snippet(s).await?;
    expect("the message of Ready", &site.add_snippets(s, &["keeper-map"]).await?.as_str(), &"")?;
    contains(&site.apply(s, 0).await?, "add access[0].rebuildUser")?;
    site.publish(s).await
}

/// The installer removes a replica from `remote_servers` and from the `Replicated` databases, but not from their tables.
// proves: X-2
async fn official_scales_down(s: &mut Stage) -> Result<()> {
    let mut site = Site::start(s, Installer::Official, &[3]).await?;
    for member in 0..3 {
        site.servers.add(member, &site.snippet("grant-option")?)?;
    }
    site.servers.cluster.sql_everywhere("SYSTEM RELOAD CONFIG").await?;
    site.set_up(s).await?;
    site.add_snippets(s, &["keeper-map"]).await?;
    let cluster = &mut site.servers.cluster;
    for (table, rows) in [(TARGET, 3), (CANDIDATE, 5)] {
        cluster
            .create_table(
                "default",
                table,
                "(id UInt64, value String) ENGINE = ReplicatedMergeTree ORDER BY id",
            )
            .await?;
        cluster.load_shards("default", table, &[rows], 0).await?;
    }
    cluster.member_mut(2)?.stop().await?;
    let kept = &cluster.members[..2];
    let replica = |it: &Member| {
        format!("<replica><host>{}</host><port>{}</port></replica>", it.spec.host, it.spec.tcp_port)
    };
    let replicas = String::from_iter(kept.iter().map(replica));
    let shard = format!(
        "<secret>test</secret><shard><internal_replication>true</internal_replication>{replicas}</shard>"
    );
    for member in kept {
        member
            .configure(&format!(r#"<remote_servers replace="1"><default>{shard}</default></remote_servers>"#))
            .await?;
    }
    eventually(SOON, "the server's Keeper session has ended", || async {
        let dropped = kept[0].sql("SYSTEM DROP DATABASE REPLICA '0|2' FROM DATABASE default").await;
        Ok(Seen::when(dropped.is_ok(), format!("{dropped:?}")))
    })
    .await?;

    let mut manifest = Publication::new(SPACE, &site.name, "default", TARGET, 5).manifest();
    manifest["spec"]["clusterRef"]["name"] = site.name.as_str().into();
    s.env.apply(&manifest).await?;
    let advises = |it: &Value| it["status"].to_string().contains("SYSTEM DROP REPLICA").then_some(());
    s.wait(&site.name, "the advice", advises).await?;
    site.servers.cluster.sql(0, &site.snippet("drop-replica")?).await?;
    s.env.wait_outcome(SPACE, &site.name, "Succeeded", SOON).await?;
    for member in 0..2 {
        let rows = site.servers.cluster.sql(member, &format!("SELECT count() FROM default.{TARGET}")).await?;
        expect("rows", &rows.trim(), &"5")?;
    }
    site.remove(s).await
}

/// `internal_replication` is off, and the replicas query each other as the administrator.
// proves: P-7
async fn bitnami(s: &mut Stage) -> Result<()> {
    let mut site = Site::start(s, Installer::Bitnami, &[2, 2]).await?;
    expect(
        "accept",
        &site.set_up(s).await?["accept"],
        &json!({"dependents": ["View", "MaterializedView", "Dictionary"], "internalReplicationOff": true}),
    )?;
    site.doctor_gives_the_snippet(s).await?;
    contains(&site.apply(s, 1).await?, "</keeper_map_path_prefix>\n    <query_log>")?;
    site.add_snippets(s, &["keeper-map", "keeper-map-8"]).await?;
    for (accepted, reason, message) in
        [(false, "UnsupportedTopology", "accept.internalReplicationOff"), (true, "Admitted", "")]
    {
        let patch = json!({"spec": {"accept": {"internalReplicationOff": accepted}}});
        s.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, &site.name, &patch).await?;
        contains(&site.ready(s, reason).await?, message)?;
    }
    site.doctor(s, 0).await?;
    let target =
        ["inspect", "--cluster", &site.name, "-n", PLATFORM, "--database", "shop", "--target", TARGET];
    let inspected = run(s.env.control_plane.kubeconfig(), &target, "").await?;
    expect(&text(&inspected), &inspected.status.code(), &Some(0))?;
    site.publish(s).await
}
