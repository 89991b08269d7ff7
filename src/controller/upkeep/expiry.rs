//! Runs the upkeep of each target that has a retained table, a repair or a fenced name, when that is due.
//!
//! A process lists the records once. After that it reads a record only when that is due, or when a publication has changed it.

use super::forgotten::Forgotten;
use super::{manages, owner};
use crate::api::{PublicationCluster, REQUESTED_AT_ANNOTATION};
use crate::clickhouse::{Authority, Connection, DistributedDdl, ReplicaCatalog, records};
use crate::cluster_access::credentials::{connect, deadlines};
use crate::controller::aftermath;
use crate::controller::agenda::{Look, Says, Target};
use crate::controller::shared::Shared;
use crate::environment::{System, now};
use crate::kubernetes::conditions::joined;
use crate::kubernetes::room::Room;
use crate::telemetry::metered::{Cas, Metered};
use futures::StreamExt;
use kube::runtime::events::Recorder;
use kube::{Resource, ResourceExt};
use publication_protocol::driver::ports::Owners;
use publication_protocol::driver::publisher::Ports;
use publication_protocol::driver::rebuild::turn_key;
use publication_protocol::driver::upkeep::{self, Outcome, Remembered, Request, Upkeep};
use publication_protocol::driver::verdict::RecordName;
use publication_protocol::driver::{End, Requeue};
use publication_protocol::record::Owner;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::RootId;
use publication_protocol::types::limits::UNOBSERVED_GRACE_MS;
use publication_protocol::types::rule::Rule;
use std::collections::BTreeMap;
use std::sync::Arc;
use tracing::Instrument;

/// The pause after the records could not be listed, or no connection could be made.
const AGAIN_MS: u64 = 30_000;
/// A record is read at least this often while it retains a table: another operator may have changed it.
const LOOK_EVERY_MS: u64 = 3_600_000;
/// Targets of one cluster that are worked on at once.
const AT_ONCE: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Schedule {
    listed: bool,
    /// Nothing is tried before this, by the monotonic clock.
    paused_until_ms: u64,
    /// The cluster's generation and `requestedAt` at the last round (G-4). A change asks for a retry.
    inputs: Option<(Option<i64>, Option<String>)>,
    /// Whether the cluster had `recovery: Automatic` when the records were listed.
    automatic: bool,
    targets: BTreeMap<Target, Due>,
    forgotten: Forgotten,
}

/// What trouble with a target holds up. A fenced name that cannot be cleared yet holds up nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Work {
    Expiry,
    Repair,
}

#[derive(Debug, Default)]
struct Due {
    /// Wall clock.
    at_ms: u64,
    retry: bool,
    retains: bool,
    /// The upkeep carries on a publication whose object is gone.
    repairs: bool,
    remembered: Remembered,
    /// Since when passes have ended with a finding, by the monotonic clock.
    trouble_since_ms: Option<u64>,
    blocked: Option<Finding>,
}

impl Schedule {
    pub(super) fn after_a_pause() -> Self {
        Self { paused_until_ms: now().boot_ms + AGAIN_MS, ..Self::default() }
    }

    pub(super) fn note(&mut self, look: Look) {
        let due =
            self.targets.entry(look.target).or_insert_with(|| Due { at_ms: u64::MAX, ..Due::default() });
        due.at_ms = due.at_ms.min(look.by_ms);
        due.retry |= look.retry;
        due.retains |= look.retains;
    }

    pub(super) fn blocked(&self) -> usize {
        self.targets.values().filter_map(|due| due.blocks(Work::Expiry)).count()
    }

    pub(super) fn blocked_repairs(&self) -> Vec<(Target, Finding)> {
        let blocked =
            |(target, due): (&Target, &Due)| Some((target.clone(), due.blocks(Work::Repair)?.clone()));
        self.targets.iter().filter_map(blocked).collect()
    }

    pub(super) fn says(&self, work: Work) -> Says {
        let forgotten = || {
            self.forgotten.tables.iter().filter(|_| work == Work::Expiry).map(|(target, why)| (target, why))
        };
        let blocked = || {
            self.targets
                .iter()
                .filter_map(|(target, due)| Some((target, due.blocks(work)?)))
                .chain(forgotten())
        };
        let Some((_, first)) = blocked().next() else {
            return if self.listed { Says::Nothing } else { Says::AsBefore };
        };
        let each: Vec<String> = blocked()
            .map(|((database, table), why)| format!("{database}.{table}: {}", why.message))
            .collect();
        let each: Vec<&str> = each.iter().map(String::as_str).collect();
        Says::This(Some(true), first.code.into(), joined(&each, "; ", Room::FULL.condition))
    }

    pub(super) fn log_abandoned(&self) {
        let targets = self.targets.values().filter(|due| due.retains).count();
        if targets > 0 {
            tracing::warn!(
                targets,
                "a deleted PublicationCluster has retained tables; they expire only if you create it again"
            );
        }
    }

