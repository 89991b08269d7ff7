//! How a rebuild reaches the servers. Whatever evaluates an author's expressions runs as the `rebuildUser` (`queries.rs`, `rebuilder.rs`), and
//! the other reads as the operator (`system_tables.rs`). `sender.rs` sends the statements.

mod answers;
mod description;
mod pinned;
mod queries;
mod rebuilder;
mod rollups;
mod sender;
mod storage;
mod system_tables;

pub(crate) use super::sql::rebuild::copies::listed_tables;
pub(crate) use super::sql::rebuild::late_rows;
pub(crate) use super::sql::rebuild::rollup::{Samples, mismatches};
pub(crate) use rollups::MismatchRow;

use super::authority::Authority;
use super::catalog::ReplicaCatalog;
use super::ddl::DistributedDdl;
use super::ddl::partitions::all_know;
use super::sql::rebuild::{self as sql, logged};
use super::transport::connection::Connection;
use super::workload;
use crate::environment::{System, now};
use futures::future::{join_all, try_join_all};
use publication_protocol::admission::activity::RunningQuery;
use publication_protocol::admission::preflight::Grant;
use publication_protocol::authority::Now;
use publication_protocol::authority::local::LocalOutcome;
use publication_protocol::driver::ports::{Catalog, ControlTable, Ddl, Environment};
use publication_protocol::driver::rebuild::View;
use publication_protocol::driver::rebuild::port::{
    Description, Dictionary, Effort, Logged, Merges, Order, Process, Queries, QueryLog, Rows, Statements,
    Tables, Workloads,
};
use publication_protocol::observation::mutation::Mutation;
use publication_protocol::observation::parts::{Ends, Part};
use publication_protocol::observation::unread::read_failure;
use publication_protocol::rebuild::candidate::redesign::clue::Clue;
use publication_protocol::rebuild::comparison::identity::Scan;
use publication_protocol::rebuild::method::Method;
use publication_protocol::rebuild::space::storage::Storage;
use publication_protocol::rebuild::variants::replicate::readers::Configuration;
use publication_protocol::rebuild::variants::replicate::separate::Listed;
use publication_protocol::rebuild::writers::query_log::{RefusedInserts, Seen, Writer};
use publication_protocol::rebuild::writers::refresh::Refresh;
use publication_protocol::rebuild::writers::workload::{Scheduler, Traffic};
use publication_protocol::record::VersionedRow;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::table::column::Column;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{Names, Random, ServerUuid};
use publication_protocol::types::server_error::{BAD_ARGUMENTS, QueryError};
use queries::Query;
use rebuilder::Rebuilder;
use sender::Sender;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use system_tables::SystemTables;
use tokio::sync::{Mutex, watch};

/// If the first server has not read the record by then, the pass asks which servers answer.
const FIRST_SERVER_WAIT: Duration = Duration::from_secs(1);
/// A repair, or another process, may write the publication's record too.
const PUBLICATION_WAIT: Duration = Duration::from_secs(1);
const PUBLICATION_POLL: Duration = Duration::from_millis(100);

/// The servers of one pass.
pub(crate) struct Servers<'a> {
    connection: Arc<Connection>,
    control: Authority,
    catalog: ReplicaCatalog,
    system: SystemTables,
    /// As the `rebuildUser`. A pass that only lifts a pause needs none.
    pub(crate) user: Option<Connection>,
    /// Of one comparison.
    pub(crate) memory_bytes: u64,
    /// What the ids of the queries about rollups have after their prefix.
    pub(crate) tag: String,
    /// It changes when a rebuild's publication has written its record. Without it, the pass polls.
    pub(crate) published: Option<Mutex<watch::Receiver<()>>>,
    pub(crate) announce: &'a (dyn Fn(&View) + Sync),
    pub(crate) shows_the_pause: &'a (dyn Fn() -> bool + Sync),
    pub(crate) is_interrupted: &'a (dyn Fn() -> bool + Sync),
}

