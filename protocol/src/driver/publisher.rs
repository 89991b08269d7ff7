//! Runs the pass of a publication: performs what the driver asks for, over the ports. No decision is made here.

use crate::admission::{failing_queue, is_behind};
use crate::driver::examination::{Answer, Read};
use crate::driver::intent::Intent;
use crate::driver::placement;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, ExtraReads, FirstReads, Owners};
use crate::driver::{Driver, ObjectState, PortAnswer, PortCall, Report, Tick};
use crate::observation::replicas::ReplicasAsk;
use crate::sql::parse::TableName;
use crate::types::identity::Names;
use crate::types::phase::Phase;
use futures_util::future::{OptionFuture, join};

/// The ports of one pass.
#[derive(Debug)]
pub struct Ports<'a, C, K, D, O, E> {
    /// KeeperMap.
    pub control: &'a C,
    /// Facts about replicas.
    pub catalog: &'a K,
    /// Distributed DDL.
    pub ddl: &'a D,
    /// Kubernetes.
    pub owners: &'a O,
    /// Time and randomness.
    pub environment: &'a E,
}

/// [`Ports`] under one name, so that a function need not list its five types.
pub trait AllPorts {
    type Control: ControlTable;
    type Catalog: Catalog;
    type Ddl: Ddl;
    type Owners: Owners;
    type Environment: Environment;

    #[allow(clippy::type_complexity, reason = "this is the one place that lists them")]
    fn each(&self) -> Ports<'_, Self::Control, Self::Catalog, Self::Ddl, Self::Owners, Self::Environment>;
}

impl<C: ControlTable, K: Catalog, D: Ddl, O: Owners, E: Environment> AllPorts for Ports<'_, C, K, D, O, E> {
    type Control = C;
    type Catalog = K;
    type Ddl = D;
    type Owners = O;
    type Environment = E;

    fn each(&self) -> Ports<'_, C, K, D, O, E> {
        Ports { ..*self }
    }
}

/// What `reconcile` is asked to do.
#[derive(Debug, Clone)]
pub struct Request<'a> {
    pub object: &'a ObjectState,
    /// Its operation. [`Intent::changed`] is ignored: the [`Tracker`](super::Tracker) decides it.
    pub intent: Intent,
    /// A digest of what a person can change to have a failed DROP retried (G-4).
    pub inputs_digest: String,
}

/// The loop of a pass: it asks the driver for the next call, performs it, and gives the driver the answer.
///
/// Once `stopping` is true, nothing new is dispatched. `written` is called with each phase as soon as its write is verified.
/// Dropping the future is as safe as a crash: a permit that was not used dies with it, and the record tells.
pub async fn drive(
    driver: &mut Driver,
    ports: &impl AllPorts,
    stopping: impl Fn() -> bool,
    written: impl Fn(Phase),
) -> Report {
    let Ports { control, catalog, ddl, owners, environment } = ports.each();
    let mut answer = PortAnswer::Begin;
    loop {
        let tick = Tick { now: environment.now(), random: environment.random(), stopping: stopping() };
        let known = driver.pass.report.passed.len();
        let call = driver.step(answer, &tick);
        driver.pass.report.passed.iter().skip(known).copied().for_each(&written);
        answer = match call {
            PortCall::ReadRecord(key) => PortAnswer::Record(control.read_all(&key).await),
            PortCall::Replicas { ask, extra } => replicas(control, catalog, &ask, &extra).await,
            PortCall::States { ask, with_activity } => {
                let writes = OptionFuture::from(with_activity.then(|| catalog.running_writes()));
                let (replicas, activity) = join(catalog.states(&ask), writes).await;
                PortAnswer::Replicas { replicas, activity, further: Vec::new() }
            }
            PortCall::Database(ask) => PortAnswer::Database(catalog.database(&ask).await),
            PortCall::Partitions(ask) => PortAnswer::Partitions(catalog.partitions(&ask).await),
            PortCall::Contents(ask) => PortAnswer::Contents(catalog.contents(&ask).await),
            PortCall::Examine(read) => PortAnswer::Examined(read.perform(control, catalog).await),
            PortCall::Scan { cluster, tokens, server } => PortAnswer::Scan(match server {
                Some(server) => ddl.scan_on(&server, &cluster, &tokens).await,
                None => ddl.scan(&cluster, &tokens).await,
            }),
            PortCall::Backlog(cluster) => PortAnswer::Backlog(ddl.backlog(&cluster).await),
            PortCall::Mutate(server, mutation) => {
                PortAnswer::Mutated(control.mutate(&server, &mutation).await)
            }
            PortCall::ReadExact(server, key) => PortAnswer::Exact(control.read_exact(&server, &key).await),
            PortCall::Witness { root, version, scan } => {
                let scan = scan.map(async |(cluster, token)| ddl.scan(&cluster, &[token]).await.is_ok());
                let (is_shown, scanned) = join(owners.witness(root, version), OptionFuture::from(scan)).await;
                PortAnswer::Witnessed { is_shown, has_read_queue: scanned == Some(true) }
            }
            PortCall::OwnerGone(owner) => PortAnswer::OwnerGone(owners.owner_gone(&owner).await),
            PortCall::Send(permit, order) => {
                let (outcome, refusal) = ddl.send(permit, &order).await;
                PortAnswer::Sent { outcome, refusal }
            }
            PortCall::SendLocal(permits) => PortAnswer::SentLocal(ddl.send_local(permits).await),
            PortCall::Sync(asks) => PortAnswer::Synced(catalog.sync(&asks).await),
            PortCall::Place(request, mut remembered) => {
                let ports = placement::Ports { control, catalog, ddl, environment };
                let outcome = Box::pin(placement::pass(&request, &mut remembered, &ports, &stopping)).await;
                PortAnswer::Placed(Box::new(outcome), remembered)
            }
            PortCall::Finish(report) => {
                return with_queue_errors(*report, &driver.pass.intent.names, catalog).await;
            }
        };
    }
}

async fn replicas(
    control: &impl ControlTable,
    catalog: &impl Catalog,
    ask: &ReplicasAsk,
    extra: &ExtraReads,
) -> PortAnswer {
    let record = extra.record.clone().map(|key| Read::Record(key).perform(control, catalog));
    let (FirstReads { replicas, activity, creations, preflight }, record) =
        join(catalog.first_reads(ask, extra), OptionFuture::from(record.map(Box::pin))).await;
    let further = [creations.map(Answer::Creations), preflight.map(Answer::Preflight), record];
    PortAnswer::Replicas { replicas, activity, further: further.into_iter().flatten().collect() }
}

/// If a replica of the candidate is behind because its queue keeps failing, the report says so first. No other pass pays for this read.
async fn with_queue_errors(mut report: Report, names: &Names, catalog: &impl Catalog) -> Report {
    if let Some(at) = report.findings.iter().position(is_behind) {
        let candidate = TableName { database: names.database.clone(), table: names.candidate.clone() };
        let errors = catalog.queue_errors(&candidate).await;
        report.findings.splice(at..at, errors.iter().map(failing_queue));
    }
    report
}
