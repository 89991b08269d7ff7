//! Y: the port of a rebuild. Whatever evaluates an author's expressions runs as the `rebuildUser`, and the rest as the operator.

use super::authority::Authority;
use super::catalog::MemberCatalog;
use super::ddl::DistributedDdl;
use super::rows::Read;
use super::sql::rebuild::{self as sql, rows};
use super::sql::{Inner, Sql};
use super::stack::Stack;
use super::transport::connection::Connection;
use super::transport::long::QueryLimits;
use super::transport::{Endpoint, settings};
use crate::environment::{System, now};
use clickhouse::Row;
use futures::future::{join_all, try_join_all};
use publication_protocol::activity::{ActivityAnswer, RunningQuery};
use publication_protocol::admission::read_failure;
use publication_protocol::authority::Now;
use publication_protocol::authority::local::{LocalOutcome, SyncAsk};
use publication_protocol::finding::Finding;
use publication_protocol::identity::{Names, Random, ServerUuid};
use publication_protocol::ports::{Catalog, ControlTable, Ddl, Environment, ReadFailure, Silence};
use publication_protocol::sqltext::TableName;
use publication_protocol::unstable::rebuild::{
    Column, Comparison, Description, Difference, Look, LookAsk, Method, Order, QUERY_PREFIX, Site, Statement,
    View, Writer,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// No copy or comparison is expected to take longer.
const LONG: Duration = Duration::from_secs(7 * 86_400);
/// An ALTER that waits for a lock holds up a pause.
const ALTER_WAIT: Duration = Duration::from_secs(10);
/// The server itself gives up after this time.
const FLUSH_WAIT: Duration = Duration::from_secs(180);
/// The lists of partitions exceed the default.
const QUERY_BYTES_MAX: &str = "4194304";

/// The servers of one pass.
pub(crate) struct Servers<'a> {
    connection: Arc<Connection>,
    control: Authority,
    catalog: MemberCatalog,
    /// As the `rebuildUser`. A pass that only lifts a pause needs none.
    pub(crate) user: Option<Connection>,
    /// Of one comparison.
    pub(crate) memory_bytes: u64,
    pub(crate) announce: &'a (dyn Fn(&View) + Sync),
    pub(crate) is_interrupted: &'a (dyn Fn() -> bool + Sync),
}

#[derive(Row, Deserialize)]
struct DifferenceRow {
    partition: String,
    old_rows: u64,
    new_rows: u64,
}

impl Read for DifferenceRow {
    const OF: &'static str = "the comparison of two tables";
}

