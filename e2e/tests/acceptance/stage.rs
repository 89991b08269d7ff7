//! One environment for each shape of cluster and server line, started when first needed, and a database of its own for
//! each case.

use crate::case::Case;
use crate::shapes::replicas_by_shard;
use publication_e2e::cluster::{External, HOLD_TABLE, Lane};
use publication_e2e::ddl::{DdlEntry, count_kind};
use publication_e2e::evidence::Slot;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Error, Options, Result};
use serde_json::{Value, json};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Mutex;

pub const SOON: Duration = Duration::from_secs(60);
pub const SPACE: &str = "shop";
const STATEMENT_TIMEOUT_DEFAULT: u32 = 180;

/// What a case plays on.
pub struct Stage {
    pub env: Environment,
    pub lane: Lane,
    shape: usize,
    databases: usize,
    /// Of the names of databases; servers that are not ours keep those of earlier runs.
    prefix: String,
    platform_changed: bool,
    servers_changed: bool,
    /// A case did what no other can play on: this stage is its last.
    pub spoilt: bool,
    /// Keys of the records that were removed after earlier cases. The operator may look for each once more.
    pub forgotten: Vec<String>,
    /// Database of the present case.
    pub database: String,
    /// Whether that database is `Replicated`.
    pub replicated: bool,
}

/// How many stages were started on servers that are not ours.
static STARTED: AtomicUsize = AtomicUsize::new(0);

impl Stage {
    async fn start(shape: usize, lane: Lane, external: Option<External>) -> Result<Self> {
        let run = external.as_ref().map(|_| format!("{:08x}x", std::process::id())).unwrap_or_default();
        // Servers that are not ours keep the records and the query log of a stage that failed.
        let databases = external.as_ref().map_or(0, |_| 200 * STARTED.fetch_add(1, Ordering::Relaxed));
        let name = format!("acceptance-{shape}");
        let replicas_by_shard = Some(replicas_by_shard(shape));
        let options = Options { name, replicas_by_shard, lane, external, ..Options::default() };
        let mut env = Environment::start(options).await?;
        env.apply_platform().await?;
        env.namespace(SPACE).await?;
        env.start_operator().await?;
        env.wait_cluster_ready(SOON).await?;
        let (prefix, database) = (format!("shop{run}"), String::new());
        Ok(Self {
            env,
            lane,
            shape,
            databases,
            prefix,
            platform_changed: false,
            servers_changed: false,
            spoilt: false,
            forgotten: Vec::new(),
            database,
            replicated: false,
        })
    }

