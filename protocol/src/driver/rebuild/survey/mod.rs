//! Examines the tables, disks and writers of a rebuild, to decide how to copy the rows and to find every reason to refuse. It
//! only reads, so the `plan` command runs it too (Y-1, Y-9).

mod conversion;
mod costs;
mod definition;
mod expiry;
mod filter;
mod losses;
mod outlook;
mod rollup;
mod scene;
mod servers;
mod stale_views;
mod trial;
mod variants;
mod writers;

use super::dictionaries::{Dictionaries, check_agreement};
use super::failure::hidden_rows;
use super::pair::{Pair, check_kept};
use super::port::{Description, ReadPorts, Rows, Tables};
use super::query_log::SurveyedLogs;
use super::reader::Reader;
use super::request::Request;
use super::tiers::{Disks, disk_bytes};
use super::view::View;
use crate::admission::activity::Inlets;
use crate::driver::ports::Catalog;
use crate::observation::parts::Parts;
use crate::observation::rebuild::{SnapshotRequest, TableSnapshot};
use crate::observation::unread::read_failures;
use crate::rebuild::chunks::chunk::Size;
use crate::rebuild::chunks::memory::Writing;
use crate::rebuild::chunks::sources;
use crate::rebuild::chunks::sources::Source;
use crate::rebuild::chunks::threads;
use crate::rebuild::method::Method;
use crate::rebuild::space::crowding;
use crate::rebuild::space::storage::Storage;
use crate::rebuild::table::block_numbers;
use crate::rebuild::variants::replicate::statement_warnings;
use crate::record::rebuild::{Flow, Origin, Rebuild, StoredSharding, StoredViews};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use expiry::KeptRows;
use futures_util::future::{join, join_all};
use outlook::Sample;
use scene::Scene;
use std::collections::{BTreeMap, BTreeSet};
use variants::{CopyChecks, Found};
use writers::Writers;

pub(super) use conversion::survey_conversion;
pub(super) use rollup::{SurveyedRollup, survey_old_views, survey_rollup};
pub(super) use variants::check_copies;

/// The record has an entry for each partition of each shard.
const PARTITIONS_MAX: usize = 10_000;
/// So much of the record is for them. Each takes its id twice, and about so many further bytes.
const PARTITIONS_BYTES_MAX: usize = 800_000;
const PARTITION_BYTES: usize = 60;
/// The disks and the writers are checked this often during the copy.
const SURVEY_EVERY_MS: u64 = 60_000;

/// What one survey leaves to the next, and to the rounds in between.
#[derive(Debug, Clone, Default)]
pub(super) struct Surveyor {
    logs: SurveyedLogs,
    kept_rows: KeptRows,
    sample: Option<Sample>,
    copies: CopyChecks,
    last: Option<Surveyed>,
    /// The copy takes these, and need not read them again.
    pub(super) disks: Option<Disks>,
}

#[derive(Debug, Clone)]
struct Surveyed {
    method: Method,
    generation: i64,
    until_ms: u64,
}

impl Surveyor {
    pub(super) fn keep(&mut self, method: &Method, request: &Request, now_ms: u64) {
        let until_ms = now_ms + SURVEY_EVERY_MS;
        self.last = Some(Surveyed { method: method.clone(), generation: request.generation, until_ms });
    }

    pub(super) fn outdate(&mut self) {
        self.last = None;
    }

    /// There is none if the spec has changed since, or the next survey is due.
    pub(super) fn recent_method(&self, request: &Request, now_ms: u64) -> Option<&Method> {
        let last =
            self.last.as_ref().filter(|it| it.generation == request.generation && now_ms < it.until_ms);
        last.map(|it| &it.method)
    }
}

/// What a survey has found.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) method: Method,
    pub(super) feeders: Vec<Vec<(String, String)>>,
    has_buffer: bool,
    /// Each Kafka table, with the tables whose pause it meets first.
    pub(super) consumers: BTreeMap<TableName, Vec<TableName>>,
    /// The refreshable views between whose refreshes the pause must fit.
    pub(super) refreshing: Vec<TableName>,
    /// The workload that is closed for the pause.
    pub(super) workload: Option<String>,
    /// It stands against a pause, but not against the copy.
    pub(super) unpausable: Option<Finding>,
    /// The tables whose inserts reach the target.
    pub(super) inlets: Inlets,
    /// This snapshot has the feeders as well as the target and the candidate.
    pub(super) snapshot: TableSnapshot,
    /// The tables that hold back inserts on some server.
    pub(super) holding: BTreeSet<TableName>,
    pub(super) flow: Flow<StoredViews, StoredSharding>,
    /// When a client last inserted into the target without passing a view, by the servers' clocks. It is 0 if none is logged.
    pub(super) last_direct_insert_ms: u64,
    /// How many rows there are to copy.
    rows: u64,
}

