//! `diff --views`: finds the materialized views that write to a table, and compares its rows with what they give over their sources.
//!
//! Unlike the other comparisons, it uses the operator's query, so it shows the keys for which a publication is blocked (Z-4).

use super::report::{KeysReport, RollupReport, Verdict};
use super::side::Side;
use super::{Options, Result, found, named};
use crate::author::Error::{Refused, Unavailable};
use crate::author::{Cluster, Site};
use crate::clickhouse::rebuild::{MismatchRow, Samples, mismatches};
use crate::clickhouse::transport::error::ServerError;
use publication_protocol::rebuild::rollup::{
    Mismatch, Mismatches, Rollup, Scope, Slices, Stored, Writer, confirmed,
};
use publication_protocol::sql::engine::EngineName;
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::literal;
use publication_protocol::sql::table::column::Column;
use publication_protocol::sql::table::listed::ListedTable;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::server_error::MEMORY_LIMIT_EXCEEDED;
use publication_protocol::types::text::amount;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

/// `--allow-new-rows` can leave out so many changing keys of one partition.
const SAMPLES: usize = 1_000;

/// The views of the server of the URL, by the table that stores what they write. That is the view itself if it has no `TO`.
#[derive(Default)]
pub(super) struct Graph {
    pub writers: BTreeMap<TableName, Vec<ListedTable>>,
    /// These tables get rows through a Distributed table, so no shard's rows follow from its own sources.
    spread: BTreeSet<TableName>,
    /// Some server lacks each of these views, or has another query for it.
    uneven: BTreeSet<TableName>,
    /// Where each view and each Distributed table sends its rows.
    destinations: BTreeMap<TableName, TableName>,
}

impl Graph {
    pub(super) async fn read(site: &Site, database: &str) -> Result<Self> {
        let cluster = site.cluster(database, None).await?;
        let select = format!(
            "SELECT {} FROM system.tables WHERE engine IN ('MaterializedView', 'Distributed')",
            ListedTable::FIELDS
        );
        let all = cluster.ask::<ListedTable>(&select).await?;
        let own = of_own_server(&cluster, all.clone());
        let destinations = own.iter().filter_map(|table| Some((table.full_name(), table.destination()?)));
        let mut graph = Self { destinations: destinations.collect(), ..Self::default() };
        for view in
            own.into_iter().filter(|table| table.is_materialized_view() && table.refreshable().is_none())
        {
            let rollup = graph.stored_in(&view.full_name());
            if view.destination().is_some_and(|first| first != rollup) {
                graph.spread.insert(rollup.clone());
            }
            let is_same = |other: &ListedTable| {
                (other.full_name(), &other.as_select) == (view.full_name(), &view.as_select)
            };
            if !all.values().all(|tables| tables.iter().any(is_same)) {
                graph.uneven.insert(view.full_name());
            }
            graph.writers.entry(rollup).or_default().push(view);
        }
        Ok(graph)
    }

    /// Follows a view, and then a Distributed table.
    pub(super) fn stored_in(&self, name: &TableName) -> TableName {
        let next = self.destinations.get(name).unwrap_or(name);
        self.destinations.get(next).unwrap_or(next).clone()
    }
}

pub(super) async fn compare(site: &Site, graph: &Graph, name: &TableName, options: &Options) -> RollupReport {
    let views = graph.writers.get(name).into_iter().flatten();
    let mut report = RollupReport {
        table: named(name).table,
        views: views.map(|view| named(&view.full_name()).table).collect(),
        name: name.clone(),
        ..RollupReport::default()
    };
    let compared = async { Comparison::of(site, graph, name).await?.run(options, &mut report).await }.await;
    report.could_not_tell.extend(compared.err().map(|why| why.to_string()));
    report.verdict = match (report.differences.is_empty(), report.could_not_tell.is_empty()) {
        (false, _) => Verdict::Different,
        (true, false) => Verdict::CouldNotTell,
        (true, true) => Verdict::Equal,
    };
    report
}

struct Comparison<'a> {
    /// The rollup, on the servers that are read.
    side: Side<'a>,
    sources: Vec<TableName>,
    scope: Scope,
    slices: Slices,
}