    /// A case can end during an expiry. Without its tables that never ends, and the cluster shows `ExpiryBlocked` to all later cases.
    async fn has_unfinished_expiry(&self) -> Result<bool> {
        let keeper = self.env.keeper();
        for root in keeper.keeper_map_roots().await? {
            let rows = keeper.keeper_map_rows(&root).await?;
            let mut slots = rows.iter().filter_map(|row| Slot::decode(row).ok());
            if slots.any(|it| it.payload["retention"]["moves"].is_object() && it.phase != "COMPLETED") {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A fresh database, no faults, empty logs, everybody alive, whatever the last case left behind.
    pub async fn next(&mut self) -> Result<()> {
        for member in 0..self.env.cluster.members.len() {
            if !self.env.cluster.member_mut(member)?.is_running() {
                self.env.restart_member(member).await?;
            }
        }
        self.env.clear_faults().await?;
        self.one_operator().await?;
        self.env.control_plane.forget_publications().await?;
        // One that is blocked for good is left to the caller, who takes another stage.
        let expired = async || Ok(Seen::when(!self.has_unfinished_expiry().await?, "an expiry"));
        eventually(Duration::from_secs(10), "the end of each expiry", expired).await.ok();
        self.tidy_servers().await?;
        self.forget_records().await?;
        if std::mem::take(&mut self.servers_changed) {
            self.restart_servers("").await?;
        }
        if std::mem::take(&mut self.platform_changed) {
            // In this order the spec mostly changes only once, and each change costs an examination.
            self.env.apply_platform().await?;
            self.forget_patches().await?;
            self.set_statement_timeout(STATEMENT_TIMEOUT_DEFAULT).await?;
            self.examined().await?;
        }
        self.ready_again().await?;
        self.fresh_database().await
    }

    /// The operator may have examined the cluster while the last case had an obstacle in place.
    async fn ready_again(&self) -> Result<()> {
        let plane = &self.env.control_plane;
        let stored = plane.object(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await?;
        let ready = stored.as_ref().and_then(|cluster| condition(cluster, "Ready"));
        if ready.is_none_or(|ready| ready["status"] == "True") {
            return Ok(());
        }
        let look = json!({"metadata": {"labels": {"look": format!("after-{}", self.databases)}}});
        plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &look).await?;
        self.env.wait_cluster_ready(SOON).await.map(drop)
    }

    /// Removes what earlier cases left: each table has background tasks, and each queue entry slows every read of the queue.
    async fn tidy_servers(&self) -> Result<()> {
        let (cluster, keeper) = (&self.env.cluster, self.env.keeper());
        let entries = eventually(SOON, "an idle DDL queue", || async {
            let entries = keeper.all_ddl_entries().await?;
            let open = entries.iter().find(|entry| !entry.is_terminal_everywhere()).cloned();
            Ok(open.map_or(Seen::Done(entries), |entry| Seen::not_yet(entry.query)))
        });
        let old = |entry: &DdlEntry| entry.query.contains(&self.prefix) || entry.query.contains(HOLD_TABLE);
        keeper.forget_in_queue(entries.await?.into_iter().filter(old).map(|entry| entry.name)).await?;
        let databases =
            format!("SELECT name FROM system.databases WHERE startsWith(name, '{}')", self.prefix);
        for member in &cluster.members {
            for database in member.rows(&databases).await?.concat() {
                member
                    .sql_with(
                        &format!("DROP DATABASE `{database}`"),
                        &[("check_table_dependencies", "0"), ("max_table_size_to_drop", "0")],
                    )
                    .await?;
            }
        }
        cluster.reset_publisher().await
    }

    /// Removes the Keeper records of what earlier cases finished. The operator would clear their fenced names and expire their
    /// tables in the middle of a later case, which counts writes and receipts.
    async fn forget_records(&mut self) -> Result<()> {
        let keeper = self.env.keeper();
        for root in keeper.keeper_map_roots().await? {
            for row in keeper.keeper_map_rows(&root).await? {
                let Ok(slot) = Slot::decode(&row) else { continue };
                let database = slot.payload["names"]["database"].as_str().unwrap_or_default();
                let is_final = ["COMPLETED", "RELEASED", "ABANDONED"].contains(&slot.phase.as_str());
                if is_final && database.starts_with(&self.prefix) {
                    keeper.forget_row(&root, &row).await?;
                    self.forgotten.push(slot.target_key);
                }
            }
        }
        Ok(())
    }

    /// Takes out of the PublicationCluster the fields that its manifest does not have. Applying it again leaves those of
    /// another field manager, such as `kubectl patch`.
    async fn forget_patches(&self) -> Result<()> {
        let (plane, manifest) = (&self.env.control_plane, self.env.publication_cluster());
        let Some(stored) = plane.object(Kind::Cluster, PLATFORM, CLUSTER_OBJECT).await? else {
            return Ok(());
        };
        let fields = stored["spec"].as_object().into_iter().flat_map(|spec| spec.keys());
        let added = fields.filter(|field| manifest["spec"].get(field).is_none());
        let spec: Value = added.map(|field| (field, Value::Null)).collect();
        plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &json!({ "spec": spec })).await
    }

    /// Ends every operator but the first, which runs afterwards.
    pub async fn one_operator(&mut self) -> Result<()> {
        self.env.operators.truncate(1);
        let first = self.env.operator(0)?;
        if first.process().is_running() { first.process().cont() } else { first.restart().await }
    }

    /// Another database: `tables`, `publication`, `entries` and the rest speak of it from now on.
    pub async fn fresh_database(&mut self) -> Result<()> {
        self.name_database(false);
        self.env.cluster.create_database(&self.database).await
    }

    /// The same with the `Replicated` engine. `entries` then counts in that database's log.
    pub async fn replicated_database(&mut self) -> Result<()> {
        self.replicated_database_with("").await
    }

    /// The same with a `SETTINGS` clause.
    pub async fn replicated_database_with(&mut self, settings: &str) -> Result<()> {
        self.name_database(true);
        self.env.cluster.create_replicated_database_with(&self.database, settings).await
    }

    fn name_database(&mut self, replicated: bool) {
        self.databases += 1;
        // None is the beginning of another: statements are counted by the name in their text.
        self.database = format!("{}{:04}", self.prefix, self.databases);
        self.replicated = replicated;
    }

    /// The PublicationCluster with this change, until the end of the case; back when the operator has examined it.
    pub async fn platform(&mut self, change: impl FnOnce(&mut Value)) -> Result<()> {
        self.platform_changed = true;
        let mut cluster = self.env.publication_cluster();
        change(&mut cluster);
        self.env.apply(&cluster).await?;
        self.examined().await
    }

    /// Restarts every server with these settings, which last until the end of the case.
    pub async fn restart_servers_with(&mut self, settings: &str) -> Result<()> {
        self.servers_changed = true;
        self.restart_servers(settings).await
    }

    /// The same for one server.
    pub async fn restart_server_with(&mut self, member: usize, settings: &str) -> Result<()> {
        self.servers_changed = true;
        self.restart_server(member, settings).await
    }

    async fn restart_servers(&mut self, settings: &str) -> Result<()> {
        for member in 0..self.env.cluster.members.len() {
            self.restart_server(member, settings).await?;
        }
        Ok(())
    }

    async fn restart_server(&mut self, member: usize, settings: &str) -> Result<()> {
        self.env.cluster.member(member)?.configure(settings).await?;
        self.env.kill_member(member).await?;
        self.env.restart_member(member).await
    }

    /// The operator has examined the PublicationCluster as it is now.
    pub async fn examined(&self) -> Result<()> {
        let look = |cluster: &Value| {
            let seen = &condition(cluster, "Ready")?["observedGeneration"];
            (*seen == cluster["metadata"]["generation"]).then_some(())
        };
        self.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, "examined as it is", look).await
    }

    /// Waits until `found` gives a value for this publication.
    pub async fn wait<T>(
        &self,
        name: &str,
        what: &str,
        found: impl FnMut(&Value) -> Option<T> + Send,
    ) -> Result<T> {
        self.env.wait_for(Kind::Publication, SPACE, name, SOON, what, found).await
    }

    /// How the operator names a member to people.
    pub fn member_name(&self, member: usize) -> String {
        self.env.cluster.member_name(member)
    }

    /// A target with 3 rows (if wanted) and a candidate with `rows` rows.
    pub async fn tables(&self, target: bool, rows: u64) -> Result<()> {
        if target {
            self.env.cluster.table_with_rows(&self.database, "orders", 3, 0).await?;
        }
        self.env.cluster.table_with_rows(&self.database, "orders__pub_1", rows, 100).await
    }

    /// The deadlines of D-5 follow from it, and what is dispatched keeps it: back when the operator has seen it. The next
    /// case has the default again.
    pub async fn statement_timeout(&mut self, seconds: u32) -> Result<()> {
        self.platform_changed = true;
        self.set_statement_timeout(seconds).await?;
        self.examined().await
    }

    async fn set_statement_timeout(&self, seconds: u32) -> Result<()> {
        let patch = json!({"spec": {"statementTimeoutSeconds": seconds}});
        self.env.control_plane.merge_patch(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, &patch).await
    }

    /// The usual publication of this case.
    pub fn publication(&self, rows: u64) -> Publication {
        Publication::new(SPACE, &format!("{}-orders", self.database), &self.database, "orders", rows)
    }

    /// Statements of a kind that name this case's database, counted in Keeper.
    pub async fn entries(&self, kind: &str) -> Result<usize> {
        Ok(count_kind(&self.own_entries().await?, kind, None))
    }

    /// Entries in Keeper that name this case's database.
    pub async fn own_entries(&self) -> Result<Vec<DdlEntry>> {
        if self.replicated {
            return self.env.keeper().database_entries(&self.database).await;
        }
        let all = self.env.ddl_entries().await?;
        Ok(all.into_iter().filter(|entry| entry.query.contains(&self.database)).collect())
    }

    /// How often each member's DDL worker executed a statement of a kind that names this case's database.
    pub async fn executed(&self, kind: &str) -> Result<Vec<usize>> {
        let own = |query: &&String| query.starts_with(kind) && query.contains(&self.database);
        let mut counts = Vec::new();
        for member in &self.env.cluster.members {
            counts.push(member.ddl_executed().await?.iter().filter(own).count());
        }
        Ok(counts)
    }

    /// Every member's DDL worker executed this many of each.
    pub async fn expect_executed(&self, exchange: usize, rename: usize, drop: usize) -> Result<()> {
        let members = self.env.cluster.members.len();
        for (kind, wanted) in [("EXCHANGE", exchange), ("RENAME", rename), ("DROP", drop)] {
            expect(
                &format!("{kind} executed by member"),
                &self.executed(kind).await?,
                &vec![wanted; members],
            )?;
        }
        Ok(())
    }

    /// One EXCHANGE and one RENAME, and a DROP only if the case asks for that.
    pub async fn executed_one_swap(&self) -> Result<()> {
        self.expect_executed(1, 1, self.env.drops_old_tables.into()).await
    }

    /// A condition on `system.tables` that leaves out the old tables which the case's cluster keeps.
    pub fn unless_retained(&self) -> &'static str {
        if self.env.drops_old_tables { "" } else { "AND NOT startsWith(name, 'orders__retired_')" }
    }

