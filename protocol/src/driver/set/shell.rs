//! The thin async shell of a set: performs the coordinator's steps over the ports. No decision is made here.

use super::coordinator::{Outcome, Step};
use super::pass::Pass;
use crate::driver::ports::{ControlTable, Environment};
use crate::driver::publisher::{AllPorts, Ports, drive};
use crate::driver::{Driver, Gate, Tick, cas};
use crate::types::phase::Phase;
use std::task::Poll;

/// Tables that are read or driven at once. Statements are sent for all together, so that they follow each other closely.
const AT_ONCE: usize = 16;

/// Runs the pass until the coordinator ends it. Dropping the future is as safe as a crash.
pub(super) async fn run(
    pass: &mut Pass,
    ports: &impl AllPorts,
    stopping: &impl Fn() -> bool,
    written: &impl Fn(usize, Phase),
) -> Outcome {
    let Ports { control, environment: env, .. } = ports.each();
    let outcome = loop {
        let step = pass.coordinator.next(stopping());
        pass.catch_up();
        let driven = match step {
            Step::Finish(outcome) => break outcome,
            Step::Read(tables) => {
                let keys: Vec<String> =
                    tables.iter().map(|at| pass.tables[*at].intent.key().to_string()).collect();
                let mut reads = Vec::new();
                for key in &keys {
                    reads.push(control.read_all(key));
                }
                let reads = side_by_side(reads, AT_ONCE).await;
                tables.iter().zip(&reads).for_each(|(at, read)| pass.read(*at, read, env.now()));
                continue;
            }
            Step::Approve => {
                pass.approve(&Tick { now: env.now(), random: env.random(), stopping: stopping() });
                continue;
            }
            Step::Write(at, change) => {
                let now = env.now();
                let Some((server, stored)) = pass.begin_write(at, &change, now) else { continue };
                let next = change.apply(&stored, now);
                pass.written(at, &change, cas::write(control, &server, Some(&stored), next, now).await);
                pass.tables[at].freed.into_iter().for_each(|phase| written(at, phase));
                continue;
            }
            Step::Admit(tables) => {
                tables.iter().for_each(|at| pass.admit(*at));
                tables
            }
            Step::Take(at, membership) => {
                pass.join(at, membership);
                vec![at]
            }
            Step::Resume(tables, ending) => {
                tables.iter().for_each(|at| pass.resume(*at, ending.clone()));
                tables
            }
            Step::Open(tables) => {
                drivers(pass, &tables).into_iter().for_each(|(_, driver)| driver.open_gate());
                tables
            }
        };
        drive_all(pass, &driven, ports, stopping, written).await;
    };
    let is_stopped =
        |at: &usize| pass.tables[*at].driver.as_ref().is_some_and(|driver| driver.gate().is_some());
    let stopped: Vec<usize> = (0..pass.tables.len()).filter(is_stopped).collect();
    drivers(pass, &stopped).into_iter().for_each(|(_, driver)| driver.dismiss());
    drive_all(pass, &stopped, ports, stopping, written).await;
    outcome
}

fn drivers<'a>(pass: &'a mut Pass, tables: &[usize]) -> Vec<(usize, &'a mut Driver)> {
    let wanted = pass.tables.iter_mut().enumerate().filter(|(at, _)| tables.contains(at));
    wanted.filter_map(|(at, table)| Some((at, table.driver.as_mut()?))).collect()
}

/// Runs each driver to its next gate, or to its end. Partitions are replaced in one table after the other, with sources before their
/// rollups, because an insert would sleep for the delays of both (T-6).
async fn drive_all(
    pass: &mut Pass,
    tables: &[usize],
    ports: &impl AllPorts,
    stopping: &impl Fn() -> bool,
    written: &impl Fn(usize, Phase),
) {
    let replaces_partitions = |at: &usize| {
        let driver = pass.tables[*at].driver.as_ref().map(|driver| &driver.pass);
        driver.is_some_and(|own| own.set.has_committed() && own.intent.terms.partitions.apply())
    };
    let (mut in_turn, together): (Vec<usize>, Vec<usize>) =
        tables.iter().copied().partition(replaces_partitions);
    in_turn.sort_unstable();
    for group in [together.as_slice()].into_iter().chain(in_turn.chunks(1)) {
        drive_together(pass, group, ports, stopping, written).await;
    }
}

async fn drive_together(
    pass: &mut Pass,
    tables: &[usize],
    ports: &impl AllPorts,
    stopping: &impl Fn() -> bool,
    written: &impl Fn(usize, Phase),
) {
    let (mut positions, mut runs, mut at_once) = (Vec::new(), Vec::new(), AT_ONCE);
    for (at, driver) in drivers(pass, tables) {
        if driver.gate() == Some(Gate::Checked) {
            at_once = usize::MAX;
        }
        positions.push(at);
        runs.push(drive(driver, ports, stopping, move |phase| written(at, phase)));
    }
    let reports = side_by_side(runs, at_once).await;
    positions.into_iter().zip(reports).for_each(|(at, report)| pass.ran(at, report));
}

/// The results, in the order of the futures. This crate has no runtime to do it.
async fn side_by_side<F: Future>(futures: Vec<F>, at_once: usize) -> Vec<F::Output> {
    let mut all: Vec<_> = futures.into_iter().map(|future| (Box::pin(future), None)).collect();
    std::future::poll_fn(|context| {
        let mut running = 0;
        for (future, result) in all.iter_mut().filter(|(_, result)| result.is_none()) {
            match future.as_mut().poll(context) {
                Poll::Ready(output) => *result = Some(output),
                Poll::Pending => running += 1,
            }
            if running == at_once {
                break;
            }
        }
        if running == 0 { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
    all.into_iter().filter_map(|(_, result)| result).collect()
}
