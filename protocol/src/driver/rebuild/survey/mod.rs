//! Y-1, Y-9: everything that refuses a rebuild. It only reads, so `plan` runs it too.

mod backfill;
mod rebalance;

use super::determinism::{NOT_DETERMINISTIC, try_expression};
use super::failure::{misfit, refused};
use super::pair::{Pair, check_kept};
use super::port::{Background, Effort, Keys, Question, RebuildPort};
use super::request::Request;
use super::view::View;
use super::{query_log, sources};
use crate::admission::activity::Inlets;
use crate::observation::rebuild::{Ends, Server, SnapshotRequest, Table, TableSnapshot};
use crate::observation::unread::read_failures;
use crate::rebuild::Risk;
use crate::rebuild::chunk::{Chunk, Ranges, Size};
use crate::rebuild::mapping::invalid_expression;
use crate::rebuild::method::{Method, Terms};
use crate::rebuild::storage::Storage;
use crate::rebuild::writers::{Inflow, fires_view, unaccepted};
use crate::record::rebuild::{Backfilling, Rebalancing};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// Over all shards. The record has an entry for each.
pub(super) const PARTITIONS_MAX: usize = 3_000;

/// What a survey has found.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) method: Method,
    pub(super) feeders: Vec<Vec<(String, String)>>,
    has_buffer: bool,
    /// Each Kafka table, with the tables whose pause it meets first.
    pub(super) consumers: BTreeMap<TableName, Vec<TableName>>,
    /// It stands against a pause, but not against the copy.
    pub(super) unpausable: Option<Finding>,
    /// With the feeding tables.
    pub(super) snapshot: TableSnapshot,
    /// The tables that hold back inserts on some server.
    pub(super) holding: BTreeSet<TableName>,
    pub(super) backfill: Option<Backfilling>,
    pub(super) rebalance: Option<Rebalancing>,
    /// To be copied.
    rows: u64,
}

impl Survey {
    /// Those that have to be waited for once these tables are paused.
    pub(super) fn background(&self, is_paused: impl Fn(&TableName) -> bool) -> Background {
        let consumers = self.consumers.iter().filter(|(_, reached)| reached.iter().any(&is_paused));
        Background {
            has_buffer: self.has_buffer,
            consumers: consumers.map(|(table, _)| table.clone()).collect(),
            merging: Vec::new(),
        }
    }
}