impl Servers<'_> {
    pub(crate) fn new(connection: Arc<Connection>) -> Self {
        let (control, catalog) =
            (Authority::new(Arc::clone(&connection)), MemberCatalog::new(Arc::clone(&connection)));
        Self {
            connection,
            control,
            catalog,
            user: None,
            memory_bytes: 0,
            announce: &|_| {},
            is_interrupted: &|| false,
        }
    }

    async fn stack(&self, endpoint: &Endpoint, reads: &[Inner]) -> Result<Stack, Finding> {
        let read = Stack::read(&self.connection, endpoint, reads).await;
        read.map_err(|failure| read_failure(endpoint.label(), failure))
    }

    async fn rows<T: DeserializeOwned>(
        &self,
        endpoint: &Endpoint,
        read: Inner,
    ) -> Result<(ServerUuid, Vec<T>), Finding> {
        // The second read always has a row, which says who answers.
        let mut stack = self.stack(endpoint, &[read, super::sql::identity()]).await?;
        let rows = stack.rows().map_err(|failure| read_failure(endpoint.label(), failure))?;
        Ok((stack.server, rows))
    }

    async fn differences(
        &self,
        endpoint: &Endpoint,
        query: &Sql,
        setting: (&'static str, bool),
    ) -> Result<Vec<DifferenceRow>, ReadFailure> {
        let more = vec![
            ("query_id", format!("{QUERY_PREFIX}{:032x}", rand::random::<u128>())),
            ("max_query_size", QUERY_BYTES_MAX.to_owned()),
            (setting.0, u8::from(setting.1).to_string()),
        ];
        let limits = QueryLimits { time: LONG, memory_bytes: self.memory_bytes };
        self.user.as_ref().ok_or(ReadFailure::Credentials)?.read_long(endpoint, query, limits, more).await
    }

    async fn describe_at(&self, endpoint: &Endpoint, names: &Names) -> Result<Description, ReadFailure> {
        let mut stack = Stack::read(&self.connection, endpoint, &sql::describe(names)).await?;
        let (mut found, mut bytes) = (Description::default(), [0; 2]);
        let side = |table: &String| usize::from(*table != names.target);
        let mut columns: Vec<(String, u64, String, String, String, u8)> = stack.rows()?;
        columns.sort();
        for (table, _, name, data_type, kind, in_key) in columns {
            found.structures[side(&table)].columns.push(Column {
                name,
                data_type,
                kind,
                in_partition_key: in_key != 0,
            });
        }
        for (table, sorting_key, partition_key, size) in stack.rows()? {
            let structure = &mut found.structures[side(&table)];
            (structure.sorting_key, structure.partition_key, bytes[side(&table)]) =
                (sorting_key, partition_key, size);
        }
        let free = stack.rows::<(u64,)>()?.iter().fold(0, |sum: u64, disk| sum.saturating_add(disk.0));
        found.space.push((endpoint.label().to_owned(), bytes, free));
        found.hides_rows = !stack.rows::<(String,)>()?.is_empty();
        let query =
            sql::hidden_rows(&TableName { database: names.database.clone(), table: names.target.clone() });
        // An insert or a merge between the two counts looks the same, but not several times in a row.
        for _ in 0..5 {
            found.hides_rows = found.hides_rows
                && !self.differences(endpoint, &query, ("apply_deleted_mask", false)).await?.is_empty();
        }
        Ok(found)
    }

    /// The rows of each server. None if it has no query log.
    async fn logged<T: DeserializeOwned>(
        &self,
        read: impl Fn() -> Inner,
    ) -> Result<Vec<Option<Vec<T>>>, Finding> {
        let at = |(endpoint, read)| async move {
            if self.rows::<(String,)>(endpoint, sql::has_query_log()).await?.1.is_empty() {
                return Ok(None);
            }
            Ok(Some(self.rows(endpoint, read).await?.1))
        };
        let reads = Vec::from_iter(self.connection.endpoints().iter().map(|endpoint| (endpoint, read())));
        try_join_all(reads.into_iter().map(at)).await
    }

    async fn send_one(&self, order: &Order) -> LocalOutcome {
        let (user, timeouts) = (self.user.as_ref(), self.connection.timeouts());
        let on = |name: &'static str, on: bool| (name, u8::from(on).to_string());
        let mut all = settings::read(LONG, timeouts.ddl_wait);
        all.extend([("query_id", order.query_id.clone()), ("max_query_size", QUERY_BYTES_MAX.to_owned())]);
        let (connection, statement, limit) = match &order.statement {
            Statement::Set { table, mark, value } => {
                // In a `Replicated` database, a replica that is down must not delay the others.
                all = vec![("query_id", order.query_id.clone()), on("distributed_ddl_task_timeout", false)];
                (Some(self.connection.as_ref()), sql::set(table, *mark, value.as_deref()), ALTER_WAIT)
            }
            Statement::Copy { method, ranges, bytes_per_second, until_seconds } => {
                all.extend([
                    on("insert_deduplicate", false),
                    on("insert_allow_materialized_columns", true),
                    on("insert_null_as_default", false),
                    on("max_partitions_per_insert_block", false),
                    on("allow_custom_error_code_in_throwif", true),
                    on("do_not_merge_across_partitions_select_final", method.located),
                    on("timeout_before_checking_execution_speed", false),
                    ("max_execution_speed_bytes", bytes_per_second.unwrap_or(0).to_string()),
                    ("max_bytes_before_external_sort", (self.memory_bytes / 2).to_string()),
                ]);
                all.extend(rows::is_ordered(method).then(|| on("max_insert_threads", true)));
                (user, rows::copy(method, ranges, *until_seconds), LONG)
            }
            Statement::Wipe { method, partitions, until_seconds } => {
                all.extend([
                    on("mutations_execute_nondeterministic_on_initiator", true),
                    on("mutations_sync", false),
                ]);
                (user, rows::wipe(method, partitions.as_ref(), *until_seconds), timeouts.mutation)
            }
            // Unlike KILL QUERY, taking over the query's id needs no grant.
            Statement::Kill(query_id) => {
                all = vec![("query_id", query_id.clone()), on("replace_running_query", true)];
                (user, super::sql::identity().here(), ALTER_WAIT)
            }
        };
        let Some((connection, endpoint)) = connection.zip(self.connection.endpoint_of(&order.server).await)
        else {
            return LocalOutcome::NotSent;
        };
        let by_ms = order.by_ms;
        let gate = Box::new(move || now().boot_ms <= by_ms);
        super::ddl::local::outcome(&connection.one_shot(endpoint, &statement, all, limit, Some(gate)).await.0)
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

impl Site for Servers<'_> {
    fn control(&self) -> &(impl ControlTable + Sync) {
        &self.control
    }

    async fn look(&self, ask: &LookAsk) -> Look {
        self.catalog.look(ask).await
    }

    async fn activity(&self) -> ActivityAnswer {
        self.catalog.activity().await
    }

    async fn sync(&self, asks: &[SyncAsk]) -> Vec<LocalOutcome> {
        self.catalog.sync(asks).await
    }

    async fn describe(&self, names: &Names) -> Result<Description, Finding> {
        let (all, failures) = self.connection.at_each(|endpoint| self.describe_at(endpoint, names)).await;
        if let Some((endpoint, failure)) = failures.first() {
            return Err(read_failure(endpoint, *failure));
        }
        let together = |mut first: Description, other: Description| {
            first.space.extend(other.space);
            first.hides_rows |= other.hides_rows;
            first
        };
        Ok(all.into_iter().reduce(together).unwrap_or_default())
    }

    async fn flush_logs(&self) -> Vec<(String, LocalOutcome)> {
        join_all(self.connection.endpoints().iter().map(|endpoint| async move {
            let sent =
                self.connection.one_shot(endpoint, &sql::flush_logs(), Vec::new(), FLUSH_WAIT, None).await;
            (endpoint.label().to_owned(), super::ddl::local::outcome(&sent.0))
        }))
        .await
    }

    async fn dropped_parts(
        &self,
        names: &Names,
        since_seconds: u64,
    ) -> Result<Vec<(RunningQuery, u64)>, Finding> {
        let each = self.logged(|| sql::dropped_parts(&names.target, since_seconds)).await?;
        let statement =
            |(database, head, rows)| (RunningQuery { database, head, ..RunningQuery::default() }, rows);
        Ok(each.into_iter().flatten().flatten().map(statement).collect())
    }

    async fn writers(&self, tables: &[TableName]) -> Result<Option<Vec<Writer>>, Finding> {
        let writer =
            |(user, database, head, function, unwaited, ignores, queues): (_, _, _, _, u8, u8, u8)| Writer {
                query: RunningQuery { id: String::new(), user, database, head, function },
                unwaited: unwaited != 0,
                ignores_view_errors: ignores != 0,
                queues_all_shards: queues != 0,
            };
        let each: Option<Vec<_>> = self.logged(|| sql::writers(tables)).await?.into_iter().collect();
        Ok(each.map(|all| all.into_iter().flatten().map(writer).collect()))
    }

    async fn has_backlog(&self) -> Result<bool, Finding> {
        let ddl = DistributedDdl::new(Arc::clone(&self.connection), Arc::new(now));
        let entries = ddl.backlog(self.connection.cluster()).await;
        Ok(!entries.map_err(|failure| read_failure("the DDL queue", failure))?.is_empty())
    }

    async fn flushing(&self) -> Result<BTreeSet<ServerUuid>, Finding> {
        let each =
            self.connection.endpoints().iter().map(|endpoint| self.rows::<(i64,)>(endpoint, sql::flushing()));
        let busy =
            try_join_all(each).await?.into_iter().filter(|(_, tasks)| tasks.iter().any(|count| count.0 > 0));
        Ok(busy.map(|(server, _)| server).collect())
    }

    async fn uncommitted(
        &self,
        paths: &[(ServerUuid, String)],
    ) -> Result<Vec<BTreeMap<String, u64>>, Finding> {
        try_join_all(paths.iter().map(|(server, path)| async move {
            let endpoint = self.connection.endpoint_of(server).await;
            let endpoint = endpoint.ok_or_else(|| read_failure("a replica", ReadFailure::Unavailable))?;
            let mut lowest = BTreeMap::new();
            for (path, node) in self.rows::<(String, String)>(endpoint, sql::uncommitted(path)).await?.1 {
                // A node that is not understood holds back its whole partition.
                let block = node.strip_prefix("block-").and_then(|number| number.parse().ok()).unwrap_or(0);
                let known =
                    lowest.entry(path.rsplit('/').next().unwrap_or_default().to_owned()).or_insert(block);
                *known = block.min(*known);
            }
            Ok(lowest)
        }))
        .await
    }

    async fn compare(&self, method: &Method, asks: &[Comparison]) -> Vec<Result<Vec<Difference>, u32>> {
        join_all(asks.iter().map(|ask| async move {
            let endpoint = self.connection.endpoint_of(&ask.server).await.ok_or(0_u32)?;
            let setting = ("do_not_merge_across_partitions_select_final", method.located);
            let found =
                self.differences(endpoint, &rows::compare(method, ask), setting).await.map_err(code)?;
            let difference = |row: DifferenceRow| Difference {
                partition: row.partition,
                rows: [row.old_rows, row.new_rows],
            };
            Ok(found.into_iter().map(difference).collect())
        }))
        .await
    }

    async fn count(&self, server: &ServerUuid, table: &TableName) -> Result<u64, u32> {
        let endpoint = self.connection.endpoint_of(server).await.ok_or(0_u32)?;
        let found = self.differences(endpoint, &sql::count(table), ("apply_deleted_mask", true)).await;
        Ok(found.map_err(code)?.iter().map(|row| row.old_rows).sum())
    }

    async fn send(&self, orders: &[Order]) -> Vec<LocalOutcome> {
        join_all(orders.iter().map(|order| self.send_one(order))).await
    }

    async fn sleep(&self, ms: u64) {
        tokio::time::sleep(Duration::from_millis(ms)).await;
    }

    fn announce(&self, view: &View) {
        (self.announce)(view);
    }

    fn is_interrupted(&self) -> bool {
        (self.is_interrupted)()
    }
}

/// The server's error code, or 0.
fn code(failure: ReadFailure) -> u32 {
    match failure {
        ReadFailure::NoAnswer(Silence::Server(code)) | ReadFailure::Lacks(code) => code,
        ReadFailure::NoTable => 60,
        ReadFailure::Forbidden => 452,
        ReadFailure::AccessDenied => 497,
        ReadFailure::Credentials => 516,
        _ => 0,
    }
}