/// Which of the writers that no process list shows are waited for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Background {
    pub(super) has_buffer: bool,
    /// Kafka tables.
    pub(super) consumers: Vec<TableName>,
}

impl Survey {
    /// Has what the scene and the writers say, without a method.
    fn of<P>(scene: &Scene<'_, P>, writers: &Writers<'_>) -> Self {
        Self {
            method: Method::default(),
            feeders: Vec::new(),
            has_buffer: writers.inflow.has_buffer(),
            consumers: writers.inflow.consumers(),
            refreshing: writers.refreshing.clone(),
            workload: writers.workload.map(str::to_owned),
            unpausable: None,
            inlets: scene.inlets.clone(),
            snapshot: TableSnapshot::default(),
            holding: scene.activity.replicas.iter().flat_map(|replica| replica.holding.clone()).collect(),
            flow: Flow::PLAIN,
            last_direct_insert_ms: writers.last_direct_insert_ms(scene),
            rows: 0,
        }
    }

    /// The writers without a query that have to be waited for once these tables are paused.
    pub(super) fn background(&self, is_paused: impl Fn(&TableName) -> bool) -> Background {
        let consumers = self.consumers.iter().filter(|(_, reached)| reached.iter().any(&is_paused));
        Background {
            has_buffer: self.has_buffer,
            consumers: consumers.map(|(table, _)| table.clone()).collect(),
        }
    }
}

/// The survey before the start, when the candidate must be empty and the proof must be able to run.
pub(super) async fn first_survey(
    port: &impl ReadPorts,
    request: &Request,
    surveyor: &mut Surveyor,
    view: &mut View,
) -> Result<Survey, Finding> {
    let found = survey(port, request, surveyor, view).await?;
    view.rows_left = found.rows;
    view.bytes_left = view.bytes;
    let pairs = Pair::all(&request.names, &found.snapshot)?;
    trial::check_candidate(&pairs, found.flow.origin.unites_copies())?;
    trial::check_mutations(&found.snapshot)?;
    request.flow.origin.views().map_or(Ok(()), |kept| check_kept(kept, &pairs))?;
    let copiers = Pair::first_of_groups(&pairs);
    let servers = Vec::from_iter(copiers.iter().map(|it| it.server));
    check_agreement(&Dictionaries::default().hashes(port, &found.method, &servers).await?)?;
    for pair in copiers {
        trial::check_stored_values(&Reader { port, method: &found.method, server: pair.server }).await?;
    }
    let readers =
        Vec::from_iter(pairs.iter().map(|it| Reader { port, method: &found.method, server: it.server }));
    let trials = Vec::from_iter(readers.iter().map(|reader| trial::try_everything(reader, request)));
    join_all(trials).await.into_iter().collect::<Result<(), Finding>>()?;
    surveyor.keep(&found.method, request, port.now().boot_ms);
    Ok(found)
}

