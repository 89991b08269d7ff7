//! One side of a comparison: a table on the servers that are read. It sends the queries, and reads the system tables around them.

use super::Result;
use super::rules::sql::{Select, qualified};
use super::rules::table::{Column, Merging, Table};
use crate::author::Error::{self, Refused, Unavailable};
use crate::author::{Cluster, SERVER, Server, Site, hiding, on_each_replica};
use futures::TryFutureExt;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::class::EngineClass;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// A merge between two counts makes the second one lower, but not this many times in a row.
const COUNTS_MAX: usize = 3;
const IS_NO_PATCH: &str = "NOT startsWith(partition_id, 'patch-')";
const SPILLING: &str = "max_bytes_before_external_group_by = 268435456";
/// An empty insert runs no view, and merges never combine the rows of two partitions. Aggregate states are slow to spill.
const RUNNING_VIEWS: &str = "empty_result_for_aggregation_by_empty_set = 1, do_not_merge_across_partitions_select_final = 1, \
    allow_custom_error_code_in_throwif = 1, max_bytes_before_external_group_by = 1073741824";
const WORD_BYTES: usize = 8;

#[derive(Clone)]
pub(super) struct Side<'a> {
    pub site: &'a Site,
    pub cluster: Rc<Cluster>,
    pub table: Table,
    pub servers: Vec<Server>,
    /// These are the table's names in `system.parts`.
    pub stored_as: BTreeSet<String>,
    /// Queries go to all servers of the cluster, and only `servers` read. Otherwise the server of the URL reads by itself.
    pub is_routed: bool,
    /// Some other server does not answer or lacks the table, so a query must go on without those that fail to connect.
    pub skips_servers: bool,
    /// It is a replica that has not caught up. Only a comparison of replicas reads one.
    pub is_behind: bool,
}

/// What the parts of a partition on one server show of its inserts and mutations. Merges do not change it.
#[derive(Debug, Deserialize, PartialEq, Eq)]
pub(super) struct Partition {
    pub partition_id: String,
    pub last_block: i64,
    pub last_mutation: u64,
}

#[derive(Deserialize)]
struct Named {
    name: String,
}

