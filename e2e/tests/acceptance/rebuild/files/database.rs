//! What one case has for itself on the shared server: a database, an operator's user, a `rebuildUser`, and a proxy that logs their
//! statements.

use super::format::GrantsOption;
use super::server::{Server, login};
use publication_e2e::Result;
use publication_e2e::error::Context;
use publication_e2e::manifests::publication_cluster;
use publication_e2e::proxy::FaultProxy;
use publication_operator::api::PublicationCluster;
use publication_operator::cli::grants::{self, Extras};
use publication_operator::controller::StandaloneRebuild;
use serde_json::json;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

const PASSWORD: &str = "for-rebuilds";
/// Each statement of a case has taken effect when it returns, and no insert is dropped as a duplicate.
const SETTINGS: [(&str, &str); 4] = [
    ("insert_deduplicate", "0"),
    ("async_insert", "0"),
    ("mutations_sync", "2"),
    ("do_not_merge_across_partitions_select_final", "1"),
];

static CREATED: AtomicUsize = AtomicUsize::new(0);

pub struct Database<'a> {
    server: &'a Server,
    pub name: String,
    pub proxy: FaultProxy,
    cluster: PublicationCluster,
    /// What the last `settings` step has added.
    pub settings: BTreeMap<String, String>,
    /// The value of `{n}`.
    pub repetitions: Cell<u64>,
}

impl<'a> Database<'a> {
    /// The two users get only what the command `grants` prints with these options.
    pub async fn create(server: &'a Server, options: &[GrantsOption]) -> Result<Self> {
        let name = format!("case{:04}", CREATED.fetch_add(1, Ordering::Relaxed));
        let member = server.cluster.member(0)?;
        let proxy = FaultProxy::start(0, member.http()).await?;
        let mut cluster = publication_cluster(&[proxy.url()]);
        cluster["spec"]["access"][0]["databases"] = json!([{"name": name}]);
        cluster["spec"]["accept"]["dependents"] = json!(["MaterializedView"]);
        cluster["status"]["facadeRoot"] = json!(server.root.to_string());
        let cluster: PublicationCluster =
            serde_json::from_value(cluster).context("the PublicationCluster")?;

        let (operator, rebuilder) = (format!("{name}_operator"), format!("{name}_rebuilder"));
        member.sql(&format!("CREATE DATABASE {name}")).await?;
        member.sql(&format!("CREATE USER {operator}, {rebuilder} IDENTIFIED BY '{PASSWORD}'")).await?;
        let extras = Extras {
            replicate: false,
            backfill: options.contains(&GrantsOption::Backfill),
            rebalance: false,
            creates: options.contains(&GrantsOption::RebuildCreates),
        };
        let for_publications = grants::report(name.clone(), &cluster, operator.clone()).statements;
        let for_rebuilds = grants::for_rebuilds_with(&cluster, &rebuilder, &operator, extras);
        for grant in for_publications.iter().chain(&for_rebuilds) {
            member.sql(&grant.sql).await?;
        }
        Ok(Self { server, name, proxy, cluster, settings: BTreeMap::new(), repetitions: Cell::new(0) })
    }

    pub fn new_rebuild(&self) -> Result<StandaloneRebuild> {
        let as_user = |role: &str| login(&self.proxy.url(), &format!("{}_{role}", self.name), PASSWORD);
        Ok(StandaloneRebuild::new(self.cluster.clone(), as_user("operator")?, as_user("rebuilder")?))
    }

    /// Replaces `{db}` and `{n}`.
    pub fn fill_in(&self, text: &str) -> String {
        text.replace("{db}", &self.name).replace("{n}", &self.repetitions.get().to_string())
    }

    /// Runs one statement in this database, as the administrator and past the proxy.
    pub async fn query(&self, statement: &str) -> Result<String> {
        let mut settings = BTreeMap::from(SETTINGS);
        settings.insert("database", &self.name);
        settings.extend(self.settings.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        self.server.cluster.member(0)?.sql_with(&self.fill_in(statement), &Vec::from_iter(settings)).await
    }

    pub async fn run(&self, statements: &str) -> Result<()> {
        for statement in statements.trim_end().trim_end_matches(';').split(";\n") {
            self.query(statement.trim_start()).await.context(statement)?;
        }
        Ok(())
    }

    /// Tables have background tasks, and each entry of the DDL queue slows down the switches of later cases.
    pub async fn remove(self) -> Result<()> {
        let (name, member) = (&self.name, self.server.cluster.member(0)?);
        let own = format!("SELECT name FROM system.databases WHERE startsWith(name, '{name}')");
        for database in member.sql(&own).await?.lines() {
            member
                .sql_with(&format!("DROP DATABASE {database}"), &[("check_table_dependencies", "0")])
                .await?;
        }
        member.sql(&format!("DROP USER {name}_operator, {name}_rebuilder")).await?;
        let keeper = self.server.zookeeper.keeper();
        let mut entries = keeper.all_ddl_entries().await?;
        entries.retain(|entry| entry.query.contains(name) && entry.is_terminal_everywhere());
        keeper.forget_in_queue(entries.into_iter().map(|entry| entry.name)).await
    }
}
