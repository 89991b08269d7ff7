//! The thin async shell: performs what the driver asks, over the ports. No decision is made here.

use crate::admission::Terms;
use crate::driver::intent::Intent;
use crate::driver::placement;
use crate::driver::ports::{Catalog, ControlTable, Ddl, Environment, Owners};
use crate::driver::{
    Call, Conclusion, Driver, Held, Input, Memory, Next, ObjectState, Reply, Report, Retries, Tick, Tracker,
    set,
};
use crate::types::phase::Phase;

/// The ports of one pass.
#[derive(Debug)]
pub struct Ports<'a, C, K, D, O, E> {
    /// KeeperMap.
    pub control: &'a C,
    /// Facts about members.
    pub catalog: &'a K,
    /// Distributed DDL.
    pub ddl: &'a D,
    /// Kubernetes.
    pub owners: &'a O,
    /// Time and randomness.
    pub environment: &'a E,
}

/// What [`reconcile`] is asked to do.
#[derive(Debug, Clone)]
pub struct Request<'a> {
    /// The object.
    pub object: &'a ObjectState,
    /// Its operation. [`Intent::changed`] is ignored: the [`Tracker`] decides it.
    pub intent: Intent,
    /// What the object and its cluster ask for beyond the intent.
    pub terms: Terms,
    /// G-4: a digest of what a person can change to have a failed DROP retried.
    pub inputs_digest: String,
}

/// Runs one pass for an object, as the operator does. `hold` is asked at each step: once it gives a reason, nothing new is
/// dispatched. `written` is as in [`resume`].
pub async fn reconcile<C, K, D, O, E>(
    request: Request<'_>,
    tracker: &mut Tracker,
    ports: &Ports<'_, C, K, D, O, E>,
    hold: impl Fn() -> Option<Held>,
    written: impl Fn(Phase),
) -> Conclusion
where
    C: ControlTable,
    K: Catalog,
    D: Ddl,
    O: Owners,
    E: Environment,
{
    if tracker.set.is_some() {
        return Box::pin(set::reconcile_alone(request, tracker, ports, hold, written)).await;
    }
    let Request { object, mut intent, terms, inputs_digest } = request.clone();
    let operation = intent.operation;
    tracker.before_pass(object, &mut intent, &inputs_digest);
    let retries = std::mem::take(&mut tracker.retries);
    let mut driver = Driver::new(intent, tracker.memory.clone()).with_retries(retries).with_terms(terms);
    let mut report = drive(&mut driver, ports, || hold().is_some(), &written).await;
    tracker.retries.clone_from(&driver.pass.retries);
    if driver.pass.set.needs_set {
        let mut conclusion = Box::pin(set::reconcile_alone(request, tracker, ports, hold, written)).await;
        conclusion.met.reset += driver.pass.met.reset;
        conclusion.met.reference_resets += driver.pass.met.reference_resets;
        return conclusion;
    }
    if report.held == Some(Held::Stopping) {
        // The driver knows only that it was held. A stopping process stays so, but a suspension may be over by now.
        report.held = hold().or(Some(Held::Suspended));
    }
    let mut conclusion =
        tracker.after_pass(object, operation, inputs_digest, report, ports.environment.now());
    conclusion.extension.clone_from(&driver.pass.extension);
    driver.pass.add_to(&mut conclusion);
    conclusion
}

/// Runs one pass to its report. `stopping` is asked at each step: once true, nothing new is dispatched.
///
/// Dropping the future is as safe as a crash: a permit that was not used dies with it, and the record tells.
pub async fn pass<C, K, D, O, E>(
    intent: Intent,
    memory: Memory,
    ports: &Ports<'_, C, K, D, O, E>,
    stopping: impl Fn() -> bool,
) -> Report
where
    C: ControlTable,
    K: Catalog,
    D: Ddl,
    O: Owners,
    E: Environment,
{
    resume(intent, memory, &mut Retries::default(), ports, stopping, |_| {}).await
}