    /// Does what is due. It asks no server if nothing is.
    pub(super) async fn run(
        &mut self,
        with: (&Shared, &Recorder),
        cluster: &PublicationCluster,
        root: RootId,
    ) {
        self.retry_if_asked(cluster);
        self.forgotten.note_servers(with.0, cluster);
        if std::mem::replace(&mut self.automatic, cluster.repairs_automatically()) != self.automatic {
            self.listed = false;
        }
        let idle = self.listed
            && !self.forgotten.is_due()
            && !self.targets.iter().any(|(target, due)| is_due(cluster, target, due));
        if idle || now().boot_ms < self.paused_until_ms {
            return;
        }
        if let Err(finding) = self.work(with, cluster, root).await {
            tracing::debug!(
                code = finding.code.as_str(),
                "retained tables cannot expire now: {}",
                finding.message
            );
            self.paused_until_ms = now().boot_ms + AGAIN_MS;
        }
    }

    fn retry_if_asked(&mut self, cluster: &PublicationCluster) {
        let inputs =
            (cluster.metadata.generation, cluster.annotations().get(REQUESTED_AT_ANNOTATION).cloned());
        if self.inputs.replace(inputs.clone()).is_some_and(|before| before != inputs) {
            self.paused_until_ms = 0;
            if !self.forgotten.tables.is_empty() {
                self.forgotten.look_soon();
            }
            for due in self.targets.values_mut().filter(|due| due.trouble_since_ms.is_some()) {
                (due.at_ms, due.retry) = (0, true);
            }
        }
    }

    async fn work(
        &mut self,
        (shared, recorder): (&Shared, &Recorder),
        cluster: &PublicationCluster,
        root: RootId,
    ) -> Result<(), Finding> {
        let connection = Arc::new(connect(&shared.client, cluster).await?.for_a_pass());
        if !self.listed {
            let listed = records::list(&connection).await?;
            if listed.contains_key(&turn_key()) {
                shared.wake.paused(kube::runtime::reflector::ObjectRef::from_obj(cluster));
            }
            self.list(&connection, &listed).await?;
        }
        let due = self.targets.iter_mut().filter(|(target, due)| is_due(cluster, target, due));
        let passes: Vec<_> = due
            .map(|(target, due)| pass((shared, recorder), (cluster, root), &connection, target, due))
            .collect();
        let forgot: Vec<bool> = futures::stream::iter(passes).buffer_unordered(AT_ONCE).collect().await;
        if forgot.contains(&true) || self.forgotten.is_due() {
            self.forgotten.look(shared, &connection, cluster, root).await;
        }
        self.targets.retain(|_, due| due.at_ms != u64::MAX);
        Ok(())
    }

    async fn list(
        &mut self,
        connection: &Connection,
        listed: &BTreeMap<String, records::Listed>,
    ) -> Result<(), Finding> {
        let keys: Vec<&str> =
            listed.iter().filter(|(_, row)| row.retains || row.open).map(|(key, _)| key.as_str()).collect();
        let mut upkeep = Upkeep::new(Vec::new());
        upkeep.automatic_repair = self.automatic;
        records::read(connection, &keys, |stored| {
            let names = &stored.record.payload.names;
            let soon = now().wall_ms + LOOK_EVERY_MS;
            let at_ms = upkeep.due_ms(&stored.record);
            let retains = stored.record.extension.retains();
            // A publication that is still running may retain a table when it ends.
            if let Some(at_ms) = at_ms.or((retains && !stored.record.phase.is_final()).then_some(soon)) {
                let target = (names.database.clone(), names.target.clone());
                let due = self.targets.entry(target).or_insert_with(|| Due { at_ms: soon, ..Due::default() });
                due.at_ms = due.at_ms.min(at_ms);
                due.retains |= retains;
            }
        })
        .await?;
        self.listed = true;
        Ok(())
    }
}

fn is_due(cluster: &PublicationCluster, (database, _): &Target, due: &Due) -> bool {
    due.at_ms <= now().wall_ms && manages(cluster, database)
}