impl Servers<'_> {
    pub(crate) fn new(connection: Arc<Connection>) -> Self {
        let (control, catalog) =
            (Authority::new(Arc::clone(&connection)), ReplicaCatalog::new(Arc::clone(&connection)));
        Self {
            system: SystemTables { connection: Arc::clone(&connection) },
            connection,
            control,
            catalog,
            user: None,
            memory_bytes: 0,
            tag: String::new(),
            published: None,
            announce: &|_| {},
            shows_the_pause: &|| false,
            is_interrupted: &|| false,
        }
    }

    fn rebuilder(&self) -> Rebuilder<'_> {
        Rebuilder { connection: &self.connection, user: self.user.as_ref(), memory_bytes: self.memory_bytes }
    }

    /// Lists the tables of all servers (Y-21).
    pub(crate) async fn listed_tables(&self, cluster: &str) -> Result<Vec<Listed>, Finding> {
        self.system.rows_of_all(|| listed_tables(cluster, None)).await
    }

    /// The rows of each running statement of a rebuild, by its server and its query id.
    pub(crate) async fn running(&self, names: &Names) -> BTreeMap<ServerUuid, BTreeMap<String, u64>> {
        let target = TableName { database: names.database.clone(), table: names.target.clone() };
        super::catalog::rebuild::running(&self.connection, &target).await
    }

    fn sender(&self) -> Sender<'_> {
        Sender { connection: &self.connection, user: self.user.as_ref() }
    }
}

impl Environment for Servers<'_> {
    fn now(&self) -> Now {
        now()
    }

    fn random(&self) -> Random {
        System.random()
    }
}

impl Process for Servers<'_> {
    async fn sleep(&self, ms: u64) {
        tokio::time::sleep(Duration::from_millis(ms)).await;
    }

    async fn wait_for_the_publication(&self) {
        match &self.published {
            Some(published) => {
                _ = tokio::time::timeout(PUBLICATION_WAIT, published.lock().await.changed()).await;
            }
            None => tokio::time::sleep(PUBLICATION_POLL).await,
        }
    }

    fn announce(&self, view: &View) {
        (self.announce)(view);
    }

    fn shows_the_pause(&self) -> bool {
        (self.shows_the_pause)()
    }

    fn is_interrupted(&self) -> bool {
        (self.is_interrupted)()
    }
}