/// Fills in the sizes and the writers, also if it refuses.
pub(super) async fn survey(
    port: &impl RebuildPort,
    request: &Request,
    view: &mut View,
) -> Result<Survey, Finding> {
    let (names, activity) = (&request.names, port.activity().await);
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    let inlets = Inlets::of(SnapshotRequest::of(names).target, &activity.members);
    let routes =
        if request.backfill.is_some() { backfill::routes(request, &inlets, &activity)? } else { Vec::new() };
    let ask = SnapshotRequest { others: inlets.tables().cloned().collect(), ..sources::ask(names, &routes) };
    let snapshot = port.snapshot(&ask).await;
    let pairs = Pair::all(names, &snapshot)?;
    let copiers = Pair::first_of_groups(&pairs);
    let first = copiers.first().ok_or_else(crate::driver::intent::invariant)?;
    let backfill = request.backfill.clone().map(|kept| Backfilling {
        design: sources::design(&routes, &snapshot),
        source_uuids: (snapshot.servers.iter().flat_map(|server| &server.tables))
            .filter(|table| ask.sources.contains(&table.name))
            .map(|table| table.uuid.clone())
            .collect(),
        routes,
        kept,
        marked: BTreeSet::new(),
        hidden_changes: 0,
    });
    let copied = Vec::from_iter(copiers.iter().map(|pair| match &backfill {
        Some(backfill) => sources::together(backfill, pair.server, pair.tables.old),
        None => pair.tables.old.clone(),
    }));
    let size = Size::of(copied.iter().flat_map(|table| &table.parts));
    view.bytes = size.bytes;

    let lookups =
        backfill::lookups(port, names, backfill.as_ref().map_or(&[], |it| &it.routes), &snapshot).await?;
    let others = [&ask.sources, &lookups, request.rebalance.as_slice()].concat();
    let mut described = port.describe(names, &others).await?;
    let terms = Terms {
        dropped: &request.dropped_columns,
        expressions: &request.expressions,
        deduplicates: request.accepted.contains(&Risk::Deduplication),
        is_backfill: backfill.is_some(),
    };
    let method = Method::of(first.tables, &described.structures, terms);

    let inflow = Inflow::new(inlets.clone(), &snapshot, copiers.len() > 1);
    query_log::flush(port).await?;
    let zoned_writers = port.writers(&ask.others).await?;
    let writers =
        zoned_writers.as_ref().map(|all| Vec::from_iter(all.iter().map(|(writer, _)| writer.clone())));
    let mapping = method.as_ref().ok().map(|it| &it.mapping);
    let clients = inflow.on_clients(writers.as_deref(), mapping);
    let mut tables = inflow.on_consumers(&described.profiles);
    tables.extend(
        mapping.iter().flat_map(|it| inflow.on_forwarders(writers.as_deref().unwrap_or_default(), it)),
    );
    view.writers = (&clients | &tables).into_iter().rev().map(|it| it.text).collect();

    let mut method = method?;
    let mut warnings = Vec::from_iter(described.storage.values().find_map(Storage::drop_warning));
    if let Some(Backfilling { routes, .. }) = &backfill {
        backfill::extend(port, request, routes, &pairs, &described, &mut method).await?;
        backfill::note_zones(port, first.server, &inlets, &zoned_writers.unwrap_or_default(), &mut method)
            .await?;
        described.storage.values_mut().for_each(Storage::allow_for_growth);
        warnings.extend(backfill::uncompared(&method).filter(|_| request.guards_history()));
        warnings.extend(backfill::warning(&inlets));
    }
    let mut rebalance = None;
    if let Some(distributed) = &request.rebalance {
        rebalance =
            Some(rebalance::extend(port, request, distributed, &copiers, &mut described, &mut method).await?);
        warnings.extend(method.sharding.iter().flat_map(|it| rebalance::warnings(it, &inlets, &activity)));
    }
    method.adapt_to(&described.profiles, &described.deduplication_settings);
    view.warnings = [method.warnings.clone(), warnings].concat();
    check_partitions(&copied, rebalance.is_some())?;
    described.storage.values().try_for_each(Storage::check_room)?;
    described.storage.values().try_for_each(Storage::check_mutations)?;
    if let Some(TableName { database, table }) = described.filtered.first() {
        let message = format!(
            "target: a row policy hides some of the rows of {database}.{table} from the rebuildUser, so the new table would be wrong; exempt that user"
        );
        return Err(Rule::Y1.blocks(ErrorCode::AccessDenied, message));
    }
    let feeders = inflow.feeders(&request.databases)?;
    // With a manual cutover, a view can be detached or changed just before the switch.
    let unpausable = inflow
        .unpausable()
        .or(unaccepted(&tables, &request.accepted))
        .or(pairs.iter().find_map(Pair::detached_parts));
    let against = fires_view(&method.mapping.new.name, &activity)
        .or(unaccepted(&clients, &request.accepted))
        .or(unpausable.clone().filter(|_| !request.manual));
    against.map_or(Ok(()), Err)?;
    // Not before the copy, because the comparison can name the partitions.
    let replaces_all = request.guards_history() && backfill.as_ref().is_some_and(|it| it.kept.is_empty());
    let unpausable =
        unpausable.or(writers.filter(|_| replaces_all).and_then(|it| inflow.past_the_views(&it)));
    let unpausable = unpausable.or(backfill::check_losses(port, request, &method, &ask, &copiers).await?);
    Ok(Survey {
        method,
        feeders,
        has_buffer: inflow.has_buffer(),
        consumers: inflow.consumers(),
        unpausable,
        snapshot,
        holding: activity.members.into_iter().flat_map(|it| it.holding).collect(),
        backfill,
        rebalance,
        rows: size.rows,
    })
}

/// The record of a rebalance has each watermark twice.
fn check_partitions(copied: &[Table], is_rebalance: bool) -> Result<(), Finding> {
    let partitions: usize = copied.iter().map(|table| table.partitions().len()).sum();
    let limit = if is_rebalance { PARTITIONS_MAX / 2 } else { PARTITIONS_MAX };
    if partitions <= limit {
        return Ok(());
    }
    let message = format!(
        "target: it has {partitions} partitions to copy over all shards, and this rebuild can follow {limit}"
    );
    Err(Rule::Y2.blocks(ErrorCode::UnsupportedTopology, message))
}