/// Fills in the sizes and the writers of the view, also if it refuses.
pub(super) async fn survey(
    port: &impl ReadPorts,
    request: &Request,
    surveyor: &mut Surveyor,
    view: &mut View,
) -> Result<Survey, Finding> {
    let Surveyor { logs, kept_rows, sample, copies, disks, .. } = surveyor;
    let begun_ms = port.now().boot_ms;
    let has_begun = view.record.as_ref().is_some_and(Rebuild::has_begun);
    // A backfill reports all that refuses it in one message.
    let mut refusals = Vec::new();
    let scene = read_scene(port, request, &mut refusals).await?;
    let pairs = scene.pairs()?;
    let copiers = Pair::first_of_groups(&pairs);
    let first = copiers.first().ok_or_else(crate::driver::intent::invariant)?;
    let sources = copiers.iter().map(|it| Source::parts(&Source::all(&scene.flow, it.server, it.tables.old)));
    let sources = Vec::from_iter(sources);
    let size = Size::of(sources.iter().flat_map(|it| &it.list));
    view.bytes = size.bytes;

    let lookups = variants::lookups(&scene).await?;
    let (described, storage) = join(describe(&scene, &lookups), port.storage(&request.names)).await;
    let mut described = described?;
    let method = Method::of(first.tables, &described.structures, request.terms());
    let mapping = method.as_ref().ok().map(|it| &it.mapping);
    let writers = Writers::read(&scene, logs, &described.profiles, mapping).await?;
    view.writers = writers.texts();

    let mut method = method?;
    view.changes =
        if request.definition.is_some() { definition::changes(request, first.tables)? } else { Vec::new() };
    let changed_views = scene.flow.origin.routes().iter().filter_map(|route| scene.change_of(&route.view));
    view.changes
        .extend(changed_views.map(|change| format!("the view {} gets a new query", change.view.table)));
    let of_distributed = or_refusal(definition::check_distributed(&scene), &mut refusals);
    let mut storage = storage?;
    *disks = Some(Disks { servers: storage.clone(), read_ms: begun_ms });
    view.disk_bytes = Some(disk_bytes(&storage, &pairs));
    let too_large_to_drop = storage.values().find_map(Storage::drop_warning);
    let found =
        Found { writers: &writers, lookups: &lookups, described: &mut described, storage: &mut storage };
    let flow = variants::extend(&scene, found, &mut method, &mut refusals).await?;
    refusals.extend(stale_views::check(&scene, &mut method, has_begun).await.err());
    let (threads, of_threads) = threads::choose(request.max_threads, &described.allowances, size.bytes);
    view.threads = (threads > 0).then_some(threads);
    method.adapt_to(&described.profiles, &described.newer_settings, threads);
    view.memory_bytes = threads::memory_limit(&described.allowances);
    let writing = Writing::within(view.memory_bytes, threads, &method.mapping.new, size);
    method.plan_the_copy(writing, &block_numbers::unnumbered(&scene.snapshot));
    method.select(request.filter.as_ref())?;
    refusals.extend(definition::guard_replaced_rows(request, &mut method).err());
    if !has_begun {
        refusals.extend(method.mapping.check_materialized().err());
        filter::try_condition(port, &method, &copiers).await?;
    }
    if request.only_compares {
        method.only_compares = true;
        method
            .warnings
            .push("test build: only the comparison notices that copied rows have changed".to_owned());
        described.filtered.retain(|table| method.each().all(|it| it.mapping.old.name != *table));
    }
    view.warnings = writers.warnings(request);
    view.warnings.extend(
        method.warnings.iter().cloned().chain(of_distributed).chain(too_large_to_drop).chain(of_threads),
    );
    view.warnings.extend(statement_warnings(first.tables));
    refusals.extend(copies.check(&scene, &mut method, view).await.err());
    view.warnings.extend(costs::warnings(port, request, &method, &copiers).await?);
    if sample.is_none() {
        let largest = copiers.iter().max_by_key(|it| it.tables.old.parts.rows()).unwrap_or(first);
        *sample = Sample::take(port, request, &method, largest, storage.get(&largest.server.uuid)).await.ok();
    }
    // These come first, because the status has room for only some warnings.
    view.warnings.splice(..0, sample.iter().flat_map(|it| it.losses.warnings(size.rows)));
    outlook::show(view, &method, *sample, &storage);

    refusals.extend(check_partitions(&sources, flow.links_groups()).err());
    refusals.extend(outlook::check_undo(request, &method, *sample, &copiers).err());
    refusals.extend(check_servers(&described, &storage).err());
    refusals.extend(servers::check_alike(&pairs, &described.settings, &method).err());
    refusals.extend(servers::check_all_fetches(&pairs, &storage).err());
    refusals.extend(filter::check_risk(request).err());
    if !has_begun {
        let per_mille = sample.map_or(1_000, Sample::partition_per_mille);
        refusals.extend(storage.values().find_map(Storage::objection_to_the_start));
        refusals.extend(
            storage.values().find_map(|it| {
                crowding::foresee(it, first.tables.new, request.max_chunk_rows, per_mille).err()
            }),
        );
    }
    refusals.extend(kept_rows.check(port, request, &method, &copiers).await.err());
    refusals.extend(definition::check_ttl(request, &method.mapping).err());
    let of_windows = definition::check_windows(request, first.tables, &described.profiles);
    view.warnings.extend(or_refusal(of_windows, &mut refusals));
    let feeders = or_refusal(writers.inflow.feeders(&request.databases), &mut refusals);
    let unpausable = or_refusal(writers.check(&scene), &mut refusals);
    refuse(&Reader { port, method: &method, server: first.server }, refusals).await?;
    let of_scene = Survey::of(&scene, &writers);
    Ok(Survey { method, feeders, unpausable, snapshot: scene.snapshot, flow, rows: size.rows, ..of_scene })
}

/// Whether a view is to get another query than it has. It fails if a query of the spec is not valid (Y-22).
pub(super) async fn changes_a_query(port: &(impl Tables + Rows), request: &Request) -> Result<bool, Finding> {
    if request.queries.is_empty() {
        return Ok(false);
    }
    let scene = read_scene(port, request, &mut Vec::new()).await?;
    Ok(scene.flow.origin.routes().iter().any(|route| scene.change_of(&route.view).is_some()))
}