/// Like [`pass`], for a caller that keeps [`Retries`] between passes. `written` is called with each phase as soon as its
/// write is verified, before the statement that follows it is sent.
pub async fn resume<C, K, D, O, E>(
    intent: Intent,
    memory: Memory,
    retries: &mut Retries,
    ports: &Ports<'_, C, K, D, O, E>,
    stopping: impl Fn() -> bool,
    written: impl Fn(Phase),
) -> Report
where
    C: ControlTable,
    K: Catalog,
    D: Ddl,
    O: Owners,
    E: Environment,
{
    let mut driver = Driver::new(intent, memory).with_retries(std::mem::take(retries));
    let report = drive(&mut driver, ports, stopping, written).await;
    retries.clone_from(&driver.pass.retries);
    report
}

pub(super) async fn drive<C, K, D, O, E>(
    driver: &mut Driver,
    ports: &Ports<'_, C, K, D, O, E>,
    stopping: impl Fn() -> bool,
    written: impl Fn(Phase),
) -> Report
where
    C: ControlTable,
    K: Catalog,
    D: Ddl,
    O: Owners,
    E: Environment,
{
    let mut reply = Reply::Input(Input::Begin);
    loop {
        let env = ports.environment;
        let tick = Tick { now: env.now(), random: env.random(), stopping: stopping() };
        let known = driver.pass.report.passed.len();
        let next = driver.step(reply, &tick);
        driver.pass.report.passed.iter().skip(known).copied().for_each(&written);
        reply = match next {
            Next::Place(request) => {
                let Ports { control, catalog, ddl, environment, .. } = *ports;
                let ports = placement::Ports { control, catalog, ddl, environment };
                let outcome =
                    Box::pin(placement::pass(&request, &mut driver.pass.retries.placing, &ports, &stopping))
                        .await;
                Reply::Placed(Box::new(outcome))
            }
            Next::Read(read) => Reply::Read(read.perform(ports.control, ports.catalog).await),
            Next::Sync(asks) => Reply::Synced(ports.catalog.sync(&asks).await),
            Next::SendLocal(permits) => Reply::SentLocal(ports.ddl.send_local(permits).await),
            Next::Call(call) => Reply::Input(match call {
                Call::ReadSlot(key) => Input::Slot(ports.control.read_all(&key).await),
                Call::Members(ask) if driver.needs_only_states() => {
                    Input::Members(ports.catalog.states(&ask).await)
                }
                Call::Members(ask) => {
                    if driver.needs_activity() {
                        driver.activity_read(ports.catalog.activity().await);
                    }
                    Input::Members(ports.catalog.members(&ask).await)
                }
                Call::Preflight(ask) => Input::Preflight(ports.catalog.preflight(&ask).await),
                Call::Scan(cluster, tokens) => Input::Scan(match driver.scan_server() {
                    Some(server) => ports.ddl.scan_on(server, &cluster, &tokens).await,
                    None => ports.ddl.scan(&cluster, &tokens).await,
                }),
                Call::Backlog(cluster) => Input::Backlog(ports.ddl.backlog(&cluster).await),
                Call::Mutate(server, mutation) => {
                    Input::Mutated(ports.control.mutate(&server, &mutation).await)
                }
                Call::ReadExact(server, key) => Input::Exact(ports.control.read_exact(&server, &key).await),
                Call::Witness(root, version) => Input::Witnessed(ports.owners.witness(root, version).await),
                Call::OwnerGone(owner) => Input::OwnerGone(ports.owners.owner_gone(&owner).await),
                Call::Send(permit, order) => {
                    let (outcome, refusal) = ports.ddl.dispatch(permit, &order).await;
                    driver.note_refusal(refusal);
                    Input::Sent(outcome)
                }
                Call::Finish(report) => return *report,
            }),
        };
    }
}