impl<'a> Comparison<'a> {
    async fn of(site: &'a Site, graph: &Graph, name: &TableName) -> Result<Self> {
        let side = readable(found(site, name).await?.whole().await?).await?;
        let views = graph.writers.get(name).ok_or_else(|| {
            Refused("no materialized view that your login can see writes to it on inserts".to_owned())
        })?;
        let mut writers = Vec::new();
        for view in views {
            if graph.uneven.contains(&view.full_name()) {
                let shown = named(&view.full_name()).table;
                return Err(Refused(format!(
                    "the view {shown} is not the same on all servers. Compare each with --local"
                )));
            }
            let (source_name, query) = Writer::read(view, name).map_err(refusal)?;
            let source = readable(found(site, &source_name).await?.beside(&side).await?).await?;
            if source.table.name != source_name {
                return Err(Refused(format!(
                    "its source {} does not keep the inserted rows",
                    named(&source_name).table
                )));
            }
            let (source, output) = (stored(&source).await?, output(site, &query).await?);
            writers.push(Writer { view: view.full_name(), query, source, output });
        }
        let aggregates = site
            .session()
            .names("SELECT lower(name) AS name FROM system.functions WHERE is_aggregate")
            .await?;
        let version = Vec::from_iter(site.version().iter().map(u32::to_string)).join(".");
        let rollup = Rollup::of_definitions(
            &stored(&side).await?,
            &writers,
            &BTreeSet::from_iter(aggregates),
            &version,
        );
        let cluster =
            side.cluster.name.clone().filter(|_| graph.spread.contains(name) && side.servers.len() > 1);
        let scope = Scope { cluster, ..Scope::whole(rollup.map_err(refusal)?, site.now_seconds() * 1_000) };
        Ok(Self {
            side,
            sources: writers.into_iter().map(|writer| writer.source.name).collect(),
            scope,
            slices: Slices::default(),
        })
    }

    async fn run(mut self, options: &Options, report: &mut RollupReport) -> Result<()> {
        let mut first = self.read(options).await?;
        // A rebalance of the source leaves the rollup's rows where they are.
        if !first.is_empty() && self.scope.cluster.is_none() && self.side.servers.len() > 1 {
            self.scope.cluster.clone_from(&self.side.cluster.name);
            first = self.read(options).await?;
        }
        if first.is_empty() {
            return Ok(());
        }
        let running = self.running_inserts().await;
        let (mut certain, mut changing) = confirmed(&first, self.read(options).await?);
        if !running.is_disjoint(&self.running_inserts().await) {
            return Err(Unavailable(
                "keys differ, but an INSERT into a source is still running. Try again after it".to_owned(),
            ));
        }
        report.changing_keys = changing.iter().map(|keys| keys.keys).sum();
        // A group with more keys than samples may hide one that is certain.
        changing.retain(|keys| !options.allows_new_rows || keys.keys > keys.samples.len() as u64);
        if !changing.is_empty() {
            let keys = amount(changing.iter().map(|keys| keys.keys).sum::<u64>(), "key");
            let remedy = if options.allows_new_rows {
                "Try again under fewer inserts"
            } else {
                "--allow-new-rows leaves them out"
            };
            report.could_not_tell.push(format!("{keys} changed between two reads. {remedy}"));
        }
        let mut take = |is_meant: &dyn Fn(Mismatch) -> bool| {
            let taken = certain.extract_if(.., |keys| is_meant(keys.kind));
            Vec::from_iter(taken.map(|keys| KeysReport::of(keys, options.shown_rows)))
        };
        report.history = take(&|kind| kind == Mismatch::Expired);
        let has_hidden_history = self.scope.rollup.has_hidden_history();
        let doubts = [
            (
                take(&|kind| kind == Mismatch::Unordered),
                "differ only in values that depend on the order of the inserts",
            ),
            (
                take(&|kind| has_hidden_history && kind != Mismatch::OnlyComputed),
                "differ, and no time in the keys shows whether the source's TTL explains that",
            ),
        ];
        for (groups, why) in doubts.into_iter().filter(|(groups, _)| !groups.is_empty()) {
            let keys = amount(groups.iter().map(|keys| keys.keys).sum::<u64>(), "key");
            report.could_not_tell.push(format!("the values of {keys} {why}"));
        }
        report.differences = take(&|_| true);
        report.looks_up = self.scope.rollup.looks_up();
        Ok(())
    }