/// A warning, if there are any such tables.
fn listed(what: &str, tables: &BTreeSet<TableName>) -> Option<String> {
    let names = Vec::from_iter(tables.iter().map(|it| format!("{}.{}", it.database, it.table)));
    (!names.is_empty()).then(|| format!("{what}: {}", names.join(", ")))
}

/// The survey before the start, when the candidate must be empty and the proof must be able to run.
pub(super) async fn first_survey(
    port: &impl RebuildPort,
    request: &Request,
    view: &mut View,
) -> Result<Survey, Finding> {
    let found = survey(port, request, view).await?;
    let pairs = Pair::all(&request.names, &found.snapshot)?;
    view.rows_left = found.rows;
    view.bytes_left = view.bytes;
    if let Some((server, new)) = pairs.iter().map(Pair::candidate).find(|(_, new)| new.rows() > 0) {
        let message = format!(
            "candidate: {} has {} rows on {}, and must be empty; create a new table",
            new.name.table,
            new.rows(),
            server.label
        );
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    let is_alike = |one: &Pair<'_>, other: &Pair<'_>| {
        (one.group().old == other.group().old) == (one.group().new == other.group().new)
            && one.tables.map(Table::definition) == other.tables.map(Table::definition)
    };
    if !pairs.iter().all(|one| pairs.iter().all(|other| is_alike(one, other))) {
        let message = "candidate: it must replicate between the same servers as the target, and each table needs one definition on all of them";
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    if let Some(kept) = &request.backfill {
        check_kept(kept, &pairs)?;
    }
    for Pair { server, .. } in &pairs {
        backfill::try_views(port, &found.method, server).await?;
        if request.guards_history() {
            backfill::try_comparison(port, &found.method, server).await?;
        }
        if let Some(distributed) = &request.rebalance {
            rebalance::try_sharding(port, distributed, &found.method, server).await?;
        }
        try_expressions(port, request, &found.method, server).await?;
        let copies_the_target = request.backfill.as_ref().is_none_or(|kept| !kept.is_empty());
        for method in found.method.each().skip(usize::from(!copies_the_target)) {
            try_queries(port, method, server).await?;
        }
    }
    Ok(found)
}

/// Y-1: `spec.columns`, and the defaults of new key columns, must give a row the same value each time.
async fn try_expressions(
    port: &impl RebuildPort,
    request: &Request,
    method: &Method,
    server: &Server,
) -> Result<(), Finding> {
    for (column, expression) in &request.expressions {
        let Err(error) = try_expression(port, method, &server.uuid, expression).await else { continue };
        // The login or the profile may be at fault.
        try_expression(port, method, &server.uuid, "1")
            .await
            .map_err(|error| refused("a query", &server.label, error))?;
        return Err(match error {
            NOT_DETERMINISTIC => invalid_expression(column, "it is not deterministic"),
            _ if error.is_transient() => refused("a query", &server.label, error),
            _ => invalid_expression(column, &format!("{} refuses it with {error}", server.label)),
        });
    }
    for (column, default) in method.key_defaults() {
        let Err(error) = try_expression(port, method, &server.uuid, &default).await else { continue };
        let message = format!(
            "candidate: the default of key column {column} is not deterministic, so rows would merge by chance; give its value in spec.columns (--set {column}=…)"
        );
        return Err(match error {
            NOT_DETERMINISTIC => Rule::Y11.blocks(ErrorCode::CandidateInvalid, message),
            _ => refused("a query", &server.label, error),
        });
    }
    Ok(())
}

/// Runs the proof and the scans over no rows, so that a rebuild does not copy for a day to learn that they cannot run.
async fn try_queries(port: &impl RebuildPort, method: &Method, server: &Server) -> Result<(), Finding> {
    let mut questions = vec![Question::Source(Chunk::default()), Question::Landed(Ranges::new())];
    if method.counted.is_some() {
        questions.push(Question::Miscounted { ranges: Ranges::new(), alive_at_seconds: 0 });
    }
    for scan in method.scans.iter().cloned() {
        questions.push(Question::Scan {
            scan,
            ranges: Ranges::new(),
            ends: Ends::new(),
            keys: Keys::OfNewRows,
        });
    }
    for question in questions {
        match port.ask(method, &server.uuid, question, Effort::default()).await {
            Ok(_) => {}
            Err(error) if error.is_about_a_row() => {
                return Err(misfit(port, method, server, &Chunk::default(), error).await);
            }
            Err(error) => return Err(refused("the comparison of the two tables", &server.label, error)),
        }
    }
    Ok(())
}