    /// Every member serves exactly this many rows and nothing is left but the target and, by default, its old table.
    pub async fn published(&self, rows: u64) -> Result<()> {
        let counts = self.env.cluster.counts(&self.database, "orders").await?;
        expect("rows of the target by member", &counts, &vec![rows; counts.len()])?;
        let tables = format!(
            "SELECT name FROM system.tables WHERE database = '{}' {}",
            self.database,
            self.unless_retained()
        );
        for member in 0..counts.len() {
            let names = self.env.cluster.sql(member, &tables).await?;
            expect("tables left", &names.trim(), &"orders")?;
        }
        Ok(())
    }
}

pub fn expect<T: PartialEq + std::fmt::Debug>(what: &str, found: &T, wanted: &T) -> Result<()> {
    if found == wanted {
        Ok(())
    } else {
        Err(Error::other(what, format!("found {found:?}, expected {wanted:?}")))
    }
}

/// All stages of the run. A case has one for itself.
pub struct Stages {
    free: Mutex<Vec<Stage>>,
    external: Option<External>,
    /// One environment starts at a time: several at once would miss their deadlines on a small machine.
    starting: Mutex<()>,
}

impl Stages {
    pub fn new(external: Option<External>) -> Self {
        Self { external, free: Mutex::default(), starting: Mutex::default() }
    }