    async fn read(&self, options: &Options) -> Result<Vec<Mismatches>> {
        let samples = Samples { count: SAMPLES, shows_keys: options.shown_rows > 0 };
        let lacks_memory = |why: &crate::author::Error| {
            ServerError::find(&why.to_string()).is_some_and(|error| error.code == MEMORY_LIMIT_EXCEEDED)
        };
        let read = |slice: Scope| async move {
            let query = mismatches(&slice, &slice.rollup.question, samples);
            self.side.rows_of_views::<MismatchRow>(query.text(), slice.cluster.is_some()).await
        };
        let rows = self.slices.read(&self.scope, lacks_memory, read).await?;
        Ok(rows.into_iter().filter_map(MismatchRow::into_mismatches).collect())
    }

    /// The ids of the inserts that name a source, if the login may list them. A long one stores its rows before its views do.
    async fn running_inserts(&self) -> BTreeSet<String> {
        #[derive(Deserialize)]
        struct Running {
            query_id: String,
        }
        let names = Vec::from_iter(self.sources.iter().map(|source| literal(&source.table))).join(", ");
        let select = format!(
            "SELECT query_id FROM system.processes WHERE query_kind = 'Insert' AND multiSearchAny(query, [{names}])"
        );
        let all = self.side.cluster.ask::<Running>(&select).await.unwrap_or_default();
        all.into_values().flatten().map(|running| running.query_id).collect()
    }
}

/// Fails unless the table has rows, and the login sees all of them.
async fn readable(mut side: Side<'_>) -> Result<Side<'_>> {
    if !side.table.class.may_store_rows() {
        return Err(Refused(format!("{} does not keep the inserted rows", side.table.shown())));
    }
    side.prepare(true).await?;
    Ok(side)
}

/// The definition, as the first server that is read has it.
async fn stored(side: &Side<'_>) -> Result<Stored> {
    #[derive(Deserialize)]
    struct Placed {
        #[serde(flatten)]
        column: Column,
        position: u64,
    }
    let name = side.table.name.clone();
    let among =
        |column: &str| format!("database = {} AND {column} IN ({})", literal(&name.database), side.names());
    let tables = format!("SELECT {} FROM system.tables WHERE {}", ListedTable::FIELDS, among("name"));
    let columns = format!("SELECT {}, position FROM system.columns WHERE {}", Column::FIELDS, among("table"));
    let listed = side.ask::<ListedTable>(&tables).await?.into_values().flatten().next();
    let mut columns = side.ask::<Placed>(&columns).await?.into_values().next().unwrap_or_default();
    columns.sort_by_key(|placed| placed.position);
    let listed = listed.filter(|table| table.engine.is_merge_tree());
    let listed = listed.ok_or_else(|| Refused(format!("{} is not a MergeTree table", side.table.shown())))?;
    Ok(Stored { name, listed, columns: columns.into_iter().map(|placed| placed.column).collect() })
}

/// The columns of a query's result.
async fn output(site: &Site, query: &str) -> Result<Vec<Column>> {
    #[derive(Deserialize)]
    struct Described {
        name: String,
        #[serde(rename = "type")]
        data_type: String,
    }
    let settings = [("describe_include_subcolumns", "0"), ("print_pretty_type_names", "0")];
    let columns = site.session().rows::<Described>(&format!("DESCRIBE ({query})"), &settings).await?;
    Ok(columns
        .into_iter()
        .map(|Described { name, data_type }| Column { name, data_type, ..Column::default() })
        .collect())
}

fn of_own_server<T>(cluster: &Cluster, mut answers: BTreeMap<u64, Vec<T>>) -> Vec<T> {
    let own = cluster.servers.iter().find(|server| server.is_own).or(cluster.servers.first());
    own.and_then(|server| answers.remove(&server.id)).unwrap_or_default()
}

/// The remedies in a backfill's messages are not for a comparison.
fn refusal(Finding { message, .. }: Finding) -> crate::author::Error {
    let reason = message.trim_start_matches("backfill: ").split("; ").next().unwrap_or_default();
    Refused(format!("its views cannot be run again: {reason}"))
}