impl Tables for Servers<'_> {
    fn catalog(&self) -> &(impl Catalog + Sync) {
        &self.catalog
    }

    async fn describe(&self, names: &Names, others: &[TableName]) -> Result<Description, Finding> {
        let rebuilder = self.rebuilder();
        let (all, failures) =
            self.connection.at_each(|endpoint| rebuilder.describe_at(endpoint, names, others)).await;
        if let Some((endpoint, failure)) = failures.first() {
            return Err(read_failure(endpoint, *failure));
        }
        let together = |mut first: Description, other: Description| {
            first.profiles.extend(other.profiles);
            first.allowances.extend(other.allowances);
            first.filtered.extend(other.filtered);
            first.newer_settings.extend(other.newer_settings);
            first.settings.extend(other.settings);
            if other.structures.new.may_keep_bools {
                (first.structures, first.others) = (other.structures, other.others);
            }
            first
        };
        Ok(all.into_iter().reduce(together).unwrap_or_default())
    }

    async fn storage(&self, names: &Names) -> Result<BTreeMap<ServerUuid, Storage>, Finding> {
        let (all, failures) =
            self.connection.at_each(|endpoint| storage::read(&self.connection, endpoint, names)).await;
        failures.first().map_or(Ok(all.into_iter().collect()), |(endpoint, failure)| {
            Err(read_failure(endpoint, *failure))
        })
    }

    async fn dictionary(&self, server: &ServerUuid, name: &TableName) -> Result<Option<Dictionary>, Finding> {
        Ok(self.system.rows_of(server, sql::dictionary(name)).await?.pop())
    }

    async fn has_table_setting(&self, name: &str) -> bool {
        all_know(&self.connection, name).await
    }

    async fn configurations(&self) -> Result<BTreeMap<ServerUuid, Configuration>, Finding> {
        let reads = self.connection.endpoints().iter().map(|endpoint| self.system.configuration(endpoint));
        Ok(BTreeMap::from_iter(try_join_all(Vec::from_iter(reads)).await?))
    }

    async fn filtered(&self, tables: &[TableName]) -> Result<Option<TableName>, Finding> {
        let reads = self.connection.endpoints().iter().map(|endpoint| async move {
            let (_, policies) = self.system.rows(endpoint, sql::policies(tables)).await?;
            self.rebuilder()
                .filtered_at(endpoint, &policies, tables)
                .await
                .map_err(|it| read_failure(endpoint.label(), it))
        });
        Ok(try_join_all(Vec::from_iter(reads)).await?.into_iter().flatten().next())
    }

    async fn parts(
        &self,
        server: &ServerUuid,
        table: &TableName,
        names: &[&str],
    ) -> Result<Vec<Part>, Finding> {
        self.system.rows_of(server, sql::parts(table, names)).await
    }

    async fn merging_parts(
        &self,
        server: &ServerUuid,
        table: &TableName,
    ) -> Result<BTreeMap<String, usize>, Finding> {
        let rows = self.system.rows_of(server, sql::merging_parts(table)).await?;
        Ok(BTreeMap::from_iter(rows))
    }

    async fn unstored_columns(
        &self,
        server: &ServerUuid,
        table: &TableName,
        columns: &[&str],
    ) -> Result<Vec<String>, Finding> {
        let rows = self.system.rows_of(server, sql::unstored_columns(table, columns)).await?;
        Ok(rows.into_iter().map(|(column,)| column).collect())
    }

    async fn finished_mutations(
        &self,
        server: &ServerUuid,
        table: &TableName,
    ) -> Result<Vec<Mutation>, Finding> {
        self.system.rows_of(server, sql::finished_mutations(table)).await
    }

    async fn uncommitted(&self, paths: &[(ServerUuid, String)]) -> Result<Vec<Ends>, Finding> {
        try_join_all(paths.iter().map(|(server, path)| async move {
            let lowest = self.system.rows_of(server, sql::uncommitted(path)).await?;
            Ok(Ends::from_iter(lowest))
        }))
        .await
    }

    async fn paused_tables(&self) -> Result<BTreeSet<TableName>, Finding> {
        let rows = self.system.rows_of_all(sql::paused_tables).await?;
        Ok(rows.into_iter().map(|(database, table)| TableName { database, table }).collect())
    }

    async fn has_backlog(&self) -> Result<bool, Finding> {
        let ddl = DistributedDdl::new(Arc::clone(&self.connection), Arc::new(now));
        let entries = ddl.backlog(self.connection.cluster()).await;
        Ok(!entries.map_err(|failure| read_failure("the DDL queue", failure))?.is_empty())
    }

    async fn refreshes(&self, views: &[TableName]) -> Result<Vec<Refresh>, Finding> {
        self.system.rows_of_all(|| sql::refreshes(views)).await
    }

    async fn grants(&self, server: &ServerUuid, user: Option<&str>) -> Result<Vec<Grant>, Finding> {
        let endpoint = self.system.endpoint(server).await?;
        let read = super::catalog::grants::of(&self.connection, endpoint, user).await;
        read.map_err(|failure| read_failure(endpoint.label(), failure))
    }

    async fn mentions(&self, tables: &[TableName]) -> Result<Vec<String>, Finding> {
        let rows = self.system.rows_of_all(|| sql::views::mentions(tables)).await?;
        Ok(rows.into_iter().map(|(what,)| what).collect())
    }

    async fn merges(&self, tables: &[TableName]) -> Result<Merges, Finding> {
        let endpoints = self.connection.endpoints().iter();
        let reads = endpoints.map(|endpoint| self.system.rows::<(String,)>(endpoint, sql::merges(tables)));
        let each = try_join_all(reads).await?.into_iter();
        Ok(each.flat_map(|(server, rows)| rows.into_iter().map(move |(id,)| (server.clone(), id))).collect())
    }
}

