//! Reads what the pause and the new columns would do to everyone who writes to the target (Y-9).

use super::scene::Scene;
use crate::admission::activity::Inlets;
use crate::driver::rebuild::pair::Pair;
use crate::driver::rebuild::port::{Process, ReadPorts, Tables};
use crate::driver::rebuild::query_log::{COLUMNS_SECONDS, SurveyedLogs, WRITER_SECONDS};
use crate::driver::rebuild::request::Request;
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::candidate::redesign::deduplication::Windows;
use crate::rebuild::writers::query_log::Writer;
use crate::rebuild::writers::refresh;
use crate::rebuild::writers::workload::Workload;
use crate::rebuild::writers::{
    Effect, Inflow, Profile, Waiting, fires_view, lines, on_refreshable, on_unseen_clients, unaccepted,
};
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use std::collections::BTreeSet;

const SET_UP: &str = "From ClickHouse 25.8, this writer can wait for the switch instead, without that risk. The platform team turns that on with holdWriters: see docs/guides/waiting-writers.md.";
const JOIN: &str = "Put this writer into the workload of holdWriters, so that it waits for the switch. Its inserts outside the workload count for an hour.";
/// The status has room for 16 warnings of all kinds.
const DOUBTS_MAX: usize = 4;

pub(super) struct Writers<'a> {
    pub(super) inflow: Inflow<'a>,
    /// The recent inserts, unless a server logs no queries.
    logged: Option<Vec<Writer>>,
    /// The clients in this workload wait for the switch.
    pub(super) workload: Option<&'a str>,
    /// The refreshable views between whose refreshes the pause must fit.
    pub(super) refreshing: Vec<TableName>,
    /// These are warnings about clients that the new columns may harm.
    doubts: BTreeSet<String>,
    on_clients: BTreeSet<Effect>,
    /// These are the effects on the writers inside ClickHouse: Kafka, Distributed and Buffer tables, and views.
    on_tables: BTreeSet<Effect>,
}