fn or_refusal<T: Default>(result: Result<T, Finding>, refusals: &mut Vec<Finding>) -> T {
    result.map_err(|why| refusals.push(why)).unwrap_or_default()
}

/// Fails with the first refusal. A backfill adds all others that block it.
async fn refuse(reader: &Reader<'_, impl Tables + Rows>, mut refusals: Vec<Finding>) -> Result<(), Finding> {
    let Some(first) = refusals.first() else { return Ok(()) };
    if first.severity != Severity::Block || !reader.method.runs_views() {
        return Err(first.clone());
    }
    refusals.retain(|it| it.severity == Severity::Block);
    // Otherwise the trial would find these later, with a message of its own.
    refusals.extend(variants::refusals_of_views(reader).await.unwrap_or_default());
    variants::all_at_once(refusals)
}

async fn read_scene<'a, P: Tables + Rows>(
    port: &'a P,
    request: &'a Request,
    refusals: &mut Vec<Finding>,
) -> Result<Scene<'a, P>, Finding> {
    let (names, activity) = (&request.names, port.catalog().activity().await);
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    let inlets = Inlets::of(SnapshotRequest::of(names).target, &activity.replicas);
    let routes = variants::routes(request, &inlets, &activity, refusals)?;
    let ask = SnapshotRequest {
        others: inlets.tables().cloned().collect(),
        with_detached: true,
        ..sources::request(names, &routes)
    };
    let snapshot = port.snapshot(&ask).await;
    if !request.queries.is_empty() {
        read_failures(&snapshot.failures).map_or(Ok(()), Err)?;
        variants::all_at_once(refusals.clone())?;
    }
    let origin = match &request.flow.origin {
        Origin::Target => Origin::Target,
        Origin::Copies => Origin::Copies,
        Origin::Views(kept) => Origin::Views(StoredViews {
            design: sources::design(&routes, &snapshot),
            source_uuids: snapshot.among(&ask.sources).iter().map(|(_, it)| it.uuid.clone()).collect(),
            changes: variants::new_queries::changes(port, request, &routes, &snapshot).await?,
            routes,
            kept: kept.clone(),
            shardings: Vec::new(),
            marked: BTreeSet::new(),
            hidden_changes: 0,
        }),
    };
    let flow = Flow { origin, destination: request.flow.destination.clone() };
    Ok(Scene { port, request, activity, inlets, snapshot, flow })
}

/// Besides both tables, it describes the sources of the views, their Distributed tables and what they look up, or else a rebalance's
/// Distributed table.
async fn describe(
    scene: &Scene<'_, impl Tables + Rows>,
    lookups: &[TableName],
) -> Result<Description, Finding> {
    let mut others = scene.flow.origin.sources();
    others.extend(scene.flow.origin.routes().iter().filter_map(|it| it.through.clone()));
    others.extend_from_slice(lookups);
    others.extend(scene.flow.destination.sharding().cloned());
    scene.port.describe(&scene.request.names, &others).await
}

/// How many partitions the record can follow over all shards, if their ids are this long.
fn partitions_max(id_bytes: usize) -> usize {
    PARTITIONS_MAX.min(PARTITIONS_BYTES_MAX / (2 * id_bytes + PARTITION_BYTES))
}

/// The limit is lower if the groups are linked, because their record has each watermark twice.
fn check_partitions(sources: &[Parts], links_groups: bool) -> Result<(), Finding> {
    let ids = Vec::from_iter(sources.iter().flat_map(|it| it.partitions().into_keys()));
    let longest = ids.iter().map(|it| it.len()).max().unwrap_or(0);
    let limit = partitions_max(longest);
    let (partitions, limit) = (ids.len(), if links_groups { limit / 2 } else { limit });
    if partitions <= limit {
        return Ok(());
    }
    let message = format!(
        "target: it has {partitions} partitions to copy over all shards, and this rebuild can follow {limit}"
    );
    Err(Rule::Y2.blocks(ErrorCode::UnsupportedTopology, message).remedied(
        "Drop the partitions that you no longer need, or stop the writers, fill a new table with INSERT SELECT, and publish that.",
    ))
}

fn check_servers(described: &Description, storage: &BTreeMap<ServerUuid, Storage>) -> Result<(), Finding> {
    storage.values().try_for_each(Storage::check_mutations)?;
    described.filtered.first().map(hidden_rows).map_or(Ok(()), Err)
}