impl QueryLog for Servers<'_> {
    async fn flush_logs(&self) -> Vec<(String, LocalOutcome)> {
        self.sender().flush_logs().await
    }

    async fn logs_queries(&self, since_ms: u64) -> Result<bool, Finding> {
        let recent = self.system.logged::<(String,)>(|| logged::logs_queries(since_ms)).await?;
        Ok(recent.iter().all(|rows| rows.as_ref().is_some_and(|it| !it.is_empty())))
    }

    async fn writers(
        &self,
        tables: &[TableName],
        from_seconds: u64,
        until_seconds: Option<u64>,
    ) -> Result<Vec<(Writer, Seen)>, Finding> {
        self.system.rows_of_all(|| logged::writers(tables, from_seconds, until_seconds)).await
    }

    async fn refused_inserts(
        &self,
        since_ms: u64,
        workload: Option<&str>,
    ) -> Result<Vec<RefusedInserts>, Finding> {
        let each = self.system.logged(|| logged::refused_inserts(since_ms, workload)).await?;
        Ok(each.into_iter().flatten().flatten().collect())
    }

    async fn hidden_changes(&self, names: &Names, since_ms: u64) -> Result<Vec<Logged>, Finding> {
        let each = self.system.logged(|| logged::hidden_changes(&names.target, since_ms)).await?;
        let logged = |(database, head, verb, ids): (_, _, String, Vec<String>)| Logged {
            query: RunningQuery { database, head, ..RunningQuery::default() },
            verb: verb.trim().to_owned(),
            partitions: ids.into_iter().collect(),
        };
        Ok(each.into_iter().flatten().flatten().map(logged).collect())
    }

    async fn policies_changed(&self, tables: &[TableName], since_ms: u64) -> Result<bool, Finding> {
        let each = self.system.logged::<(String,)>(|| logged::changes_of_policies(tables, since_ms)).await?;
        Ok(each.iter().flatten().any(|rows| !rows.is_empty()))
    }

    async fn logged_creation(&self, table: &TableName) -> Result<Option<u64>, Finding> {
        let each = self.system.logged::<(u64,)>(|| sql::past::creation(table)).await?;
        // A server without it gives `None`, which is the least.
        Ok(each.into_iter().map(|rows| Some(rows?.pop()?.0)).min().flatten())
    }

    async fn rollup_altered(
        &self,
        target: &TableName,
        sources: &[TableName],
        views: &[TableName],
        since_ms: u64,
    ) -> Result<bool, Finding> {
        let each = self
            .system
            .logged::<(String,)>(|| sql::past::alterations(target, sources, views, since_ms))
            .await?;
        Ok(each.iter().any(|rows| rows.as_ref().is_none_or(|found| !found.is_empty())))
    }

    async fn readers_of_all_replicas(
        &self,
        names: &Names,
        since_ms: u64,
    ) -> Result<BTreeSet<String>, Finding> {
        let each = self
            .system
            .logged::<(String,)>(|| logged::readers_of_all_replicas(&names.database, &names.target, since_ms))
            .await?;
        Ok(each.into_iter().flatten().flatten().map(|(user,)| user).collect())
    }
}

impl Rows for Servers<'_> {
    fn queries<'a>(
        &'a self,
        method: &'a Method,
        server: &'a ServerUuid,
        effort: Effort,
    ) -> impl Queries + 'a {
        Query { rebuilder: self.rebuilder(), method, server, effort }
    }

    async fn output(&self, server: &ServerUuid, query: &str) -> Result<Vec<Column>, QueryError> {
        self.rebuilder().output(server, query).await
    }

    fn clue(&self) -> Option<Clue> {
        self.user.as_ref()?.clue()
    }

    fn listing(&self, method: &Method, scan: &Scan) -> Option<String> {
        sql::keys::listing(method, scan)
    }
}

impl Workloads for Servers<'_> {
    async fn schedulers(&self) -> Result<Vec<Scheduler>, Finding> {
        workload::schedulers(&self.connection, self.user.as_ref()).await
    }

    async fn traffic(&self, server: &ServerUuid, name: &str) -> Result<Traffic, Finding> {
        let endpoint = self.system.endpoint(server).await?;
        workload::traffic(&self.connection, endpoint, name)
            .await
            .map_err(|failure| read_failure(endpoint.label(), failure))
    }

    async fn enter_workload(&self, server: &ServerUuid, name: &str) -> LocalOutcome {
        self.sender()
            .send_harmless(server, super::sql::identity().here(), vec![("workload", name.to_owned())])
            .await
    }

    async fn flush_inserts(&self, server: &ServerUuid) -> LocalOutcome {
        match self.sender().send_harmless(server, super::sql::workload::flush_inserts(), Vec::new()).await {
            // A server with `async_insert_threads = 0` has no queue.
            LocalOutcome::Failed(BAD_ARGUMENTS) => LocalOutcome::Done,
            other => other,
        }
    }
}

impl Statements for Servers<'_> {
    fn control(&self) -> &(impl ControlTable + Sync) {
        &self.control
    }

    async fn read_on_first(&self, key: &str) -> Option<(ServerUuid, Option<VersionedRow>)> {
        let read = self.control.read_at(self.connection.endpoints().first()?, key);
        tokio::time::timeout(FIRST_SERVER_WAIT, read).await.ok()?
    }

    async fn send(&self, orders: &[Order]) -> Vec<LocalOutcome> {
        let sender = self.sender();
        join_all(orders.iter().map(|order| sender.send_allowed(order))).await
    }
}