impl<'a> Writers<'a> {
    /// `mapping` is `None` if the candidate is refused anyway.
    pub(super) async fn read(
        scene: &'a Scene<'_, impl ReadPorts>,
        logs: &mut SurveyedLogs,
        profiles: &[Profile],
        mapping: Option<&Mapping>,
    ) -> Result<Self, Finding> {
        let workload = scene.request.workload.as_deref().filter(|_| can_hold(scene));
        let mut waiting = None;
        if let Some(name) = workload {
            let schedulers = scene.port.schedulers().await?;
            schedulers.iter().find_map(|it| it.objection(name)).map_or(Ok(()), Err)?;
            let slots =
                schedulers.iter().map(|it| it.workload(name).and_then(Workload::slots).unwrap_or(u64::MAX));
            waiting = Some(Waiting { workload: name, slots: slots.max().unwrap_or(u64::MAX) });
        }
        let is_sharded = Pair::first_of_candidates(&scene.pairs()?).len() > 1;
        let inflow = Inflow::new(scene.inlets.clone(), &scene.snapshot, is_sharded);
        let tables = scene.inlets.tables().cloned().collect();
        let changes_columns = mapping.is_some_and(|mapping| mapping.old.columns != mapping.new.columns);
        let reach_seconds = if changes_columns { COLUMNS_SECONDS } else { WRITER_SECONDS };
        let now_seconds = scene.snapshot.taken_ms() / 1_000;
        let recent_ms = now_seconds.saturating_sub(WRITER_SECONDS) * 1_000;
        let all = logs.writers(scene.port, tables, reach_seconds, now_seconds).await?;
        let is_recent = |writer: &&Writer| !changes_columns || writer.seen.last_ms >= recent_ms;
        let logged = all.as_ref().map(|all| Vec::from_iter(all.iter().filter(is_recent).cloned()));
        let mut on_tables = inflow.on_consumers(profiles);
        let mut on_clients = inflow.on_clients(logged.as_deref(), waiting);
        let mut doubts = BTreeSet::new();
        if let Some(mapping) = mapping {
            let all = all.as_deref().unwrap_or_default();
            on_tables.extend(inflow.on_forwarders(all, mapping, |table| scene.change_of(table).is_some()));
            on_clients.extend(inflow.on_columns(all, mapping, recent_ms));
            // The rows of such a client would be more than the present views give, which is compared (Y-22).
            on_clients.extend(on_unseen_clients(mapping).filter(|_| scene.request.queries.is_empty()));
            doubts = inflow.doubts(all, mapping);
        }
        let refreshing = refreshable_views(scene, &mut on_tables).await?;
        let deduplicates = |pair: &Pair<'_>| {
            profiles.iter().any(|server| Windows::of(pair.tables.old).drops_repeats(&server.windows))
        };
        if scene.pairs()?.iter().any(deduplicates) {
            on_clients.extend(inflow.on_repeats(logged.as_deref().unwrap_or_default()));
        }
        Ok(Self { inflow, logged, workload, refreshing, doubts, on_clients, on_tables })
    }

    pub(super) fn warnings(&self, request: &Request) -> Vec<String> {
        self.of_holding(request).into_iter().chain(self.doubts.iter().take(DOUBTS_MAX).cloned()).collect()
    }

    /// What the preview says of `holdWriters`.
    fn of_holding(&self, request: &Request) -> Option<String> {
        let name = request.workload.as_ref()?;
        Some(match self.workload {
            Some(_) => format!(
                "all queries of the workload {name} wait during the switch, also those on other tables"
            ),
            None => format!(
                "the writers in the workload {name} do not wait, because a view writes through a Distributed table, whose queue must be sent in the pause"
            ),
        })
    }

    /// The writers with a risk come first.
    pub(super) fn texts(&self) -> Vec<String> {
        lines(&self.on_clients | &self.on_tables)
    }

    /// The time zones of the inserts that fire this view.
    pub(super) fn zones_of(&self, view: &TableName, inlets: &Inlets) -> BTreeSet<String> {
        let firing = self.logged.iter().flatten().filter(|writer| fires(writer, view, inlets));
        firing.map(|writer| writer.zone.clone()).collect()
    }

    /// Their users. The server's own inserts have none.
    pub(super) fn users_of(&self, view: &TableName, inlets: &Inlets) -> BTreeSet<String> {
        let firing = self.logged.iter().flatten().filter(|writer| fires(writer, view, inlets));
        firing.map(|writer| writer.query.user.clone()).filter(|user| !user.is_empty()).collect()
    }

    pub(super) fn last_direct_insert_ms<P>(&self, Scene { flow, inlets, .. }: &Scene<'_, P>) -> u64 {
        let routes = flow.origin.routes();
        let is_direct = |writer: &&Writer| {
            // The results that a view sends through a Distributed table arrive as inserts into the target.
            routes.iter().all(|route| route.through.is_none() && !fires(writer, &route.view, inlets))
                && inlets.entered_by(&writer.query).is_some()
        };
        self.logged.iter().flatten().filter(is_direct).map(|writer| writer.seen.last_ms).max().unwrap_or(0)
    }

    /// It fails if the copy must not run, and gives what only stands against a pause.
    pub(super) fn check(&self, scene: &Scene<'_, impl Process>) -> Result<Option<Finding>, Finding> {
        let (request, pairs) = (scene.request, scene.pairs()?);
        let of_tables = self.inflow.unpausable().or(unaccepted(&self.on_tables, &request.accepted, None));
        let unpausable = of_tables.or(pairs.iter().find_map(Pair::detached_parts));
        let offer = can_hold(scene).then_some(if self.workload.is_some() { JOIN } else { SET_UP });
        // With a manual cutover, a view can be detached or changed just before the switch.
        let against = fires_view(&pairs[0].tables.new.name, &scene.activity)
            .or(unaccepted(&self.on_clients, &request.accepted, offer))
            .or(unpausable.clone().filter(|_| !request.manual));
        against.map_or(Ok(unpausable), Err)
    }
}

fn fires(writer: &Writer, view: &TableName, inlets: &Inlets) -> bool {
    inlets.entered_by(&writer.query).is_some_and(|into| inlets.reached_from(into, |_| false).contains(view))
}

/// Adds an effect for each refreshable view, and gives those that leave time for a pause.
async fn refreshable_views(
    scene: &Scene<'_, impl Tables>,
    effects: &mut BTreeSet<Effect>,
) -> Result<Vec<TableName>, Finding> {
    let periods = refresh::periods(&scene.inlets, &scene.activity);
    if periods.is_empty() {
        return Ok(Vec::new());
    }
    let states = scene.port.refreshes(&Vec::from_iter(periods.keys().cloned())).await?;
    let mut views = Vec::new();
    for (view, period_seconds) in periods {
        let leaves_time = refresh::leaves_time(&view, period_seconds, &states, scene.request.max_pause_ms);
        effects.insert(on_refreshable(&view, leaves_time));
        if leaves_time {
            views.push(view);
        }
    }
    Ok(views)
}

/// The queued results of a view are sent in the pause, and would wait in the closed workload of their writer (Y-17).
fn can_hold<P>(scene: &Scene<'_, P>) -> bool {
    scene.flow.origin.routes().iter().all(|it| it.through.is_none())
}