impl Side<'_> {
    /// Completes the table with what only further queries show. Fails if the login does not see all of its rows.
    pub(super) async fn prepare(&mut self, without_final: bool) -> Result<()> {
        if without_final {
            self.table.merging = Merging::Nothing;
        }
        let stored = self.table.class.may_store_rows().then_some(&self.table.name);
        for (server, policies) in
            self.servers.iter().filter_map(|it| Some((it, self.cluster.policies.as_ref()?.get(&it.id)?)))
        {
            if let Some(policy) = hiding(policies, stored) {
                let (name, shown, address) = (&policy.name, self.table.shown(), &server.address);
                return Err(Refused(format!(
                    "the row policy {name} on {address} may hide rows of {shown} from your login. Use one that sees all rows"
                )));
            }
        }
        self.find_result_types().await?;
        if self.table.class == EngineClass::MergeTree {
            self.find_unstored_defaults().await;
            self.check_sees_all_rows().await?;
        } else if self.cluster.policies.is_none() {
            // No other engine has parts whose rows could be counted.
            return Err(Refused(format!(
                "cannot tell whether a row policy hides rows of {}. Your login needs SHOW ROW POLICIES and SELECT on system.row_policies",
                self.table.shown()
            )));
        }
        Ok(())
    }

    async fn find_result_types(&mut self) -> Result<()> {
        let mut states = Vec::from_iter(self.table.columns.iter_mut().filter(|it| it.is_state()));
        if states.is_empty() {
            return Ok(());
        }
        let empty = |it: &Column| format!("defaultValueOfTypeName({})", literal(&it.data_type));
        let each = states.iter().map(|it| format!("toTypeName({})", it.compared(&empty(it))));
        let sql = format!(
            "SELECT arrayJoin([{}]) AS name SETTINGS {}",
            Vec::from_iter(each).join(", "),
            self.cluster.settings
        );
        for (column, result) in states.iter_mut().zip(self.cluster.session.rows::<Named>(&sql, &[]).await?) {
            column.result_type = Some(result.name);
        }
        Ok(())
    }

    /// Without a grant on `system.parts_columns`, such a column is compared like any other, and so shows as a difference.
    async fn find_unstored_defaults(&mut self) {
        let names = Vec::from_iter(
            self.table.columns.iter().filter(|it| it.has_changing_default()).map(|it| literal(&it.name)),
        )
        .join(", ");
        if names.is_empty() {
            return;
        }
        let select = format!(
            "SELECT DISTINCT arrayJoin(arrayFilter(wanted -> NOT has(stored, wanted), [{names}])) AS name FROM \
             (SELECT groupArrayIf(column, column IN ({names})) AS stored FROM system.parts_columns WHERE {} \
             AND {IS_NO_PATCH} GROUP BY name)",
            self.is_own_part()
        );
        let unstored = self.ask::<Named>(&select).await.unwrap_or_default();
        for column in &mut self.table.columns {
            column.depends_on_time |= unstored.values().flatten().any(|it| it.name == column.name);
        }
    }

    /// Some policies hide rows without applying to the login, and a cluster without a secret reads as another user. Both show here.
    async fn check_sees_all_rows(&self) -> Result<()> {
        let count = format!(
            "SELECT {SERVER}, count() FROM {} SETTINGS {}",
            self.source(),
            self.settings().replace("apply_deleted_mask = 1", "apply_deleted_mask = 0")
        );
        let mut short = None;
        for _ in 0..COUNTS_MAX {
            let (stored, mut seen) = (self.stored_rows().await?, BTreeMap::new());
            let add = |words: &[u64]| {
                seen.insert(words[0], words[1]);
                Ok(())
            };
            self.read_words(&count, 2, add).await?;
            short = self.servers.iter().find(|it| seen.get(&it.id) < stored.get(&it.id));
            if short.is_none() {
                break;
            }
        }
        short.map_or(Ok(()), |server| {
            let (shown, address) = (self.table.shown(), &server.address);
            Err(Refused(format!("{address} shows your login fewer rows of {shown} than it stores, as under a row policy. Use one that sees all rows. After a lightweight UPDATE, it also needs SELECT on system.parts")))
        })
    }

    /// A server that was skipped gives no rows, just like one on which none match. So each of those must `count` none.
    pub(super) async fn check_was_read(&self, answered: &BTreeSet<u64>, count: Select) -> Result<()> {
        let mut silent = self.servers.clone();
        silent.retain(|it| self.is_routed && self.skips_servers && !answered.contains(&it.id));
        if !silent.is_empty() {
            let sql = self.sql_on(&silent, count);
            self.read_words(&sql, 3, |words| {
                silent.retain(|it| [it.id, 0, 0] != words);
                Ok(())
            })
            .await?;
        }
        silent.first().map_or(Ok(()), |server| {
            Err(Unavailable(format!("{} did not answer a read of {}", server.address, self.table.shown())))
        })
    }

    /// A view is read on the server of the URL, where it shows only one shard of a local table. So each shard must `count` the same.
    pub(super) async fn check_shards_agree(&self, count: Select) -> Result<()> {
        let Cluster { name, servers, silent, settings, .. } = &*self.cluster;
        let shards = servers.iter().map(|it| it.shard).chain(silent.iter().map(|it| it.shard));
        let shards = BTreeSet::from_iter(shards).len();
        let Some(name) = name.as_ref().filter(|_| self.table.may_read_local_tables() && shards > 1) else {
            return Ok(());
        };
        let sql = format!(
            "SELECT * FROM cluster({}, view({})) SETTINGS {settings}",
            literal(name),
            self.sql_on(&self.servers, count)
        );
        let (shown, mut totals) = (self.table.shown(), Vec::new());
        let add = |words: &[u64]| {
            totals.push(words[1..].to_vec());
            Ok(())
        };
        let unread = format!(
            "cannot tell whether {shown} shows the rows of all shards. Create it on every server, or compare only this server with --local"
        );
        self.read_words(&sql, 3, add).await.map_err(|error| error.within(&unread))?;
        if totals.len() == shards && totals.iter().all(|it| *it == totals[0]) {
            return Ok(());
        }
        Err(Refused(format!(
            "{shown} has other rows on each shard, so no server shows all of them. Let it read Distributed tables, or compare each shard with --local. \
             If its rows are changing, select those that no longer do with --where"
        )))
    }

    async fn stored_rows(&self) -> Result<BTreeMap<u64, u64>> {
        #[derive(Deserialize)]
        struct Stored {
            count: u64,
        }
        // `total_rows` needs no grant, but also counts the patches of lightweight updates.
        let of_parts = format!(
            "SELECT sum(rows) AS count FROM system.parts WHERE {} AND {IS_NO_PATCH}",
            self.is_own_part()
        );
        let of_tables = format!(
            "SELECT ifNull(sum(total_rows), 0) AS count FROM system.tables WHERE database = {} AND name IN ({})",
            literal(&self.table.name.database),
            self.names()
        );
        let answers = self.ask::<Stored>(&of_parts).or_else(|_| self.ask(&of_tables)).await?;
        Ok(answers.into_iter().filter_map(|(id, rows)| Some((id, rows.first()?.count))).collect())
    }

    /// Gives none if the table has no parts, or if the login may not list them.
    pub(super) async fn partitions(&self) -> Option<BTreeMap<u64, Vec<Partition>>> {
        if self.table.class != EngineClass::MergeTree {
            return None;
        }
        let select = format!(
            "SELECT partition_id, max(max_block_number) AS last_block, maxIf(data_version, data_version != min_block_number) AS last_mutation \
             FROM system.parts WHERE {} GROUP BY partition_id ORDER BY partition_id",
            self.is_own_part()
        );
        self.ask(&select).await.ok()
    }

    /// Gives each row of the answer to `take`. All its columns have 8 bytes.
    pub(super) async fn words(
        &self,
        select: Select,
        width: usize,
        take: impl FnMut(&[u64]) -> std::io::Result<()>,
    ) -> Result<()> {
        self.read_words(&self.sql_on(&self.servers, select), width, take).await
    }

    /// Gives the only row of a query over the rows of `select`, which may group more keys than fit into memory.
    pub(super) async fn row_over(&self, columns: &[&str], select: Select) -> Result<Vec<u64>> {
        let sql = format!(
            "SELECT {} FROM ({}, {SPILLING}) SETTINGS {}, {SPILLING}",
            columns.join(", "),
            self.sql_on(&self.servers, select),
            self.settings()
        );
        let mut row = Vec::new();
        self.read_words(&sql, columns.len(), |words| {
            row.extend(words);
            Ok(())
        })
        .await?;
        Ok(row)
    }

    pub(super) async fn rows<T: DeserializeOwned>(&self, select: Select, take: impl FnMut(T)) -> Result<()> {
        self.read_rows(&self.sql_on(&self.servers, select), take).await
    }

    /// Runs a query with views on each of this side's servers, or on the server of the URL if it `reads_all_shards` by itself.
    pub(super) async fn rows_of_views<T: DeserializeOwned>(
        &self,
        query: &str,
        reads_all_shards: bool,
    ) -> Result<Vec<T>> {
        let settings = format!("{}, {RUNNING_VIEWS}", self.cluster.settings);
        let mut sql = format!("{query} SETTINGS {settings}");
        let is_remote = self.is_routed && !reads_all_shards && self.servers.iter().any(|it| !it.is_own);
        if let Some(cluster) = self.cluster.name.as_ref().filter(|_| is_remote) {
            self.cluster.check_is_whole()?;
            let ids = Vec::from_iter(self.servers.iter().map(|it| it.id));
            let chosen = format!("SELECT * FROM ({sql}) WHERE has(CAST({ids:?}, 'Array(UInt64)'), {SERVER})");
            sql = format!("{} SETTINGS {settings}", on_each_replica(cluster, &chosen));
        }
        let mut rows = Vec::new();
        self.read_rows(&sql, |row| rows.push(row)).await?;
        Ok(rows)
    }

    async fn read_rows<T: DeserializeOwned>(&self, sql: &str, mut take: impl FnMut(T)) -> Result<()> {
        let (mut rest, mut count) = (Vec::new(), 0);
        let lines = |bytes: &[u8]| {
            rest.extend_from_slice(bytes);
            let whole = memchr::memrchr(b'\n', &rest).map_or(0, |at| at + 1);
            for row in serde_json::Deserializer::from_slice(&rest[..whole]).into_iter() {
                take(row?);
                count += 1;
            }
            rest.drain(..whole);
            Ok(())
        };
        let promised = self.download(&format!("{sql} FORMAT JSONEachRow"), lines).await?;
        self.check_is_whole(&rest, count, promised)
    }

    async fn read_words(
        &self,
        sql: &str,
        width: usize,
        mut take: impl FnMut(&[u64]) -> std::io::Result<()>,
    ) -> Result<()> {
        let (mut rest, mut words, mut count) = (Vec::new(), Vec::new(), 0);
        let rows = |bytes: &[u8]| {
            rest.extend_from_slice(bytes);
            let whole = rest.len() - rest.len() % (width * WORD_BYTES);
            words.clear();
            words.extend(rest[..whole].as_chunks::<WORD_BYTES>().0.iter().copied().map(u64::from_le_bytes));
            rest.drain(..whole);
            count += words.len() / width;
            words.chunks(width).try_for_each(&mut take)
        };
        let promised = self.download(&format!("{sql} FORMAT RowBinary"), rows).await?;
        self.check_is_whole(&rest, count, promised)
    }

    fn check_is_whole(&self, rest: &[u8], received: usize, promised: u64) -> Result<()> {
        if rest.is_empty() {
            self.cluster.session.check_count(received, promised)
        } else {
            Err(Unavailable(format!("the answer about {} ends in the middle of a row", self.table.shown())))
        }
    }

    async fn download(&self, sql: &str, take: impl FnMut(&[u8]) -> std::io::Result<()>) -> Result<u64> {
        let (id, size) = (
            format!("{}-{:08x}", self.site.tag, rand::random::<u32>()),
            (4 * sql.len()).max(1 << 18).to_string(),
        );
        let settings = [
            ("query_id", id.as_str()),
            // A read that a proxy has cut may still run when it is sent again.
            ("replace_running_query", "1"),
            ("max_query_size", &size),
            // An error then comes in place of the answer, and not in its middle.
            ("wait_end_of_query", "1"),
            ("http_write_exception_in_output_format", "0"),
            // The server ends such a query when the command ends, however that happens.
            ("readonly", "2"),
            ("cancel_http_readonly_queries_on_client_close", "1"),
        ];
        let step = format!("cannot read {}", self.table.shown());
        let failed = |error: Error| {
            // A message about a name that the server does not know repeats the whole query.
            let Refused(message) = &error else { return error.within(&step) };
            let (cause, query) = message.split_once(" scope WITH ").unwrap_or((message, ""));
            let hint = query.rfind(". Maybe you meant").map_or("", |at| &query[at..]);
            let cause =
                if query.is_empty() { cause } else { cause.trim_end_matches(" in").trim_end_matches(". In") };
            Refused(format!("{step}: {cause}{hint}"))
        };
        self.cluster.session.download(sql, &settings, take).await.map_err(failed)
    }

    fn sql_on(&self, servers: &[Server], select: Select) -> String {
        let Select { with, columns, is_final, mut conditions, group_by } = select;
        let ids = Vec::from_iter(servers.iter().map(|it| it.id));
        if self.is_routed {
            // The test costs a twentieth of a read.
            if ids.len() < self.cluster.servers.len() + self.cluster.silent.len() {
                conditions.insert(0, format!("has(CAST({ids:?}, 'Array(UInt64)'), {SERVER})"));
            }
        } else if self.table.class.may_store_rows() || self.table.class.is_queue() {
            let elsewhere = "'the URL leads to several servers. Use that of one'";
            conditions.insert(
                0,
                format!(
                    "(SELECT throwIf(NOT has(CAST({ids:?}, 'Array(UInt64)'), {SERVER}), {elsewhere})) = 0"
                ),
            );
        }
        format!(
            "WITH {with} SELECT {} FROM {}{}{}{} SETTINGS {}",
            columns.join(", "),
            self.source(),
            if is_final { " FINAL" } else { "" },
            if conditions.is_empty() {
                String::new()
            } else {
                format!(" WHERE {}", conditions.join(" AND "))
            },
            group_by.map(|keys| format!(" GROUP BY {keys}")).unwrap_or_default(),
            self.settings()
        )
    }

    fn source(&self) -> String {
        let name = &self.table.name;
        match self.cluster.name.as_ref().filter(|_| self.is_routed) {
            Some(cluster) => format!(
                "clusterAllReplicas({}, {}, {})",
                literal(cluster),
                literal(&name.database),
                literal(&name.table)
            ),
            None => qualified(name),
        }
    }

    fn settings(&self) -> String {
        if !self.is_routed {
            return self.cluster.settings.clone();
        }
        // A server that is not chosen reads nothing only with the analyzer, and only if the query reaches it over the network.
        format!(
            "{}, distributed_group_by_no_merge = 1, skip_unavailable_shards = {}, allow_experimental_analyzer = 1, prefer_localhost_replica = {}",
            self.cluster.settings,
            u8::from(self.skips_servers),
            u8::from(self.servers.iter().any(|it| it.is_own))
        )
    }

    /// Gives the answers of this side's servers.
    pub(super) async fn ask<T: DeserializeOwned>(&self, select: &str) -> Result<BTreeMap<u64, Vec<T>>> {
        let mut answers = self.cluster.ask(select).await?;
        answers.retain(|id, _| self.servers.iter().any(|it| it.id == *id));
        Ok(answers)
    }

    pub(super) fn names(&self) -> String {
        Vec::from_iter(self.stored_as.iter().map(|it| literal(it))).join(", ")
    }

    fn is_own_part(&self) -> String {
        format!(
            "active AND database = {} AND table IN ({})",
            literal(&self.table.name.database),
            self.names()
        )
    }
}