/// True if the record has given up a table that is still there.
async fn pass(
    (shared, recorder): (&Shared, &Recorder),
    (cluster, root): (&PublicationCluster, RootId),
    connection: &Arc<Connection>,
    target: &Target,
    due: &mut Due,
) -> bool {
    let ddl = DistributedDdl::new(Arc::clone(connection), Arc::new(now));
    let control = Metered::new(Authority::new(Arc::clone(connection)), &shared.metrics);
    let ports = Ports {
        control: &control,
        catalog: &ReplicaCatalog::new(Arc::clone(connection)),
        ddl: &Metered::new(ddl.clone(), &shared.metrics),
        owners: &OtherOwners(shared),
        environment: &System,
    };
    let request = request(shared, cluster, root, target, std::mem::take(&mut due.retry));
    let reference = kube::runtime::reflector::ObjectRef::from_obj(cluster);
    let stopping =
        || shared.stop.is_set() || shared.caches.clusters.get(&reference).is_none_or(|c| c.spec.suspend);
    let span = tracing::info_span!("expiry", database = target.0, target = target.1);
    let outcome = upkeep::pass(request, &mut due.remembered, &ports, stopping).instrument(span).await;

    shared.metrics.scanned(ddl.scans());
    shared.metrics.references.cleared(outcome.reference_resets);
    let conflict = outcome.report.findings.iter().any(|finding| finding.code == ErrorCode::CasConflict);
    control.judge(|writes| match writes == outcome.writes {
        true => Cas::Verified,
        false if conflict => Cas::Conflict,
        false => Cas::Unknown,
    });
    if outcome.report.end == End::Halted {
        shared.halt();
    }
    if outcome.writes > 0 && outcome.report.end == End::Succeeded {
        let publications = shared.caches.tables();
        let waiting = publications.iter().filter(|p| p.is_of(cluster) && !p.is_finished());
        waiting
            .filter(|p| (&p.spec.database, &p.spec.target) == (&target.0, &target.1))
            .for_each(|p| shared.wake.publication(p));
    }
    let ended = outcome.written.as_ref().filter(|_| !outcome.report.passed.is_empty());
    if ended.is_some() && aftermath::is_due(&outcome.report, false) {
        let (about, target) = (cluster.object_ref(&()), (target.0.as_str(), target.1.as_str()));
        let left = aftermath::settle(connection, target, &outcome.report, None).await;
        aftermath::warn(recorder, &about, left).await;
    }
    for forgotten in outcome.report.warnings.iter().filter(|warning| warning.is_about(Rule::R5)) {
        tracing::warn!("{}", forgotten.message);
        super::warn(recorder, cluster, forgotten.code.reason(), &forgotten.message).await;
    }
    super::repair::report((shared, recorder), cluster, target, &outcome).await;
    due.after(&outcome);
    outcome.report.warnings.iter().any(|warning| warning.is_about(Rule::R5))
}

fn request(
    shared: &Shared,
    cluster: &PublicationCluster,
    root: RootId,
    target: &Target,
    retry: bool,
) -> Request {
    let (database, target) = target.clone();
    let publications = shared.caches.tables();
    let wanted = (publications.iter())
        .filter(|p| p.spec.restore.is_some() && p.is_of(cluster) && !p.is_finished())
        .filter(|p| p.spec.database == database && p.spec.target == target)
        .map(|p| p.spec.candidate.clone())
        .collect();
    let mut upkeep = Upkeep::new(wanted);
    upkeep.automatic_repair = cluster.repairs_automatically();
    Request {
        stored: RecordName {
            root,
            cluster: cluster.spec.cluster_name.clone(),
            database,
            target,
            declared_internal_replication: cluster.spec.declare.internal_replication,
        },
        owner: owner(shared, cluster),
        deadlines: deadlines(cluster),
        retry,
        upkeep,
    }
}

impl Due {
    fn blocks(&self, work: Work) -> Option<&Finding> {
        let own = if self.repairs { Some(Work::Repair) } else { self.retains.then_some(Work::Expiry) };
        self.blocked.as_ref().filter(|_| own == Some(work))
    }

    fn after(&mut self, Outcome { report, written, .. }: &Outcome) {
        let now = now();
        self.retains |= written.as_ref().is_some_and(|stored| stored.record.extension.retains());
        self.repairs = match &report.stored {
            Some(stored) => !stored.record.is_move() && !stored.record.phase.is_final(),
            // The record could not be read, or the publication is not ours to carry on.
            None => self.repairs && !report.findings.is_empty(),
        };
        self.at_ms = match report.requeue {
            Requeue::Now => now.wall_ms,
            Requeue::AfterMs(ms) => now.wall_ms + ms.min(LOOK_EVERY_MS),
            Requeue::Never => u64::MAX,
        };
        let finding = report.findings.first();
        self.trouble_since_ms = finding.map(|_| self.trouble_since_ms.unwrap_or(now.boot_ms));
        let lasts = self.trouble_since_ms.is_some_and(|since| now.boot_ms - since > UNOBSERVED_GRACE_MS);
        self.blocked = finding.filter(|_| lasts || report.end == End::Stalled).cloned();
    }
}

/// What the upkeep can ask of Kubernetes. It has no object, so it shows no witness.
struct OtherOwners<'a>(&'a Shared);

impl Owners for OtherOwners<'_> {
    async fn witness(&self, _: RootId, _: u64) -> bool {
        false
    }

    async fn owner_gone(&self, owner: &Owner) -> Option<bool> {
        if !self.0.scope.holds(&owner.namespace) {
            return None;
        }
        Some(crate::cluster_access::owner::find(&self.0.client, owner).await.ok()?.is_none())
    }
}