    /// A free stage of this kind, or a new one in the place of a free one of another kind.
    async fn take(&self, shape: usize, lane: Lane) -> Result<Stage> {
        let mut free = self.free.lock().await;
        if let Some(at) = free.iter().position(|stage| (stage.shape, stage.lane) == (shape, lane)) {
            return Ok(free.remove(at));
        }
        let other = free.pop();
        drop(free);
        drop(other);
        let _alone = self.starting.lock().await;
        Stage::start(shape, lane, self.external.clone()).await
    }

    pub async fn run(&self, lane: Lane, case: &Case) -> Result<()> {
        let mut stage = loop {
            let mut stage = self.take(case.shape, lane).await?;
            stage.platform_changed |= stage.env.drops_old_tables != case.drops_old_tables;
            stage.env.drops_old_tables = case.drops_old_tables;
            stage.next().await?;
            if self.external.is_some() || !stage.has_unfinished_expiry().await? {
                break stage;
            }
        };
        // A failed case may have left its fault in place, so its stage ends with it.
        (case.play)(&mut stage).await.map_err(|error| stage.env.explain(&error))?;
        if !stage.spoilt {
            self.free.lock().await.push(stage);
        }
        Ok(())
    }

    /// Ends every process; each stage waits for its own.
    pub async fn end(&self) {
        let stages = std::mem::take(&mut *self.free.lock().await);
        let runtime = &Handle::current();
        std::thread::scope(|scope| {
            for stage in stages {
                scope.spawn(move || {
                    let _entered = runtime.enter();
                    drop(stage);
                });
            }
        });
    }
}
